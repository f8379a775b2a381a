"""A malicious host cannot get anything executed: its output is either refused or treated as data.

The probes are found by introspection, so new ones are covered automatically.
"""

import ast
import base64
import dataclasses
import getpass
import importlib
import json
import math
import re
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from enum import Enum
from pathlib import Path
from typing import Any

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.sanitize import sanitize_text
from swarmbook.components.backup.logs import BinlogPosition, Member
from swarmbook.components.firewall.ports import Port
from swarmbook.components.galera.sequences import cached_sequences_probe
from swarmbook.components.host.distros import FAMILIES
from swarmbook.components.swarm.probe import LOCAL_SWARM_STATE
from swarmbook.diagnosis.logs import _split_sections
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.transcript import Transcript
from swarmbook.params import Params
from swarmbook.phases.overlay.endpoints import OverlayEndpoint
from swarmbook.phases.provision.link_results import LinkTest
from swarmbook.ssh import hosts
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.keys import generate_key
from swarmbook.ssh.probe import MOST_ANSWER, Probe, Refused
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises
from tests.unit.source import tree_of
from tests.unit.ssh.test_probe_answers import ANSWERS, probe_of
from tests.unit.sshd import Server

ROOT = Path(__file__).resolve().parents[3]
NODES = [
    Node(f"sw{n}", f"id{n}", f"10.0.0.{n}", f"10.0.0.{n}", Endpoint(f"10.0.0.{n}", 22), f"ssh-ed25519 K{n}")
    for n in (1, 2)
]
PORTS = [Port("tcp", 2377, "swarm"), Port("udp", 4789, "VXLAN")]

