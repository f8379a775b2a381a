"""An empty result from a leaderless swarm must not be mistaken for absence. The real scripts run in a shell."""

import subprocess
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.errors import OutOfOrder, WaitTimeout, WorldError
from swarmbook.components.galera import sql
from swarmbook.components.health_gate import _incomplete_services_probe
from swarmbook.params import Params
from swarmbook.phases.overlay import step as overlay
from swarmbook.phases.scale import step as scale

NO_LEADER = "The swarm does not have a leader."


class Manager:
    """A manager of an empty swarm, with or without a leader."""

    name = "sw1"

    def __init__(self, *, leader: bool) -> None:
        self._docker = "true" if leader else f"case $1 in node|service) echo {NO_LEADER} >&2; false ;; esac"

    def run(self, script: str, **_: Any) -> Any:
        full_script = f"docker() {{ {self._docker}; }}\n{script}"
        result = subprocess.run(["sh", "-c", full_script], capture_output=True, text=True, check=False)
        return SimpleNamespace(ok=not result.returncode, stdout=result.stdout)

    def ask(self, probe: Any, **_: Any) -> Any:
        return probe.answer(self.run(probe.command).stdout, self.name)


@pytest.mark.parametrize(
    ("leader", "error", "words"), [(True, OutOfOrder, "--from 07"), (False, WorldError, NO_LEADER)]
)
def test_a_missing_container_is_distinguished_from_a_missing_leader(
    monkeypatch: pytest.MonkeyPatch, leader: bool, error: type[Exception], words: str
) -> None:
    # This host can only run probes, like the hosts that a step gets in `observe`.
    read_only_host = SimpleNamespace(name="sw1", ask=Manager(leader=leader).ask)
    book: Any = SimpleNamespace(fleet={"sw1": read_only_host}, params=Params())
    monkeypatch.setattr(sql, "require_swarm", lambda _: "sw1")
    monkeypatch.setattr(sql, "ask_cached", lambda _, host, probe: host.ask(probe))
    with pytest.raises(error, match=words):
        sql.address_of(book, "sw1")


def test_the_overlay_network_is_looked_up_again_after_a_swarm_leader_election(monkeypatch: pytest.MonkeyPatch) -> None:
    # The probes return, in order: no network, no leader error, and then the network.
    answers = iter([None, None, "the network"])
    book: Any = SimpleNamespace(fleet={"sw1": SimpleNamespace(ask=lambda *_, **__: next(answers))}, params=Params())
    monkeypatch.setattr(overlay, "ask_cached", lambda _, host, probe: host.ask(probe))
    assert overlay.find_network(book, "sw1") is not None


def test_the_service_health_probe_reports_a_problem_if_the_swarm_has_no_leader() -> None:
    assert Manager(leader=True).ask(_incomplete_services_probe("lab")) == []
    assert len(Manager(leader=False).ask(_incomplete_services_probe("lab"))) == 1


def test_node_removal_is_not_confirmed_without_a_leader(monkeypatch: pytest.MonkeyPatch) -> None:
    def forget(*, leader: bool) -> None:
        book: Any = SimpleNamespace(fleet={"sw1": Manager(leader=leader)}, params=SimpleNamespace(wait_timeout=0))
        nothing: Any = None
        scale._Removal(book, nothing, nothing)._remove_swarm_node("a" * 25)

    monkeypatch.setattr(scale, "require_swarm", lambda _: "sw1")
    forget(leader=True)
    with pytest.raises(WaitTimeout, match=NO_LEADER):
        forget(leader=False)
