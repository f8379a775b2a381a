"""`status` derives its exit code from a list of problems, each with a next command."""

import itertools
import json
import os
import subprocess
from dataclasses import replace

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.swarm.state import LEFT_OUT_LABEL
from swarmbook.diagnosis.layer_problems import expected_services
from swarmbook.diagnosis.layers import NodeLayers, layers_probe
from swarmbook.diagnosis.member_settings import differing_settings, parse_settings
from swarmbook.diagnosis.problem import exit_code_of
from swarmbook.diagnosis.report import StatusReport, judge_nodes
from swarmbook.diagnosis.status import NodeStatus, mark_missing_writer, name_readers
from swarmbook.docker.types import SwarmNode
from swarmbook.model.health import ClusterStatus, ConsulRole, ContainerState, EngineState, GaleraState, Role, SwarmState
from swarmbook.params import Params

NODES = ["n1", "n2", "n3"]
PARAMS = Params(nodes=NODES, swarm_managers=3, with_endpoint=True)
LEADER = "172.18.0.10:8300"
#: A recorded response of a Consul agent, without the leader's address.
CONSUL_RESPONSE = (
    "HTTP/1.0 200 OK\r\nContent-Type: application/json\r\nVary: Accept-Encoding\r\n"
    'Date: Mon, 04 Jan 2027 22:17:03 GMT\r\nContent-Length: 18\r\n\r\n"{}"'
)


def healthy_rows(names=NODES):
    return [
        NodeStatus(
            name,
            engine=EngineState.ACTIVE,
            swarm=SwarmState.ACTIVE,
            role=Role.MANAGER,
            consul=ContainerState.RUNNING,
            agent=ConsulRole.SERVER,
            galera=GaleraState.SYNCED,
            component=ClusterStatus.PRIMARY,
            writer_role="writer" if name == "n1" else "fenced",
            is_reader=name != "n1",
            settings={"max_connections": "a"},
        )
        for name in names
    ]


def healthy_layers(params=PARAMS, **last_swarm_node):
    nodes = [SwarmNode(name, name, Role.MANAGER, "ready", "active", "reachable", "26.1") for name in params.nodes]
    nodes[-1] = replace(nodes[-1], **last_swarm_node)
    return {name: NodeLayers(frozenset(expected_services(params, name)), LEADER, tuple(nodes)) for name in params.nodes}


def judge(rows=None, layers=None, params=PARAMS):
    problems = judge_nodes(params, rows or healthy_rows(), healthy_layers(params) if layers is None else layers)
    assert all(problem.reason and "swarmbook " in problem.next for problem in problems)
    return problems


def findings(*args, **kwargs):
    return [(problem.code, *problem.nodes) for problem in judge(*args, **kwargs)]


def test_a_healthy_cluster_a_standby_and_a_single_node_have_no_problem():
    assert exit_code_of(judge()) == 0
    assert findings([replace(row, writer_role="standby") for row in healthy_rows()]) == []
    assert findings(healthy_rows(["n1"]), params=Params(nodes=["n1"], swarm_managers=1)) == []


FAULTS = [
    ({"engine": EngineState.FAILED}, "engine-stopped"),
    ({"swarm": SwarmState.NONE}, "engine-unresponsive"),
    ({"swarm": SwarmState.LOCKED}, "swarm-inactive"),
    ({"consul": ContainerState.NONE}, "service-missing"),
    ({"galera": GaleraState.ABSENT}, "member-down"),
    ({"galera": GaleraState.JOINING}, "members-not-synced"),
    ({"component": ClusterStatus.NON_PRIMARY}, "members-not-synced"),
    ({"full": True}, "too-many-connections"),
    ({"stall": "session 7"}, "commits-stalled"),
    ({"impairment": "at least 30 s behind"}, "member-impaired"),
    ({"divergence": "definitions differ"}, "members-differ"),
    ({"name_lost_on": ("n1",)}, "name-lost"),
    ({"names_unchecked": True}, "names-not-checked"),
    ({"settings": {"max_connections": "b"}}, "settings-differ"),
    ({"error": "timed out"}, "host-unreachable"),
    ({"error": "denied", "error_code": Code.LOGIN_REFUSED}, "login-refused"),
]


def test_every_fault_is_reported_alone_and_beside_any_other():
    first, second, third = healthy_rows()
    for fault, code in FAULTS:
        problems = judge([first, second, replace(third, **fault)])
        assert [problem.code for problem in problems] == [code]
        assert exit_code_of(problems) == (3 if "error" in fault else 1)
    for (fault, code), (other, other_code) in itertools.product(FAULTS, repeat=2):
        problems = judge([first, replace(second, **fault), replace(third, **other)])
        assert {problem.code for problem in problems} == {code, other_code}


def test_a_node_that_could_not_be_checked_is_a_problem():
    layers = healthy_layers()
    del layers["n2"]
    assert findings(layers=layers) == [("engine-unresponsive", "n2")]