#: The arguments for each function that builds a probe. The first test fails if a function is missing here.
ARGUMENTS: dict[str, list[tuple[Any, ...]]] = {
    "swarmbook.components.sql.target:_free_space_probe": [("/srv/mariadb",)],
    "swarmbook.components.swarm.connectivity:_failures_probe": [({("sw2", 2377): sh("true")},)],
    "swarmbook.components.swarm.connectivity:_interface_probe": [(sh("docker ps"), "10.200.0.0/24", "10.0.0.1")],
    "swarmbook.diagnosis.layers:layers_probe": [(Params(),)],
    "swarmbook.diagnosis.status:node_status_probe": [("sw1",)],
    "swarmbook.diagnosis.status:member_and_agent_probe": [(Params(), "sw1")],
    "swarmbook.book.command_step:_check_probe": [("true", "source x")],
    "swarmbook.book.file_step:_file_probe": [("/etc/app.conf",)],
    "swarmbook.components.galera.comparison:markers_probe": [("/srv/mariadb/galera/uncompared",)],
    "swarmbook.components.galera.counters:counters_probe": [("galera_sw1",)],
    "swarmbook.book.shared_probes:_with_captured_output": [(LOCAL_SWARM_STATE, [])],
    "swarmbook.components.monitoring.alertmanager:deliveries_probe": [("galera-watch_prometheus",)],
    "swarmbook.components.backup.reports:report_of": [("galera_backup_sw1",)],
    "swarmbook.components.consul.probe:node_probe": [()],
    "swarmbook.phases.destroy.probe:installation_probe": [("lab", ""), ("lab", "/srv/mariadb/galera", ("consul", "galera"))],
    "swarmbook.phases.destroy.step:_task_containers_probe": [(), ("--all",)],
    "swarmbook.components.galera.agents:agent_status_probe": [(Params(), "sw1")],
    "swarmbook.components.galera.lost_names:_lookup_probe": [(Params(), "galera")],
    "swarmbook.phases.endpoint.verify:resolve_names_probe": [(Params(),)],
    "swarmbook.phases.endpoint.step:_containers_probe": [(Params(),), (Params(endpoint_writer_port=3307),)],
    "swarmbook.components.galera.diverged:diverged_datadirs_probe": [("/srv/mariadb/galera",)],
    "swarmbook.components.galera.doomed_data:saved_data_probe": [("",), ("/srv/mariadb",)],
    "swarmbook.phases.restore.stopped_members:_logs_probe": [("/srv/mariadb/galera/data", "a2b41c1f")],
    "swarmbook.components.images.delivery:_substitute_image_probe": [("localhost:1/swarmbook/galera:0-1",)],
    "swarmbook.phases.set_aside.listing:listing_probe": [("/srv/mariadb/galera",)],
    "swarmbook.phases.set_aside.logs:log_files_probe": [("/srv/mariadb/galera/data",)],
    "swarmbook.phases.set_aside.copy:first_error_probe": [("/srv/mariadb/galera/copy.err",)],
    "swarmbook.phases.set_aside.copy:table_files_probe": [("/srv/mariadb/galera/data",)],
    "swarmbook.components.galera.users:logins_probe": [("galera_sw1", ("swarmbook", "app"), "/CN=galera.")],
    "swarmbook.components.galera.catalog:catalog_probe": [("galera_sw1", ("app",))],
    "swarmbook.phases.rotation.secret_files:member_secrets_probe": [("galera_sw1", ["ca.pem"])],
    "swarmbook.components.node_documents:_file_probe": [("lab", "operations")],
    "swarmbook.components.galera.sizing:machine_probe": [(Params(),)],
    "swarmbook.components.galera.probe:member_probe": [(Params(), "sw1"), (Params(mariadb_port=3306), "sw1")],
    "swarmbook.phases.galera.states:_state_changes_probe": [("galera_sw1", 60.0)],
    "swarmbook.phases.galera.step:_network_exists_probe": [("backend",)],
    "swarmbook.components.galera.sql:container_address_probe": [("galera_sw1",)],
    "swarmbook.components.galera.liveness:liveness_probe": [("galera_sw1",)],
    "swarmbook.phases.renewal:_expiry_probe": [("",), ("/srv/mariadb",)],
    "swarmbook.components.galera.members:query_probe": [("galera_sw1", "SELECT JSON_ARRAY(1)", lambda *row: len(row))],
    "swarmbook.components.galera.members:queries_probe": [("galera_sw1", [cached_sequences_probe("galera_sw1")])],
    "swarmbook.components.galera.members:running_containers_probe": [("galera_sw1",)],
    "swarmbook.phases.recovery.collect:innodb_position_probe": [(Params(), "sw1", "swarmbook/galera:1")],
    "swarmbook.phases.recovery.probe:member_state_probe": [(Params(), "sw1")],
    "swarmbook.components.backup.table_checks:table_report_probe": [("swarmbook-trial", ["--user=mysql"])],
    "swarmbook.phases.backup.restore_test:member_position_probe": [("a" * 12, "/x")],
    "swarmbook.components.backup.logs:position_probe": [("a" * 12,)],
    "swarmbook.phases.scheduled_backups:_privileges_probe": [("a" * 12,)],
    "swarmbook.components.backup.logs:fingerprint_probe": [(Member("a" * 12, BinlogPosition(True, source="7-7")), "binlog.000002", 812)],
    "swarmbook.components.backup.sample_digests:_probe": [(["mariadb"], "SELECT 1", "seed")],
    "swarmbook.diagnosis.restorable:_metrics_probe": [(Params(),)],
    "swarmbook.components.galera.transfers:tasks_probe": [("galera_sw1",)],
    "swarmbook.components.backup.logs:log_sizes_probe": [("",), ("", "binlog.000002")],
    "swarmbook.components.backup.logs:binlogs_probe": [("a" * 12, 41234, 812)],
    "swarmbook.components.backup.logs:gtids_at_probe": [("", "binlog.000001", 4)],
    "swarmbook.phases.backup.step:unreplicated_tables_probe": [("galera_sw1",)],
    "swarmbook.components.backup.replay:restored_position_probe": [(Params(), "swarmbook-restore", "/x/restore.new", "galera:1")],
    "swarmbook.components.backup.temporary_server:readiness_probe": [("swarmbook-trial",)],
    "swarmbook.components.galera.sql:_service_exists_probe": [("galera_sw1",)],
    "swarmbook.phases.rolling.turn:_engine_upgrade_probe": [(FAMILIES["debian"],)],
    "swarmbook.components.health_gate:_incomplete_services_probe": [("lab",)],
    "swarmbook.phases.rotation.shared_cas:_services_probe": [("lab",)],
    "swarmbook.phases.restore.probe:data_directory_probe": [(Params(), "sw1")],
    "swarmbook.components.galera.replication_source:_source_probe": [("galera_sw1", "SELECT 1")],
    "swarmbook.components.galera.source_connection:connection_probe": [(["10.0.0.1:3306"],)],
    "swarmbook.components.standby.local_writes:local_writes_probe": [(Params(), "sw1")],
    "swarmbook.components.standby.probe:standby_member_probe": [(Params(), "sw1")],
    "swarmbook.phases.scale.observe:_other_stacks_probe": [("sw1", ["galera"])],
    "swarmbook.phases.overlay.endpoints:ping_probe": [(OverlayEndpoint("10.200.0.2", "a" * 64, 4242), {"sw2": "10.200.0.3"}, 1450)],
    "swarmbook.phases.overlay.step:node_network_probe": [("10.0.0.1",)],
    "swarmbook.phases.overlay.step:swarm_network_probe": [("backend",)],
    "swarmbook.components.host.disk_probe:second_disk_probe": [("",), ("/dev/sdb",)],
    "swarmbook.phases.post_provision.software:system_probe": [(Params(packages=["tmux"]),), (Params(system_update=True),)],
    "swarmbook.phases.post_provision.software:_package_versions_probe": [(FAMILIES["debian"], ("tmux",)), (FAMILIES["rhel"], ("tmux",))],
    "swarmbook.phases.provision.links:_start_listeners_probe": [("10.0.0.1", PORTS)],
    "swarmbook.phases.provision.links:_link_tests_probe": [("sw1", [LinkTest("sw2", "tcp", 2377), LinkTest("sw2", "udp", 4789), LinkTest("sw2", "full")], {"sw2": "10.0.0.2"}, 1500)],
    "swarmbook.phases.provision.links:_received_datagrams_probe": [("/run/swarmbook-preflight-abc123",)],
    "swarmbook.phases.provision.links:_stop_listeners_probe": [("/run/swarmbook-preflight-abc123",)],
    "swarmbook.phases.provision.preflight_probe:node_facts_probe": [(["sw2"],)],
    "swarmbook.phases.monitoring.access:account_probe": [("galera_sw1",)],
    "swarmbook.phases.monitoring.verify:listeners_probe": [()],
    "swarmbook.phases.monitoring.step:node_services_probe": [(Params(),)],
    "swarmbook.phases.firewalls.apply:unreachable_ports_probe": [([NODES[1]], PORTS)],
    "swarmbook.components.host.packages:added_packages_probe": [(), ("/dev/disk/by-id/second",)],
    "swarmbook.components.host.packages:removable_packages_probe": [("debian", ["docker.io", "lvm2"]), ("rhel", ["lvm2"])],
}  # fmt: skip


