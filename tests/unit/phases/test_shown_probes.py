"""A transcript shows requests as commands that can be typed, and no output that may hold a secret or a user's names."""

import json
import os
import subprocess
from types import SimpleNamespace

import pytest
import yaml

from swarmbook.components.consul import config
from swarmbook.components.consul.cli import cli_excerpts, setup_lines
from swarmbook.components.galera.members import sql_command
from swarmbook.components.galera.probe import member_probe
from swarmbook.components.galera.users import logins_probe
from swarmbook.components.host.distros import FAMILIES
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.probe import SWARM_NODES
from swarmbook.model.transcript import Transcript
from swarmbook.net.sql import Content, Recording
from swarmbook.params import Params
from swarmbook.phases.galera.tables import unsafe_tables_probe
from swarmbook.phases.overlay.pings import PingResult, parse_ping_replies, ping_excerpts, ping_script
from swarmbook.phases.overlay.step import swarm_network_probe
from swarmbook.phases.renewal import _expiry_probe
from swarmbook.providers.generic.provider import HOST_INFO
from swarmbook.ssh.excerpts import probe_excerpts


def excerpts_of(probe, **facts):
    return probe_excerpts(probe.script, probe.shown, facts)


def run_with(tmp_path, program, source, script):
    """Run a script with a stand-in for one program, and return the lines of its output."""
    (tmp_path / program).write_text(f"#!/bin/sh\n{source}\n")
    (tmp_path / program).chmod(0o755)
    environment = {"PATH": f"{tmp_path}{os.pathsep}{os.environ['PATH']}"}
    done = subprocess.run(["sh", "-c", script], env=environment, capture_output=True, text=True, check=True)
    return done.stdout.splitlines()


@pytest.mark.parametrize(
    ("probe", "facts"),
    [
        (logins_probe("galera_sw1", ["app"], "/CN=admin"), ["logins"]),
        (unsafe_tables_probe("galera_sw1"), ["rows"]),
        (_expiry_probe(""), ["agent", "members"]),
    ],
    ids=["accounts", "conversion", "renewal"],
)
def test_a_probe_of_confidential_facts_is_folded(probe, facts):
    assert excerpts_of(probe, **{fact: ["zebra"] for fact in facts}) == []


def test_the_probe_of_an_existing_machine_shows_its_addresses():
    excerpts = excerpts_of(HOST_INFO, id=["0" * 32], has=["192.0.2.7"], source=[])
    assert [excerpt.output for excerpt in excerpts] == ["192.0.2.7"]


@pytest.mark.parametrize("answer", ["[1]", "[" * 5000, "{", ""])
def test_an_invalid_answer_does_not_fail_in_the_transcript(answer):
    for probe in (SWARM_NODES, swarm_network_probe("backend"), member_probe(Params(), "sw1")):
        excerpts = excerpts_of(probe, **{fact: [answer] for fact in probe.shown})
        assert all(len(excerpt.output) <= len(answer) for excerpt in excerpts)


def test_a_member_shows_the_command_line_of_each_start():
    starts = [
        "starting mariadbd --defaults-file=my.cnf --wsrep-new-cluster",
        "starting mariadbd --defaults-file=my.cnf",
    ]
    log = [f"2027-01-05T02:40:10Z galera: {text}" for text in ("bootstrapping the cluster", *starts)]
    probe = member_probe(Params(), "sw1")
    (excerpt,) = excerpts_of(probe, log=log)
    assert excerpt.output.splitlines() == starts
    assert excerpts_of(probe, log=log[:1]) == []


def test_the_pings_are_shown_with_their_own_results(tmp_path):
    ping = """case $* in
*1423*) echo '1 packets transmitted, 0 received, time 0ms'; exit 1 ;;
*) echo '1 packets transmitted, 1 received, time 0ms' ;;
esac"""
    addresses = {"sw2": "192.0.2.2", "sw3": "192.0.2.3"}
    answer = run_with(tmp_path, "ping", ping, ping_script(addresses, 1450))
    assert parse_ping_replies(answer, addresses) == dict.fromkeys(addresses, PingResult(small=True, full_size=True))
    assert [(excerpt.text.split()[-2:], excerpt.output) for excerpt in ping_excerpts("c", addresses, 1450, answer)] == [
        (["1422", "192.0.2.2"], "1 packets transmitted, 1 received"),
        (["1423", "192.0.2.2"], "1 packets transmitted, 0 received"),
    ]