def test_consul_needs_a_leader_and_only_hung_servers_are_restarted():
    layers = {name: replace(view, consul_leader=None) for name, view in healthy_layers().items()}
    layers["n1"] = replace(layers["n1"], consul_leader="")
    (problem,) = judge(layers=layers)
    assert problem.code == "consul-no-leader"
    assert [name for name in NODES if f"swarmbook ssh {name}" in problem.next] == ["n2", "n3"]
    assert findings(layers=healthy_layers() | {"n3": layers["n3"]}) == [("consul-agent-failing", "n3")]


def test_the_swarm_needs_a_leader_and_ready_nodes():
    layers = {name: replace(view, swarm_nodes=None) for name, view in healthy_layers().items()}
    assert findings(layers=layers) == [("swarm-no-leader",)]
    assert findings(layers=healthy_layers(manager="unreachable")) == [("swarm-node-down", "n3")]


@pytest.mark.parametrize(
    ("labels", "command"), [({}, "--availability active n3"), ({LEFT_OUT_LABEL: "yes"}, "swarmbook run PARAMS")]
)
def test_a_drained_node_is_the_cause_of_its_missing_services(labels, command):
    layers = healthy_layers(availability="drain", labels=labels)
    layers["n3"] = replace(layers["n3"], services=frozenset(), consul_leader=None)
    *others, last = healthy_rows()
    (problem,) = judge([*others, replace(last, consul=ContainerState.NONE, galera=GaleraState.ABSENT)], layers)
    assert (problem.code, problem.nodes) == ("node-drained", ("n3",))
    assert command in problem.next


@pytest.mark.parametrize("option", ["with_endpoint", "with_watch", "with_backups"])
def test_optional_services_are_required_if_enabled(option):
    plain = PARAMS.model_copy(update={"with_endpoint": False, "with_backups": False})
    enabled = plain.model_copy(update={option: True})
    assert ("service-missing", *NODES) in findings(layers=healthy_layers(plain), params=enabled)


def test_machines_without_docker_need_only_a_run():
    rows = [NodeStatus(name, engine=EngineState.INACTIVE) for name in NODES]
    assert findings(rows, {}) == [("engine-stopped", *NODES)]


def test_a_leaving_node_is_reported_only_as_unfinished_scaling():
    rows = [*healthy_rows(), NodeStatus("n4", engine=EngineState.ACTIVE, swarm=SwarmState.INACTIVE)]
    assert findings(rows) == [("scale-unfinished", "n4")]


def test_a_reader_is_named_only_for_people_and_only_beside_a_writer():
    rows = healthy_rows()
    assert [row.writer_role for row in name_readers(rows)] == ["writer", "reader", "reader"]
    assert StatusReport(rows, []).to_json()[1]["galera"] == "Synced, Primary, fenced"
    fenced = mark_missing_writer([replace(row, writer_role="fenced") for row in rows])
    assert {row.writer_role for row in name_readers(fenced)} == {"fenced"}
    assert [row["problems"] for row in StatusReport(fenced, judge(fenced)).to_json()] == [["no-writer"]] * 3


@pytest.mark.parametrize(
    ("sizing", "expected"), [("auto", ["max_connections"]), ("", ["max_connections", "wsrep_slave_threads"])]
)
def test_automatic_sizes_may_differ(sizing, expected):
    params = Params().model_copy(update={"mariadb_sizing": sizing})
    members = [
        ["wsrep_slave_threads=2", "GALERA_MEMBER=galera-n1"],
        ["wsrep_slave_threads=4", "GALERA_MEMBER=galera-n2", "max_connections=9"],
    ]
    assert differing_settings([parse_settings(params, {"settings": lines}) for lines in members]) == expected


@pytest.mark.parametrize("leader", [LEADER, "", None])
@pytest.mark.parametrize("has_swarm_leader", [True, False])
def test_the_probe_reads_each_layer_whether_or_not_the_others_respond(tmp_path, leader, has_swarm_leader):
    node = {"ID": "a" * 25, "Spec": {"Role": "manager", "Availability": "drain"}}
    programs = {
        "docker": f"""case "$1 $2" in
ps*) printf '%s\\n' 'galera_n1 a1 Up 3 minutes (healthy)' 'a_anchor a2 Up 3 minutes' \\
  'consul_server a3 Up 1 second (health: starting)' ;;
exec*) shift 2; exec "$@" ;;
node*) echo '{json.dumps([node])}'; exit {int(not has_swarm_leader)} ;;
esac""",
        "openssl": "exit 1" if leader is None else f"printf %s '{CONSUL_RESPONSE.format(leader)}'",
    }
    for name, script in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    probe = layers_probe(PARAMS)
    output = subprocess.check_output(["sh", "-c", probe.command], env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    layers = probe.answer(output.decode(), "n1")
    assert (layers.services, layers.consul_leader) == ({"galera_n1", "a_anchor"}, leader)
    assert [node.availability for node in layers.swarm_nodes or ()] == (["drain"] if has_swarm_leader else [])
