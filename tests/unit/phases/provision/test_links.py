"""Connection tests between nodes: the real scripts on loopback, and the evaluation of results round by round."""

import contextlib
import os
import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.firewall.ports import Port
from swarmbook.model.node import Node
from swarmbook.phases.provision.link_results import LinkTest, LinkTestTracker, RoundResults
from swarmbook.phases.provision.links import (
    NodeListeners,
    _link_tests_probe,
    _received_datagrams_probe,
    _sender_groups,
    _start_listeners_probe,
    _stop_listeners_probe,
    check_links,
)
from swarmbook.testing.errors import raises
from tests.skips import require_programs
from tests.unit.doubles import Fleet, Host
from tests.unit.sshd import free_port

#: The parent of the listeners' folder. Hosts use /run, but the tests may not run as root.
_RUN = "/run" if os.access("/run", os.W_OK) else tempfile.gettempdir()
SQL = Port("tcp", 3306, "the database")
VXLAN = Port("udp", 4789, "VXLAN")
MakeNode = Callable[..., Node]


@pytest.fixture
def listening() -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0), backlog=1000) as server:
        yield int(server.getsockname()[1])


@pytest.fixture
def refusing_port() -> Iterator[int]:
    """Yield a bound port with no listener."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield int(bound.getsockname()[1])


def run_probe(probe: Any) -> Any:
    command = str(probe.command).replace("/run/swarmbook-", f"{_RUN}/swarmbook-")
    result = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True, timeout=120)
    return probe.answer(result.stdout.replace(f"{_RUN}/swarmbook-", "/run/swarmbook-"), "sw1")


def test_the_probe_distinguishes_open_and_refused_ports(listening: int, refusing_port: int) -> None:
    tests = [LinkTest("sw2", "tcp", listening), LinkTest("sw2", "tcp", refusing_port)]
    answers = run_probe(_link_tests_probe("sw1", tests, {"sw2": "127.0.0.1"}, 1500))
    assert (answers.reached, answers.refused) == (frozenset(tests[:1]), frozenset(tests[1:]))


def test_an_unroutable_address_gives_no_result() -> None:
    """A connection to a broadcast address neither succeeds nor is refused."""
    tests = [LinkTest("sw2", "tcp", 3306), LinkTest("sw2", "udp", 4789)]
    assert run_probe(_link_tests_probe("sw1", tests, {"sw2": "255.255.255.255"}, 1500)) == RoundResults()


@pytest.mark.slow
def test_many_connections_are_tested_at_once(listening: int) -> None:
    """400 connections are more than a cluster of fifty nodes needs.

    The probe keeps waiting as long as results keep arriving.
    """
    tests = [LinkTest(f"sw{n}", "tcp", listening) for n in range(400)]
    answers = run_probe(_link_tests_probe("sw1", tests, {test.target: "127.0.0.1" for test in tests}, 1500))
    assert answers.reached == frozenset(tests)


def test_listeners_accept_traffic_and_are_cleaned_up() -> None:
    require_programs("systemd-socket-activate")
    tcp, udp, held = free_port(), free_port(), free_port()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as holder:
        holder.bind(("127.0.0.1", held))
        ports = [Port("tcp", tcp, "x"), Port("udp", udp, "x"), Port("udp", held, "x")]
        listener = run_probe(_start_listeners_probe("127.0.0.1", ports))
    try:
        assert {("tcp", tcp), ("udp", udp)} <= listener.ports
        answers = run_probe(
            _link_tests_probe(
                "sw1", [LinkTest("sw2", "tcp", tcp), LinkTest("sw2", "udp", udp)], {"sw2": "127.0.0.1"}, 1500
            )
        )
        assert answers.reached == {LinkTest("sw2", "tcp", tcp)}
        with contextlib.closing(socket.create_connection(("127.0.0.1", tcp), 60)):
            pass
        for _ in range(600):
            if (arrived := run_probe(_received_datagrams_probe(listener.folder))) == {("sw1", udp)}:
                break
        assert arrived == {("sw1", udp)}
    finally:
        run_probe(_stop_listeners_probe(listener.folder))
    assert not Path(listener.folder.replace("/run/", f"{_RUN}/")).exists()
    with pytest.raises(OSError):
        socket.create_connection(("127.0.0.1", tcp), 60).close()


# -- evaluating the results --------------------------------------------------------------------------------------------

ADDRESSES = {"sw1": "10.0.0.1", "sw2": "10.0.0.2"}
TCP, UDP, FULL = LinkTest("sw2", "tcp", 3306), LinkTest("sw2", "udp", 4789), LinkTest("sw2", "full")
LISTENING_PORTS = [("tcp", 3306), ("udp", 4789)]


def links(listening: bool = True) -> LinkTestTracker:
    """Return a tracker for the tests from sw1 to sw2.

    The ports of sw2 have test listeners if ``listening`` is true, and otherwise the cluster's own services.
    """
    at = {"sw2": LISTENING_PORTS}
    found = LinkTestTracker(ADDRESSES, at if listening else {}, {} if listening else at)
    found.record_round({"sw2": RoundResults(frozenset({LinkTest("sw1", "full")}))}, {})
    return found


def test_successful_connections_are_reported_as_reachable() -> None:
    found = links()
    found.record_round({"sw1": RoundResults(frozenset({TCP, FULL}))}, {"sw2": {("sw1", 4789)}})
    assert found.finished and "4 of 4" in str(found)
    results = found.results_of("sw1", [SQL, VXLAN], 1500)
    assert (results.closed_ports, results.full_size_arrived, results.ports_tested) == ({}, {"sw2": True}, {"sw2": 2})


def test_connection_tests_are_repeated_until_two_rounds_make_no_progress() -> None:
    found = links()
    found.record_round({"sw1": RoundResults()}, {})
    assert not found.finished, "a single round without an answer proves nothing"
    found.record_round({"sw1": RoundResults(frozenset({FULL}))}, {})
    assert not found.finished
    for _ in range(2):
        assert not found.finished
        found.record_round({"sw1": RoundResults()}, {})
    assert found.finished
    results = found.results_of("sw1", [SQL, VXLAN], 1500)
    assert results.closed_ports == {"sw2": (SQL, VXLAN)} and results.ports_tested == {"sw2": 2}


def test_a_port_whose_service_is_down_does_not_count_as_blocked() -> None:
    """After a power cut, a port is published while its member still waits to start. Phase 01 must not fail then."""
    found = links(listening=False)
    found.record_round({"sw1": RoundResults(frozenset({FULL}), frozenset({TCP}))}, {})
    assert found.finished
    results = found.results_of("sw1", [SQL, VXLAN], 1500)
    assert results.closed_ports == {} and results.ports_tested == {"sw2": 0}, (
        "the port does not count as reached either"
    )


def test_a_port_that_drops_packets_counts_as_blocked() -> None:
    found = links(listening=False)
    for _ in range(3):
        found.record_round({"sw1": RoundResults(frozenset({FULL}))}, {})
    assert found.finished and found.results_of("sw1", [SQL, VXLAN], 1500).closed_ports == {"sw2": (SQL,)}


def test_a_refused_connection_to_a_test_listener_counts_as_blocked() -> None:
    found = links()
    for _ in range(3):
        found.record_round({"sw1": RoundResults(frozenset({FULL}), frozenset({TCP}))}, {"sw2": {("sw1", 4789)}})
    assert found.finished and found.results_of("sw1", [SQL, VXLAN], 1500).closed_ports == {"sw2": (SQL,)}


def test_a_full_size_ping_that_fails_once_is_retried() -> None:
    found = links()
    found.record_round({"sw1": RoundResults(frozenset({TCP}), too_large=frozenset({FULL}))}, {"sw2": {("sw1", 4789)}})
    assert not found.finished and found.results_of("sw1", [SQL], 1500).full_size_arrived == {"sw2": False}
    found.record_round({"sw1": RoundResults(frozenset({FULL}))}, {})
    assert found.finished and found.results_of("sw1", [SQL], 1500).full_size_arrived == {"sw2": True}


def test_a_node_without_ping_gives_no_mtu_result() -> None:
    found = links()
    for _ in range(3):
        found.record_round({"sw1": RoundResults(frozenset({TCP}))}, {"sw2": {("sw1", 4789)}})
    assert found.finished and found.results_of("sw1", [SQL, VXLAN], 1500).full_size_arrived == {}


def test_nodes_that_share_a_kernel_are_tested_in_groups() -> None:
    hosts, lab = [f"h{n}" for n in range(100)], [f"sw{n}" for n in range(6)]
    kernels = {**{name: name for name in hosts}, **dict.fromkeys(lab, "this computer's")}
    assert _sender_groups(hosts, kernels) == [hosts]
    assert _sender_groups(lab, kernels) == [lab[:4], lab[4:]]
    assert _sender_groups([*lab, *hosts], kernels) == [[*lab[:4], *hosts], lab[4:]]


@pytest.mark.parametrize("used", [(), ("sw2",)])
def test_connections_between_two_nodes_are_tested_in_both_directions(node: MakeNode, used: tuple[str, ...]) -> None:
    folder = "/run/swarmbook-preflight-abcdef"
    from_sw2 = RoundResults(frozenset({LinkTest("sw1", "tcp", 3306), LinkTest("sw1", "full")}))
    from_sw1 = RoundResults(frozenset({TCP, FULL}))
    listener = NodeListeners(folder, frozenset({("tcp", 3306)}))
    hosts = {
        "sw1": Host("sw1", listener, from_sw1, frozenset(), None),
        "sw2": Host("sw2", from_sw2) if used else Host("sw2", listener, from_sw2, frozenset(), None),
    }
    fleet: Any = Fleet(hosts)
    no_ports: dict[str, frozenset[Port]] = {name: frozenset() for name in hosts}
    results = check_links(
        fleet,
        [node(name) for name in hosts],
        [SQL],
        no_ports,
        dict.fromkeys(hosts, 1500),
        dict.fromkeys(hosts, "its kernel"),
        used,
        timeout_s=60,
    )
    assert results["sw1"].closed_ports == results["sw2"].closed_ports == {}
    assert results["sw1"].ports_tested == {"sw2": 0 if used else 1} and results["sw2"].ports_tested == {"sw1": 1}
    assert "rm -rf" in hosts["sw1"].asked[-1] and folder in hosts["sw1"].asked[-1]
    assert any("systemd-socket-activate" in script for script in hosts["sw2"].asked) is not bool(used)


def test_a_timeout_reports_progress_and_stops_the_listeners(node: MakeNode) -> None:
    """The error also names the parameter to raise."""
    listener = NodeListeners("/run/swarmbook-preflight-abcdef", frozenset({("tcp", 3306)}))
    hosts = {name: Host(name, listener, RoundResults(), frozenset(), None) for name in ("sw1", "sw2")}
    fleet: Any = Fleet(hosts)
    no_ports: dict[str, frozenset[Port]] = {name: frozenset() for name in hosts}
    with raises(Code.WAIT_TIMEOUT, "sw1", "0 of 4", "wait_timeout"):
        nodes = [node(name) for name in hosts]
        check_links(fleet, nodes, [SQL], no_ports, dict.fromkeys(hosts, 1500), dict.fromkeys(hosts, ""), timeout_s=0)
    assert all("rm -rf" in host.asked[-1] for host in hosts.values())