@pytest.mark.parametrize("sql", ["SELECT 'a'", "SELECT `a`, '$HOME', \"b\", '\\\\'"])
def test_the_shown_client_command_sends_the_same_statement(tmp_path, sql):
    (typed,) = sql_command("a" * 64, sql).main_commands
    assert run_with(tmp_path, "docker", 'printf "%s\\n" "$@"', typed) == ["exec", "a" * 12, "mariadb", "-e", sql]


def test_an_installation_names_its_packages():
    (typed,) = FAMILIES["debian"].install_command(["lvm2", "xfsprogs"]).main_commands
    assert typed.split()[-2:] == ["lvm2", "xfsprogs"]


@pytest.mark.parametrize(
    ("content", "statement", "template", "shown"),
    [
        (Content.OWN, "SELECT 1", "", ["SELECT 1;"]),
        (Content.OWN, "INSERT INTO t VALUES (1)", "", ["INSERT INTO t VALUES (1);"]),
        (Content.OWN, "EXECUTE IMMEDIATE @unlock", "", []),
        (Content.WRITTEN, "SELECT ';';", "", ["SELECT ';';"]),
        (Content.WRITTEN, "SELECT 1 -- one", "", ["SELECT 1 -- one\n;"]),
        (Content.WRITTEN, "SELECT 1", "SELECT %s", []),
        (Content.WRITTEN, "BEGIN NOT ATOMIC DO 1; END", "", []),
        (Content.USER_DATA, "ALTER TABLE t ADD c INT", "", ["ALTER TABLE t ADD c INT;"]),
        (Content.USER_DATA, "ALTER TABLE t ADD c INT DEFAULT 7", "", []),
        (Content.USER_DATA, "INSERT INTO t VALUES (7)", "", []),
    ],
)
def test_only_a_complete_statement_is_shown(content, statement, template, shown):
    request = Recording(Transcript(), "sw1", content, template=template).request(statement, "`app`")
    assert [(excerpt.text, excerpt.setup) for excerpt in request.excerpts] == [
        (text, ("USE `app`;",)) for text in shown
    ]


def consul_excerpts(request, answer):
    response = SimpleNamespace(ok=True, url="", text=json.dumps(answer), json=lambda: answer)
    return cli_excerpts(request, None, response, setup=setup_lines(8501), is_anonymous=False)


def test_consuls_members_and_peers_have_output():
    member = {"Name": "sw1", "Addr": "192.0.2.1", "Port": 8301, "Status": 1, "Tags": {"role": "consul"}}
    peer = {"Node": "sw1", "Address": "192.0.2.1:8300", "Leader": True, "Voter": True}
    (members,) = consul_excerpts("GET agent/members", [member])
    (peers,) = consul_excerpts("GET operator/raft/configuration", {"Servers": [peer]})
    assert members.output.splitlines()[1].split() == ["sw1", "192.0.2.1:8301", "alive", "server"]
    assert peers.output.splitlines()[1].split() == ["sw1", "192.0.2.1:8300", "leader", "true"]


@pytest.mark.parametrize("request_line", ["GET kv/password", "GET operator/keyring", "PUT acl/bootstrap"])
def test_consuls_other_answers_are_folded(request_line):
    assert consul_excerpts(request_line, "zebra") == []


def test_the_essential_lines_are_a_part_of_the_stack_file():
    document = config.stack_file("lab", "consul:1", "server-secret", "client-secret")
    shown = yaml.safe_load(stack._essential_lines(document, config.essential_settings))["services"]["server"]
    server = document["services"]["server"]
    assert (shown["image"], shown["deploy"]["placement"]) == (server["image"], server["deploy"]["placement"])