def _probe_locations() -> Iterator[tuple[str, str, int]]:
    """List the places where the package builds a probe, as module, enclosing constant or function, and line."""
    for file in sorted((ROOT / "swarmbook").rglob("*.py")):
        if "Probe(" not in file.read_text(encoding="utf-8"):
            continue
        module = ".".join(file.relative_to(ROOT).with_suffix("").parts)
        for top in tree_of(file).body:
            for node in ast.walk(top):
                if not (isinstance(node, ast.Call) and ast.unparse(node.func) in ("Probe", "QueryProbe")):
                    continue
                if isinstance(top, ast.FunctionDef):
                    yield module, top.name, node.lineno
                elif isinstance(top, (ast.Assign, ast.AnnAssign)):
                    target = top.target if isinstance(top, ast.AnnAssign) else top.targets[0]
                    yield module, ast.unparse(target), node.lineno
                else:
                    yield module, "", node.lineno


def _probes() -> Iterator[tuple[str, Probe[Any]]]:
    for module, name, _ in _probe_locations():
        found = getattr(importlib.import_module(module), name) if name else None
        if isinstance(found, Probe):
            yield f"{module}:{name}", found
        for at, arguments in enumerate(ARGUMENTS.get(f"{module}:{name}", ())):
            assert callable(found)
            yield f"{module}:{name}-{at}", found(*arguments)


