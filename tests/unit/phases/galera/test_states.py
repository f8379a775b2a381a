"""The timeline of member states, from sampled states and from Galera's log."""

import contextlib
import time
from dataclasses import replace
from pathlib import Path

import pytest

from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.galera.probe import Galera, Member, Wsrep
from swarmbook.params import Params
from swarmbook.phases.galera import states as galera_states
from swarmbook.phases.galera.states import parse_state_changes, show_state_timeline, timeline
from swarmbook.state.cluster import Cluster

NOON = 1795608000.0  # 2026-11-25T12:00:00Z


def test_state_changes_are_parsed_from_docker_log_lines() -> None:
    output = """2026-11-25T12:00:01.250000000Z OPEN
2026-11-25T12:00:01.500000001Z PRIMARY
2026-11-25T12:00:02.000000000Z JOINER
2026-11-25T12:00:03.123456789Z DONOR/DESYNCED
"""
    assert parse_state_changes(output) == [(NOON + 2.0, "Joiner"), (NOON + 3.123456, "Donor")], (
        "the earlier states are shown as starting"
    )
    assert parse_state_changes("") == []


def test_the_timeline_merges_samples_and_logs_during_bootstrap_and_join() -> None:
    samples = [
        (NOON + 0, "sw1", "not running"), (NOON + 1, "sw1", "starting"), (NOON + 3, "sw1", "Synced"),
        (NOON + 4, "sw2", "starting"), (NOON + 7, "sw2", "starting"), (NOON + 9, "sw2", "Synced"),
    ]  # fmt: skip
    shifts = {
        "sw1": [
            (NOON + 2, "Joined"),
            (NOON + 2.1, "Synced"),
            (NOON + 5.2, "Donor"),
            (NOON + 6, "Joined"),
            (NOON + 6.1, "Synced"),
        ],
        "sw2": [(NOON + 5, "Joiner"), (NOON + 8, "Joined"), (NOON + 8.2, "Synced")],
    }
    assert timeline(samples, shifts) == [
        (0, "sw1", "not running"), (1, "sw1", "starting"), (2, "sw1", "Joined"), (NOON + 2.1 - NOON, "sw1", "Synced"), (4, "sw2", "starting"), (5, "sw2", "Joiner"),
        (NOON + 5.2 - NOON, "sw1", "Donor"), (6, "sw1", "Joined"), (NOON + 6.1 - NOON, "sw1", "Synced"), (8, "sw2", "Joined"), (NOON + 8.2 - NOON, "sw2", "Synced"),
        (9, "sw2", "Synced"),
    ]  # fmt: skip


def test_the_timeline_includes_a_donor_that_was_already_running() -> None:
    """The donor's states come only from its log. A member with no samples and no logged changes is left out."""
    samples = [(NOON, "sw3", "starting"), (NOON + 4, "sw3", "Synced")]
    shifts = {
        "sw1": [(NOON - 60, "Synced"), (NOON + 1, "Donor"), (NOON + 2, "Synced")],
        "sw2": [],
        "sw3": [(NOON + 1, "Joiner"), (NOON + 3, "Synced")],
    }
    lanes = timeline(samples, shifts)
    assert [(at, state) for at, name, state in lanes if name == "sw1"] == [(0, "Synced"), (1, "Donor"), (2, "Synced")]
    assert [(at, state) for at, name, state in lanes if name == "sw3"] == [
        (0, "starting"),
        (1, "Joiner"),
        (3, "Synced"),
        (4, "Synced"),
    ]
    assert "sw2" not in {name for _, name, _ in lanes}, "nothing is known about sw2"


def test_the_timeline_uses_the_samples_if_there_are_no_logs() -> None:
    samples = [(NOON, "sw1", "starting"), (NOON + 2, "sw1", "Synced")]
    assert timeline(samples, {}) == [(0, "sw1", "starting"), (2, "sw1", "Synced"), (2, "sw1", "Synced")]


@pytest.fixture
def shown(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    pictures: list[str] = []
    monkeypatch.setattr(galera_states, "show_picture", lambda svg, words: pictures.append(svg))
    monkeypatch.setattr(galera_states, "_logged_changes", lambda book, since: {"sw1": [(time.time() + 1, "Donor")]})
    return pictures


@pytest.mark.parametrize(
    ("error", "reads_logs"), [(None, True), (WorldError("no"), True), (KeyboardInterrupt(), False)], ids=repr
)
def test_the_timeline_is_always_drawn_but_logs_are_not_read_after_an_interrupt(
    home: Path, shown: list[str], error: BaseException | None, reads_logs: bool
) -> None:
    book = Book("07", Params(), cluster=Cluster("lab"))
    with contextlib.suppress(WorldError, KeyboardInterrupt), show_state_timeline(book):
        book.samples.append((time.time(), "sw1", "starting"))
        if error is not None:
            raise error
    assert len(shown) == 1 and "starting" in shown[0] and ("Donor" in shown[0]) == reads_logs


def test_no_timeline_is_drawn_without_samples(home: Path, shown: list[str]) -> None:
    with show_state_timeline(Book("07", Params(), cluster=Cluster("lab"))):
        pass
    assert shown == []


def test_a_running_cluster_gets_no_new_bootstrap_node_if_the_original_is_removed() -> None:
    """A new bootstrap node would get a different service specification, and its member would restart unnecessarily."""
    serving = Member(data=True, running=True, healthy=True, spec="s", wsrep=Wsrep("Synced", "Primary", True, 2, "u"))
    down = Member(data=True, spec="s")
    assert Galera({"sw2": serving, "sw3": serving}).bootstrap_node == ""
    assert Galera({"sw2": down, "sw3": serving}).bootstrap_node == ""
    assert Galera({"sw2": down, "sw3": down}).bootstrap_node == "sw2"
    assert Galera({"sw2": down, "sw3": replace(serving, marker_consumed=True)}).bootstrap_node == "sw3"
    assert Galera({"sw2": Member(), "sw3": Member()}).bootstrap_node == "sw2"
