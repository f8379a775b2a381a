"""Replacing a node, and books that cover a subset of the nodes without treating the others as removed."""

from collections.abc import Callable
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.components.galera.probe import Member, Wsrep
from swarmbook.components.galera.stack import member_secret_names
from swarmbook.components.swarm.stack import secret_base
from swarmbook.model.node import Node
from swarmbook.model.phases import PHASES
from swarmbook.params import Params
from swarmbook.phases.replacement import Others, discard
from swarmbook.record.resume import ResumableRun
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises


def test_a_book_for_a_subset_of_nodes_shares_the_transcript(node: Callable[..., Node]) -> None:
    cluster = Cluster("lab")
    cluster.save_nodes([node("sw1"), node("sw2"), node("sw3")], "lab")
    book = Book("23", Params(nodes=["sw1", "sw2", "sw3"], replace=["sw2"]))
    others = book.over(["sw3", "sw1"])
    assert [n.name for n in others.nodes] == ["sw3", "sw1"] and others.params.nodes == ["sw3", "sw1"]
    assert others.transcript is book.transcript and others.leaving == []
    assert [n.name for n in book.nodes] == ["sw1", "sw2", "sw3"]


def test_excluding_a_manager_does_not_promote_a_worker() -> None:
    book = Book("23", Params(nodes=["sw1", "sw2", "sw3", "sw4"], replace=["sw1"]))
    assert book.over(["sw2", "sw3", "sw4"]).params.managers() == ["sw2", "sw3"]


def test_the_secrets_of_nodes_with_a_common_name_prefix_are_kept_apart() -> None:
    name = "galera-sw1-b-key-pem-0123456789"
    assert secret_base(name) in member_secret_names(Params(), "sw1-b") and secret_base(name) not in member_secret_names(
        Params(), "sw1"
    )


def test_scale_and_replace_count_as_destructive_phases() -> None:
    """Plans and records of destructive phases must be authenticated.

    A resumed run skips a completed replacement, which would otherwise remove the new machine.
    """
    assert [phase.number for phase in PHASES.values() if phase.is_destructive] == [
        "14",
        "15",
        "16",
        "21",
        "23",
        "25",
        "27",
        "28",
        "90",
        "91",
    ]
    done = frozenset({"23", "01"})
    parent = ResumableRun(Path("runs/lab/x"), "x", "lab", "failed", "", {}, ("23", "01", "02"), done)
    assert parent.notebooks_to_run() == ["01", "02"]


def test_replacing_the_only_node_of_a_cluster_is_refused(node: Callable[..., Node]) -> None:
    only = Others((("sw1", "machine sw1"),))
    with raises(Code.MEMBERS_NOT_SYNCED, "sw1"):
        discard.plan(Params(nodes=["sw1"], swarm_managers=1, replace=["sw1"]), only)


def test_a_book_can_cover_nodes_that_the_parameters_no_longer_list(node: Callable[..., Node]) -> None:
    cluster = Cluster("lab")
    cluster.save_nodes([node("sw1"), node("sw2"), node("sw3")], "lab")
    book = Book("21", Params(nodes=["sw1", "sw4"], swarm_managers=1))
    assert book.leaving == ["sw2", "sw3"] and [n.name for n in book.nodes] == ["sw1"]
    with_leaving = book.over(["sw1", "sw2"])
    assert [n.name for n in with_leaving.nodes] == ["sw1", "sw2"] and with_leaving.leaving == []


@pytest.mark.parametrize(("synced", "size", "refused"), [(1, 2, True), (1, 1, False), (2, 4, True), (2, 3, False)])
def test_replacing_a_node_is_refused_if_the_remaining_members_would_lose_quorum(synced, size, refused):
    nodes = ["sw1", "sw2", "sw3", "sw4"]
    member = Member(running=True, healthy=True, wsrep=Wsrep("Synced", "Primary", ready=True, size=size))
    others = Others((("sw4", "machine sw4"),), dict.fromkeys(nodes[:synced], member), {"sw1": True})
    params = Params(nodes=nodes, swarm_managers=1, replace=["sw4"])
    if refused:
        with raises(Code.MEMBERS_NOT_SYNCED, "docker service scale galera_sw4=0"):
            discard.plan(params, others)
    else:
        assert [change.host for change in discard.plan(params, others)] == ["sw4"]