PROBES = dict(_probes())
#: This probe only cleans up after another one, and has no facts.
NO_FACTS = "swarmbook.phases.provision.links:_stop_listeners_probe"


@pytest.mark.slow
def test_these_tests_cover_every_probe() -> None:
    missed = [
        f"{module}:{name}, line {line}: give it arguments in ARGUMENTS, or build it in a function of its module"
        for module, name, line in _probe_locations()
        if not any(id.split("-")[0] == f"{module}:{name}" for id in PROBES)
    ]
    assert not missed, "\n".join(missed)
    stale = ARGUMENTS.keys() - {f"{module}:{name}" for module, name, _ in _probe_locations()}
    assert not stale, f"no probe is built there: {stale}"


#: The malicious values. ``MARKER`` is replaced by the path of a file that exists only if a payload was executed.
PAYLOADS = [
    "; touch MARKER", "$(touch MARKER)", "`touch MARKER`", "| touch MARKER", "&& touch MARKER", "'; touch MARKER; '", '"; touch MARKER; "', "x\ntouch MARKER", "x\r\ntouch MARKER",
    "-oProxyCommand=touch MARKER", "--format={{.}}", "x z;touch${IFS}MARKER", "aaaaaaaaaaaaaaaaaaaaaaaaa\n; touch MARKER", "sw1; touch MARKER", "10.0.0.1; touch MARKER", "fe80::1%; touch MARKER",
    "/dev/../etc/passwd", "/dev/$(touch MARKER)", "UUID=x\n/dev/evil / ext4", "../../etc", "*", "~root",
    "\x1b]52;c;aWQ=\x07", "\x1b[2J\x1b[H", "\x9b2J", "ok\rlie", "\u202eexe.txt", "\x00", "\ud800", "\x07" * 1000,
    "nan", "inf", "-1", "1e999", "9" * 5000, "99999999999999999999", "{}", "[]", "null", "true", '"x"', "[" * 20000, '{"a":' * 5000, "{{.ID}}", "%s%n", "x" * 100_000, "", " ",
]  # fmt: skip


def texts(value: Any) -> Iterator[str]:
    """Every string in a probe's result."""
    if isinstance(value, Enum):
        return
    if isinstance(value, str):
        yield value
    elif isinstance(value, bytes):  # a file's content, which never becomes part of a command
        return
    elif dataclasses.is_dataclass(value) and not isinstance(value, type):
        for field in dataclasses.fields(value):
            yield from texts(getattr(value, field.name))
    elif isinstance(value, Mapping):
        for key, item in value.items():
            yield from texts(key)
            yield from texts(item)
    elif isinstance(value, (list, tuple, set, frozenset)):
        for item in value:
            yield from texts(item)
    else:
        assert value is None or isinstance(value, (bool, int, float)), type(value)
        assert value is None or (math.isfinite(value) and abs(value) < 1 << 63), value


def parsed_strings(probe: Probe[Any], output: str) -> list[str] | None:
    """The strings in a probe's result, sanitized as :class:`Host` does; None if the output is refused."""
    try:
        found = list(texts(probe.answer(sanitize_text(output), "sw1")))
    except Refused as error:
        assert sanitize_text(str(error)) == str(error) and len(str(error)) < 2000
        return None
    for text in found:
        assert sanitize_text(text) == text and len(text) <= MOST_ANSWER
    return found


def assert_not_executed(strings: list[str], marker: Path) -> None:
    """Pass the strings to a shell through ``sh``, as the phases do, and check that nothing is executed."""
    words = sorted({text for text in strings if len(text) < 4096})[:500]
    script = sh('set -- @{words}; printf "%s" "$#"; : "$@"', words=words)
    done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, timeout=60, cwd=marker.parent)
    assert (done.stdout, done.stderr) == (str(len(words)), "")
    assert not marker.exists()


def facts_of(probe: Probe[Any]) -> list[str]:
    return list(dict.fromkeys(re.findall(r"\| as (\w+)", probe.script)))


