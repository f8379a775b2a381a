"""A manager whose swarm has no leader finds nothing, and that is not the same as "there is none"; the real scripts, in a real shell."""

from __future__ import annotations

import subprocess
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.errors import OutOfOrder, WaitTimeout, WorldError
from swarmbook.components.galera import sql
from swarmbook.components.health_gate import _incomplete_services
from swarmbook.params import Params
from swarmbook.phases.overlay import step as overlay
from swarmbook.phases.scale import step as scale

SAID = "The swarm does not have a leader."


class Manager:
    """A manager of an empty swarm, with or without a leader."""

    name = "sw1"

    def __init__(self, *, leader: bool) -> None:
        self._docker = "true" if leader else f"case $1 in node|service) echo {SAID} >&2; false ;; esac"

    def run(self, script: str, **_: Any) -> Any:
        whole = f"docker() {{ {self._docker}; }}\n{script}"
        done = subprocess.run(["sh", "-c", whole], capture_output=True, text=True, check=False)
        return SimpleNamespace(ok=not done.returncode, stdout=done.stdout)

    def ask(self, probe: Any, **_: Any) -> Any:
        return probe.answer(self.run(probe.command).stdout, self.name)


@pytest.mark.parametrize(
    ("leader", "error", "words"), [(True, OutOfOrder, "run notebook 07 first"), (False, WorldError, SAID)]
)
def test_a_member_without_a_container(
    monkeypatch: pytest.MonkeyPatch, leader: bool, error: type[Exception], words: str
) -> None:
    only_asked = SimpleNamespace(name="sw1", ask=Manager(leader=leader).ask)  # as while a step observes
    book: Any = SimpleNamespace(fleet={"sw1": only_asked}, params=Params())
    monkeypatch.setattr(sql, "require_swarm", lambda _: "sw1")
    monkeypatch.setattr(sql, "ask_lately", lambda _, host, probe: host.ask(probe))
    with pytest.raises(error, match=words):
        sql.address_of(book, "sw1")


def test_a_network_is_found_once_the_election_has_ended(monkeypatch: pytest.MonkeyPatch) -> None:
    answers = iter([None, None, "the network"])  # none found; there is a leader now; found
    book: Any = SimpleNamespace(fleet={"sw1": SimpleNamespace(ask=lambda *_, **__: next(answers))}, params=Params())
    monkeypatch.setattr(overlay, "ask_lately", lambda _, host, probe: host.ask(probe))
    assert overlay.find_network(book, "sw1") is not None


def test_the_gate_stays_shut() -> None:
    assert Manager(leader=True).ask(_incomplete_services("lab")) == []
    assert Manager(leader=False).ask(_incomplete_services("lab")) == ["the manager cannot list the services"]


def test_a_node_that_left_is_not_taken_for_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    def forget(*, leader: bool) -> None:
        book: Any = SimpleNamespace(fleet={"sw1": Manager(leader=leader)}, params=SimpleNamespace(wait_timeout=0))
        nothing: Any = None
        scale._Leaving(book, nothing, nothing)._forget("a" * 25)

    monkeypatch.setattr(scale, "require_swarm", lambda _: "sw1")
    forget(leader=True)
    with pytest.raises(WaitTimeout, match=SAID):
        forget(leader=False)
