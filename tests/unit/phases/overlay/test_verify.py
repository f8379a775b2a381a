"""Overlay verification: parsing ping results, and deciding when to ping again."""

import subprocess
from typing import Any

import pytest

from swarmbook.docker.api import SwarmNode, Task
from swarmbook.model.health import Role
from swarmbook.phases.dns import servers_found
from swarmbook.phases.overlay.endpoints import OverlayEndpoint, endpoints_of
from swarmbook.phases.overlay.pings import PingResult, parse_ping_replies, ping_script
from swarmbook.phases.overlay.verify import pairs_to_retry

A, B = ("sw1", "sw2"), ("sw2", "sw1")


def test_ping_results_are_parsed() -> None:
    answer = ["sw2 small", "sw2 full", "", "ping: bad number", "sw3 small", "sw9 full", "sw3 huge"]
    assert parse_ping_replies(answer, ["sw2", "sw3", "sw4"]) == {
        "sw2": PingResult(True, True, False),
        "sw3": PingResult(True, False, False),
        "sw4": PingResult(False, False, False),
    }


@pytest.mark.parametrize(
    ("result", "since", "retried"),
    [
        (PingResult(), None, True),  # the node has not discovered its peer yet
        (PingResult(small=True), 100.0, True),  # the large packet may have been lost
        (PingResult(small=True), 80.0, False),  # only small packets get through for a long time: an MTU problem
        (PingResult(full_size=True), None, False),
        (PingResult(True, True, True), 100.0, False),
    ],
)
def test_pings_are_retried_until_the_result_is_conclusive(
    result: PingResult, since: float | None, retried: bool
) -> None:
    results = {A: result, B: PingResult(True, True, False)}
    assert pairs_to_retry(results, {} if since is None else {A: since}, 101.0) == ([A] if retried else [])


def test_the_ping_script_is_valid_shell() -> None:
    script = ping_script({"sw2": "192.0.2.1", "sw3": "192.0.2.2"}, 1450)
    assert subprocess.run(["sh", "-n"], input=script, text=True, check=True).returncode == 0
    assert [script.count(f"-s {size} ") for size in (64, 1422, 1423)] == [2, 2, 2]


SERVERS = [f"10.0.0.{n}" for n in range(1, 6)]


@pytest.mark.parametrize(
    ("servers", "answer", "ok"),
    [
        (3, "10.0.0.3 10.0.0.1 10.0.0.2", True),
        (3, "10.0.0.3 10.0.0.1", False),
        (1, "10.0.0.1", True),
        (5, "10.0.0.5 10.0.0.1 10.0.0.3", True),
        (5, "10.0.0.5 10.0.0.1", False),
        (5, "10.0.0.5 10.0.0.1 10.0.0.9", False),
        (5, "", False),
    ],
)
def test_the_dns_answer_must_list_all_consul_servers_or_at_least_three(servers: int, answer: str, ok: bool) -> None:
    assert servers_found("sw1", SERVERS[:servers], answer.split()).ok is ok


NODES = [
    SwarmNode(f"id{n}", f"host{n}", Role.MANAGER, "ready", "active", "", "26.1", {"name": f"sw{n}"}) for n in (1, 2, 3)
]


def task(node: str, state: str, **fields: Any) -> Task:
    return Task(f"t{node}{state}", node, state, **fields)


def test_anchor_endpoints_come_from_running_tasks() -> None:
    """A starting container has no endpoint yet, and an earlier failure is ignored if another task is running."""
    addresses = {"backend": "10.200.0.7"}
    tasks = [
        task("id1", "failed", why="exit 137", container="a", addresses={"backend": "10.200.0.3"}),
        task("id1", "running", container="b", pid=42, addresses=addresses),
        task("id2", "starting", container="c", addresses=addresses),
        task("id3", "rejected", why="No such image: x"),
        task("", "pending"),
    ]
    endpoints, errors = endpoints_of(tasks, NODES, "backend")
    assert endpoints == {"sw1": OverlayEndpoint("10.200.0.7", "b", 42)}
    assert errors == {"sw3": "No such image: x"}
