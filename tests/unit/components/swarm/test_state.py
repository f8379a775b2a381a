"""Reading the swarm's state with stopped engines, elections, and workers that claim to be managers."""

from types import SimpleNamespace
from typing import Any, cast

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed, OutOfOrder
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import state
from swarmbook.components.swarm.probe import NOT_INSTALLED, LocalSwarmState
from swarmbook.components.swarm.state import list_nodes, observe
from swarmbook.docker.types import SwarmNode
from swarmbook.model.health import Role, SwarmState
from swarmbook.params import Params
from swarmbook.phases.scale import step as shrinking
from swarmbook.phases.scale.observe import Topology
from swarmbook.phases.swarm import check_nodes
from swarmbook.phases.swarm.step import form
from swarmbook.testing.errors import raises
from tests.unit.doubles import Fleet, Host

UP = LocalSwarmState(SwarmState.ACTIVE, "a" * 25, manager=True)
ACTIVE_MANAGER = (SwarmState.ACTIVE, True)


def without_engine(reason: str) -> LocalSwarmState:
    return LocalSwarmState(
        SwarmState.NONE, error="Cannot connect to the Docker daemon", responds=False, engine_state=reason
    )


def book(third: LocalSwarmState, *before: Any) -> Any:
    """Return a book with three fake nodes. sw3 reports the state `third`. sw1 reports each of `before`, then UP."""
    fleet = Fleet(sw1=Host("sw1", *before, UP), sw2=Host("sw2", UP), sw3=Host("sw3", third))
    return SimpleNamespace(fleet=fleet, params=Params(), ready=lambda: list(fleet))


def test_verification_names_a_stopped_engine_and_the_remedy() -> None:
    table = check_nodes.work(book(without_engine("stopped"), ACTIVE_MANAGER))
    (failed,) = table.failed  # type: ignore[union-attr]
    assert (failed.host, failed.name, failed.wanted, failed.seen) == ("sw3", "engine", "running", "stopped")
    with pytest.raises(CheckFailed) as caught:
        table.raise_for_failures("swarmbook run PARAMS")  # type: ignore[union-attr]
    assert "swarmbook explain engine-stopped" in str(caught.value)


@pytest.mark.parametrize(
    ("reason", "code", "where"),
    [
        ("stopped", Code.ENGINE_STOPPED, "sw3"),
        (NOT_INSTALLED, Code.OUT_OF_ORDER, "sw3"),
    ],
)
def test_observing_the_swarm_fails_with_the_reason_if_an_engine_is_unavailable(
    reason: str, code: Code, where: str
) -> None:
    with pytest.raises(OutOfOrder) as caught:
        observe(book(without_engine(reason)))
    assert (caught.value.code, caught.value.where) == (code, where)
    assert reason in str(caught.value.seen) and "--from 03" in str(caught.value.next)


def node(name: str, state: str = "ready") -> SwarmNode:
    return SwarmNode(f"id-{name}", name, Role.MANAGER, state, "active", "reachable", "26.1", {"name": name})


def test_listing_nodes_waits_until_a_new_leader_knows_their_state() -> None:
    settled = (node("sw2"), node("sw3"), node("gone", "unknown"))
    manager = Host("sw2", "The swarm does not have a leader.", (node("sw2"), node("sw3", "unknown")), settled)
    fake_book = SimpleNamespace(fleet=Fleet(sw2=manager), params=Params(), ready=lambda: ["sw2", "sw3"])
    assert list_nodes(cast(Any, fake_book), "sw2") == settled and len(manager.asked) == 3


def test_a_swarm_in_an_election_is_not_initialized_again() -> None:
    electing = LocalSwarmState(SwarmState.PENDING, "id-sw1", manager=True, error="The swarm does not have a leader.")
    elected = LocalSwarmState(SwarmState.ACTIVE, "id-sw1", manager=True, swarm="s" * 25, heartbeat_s=20)
    fake_book: Any = SimpleNamespace(
        fleet=Fleet(sw1=Host("sw1", (node("sw1"),), electing, elected)), params=Params(), ready=lambda: ["sw1"]
    )
    fake_book.params = Params(nodes=["sw1"], swarm_managers=1)
    assert form.plan(fake_book.params, state.read_swarm(fake_book, {"sw1": electing})) == []


