"""Restarting an anchor when other engines have missed its announcement on the overlay."""

from collections.abc import Collection
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.phases.overlay import discovery
from swarmbook.phases.overlay.discovery import choose_anchor_to_restart, ensure_discovery
from swarmbook.phases.overlay.endpoints import OverlayEndpoint
from swarmbook.phases.overlay.pings import PingResult
from tests.unit.doubles import Fleet, Host

SMALL, NOTHING = PingResult(small=True), PingResult()


@pytest.mark.parametrize(
    ("unreachable", "restarted", "chosen"),
    [
        ({("sw1", "sw3"), ("sw3", "sw1"), ("sw3", "sw2")}, (), "sw3"),
        ({("sw1", "sw2"), ("sw2", "sw1")}, ("sw1",), "sw2"),
        ({("sw1", "sw2")}, ("sw1", "sw2"), ""),
    ],
)
def test_the_anchor_with_the_most_failed_pings_is_restarted_once(
    unreachable: Collection[tuple[str, str]], restarted: tuple[str, ...], chosen: str
) -> None:
    assert choose_anchor_to_restart(unreachable, restarted) == chosen


def test_a_restarted_anchor_is_pinged_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """The anchor's address has changed, so even the nodes that had reached the anchor must ping it again."""
    hosts = {
        "sw1": Host("sw1", {"sw2": NOTHING, "sw3": SMALL}, {"sw2": SMALL, "sw3": SMALL}),
        "sw2": Host("sw2", {"sw1": NOTHING, "sw3": SMALL}, {"sw1": SMALL}),
        "sw3": Host("sw3", {"sw1": SMALL, "sw2": SMALL}, {"sw1": SMALL}),
    }
    waits: list[list[str]] = []

    def wait_for_anchors(
        book: Any, network: str, manager: Any, gone: Collection[str] = ()
    ) -> dict[str, OverlayEndpoint]:
        waits.append(list(gone))
        return {name: OverlayEndpoint("10.200.0.9", f"{name}-{len(waits)}", 42) for name in hosts}

    monkeypatch.setattr(discovery, "wait_for_anchors", wait_for_anchors)
    monkeypatch.setattr(discovery, "_DISCOVERY_GRACE_S", -1)
    book: Any = SimpleNamespace(ready=lambda: list(hosts), fleet=Fleet(hosts), params=SimpleNamespace(wait_timeout=60))
    manager: Any = None
    ensure_discovery(book, "backend", manager)
    assert [host.ran for host in hosts.values()] == [["docker stop --time 2 sw1-2"], [], []]
    assert waits == [[], [], ["sw1-2"]]
    assert [len(host.asked) for host in hosts.values()] == [2, 2, 2]


def test_at_most_three_anchors_are_restarted_if_all_pings_fail(monkeypatch: pytest.MonkeyPatch) -> None:
    """If all pings fail, the cause is a firewall, which restarts cannot fix.

    Verification reports the blocked traffic.
    """
    names = [f"sw{n}" for n in range(1, 8)]
    hosts = {name: Host(name, {other: NOTHING for other in names if other != name}) for name in names}
    endpoints = {name: OverlayEndpoint("10.200.0.9", name, 42) for name in names}
    monkeypatch.setattr(discovery, "wait_for_anchors", lambda *_: endpoints)
    monkeypatch.setattr(discovery, "_DISCOVERY_GRACE_S", -1)
    book: Any = SimpleNamespace(ready=lambda: names, fleet=Fleet(hosts), params=SimpleNamespace(wait_timeout=60))
    manager: Any = None
    ensure_discovery(book, "backend", manager)
    assert sum(len(host.ran) for host in hosts.values()) == 3


def test_a_single_node_needs_no_discovery(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(discovery, "wait_for_anchors", lambda *_: {})
    book: Any = SimpleNamespace(ready=lambda: ["sw1"], fleet=Fleet(), params=SimpleNamespace(wait_timeout=60))
    manager: Any = None
    ensure_discovery(book, "backend", manager)
