"""What is said of the swarm when an engine in it is stopped: that, and what starts it again."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any, cast

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed, OutOfOrder, WorldError
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import state
from swarmbook.components.swarm.probe import NOT_INSTALLED, Local
from swarmbook.components.swarm.state import list_nodes, observe
from swarmbook.docker.types import SwarmNode
from swarmbook.model.health import Role, SwarmState
from swarmbook.params import Params
from swarmbook.phases.scale import step as shrinking
from swarmbook.phases.scale.observe import Topology
from swarmbook.phases.swarm import nodes_table
from swarmbook.phases.swarm.step import form
from tests.unit.doubles import Fleet, Host

UP = Local(SwarmState.ACTIVE, "a" * 25, manager=True)
PART = (SwarmState.ACTIVE, True)


def without_engine(silence: str) -> Local:
    return Local(SwarmState.NONE, error="Cannot connect to the Docker daemon", answers=False, silence=silence)


def book(third: Local, *before: Any) -> Any:
    """A book of three nodes, the last of which answers so; the first one is asked for something else before."""
    fleet = Fleet(sw1=Host("sw1", *before, UP), sw2=Host("sw2", UP), sw3=Host("sw3", third))
    return SimpleNamespace(fleet=fleet, params=Params(), ready=lambda: list(fleet))


def test_05_names_a_stopped_engine_and_what_starts_it() -> None:
    table = nodes_table.work(book(without_engine("stopped"), PART))
    (failed,) = table.failed  # type: ignore[union-attr]
    assert (failed.host, failed.name, failed.wanted, failed.seen) == ("sw3", "engine", "running", "stopped")
    with pytest.raises(CheckFailed) as caught:
        table.raise_for_failures("swarmbook run PARAMS")  # type: ignore[union-attr]
    assert "swarmbook explain engine-stopped" in str(caught.value)


@pytest.mark.parametrize(
    ("silence", "code", "what"),
    [
        ("stopped", Code.ENGINE_STOPPED, "Docker is not running on sw3"),
        (NOT_INSTALLED, Code.OUT_OF_ORDER, "Docker is not installed on sw3; run notebook 03 first"),
    ],
)
def test_what_needs_the_swarm_says_which_engine_is_missing(silence: str, code: Code, what: str) -> None:
    with pytest.raises(OutOfOrder) as caught:
        observe(book(without_engine(silence)))
    assert (caught.value.code, caught.value.what) == (code, what)
    assert silence in str(caught.value.seen) and "--from 03" in str(caught.value.next)


def node(name: str, state: str = "ready") -> SwarmNode:
    return SwarmNode(f"id-{name}", name, Role.MANAGER, state, "active", "reachable", "26.1", {"name": name})


def test_a_leader_that_was_just_elected_is_given_the_time_to_hear_of_its_nodes() -> None:
    heard = (node("sw2"), node("sw3"), node("gone", "unknown"))
    asked = Host("sw2", "The swarm does not have a leader.", (node("sw2"), node("sw3", "unknown")), heard)
    one = SimpleNamespace(fleet=Fleet(sw2=asked), params=Params(), ready=lambda: ["sw2", "sw3"])
    assert list_nodes(cast(Any, one), "sw2") == heard and len(asked.asked) == 3


def test_a_swarm_that_was_electing_when_it_was_asked_is_not_founded_again() -> None:
    electing = Local(SwarmState.PENDING, "id-sw1", manager=True, error="The swarm does not have a leader.")
    elected = Local(SwarmState.ACTIVE, "id-sw1", manager=True, swarm="s" * 25, heartbeat_s=20)
    one: Any = SimpleNamespace(
        fleet=Fleet(sw1=Host("sw1", (node("sw1"),), electing, elected)), params=Params(), ready=lambda: ["sw1"]
    )
    one.params = Params(nodes=["sw1"], swarm_managers=1)
    assert form.plan(one.params, state.read(one, {"sw1": electing})) == []


def test_a_swarm_that_elects_none_is_said_to_have_none(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(state, "_ELECTION_TIMEOUT_S", 0.1)
    one = SimpleNamespace(fleet=Fleet(sw1=Host("sw1", "no leader")), params=Params(), ready=lambda: ["sw1"])
    with pytest.raises(WorldError, match="the swarm has no leader"):
        list_nodes(cast(Any, one), "sw1")


def test_a_node_that_consul_has_forgotten_needs_no_force_leave():
    def answering(words):
        def write(*_):
            raise shrinking.ConsulBusy("Consul failed", seen=words)

        return SimpleNamespace(write=write)

    shrinking._force_leave(answering("500 agent: No node found with name 'sw4'"), "sw4")
    with pytest.raises(shrinking.ConsulBusy):
        shrinking._force_leave(answering("500 No cluster leader"), "sw4")


def test_no_server_of_consul_goes_while_one_that_stays_has_no_vote(monkeypatch: pytest.MonkeyPatch) -> None:
    """Once the last voter had left, the rest could elect no leader for ever."""
    rafts = [{"sw1": False, "sw2": True}, {"sw1": True, "sw2": True}]
    monkeypatch.setattr(shrinking, "api", lambda *_: SimpleNamespace(leader=lambda: "sw2:8300"))
    monkeypatch.setattr(shrinking, "raft_peers", lambda *_: rafts.pop(0) if len(rafts) > 1 else rafts[0])
    monkeypatch.setattr(shrinking, "require_swarm", lambda _: "sw1")
    monkeypatch.setattr(shrinking.ConsulApi, "leader", lambda one: one.leader())
    leaving = shrinking._Leaving(cast(Any, SimpleNamespace(params=Params())), cast(Any, None), Topology())
    leaving._raft_whole(["sw1"], None)
    assert len(rafts) == 1


def test_a_manager_is_found_among_those_that_can_be_asked() -> None:
    """A plan that replaces the first node cannot ask it."""
    one = SimpleNamespace(fleet=Fleet(sw2=Host("sw2", PART)), params=Params(), ready=lambda: ["sw2", "sw3"])
    assert require_swarm(cast(Any, one)) == "sw2"


@pytest.mark.parametrize("asked", [["sw1", "sw2", "sw3"], ["sw2", "sw3"]])
def test_a_worker_that_calls_itself_a_manager_is_sent_no_secret(asked: list[str]) -> None:
    """The real manager is stopped, or cannot be asked."""
    down, worker = (SwarmState.NONE, False), (SwarmState.ACTIVE, False)
    fleet = Fleet(sw1=Host("sw1", down), sw2=Host("sw2", PART), sw3=Host("sw3", worker))
    one: Any = SimpleNamespace(fleet=fleet, params=Params(swarm_managers=1), ready=lambda: asked)
    with pytest.raises(WorldError, match="sw2 reports that it is a manager, but the parameters define it as a worker"):
        require_swarm(one)


def test_a_new_machine_does_not_join_the_swarm_of_a_worker() -> None:
    liar = Local(SwarmState.ACTIVE, "id-sw2", manager=True, swarm="s" * 25)
    fleet = Fleet(sw2=Host("sw2", (node("sw2"),)))
    one: Any = SimpleNamespace(fleet=fleet, params=Params(nodes=["sw1", "sw2"], swarm_managers=1), ready=list)
    with pytest.raises(WorldError, match="sw2 reports that it is a manager"):
        state.read(one, {"sw1": Local(), "sw2": liar})
