"""Whom a member's agent asks, and how long that may keep it from its own looks: its word is too old after a second."""

from __future__ import annotations

import time

import pytest

from swarmbook.agent import agent as module
from swarmbook.agent.agent import Agent, _is_able
from swarmbook.agent.election import MemberId, Memory, Observation, Row
from swarmbook.agent.evs_timeouts import SETTLED_S
from swarmbook.agent.polling import CALM_S, FRESH_S
from swarmbook.agent.status import Status

A, B, C, D = (MemberId(f"id-{name}", f"galera-{name}") for name in "abcd")


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Addresses that are asked; no one answers."""
    found: list[str] = []

    def ask(address: str) -> bool:
        found.append(address)
        return False

    monkeypatch.setattr(module, "_is_able", ask)
    return found


def agent() -> Agent:
    one = Agent("galera", "galera-a")
    one._addresses = {place.name: f"10.0.0.{number}" for number, place in enumerate((A, B, C, D), 1)}
    return one


def seen(*, asked: str = "", synced: bool = True) -> Observation:
    return Observation(A, True, synced, not synced, False, (A, B, C, D), Row(1, A, asked), True)


def test_who_has_no_address_is_not_able() -> None:
    assert not _is_able(""), "an empty one would be this member's own"


def test_while_only_a_wish_is_open_its_member_alone_is_asked(asked: list[str]) -> None:
    one = agent()
    assert not list(one._able(seen(asked=C.name))) and asked == ["10.0.0.3"]
    asked.clear()
    assert not list(one._able(seen(asked=C.name, synced=False))) and len(asked) == 3
    asked.clear()
    one._memory = Memory(stopping=True)
    assert not list(one._able(seen(asked=C.name))) and len(asked) == 3


def test_one_that_is_not_calm_is_enough_to_stay_patient(asked: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    one, now = agent(), [0.0]
    one._seen_view = "one"
    monkeypatch.setattr("time.monotonic", lambda: now[0])
    monkeypatch.setattr(one._server, "ask", lambda *_: pytest.fail("nothing is to be set"))
    one._be_patient(seen())
    now[0] = SETTLED_S + 1
    one._be_patient(seen())
    assert asked == ["10.0.0.2"], "the others are not asked any more"


def test_one_that_is_asked_for_another_cluster_is_not_right() -> None:
    """A member's address may be given to a member of another cluster on the same network, and that one's HAProxy asks on."""
    one = agent()
    one.word = Status(writer=200, reader=200, at=time.monotonic())
    assert one.answer("/writer") == one.answer("/writer", "galera") == (200, "starting")
    assert one.answer("/writer", "galera-two")[0] == one.answer("/reader", "shop")[0] == 503


def test_one_that_has_not_looked_for_a_while_does_not_know() -> None:
    """HAProxy cuts the sessions of a member that says it is not the writer; one that is short of CPU still is."""
    one = agent()
    assert one.answer("/writer")[0] == one.answer("/reader")[0] == 504
    one.word = Status(writer=200, reader=200, at=time.monotonic() - FRESH_S - 0.1)
    assert one.answer("/writer")[0] == one.answer("/reader")[0] == 504


def test_answers_are_delayed_only_while_the_report_is_fresh_and_unchanged(monkeypatch):
    now = [100.0]
    monkeypatch.setattr("time.monotonic", lambda: now[0])
    one = agent()

    def report(after, **fields):
        now[0] += after
        one.word = Status(reader=200, at=now[0], **fields)
        return one._may_hold("/writer")

    assert [report(0), report(CALM_S + 1), report(0.1, asked="galera-b"), report(CALM_S + 1, asked="galera-b")] == [
        False,
        True,
        False,
        True,
    ]
    now[0] += FRESH_S + 0.1
    assert not one._may_hold("/writer")
    assert report(0, asked="galera-b")
    assert one.answer("/wake")[0] == 200 and not one._may_hold("/writer")


def statements_of(agent: Agent, monkeypatch: pytest.MonkeyPatch, rows: list[list[str]]) -> list[str]:
    """Answer every query with these rows; return the list of the statements that the agent sends."""
    sent: list[str] = []
    monkeypatch.setattr(agent._server, "ask", lambda *statements, **_: sent.extend(statements) or rows)
    return sent


def test_a_causal_read_turns_dirty_reads_off(monkeypatch: pytest.MonkeyPatch) -> None:
    agent = Agent("galera", A.name)
    sent = statements_of(agent, monkeypatch, [])
    agent._look(causal=True)
    assert sent[0] == "SET SESSION wsrep_sync_wait = 1, wsrep_dirty_reads = OFF;" and "swarmbook.writer" in sent[1]


@pytest.mark.parametrize(("status", "fenced"), [("non-Primary", True), ("Disconnected", False)])
def test_an_evicted_server_is_not_fenced(monkeypatch: pytest.MonkeyPatch, status: str, fenced: bool) -> None:
    agent = Agent("galera", A.name)
    sent = statements_of(agent, monkeypatch, [["wsrep_cluster_status", status], ["read_only", "0"]])
    agent._once()
    assert ("SET GLOBAL read_only = 1;" in sent) is fenced


@pytest.mark.parametrize(
    ("writer", "synced", "others_read", "code"),
    [(B, True, False, 200), (B, False, False, 404), (A, True, True, 503), (A, True, False, 200)],
)
def test_readers_avoid_the_writer_and_stay_on_a_donor(writer, synced, others_read, code):
    one = agent()
    one._others_read = others_read
    one._speak(Observation(A, True, synced, not synced, writer != A, (A, B), Row(1, writer), True))
    assert one.answer("/reader", "galera")[0] == code
    assert one.answer("/reader")[0] == (200 if synced else 503), "other agents ask whether it is Synced"