def answer(facts: Mapping[str, str]) -> str:
    return "".join(f"{name}\n" + "".join(f" {line}\n" for line in text.split("\n")) for name, text in facts.items())


@pytest.mark.slow
@pytest.mark.parametrize("id", PROBES)
def test_a_malicious_value_in_any_fact_is_harmless(id: str, tmp_path: Path) -> None:
    probe, marker, strings = PROBES[id], tmp_path / "MARKER", list[str]()
    names = facts_of(probe)
    assert names or id.startswith(NO_FACTS), "no fact"
    for payload in PAYLOADS:
        payload = payload.replace("MARKER", str(marker))
        strings += parsed_strings(probe, payload) or []
        for encoded in (payload, base64.b64encode(payload.encode("utf-8", "surrogatepass")).decode()):
            strings += parsed_strings(probe, answer(dict.fromkeys(names, encoded))) or []
            for name in names:
                strings += parsed_strings(probe, answer({**dict.fromkeys(names, ""), name: encoded})) or []
    assert_not_executed(strings, marker)


def _valid_answer() -> Iterator[tuple[str, Probe[Any], str]]:
    for file in sorted(ANSWERS.rglob("*.yaml")):
        case = yaml.safe_load(file.read_text(encoding="utf-8"))
        if not case.get("refused"):
            yield f"{file.parent.name}-{file.stem}", probe_of(case), case["answer"]


GOOD = {id: (probe, good) for id, probe, good in _valid_answer()}


