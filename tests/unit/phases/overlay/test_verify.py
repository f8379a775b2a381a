"""What a node says of its pings, and when it is asked again."""

from __future__ import annotations

import subprocess
from typing import Any

import pytest

from swarmbook.docker.api import SwarmNode, Task
from swarmbook.model.health import Role
from swarmbook.phases.dns import servers_found
from swarmbook.phases.overlay.endpoints import OverlayEndpoint, endpoints_of
from swarmbook.phases.overlay.pings import PingResult, pings, read_pings
from swarmbook.phases.overlay.verify import pending

A, B = ("sw1", "sw2"), ("sw2", "sw1")


def test_what_came_back() -> None:
    answer = ["sw2 small", "sw2 full", "", "ping: bad number", "sw3 small", "sw9 full", "sw3 huge"]
    assert read_pings(answer, ["sw2", "sw3", "sw4"]) == {
        "sw2": PingResult(True, True, False),
        "sw3": PingResult(True, False, False),
        "sw4": PingResult(False, False, False),
    }


@pytest.mark.parametrize(
    ("carried", "since", "asked_again"),
    [
        (PingResult(), None, True),  # the node does not know yet where the other is: it is waited for
        (PingResult(small=True), 100.0, True),  # lost, perhaps
        (PingResult(small=True), 80.0, False),  # small ones pass for long: it is the MTU
        (PingResult(full=True), None, False),
        (PingResult(True, True, True), 100.0, False),
    ],
)
def test_it_is_asked_again_until_it_is_known(carried: PingResult, since: float | None, asked_again: bool) -> None:
    seen = {A: carried, B: PingResult(True, True, False)}
    assert pending(seen, {} if since is None else {A: since}, 101.0) == ([A] if asked_again else [])


def test_the_pings_are_a_script_that_a_shell_takes() -> None:
    script = pings({"sw2": "192.0.2.1", "sw3": "192.0.2.2"}, 1450)
    assert subprocess.run(["sh", "-n"], input=script, text=True, check=True).returncode == 0
    assert [script.count(f"-s {size} ") for size in (64, 1422, 1423)] == [2, 2, 2]


SERVERS = [f"10.0.0.{n}" for n in range(1, 6)]


@pytest.mark.parametrize(
    ("servers", "answer", "fine"),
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
def test_of_more_than_three_servers_the_name_leads_to_three(servers: int, answer: str, fine: bool) -> None:
    assert servers_found("sw1", SERVERS[:servers], answer.split()).ok is fine


NODES = [
    SwarmNode(f"id{n}", f"host{n}", Role.MANAGER, "ready", "active", "", "26.1", {"name": f"sw{n}"}) for n in (1, 2, 3)
]


def task(node: str, state: str, **more: Any) -> Task:
    return Task(f"t{node}{state}", node, state, **more)


def test_where_the_anchor_stands() -> None:
    """A container that is just starting stands nowhere yet, and one that failed before counts for nothing where another runs."""
    on = {"backend": "10.200.0.7"}
    tasks = [
        task("id1", "failed", why="exit 137", container="a", addresses={"backend": "10.200.0.3"}),
        task("id1", "running", container="b", pid=42, addresses=on),
        task("id2", "starting", container="c", addresses=on),
        task("id3", "rejected", why="No such image: x"),
        task("", "pending"),
    ]
    there, why = endpoints_of(tasks, NODES, "backend")
    assert there == {"sw1": OverlayEndpoint("10.200.0.7", "b", 42)}
    assert why == {"sw3": "No such image: x"}
