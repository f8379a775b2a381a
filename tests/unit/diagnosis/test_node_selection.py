"""The choice of nodes while some of them do not respond."""

import socket

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable
from swarmbook.book.book import Book
from swarmbook.book.missing_nodes import missing_minority, skip_missing_nodes
from swarmbook.diagnosis.node_selection import select_nodes
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params
from swarmbook.params.without import without_nodes
from swarmbook.ssh.hosts import Host
from swarmbook.state.cluster import Cluster

RESTORE = [PhaseId.RESTORE, PhaseId.GALERA, PhaseId.VERIFY_GALERA]


@pytest.fixture
def asked():
    """The nodes whose response was awaited."""
    return []


@pytest.fixture
def cluster(node, monkeypatch, asked):
    """A factory for the parameters of a cluster in which the nodes in ``off`` do not respond."""

    def make(size=3, *, off=(), **settings):
        def responds(host, timeout_s):
            asked.append(host.name)
            return host.name not in off

        names = [f"sw{number}" for number in range(1, size + 1)]
        Cluster("lab").save_nodes([node(name) for name in names], "lab")
        monkeypatch.setattr(Host, "responds", responds)
        return Params(nodes=names, **settings)

    return make


def refusal(params, numbers):
    with pytest.raises(HostUnreachable) as caught:
        select_nodes(params, numbers)
    assert caught.value.code is Code.HOST_UNREACHABLE
    return caught.value


@pytest.mark.parametrize(
    ("size", "off", "without", "missing"),
    [
        pytest.param(3, [], [], [], id="all respond"),
        pytest.param(3, ["sw1"], [], ["sw1"], id="one of three"),
        pytest.param(5, ["sw1", "sw4"], [], ["sw1", "sw4"], id="two of five"),
        pytest.param(4, ["sw1", "sw4"], [], [], id="half"),
        pytest.param(3, ["sw1", "sw2"], [], [], id="majority"),
        pytest.param(3, ["sw2"], ["sw1"], [], id="majority with a skipped node"),
        pytest.param(4, ["sw2"], ["sw1"], [], id="half with a skipped node"),
        pytest.param(5, ["sw2"], ["sw1"], ["sw2"], id="minority with a skipped node"),
    ],
)
def test_nodes_are_missing_only_while_a_majority_responds(cluster, size, off, without, missing):
    with Book("", without_nodes(cluster(size, off=off), without)) as book:
        assert missing_minority(book) == missing


def test_no_node_is_contacted_before_the_machines_exist():
    with Book("", Params()) as book:
        assert missing_minority(book) == []


def test_a_skipped_node_is_named_and_leaves_the_fleet(cluster, capsys):
    with Book("", cluster(off=["sw1"])) as book:
        skip_missing_nodes(book)
        assert book.ready() == ["sw2", "sw3"]
    assert "sw1" in capsys.readouterr().err


@pytest.mark.parametrize(
    "number", [PhaseId.BACKUP, PhaseId.RESTORE_COPY, PhaseId.ALTER, PhaseId.MIGRATE, PhaseId.WORKLOAD]
)
def test_a_notebook_that_needs_only_a_serving_database_skips_a_missing_node(cluster, asked, capsys, number):
    selected = select_nodes(cluster(off=["sw1"]), [number])
    assert (selected.nodes, selected.without) == (["sw2", "sw3"], ["sw1"])
    assert asked.count("sw1") == 1
    assert "sw1" in capsys.readouterr().err


@pytest.mark.parametrize("off", [[], ["sw1", "sw2"]], ids=["none", "half"])
def test_the_nodes_stay_the_same_unless_a_minority_is_missing(cluster, off):
    params = cluster(4, off=off)
    assert select_nodes(params, [PhaseId.BACKUP]) == params


def test_other_notebooks_keep_every_node(cluster, asked):
    params = cluster(off=["sw1"])
    assert select_nodes(params, [PhaseId.GALERA, PhaseId.BACKUP]) == params
    assert asked == []


def test_a_full_restore_requires_the_missing_node_to_be_named(cluster, asked):
    params = cluster(off=["sw1"])
    assert "--without sw1" in refusal(params, RESTORE).next

    asked.clear()
    assert select_nodes(without_nodes(params, ["sw1"]), RESTORE).nodes == ["sw2", "sw3"]
    assert "sw1" not in asked


def test_a_cutover_requires_the_missing_node_to_be_named(cluster):
    params = cluster(off=["sw1"]).model_copy(update={"migrate_stage": "cutover"})
    assert "--without sw1" in refusal(params, [PhaseId.MIGRATE]).next


@pytest.mark.parametrize("number", [PhaseId.ROLLING, PhaseId.DRILL])
def test_a_notebook_that_stops_nodes_is_refused(cluster, number):
    error = refusal(cluster(off=["sw1"]), [number])
    assert error.where == "sw1"
    assert "--without" not in error.next


def test_nodes_that_are_already_skipped_stay_skipped(cluster):
    params = without_nodes(cluster(5, off=["sw1", "sw2"]), ["sw1"])
    assert select_nodes(params, [PhaseId.BACKUP]).without == ["sw1", "sw2"]
    assert "--without sw1 --without sw2" in refusal(params, RESTORE).next


def test_a_node_that_the_parameter_file_skips_is_not_contacted(cluster, asked):
    selected = select_nodes(cluster(off=["sw1"], without=["sw1"]), RESTORE)
    assert (selected.nodes, selected.without) == (["sw2", "sw3"], ["sw1"])
    assert "sw1" not in asked


def test_a_node_that_refuses_the_login_responds(fleet, server):
    host = fleet()["sw1"]
    server.authorized.write_text("")
    assert host.responds(60)


@pytest.mark.parametrize("listens", [False, True], ids=["refused", "no answer"])
def test_a_node_without_an_ssh_server_does_not_respond(fleet, listens):
    with socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        if listens:
            port.listen()
        assert not fleet(port=port.getsockname()[1])["sw1"].responds(0.2)


def test_a_backup_needs_no_manager(cluster):
    selected = select_nodes(cluster(off=["sw1"], swarm_managers=1), [PhaseId.BACKUP])
    assert (selected.members(), selected.managers()) == (["sw2", "sw3"], [])


@pytest.mark.parametrize("nodes", [["sw1"], ["sw1", "sw2", "sw3", "sw4"]], ids=["fewer", "more"])
def test_scaling_is_left_to_its_step(cluster, nodes):
    params = cluster(swarm_managers=1).model_copy(update={"nodes": nodes})
    assert select_nodes(params, [PhaseId.SCALE]) == params