def inject_payload(line: str, payload: str) -> Iterator[str]:
    """Return variants of a line, in which a payload replaces each word or each JSON string in turn."""
    try:
        data = json.loads(line)
    except ValueError:
        data = None
    if isinstance(data, (dict, list)):
        for at in range(json.dumps(data).count('"') // 2):
            yield json.dumps(_replaced(data, [at], payload))
        return
    words = line.split(" ")
    for at in range(len(words)):
        yield " ".join([*words[:at], payload, *words[at + 1 :]])


def _replaced(data: Any, left: list[int], payload: str) -> Any:
    if isinstance(data, str):
        left[0] -= 1
        return payload if left[0] == -1 else data
    if isinstance(data, dict):
        return {key: _replaced(value, left, payload) for key, value in data.items()}
    if isinstance(data, list):
        return [_replaced(value, left, payload) for value in data]
    return data


SHORT = [payload for payload in PAYLOADS if len(payload) < 60]


@pytest.mark.long
@pytest.mark.parametrize("id", GOOD)
def test_one_malicious_value_in_a_valid_answer_is_harmless(id: str, tmp_path: Path) -> None:
    probe, good = GOOD[id]
    marker, strings = tmp_path / "MARKER", list[str]()
    assert parsed_strings(probe, good) is not None
    lines = good.split("\n")
    for at, line in enumerate(lines):
        if not line.startswith(" ") or len(line) > 2000:
            continue
        for payload in SHORT[at % 4 :: 4]:  # a different quarter of the payloads for each line
            for changed in inject_payload(line[1:], payload.replace("MARKER", str(marker))):
                strings += parsed_strings(probe, "\n".join([*lines[:at], f" {changed}", *lines[at + 1 :]])) or []
                if len(strings) > 20_000:
                    assert_not_executed(strings, marker)
                    strings.clear()
    assert_not_executed(strings, marker)


@pytest.mark.long
@pytest.mark.parametrize("id", PROBES)
@given(st.data())
def test_random_output_is_parsed_or_refused(id: str, data: st.DataObject) -> None:
    probe = PROBES[id]
    text = st.text(max_size=30)
    facts = data.draw(st.fixed_dictionaries({}, optional=dict.fromkeys(facts_of(probe), text)))
    parsed_strings(probe, answer(facts))


# -- over SSH ------------------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def malicious_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """An sshd that ignores the requested command, and runs the script `lie` instead."""
    folder = tmp_path_factory.mktemp("liar")
    (folder / "lie").write_text("#!/bin/sh\n")
    (folder / "lie").chmod(0o755)
    server = Server(folder, ForceCommand=folder / "lie")
    yield server
    server.stop()


@pytest.fixture
def host(malicious_server: Server, node: Callable[..., Node]) -> Iterator[Host]:
    cluster = Cluster("lab")
    generate_key(cluster.key_file, "test")
    malicious_server.authorized.write_text(cluster.key_file.with_suffix(".pub").read_text())
    at = node(
        "sw1", ssh=Endpoint("127.0.0.1", malicious_server.port), host_key=malicious_server.key, user=getpass.getuser()
    )
    cluster.save_nodes([at], "test")
    host = Host(at, cluster, Transcript())
    yield host
    host.close()


def respond_with(server: Server, script: str) -> None:
    """Make the server print the requested command's markers, and then run a script."""
    mark = "$(printf %s \"$SSH_ORIGINAL_COMMAND\" | grep -o 'swarmbook-[0-9a-f]*-root')"
    (server.folder / "lie").write_text(f'#!/bin/sh\nmark={mark}\necho "$mark"; echo "$mark" >&2\n{script}\n')


@pytest.mark.long
def test_malicious_output_over_ssh_is_harmless(host: Host, malicious_server: Server, tmp_path: Path) -> None:
    marker, strings = tmp_path / "MARKER", list[str]()
    output_file = malicious_server.folder / "said"
    respond_with(malicious_server, f"cat {output_file}")
    output_file.write_bytes(answer({"said": "\n".join(PAYLOADS)}).encode("utf-8", "surrogatepass"))
    strings += host.ask(Probe(sh("true | as said"), lambda facts: facts["said"]))
    for probe in PROBES.values():
        payloads = [payload.replace("MARKER", str(marker)) for payload in PAYLOADS[::7]]
        output_file.write_bytes(
            answer({name: "\n".join(payloads) for name in facts_of(probe)}).encode("utf-8", "surrogatepass")
        )
        try:
            strings += texts(host.ask(probe))
        except Refused:
            continue
    assert all(sanitize_text(text) == text for text in strings)
    assert_not_executed(strings, marker)


def test_a_hundred_megabytes_of_output_are_cut_off(host: Host, malicious_server: Server) -> None:
    respond_with(malicious_server, "echo engine; head -c 100000000 /dev/zero | tr '\\0' x")
    began = time.monotonic()
    for probe in list(PROBES.values())[:3]:
        with raises(Code.OUTPUT_TOO_LONG, "sw1"):
            host.ask(probe)
    with raises(Code.OUTPUT_TOO_LONG, "sw1"):
        host.run(sh("true"), check=False)
    assert time.monotonic() - began < 120


def test_endless_slow_output_times_out(host: Host, malicious_server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    """The output stays below the size limit, and never pauses long enough for an idle timeout."""
    monkeypatch.setattr(hosts, "KILL_GRACE_S", 0.2)
    respond_with(malicious_server, "while :; do echo x; sleep 0.1; done")
    for ask in (
        lambda: host.ask(next(iter(PROBES.values())), timeout_s=0.5),
        lambda: host.run(sh("true"), timeout_s=0.5),
    ):
        with raises(Code.COMMAND_TIMED_OUT, "sw1"):
            ask()


def test_log_sections_and_lines_are_limited() -> None:
    """A host can read the section marker from the script.

    A malicious host can therefore send endless sections, or lines that stall a regular expression.
    """
    mark = "@@0123456789abcdef"
    many = _split_sections("".join(f"{mark} engine: {n}\tx\ny\n" for n in range(5000)), mark)
    assert len(many) == 300
    (one,) = _split_sections(f"{mark} {'n' * 5000}\tcmd\tmore\n{' module=x' * 50_000}!\n\x1b]0;t\x07end\n", mark)
    assert len(one.name) == 200 and one.command == "cmd\n  more"
    assert one.text == "[a line of 450001 characters omitted]\n\\x1b]0;t\\x07end"


@pytest.mark.slow
def test_errors_for_oversized_output_are_short() -> None:
    for probe in PROBES.values():
        try:
            probe.answer("x" * (MOST_ANSWER + 1), "sw1")
        except SwarmbookError as error:
            assert len(str(error)) < 1000
        else:
            pytest.fail("the oversized output was accepted")