def test_an_election_timeout_reports_that_there_is_no_leader(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(state, "_ELECTION_TIMEOUT_S", 0.1)
    fake_book = SimpleNamespace(fleet=Fleet(sw1=Host("sw1", "no leader")), params=Params(), ready=lambda: ["sw1"])
    with raises(Code.UNEXPECTED, "sw1", "leader", "swarmbook run PARAMS --to 03"):
        list_nodes(cast(Any, fake_book), "sw1")


def test_force_leave_tolerates_a_node_that_consul_no_longer_lists():
    def failing_api(message):
        def write(*_):
            raise shrinking.ConsulBusy("Consul failed", seen=message)

        return SimpleNamespace(write=write)

    shrinking._force_leave(failing_api("500 agent: No node found with name 'sw4'"), "sw4")
    with pytest.raises(shrinking.ConsulBusy):
        shrinking._force_leave(failing_api("500 No cluster leader"), "sw4")


def test_no_consul_server_leaves_until_the_remaining_servers_are_voters(monkeypatch: pytest.MonkeyPatch) -> None:
    """If the last voter left, the remaining servers could never elect a leader."""
    rafts = [{"sw1": False, "sw2": True}, {"sw1": True, "sw2": True}]
    monkeypatch.setattr(shrinking, "api", lambda *_: SimpleNamespace(leader=lambda: "sw2:8300"))
    monkeypatch.setattr(shrinking, "raft_peers", lambda *_: rafts.pop(0) if len(rafts) > 1 else rafts[0])
    monkeypatch.setattr(shrinking, "require_swarm", lambda _: "sw1")
    monkeypatch.setattr(shrinking.ConsulApi, "leader", lambda one: one.leader())
    leaving = shrinking._Removal(cast(Any, SimpleNamespace(params=Params())), cast(Any, None), Topology())
    leaving._wait_for_raft(["sw1"], None)
    assert len(rafts) == 1


def test_a_manager_is_found_among_the_reachable_nodes() -> None:
    """A plan that replaces the first node cannot query that node."""
    fake_book = SimpleNamespace(
        fleet=Fleet(sw2=Host("sw2", ACTIVE_MANAGER)), params=Params(), ready=lambda: ["sw2", "sw3"]
    )
    assert require_swarm(cast(Any, fake_book)) == "sw2"


def test_a_manager_is_found_after_the_first_node_was_removed_from_the_fleet(open_book) -> None:
    """A recovery removes the unreachable nodes from the fleet."""
    opened = open_book("25", ["sw1", "sw2", "sw3"])
    opened.fleet.remove_hosts(["sw1"])
    opened.fleet["sw2"].ask = Host("sw2", ACTIVE_MANAGER).ask
    assert require_swarm(opened) == "sw2"
    with raises(Code.HOST_UNREACHABLE, "sw1"):
        opened.run("true", "sw1")


@pytest.mark.parametrize("reachable", [["sw1", "sw2", "sw3"], ["sw2", "sw3"]])
def test_a_worker_that_claims_to_be_a_manager_receives_no_secret(reachable: list[str]) -> None:
    """The real manager is stopped or unreachable."""
    down, worker = (SwarmState.NONE, False), (SwarmState.ACTIVE, False)
    fleet = Fleet(sw1=Host("sw1", down), sw2=Host("sw2", ACTIVE_MANAGER), sw3=Host("sw3", worker))
    fake_book: Any = SimpleNamespace(fleet=fleet, params=Params(swarm_managers=1), ready=lambda: reachable)
    with raises(Code.UNEXPECTED, "sw2", "swarm_managers"):
        require_swarm(fake_book)


def test_a_swarm_is_refused_if_its_only_manager_is_configured_as_a_worker() -> None:
    impostor = LocalSwarmState(SwarmState.ACTIVE, "id-sw2", manager=True, swarm="s" * 25)
    fleet = Fleet(sw2=Host("sw2", (node("sw2"),)))
    fake_book: Any = SimpleNamespace(fleet=fleet, params=Params(nodes=["sw1", "sw2"], swarm_managers=1), ready=list)
    with raises(Code.UNEXPECTED, "sw2", "swarm_managers"):
        state.read_swarm(fake_book, {"sw1": LocalSwarmState(), "sw2": impostor})
