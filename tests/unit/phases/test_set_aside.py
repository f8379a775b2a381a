"""Listing and deleting set-aside directories on a real sshd, and matching their transactions."""

from dataclasses import replace

import pytest

from swarmbook.base.errors import ConfirmationMissing, HostUnreachable, UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.components.galera import doomed_data
from swarmbook.components.galera.agents import AgentStatus
from swarmbook.model.change import Action, Word
from swarmbook.model.node import Endpoint
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params
from swarmbook.phases import set_aside
from swarmbook.phases.destroy.plan import plan_destroy
from swarmbook.phases.destroy.probe import Installation
from swarmbook.phases.set_aside import comparison, deletion
from swarmbook.phases.set_aside.files import findings_file
from swarmbook.phases.set_aside.listing import read_listing
from swarmbook.phases.set_aside.logs import Transaction
from swarmbook.phases.set_aside.transactions import History, Verdict
from swarmbook.ssh.commands import sh
from swarmbook.state.cluster import Cluster
from tests.unit.sshd import free_port

NAME = "forked-20261226T102000Z"


@pytest.fixture
def folder(tmp_path):
    """A member's data folder with one set-aside directory."""
    folder = tmp_path / "galera"
    for name in ("data", NAME):
        (folder / name).mkdir(parents=True)
        (folder / name / "ibdata1").write_bytes(b"x" * 100_000)
    return folder


@pytest.fixture
def book_of(fleet, folder, monkeypatch):
    """A factory for books with the node sw1, and with sw2, which is off."""
    fleet("sw1", "sw2")
    cluster = Cluster("lab")
    first, second = cluster.nodes
    cluster.save_nodes([first, replace(second, ssh=Endpoint("127.0.0.1", free_port()))], "test")
    monkeypatch.setattr(deletion.DeleteDirectory, "_locks_nodes", False)
    monkeypatch.setattr(deletion, "remove_copy_command", lambda _: sh(":"))
    books = []

    def make(phase=PhaseId.SET_ASIDE, **params):
        given = Params(nodes=["sw1", "sw2"], swarm_managers=1, mariadb_data_path=str(folder.parent), **params)
        books.append(Book(phase, given))
        return books[-1]

    yield make
    for book in books:
        book.close()


@pytest.mark.parametrize(
    ("files", "cause"),
    [
        ({"set-aside-cause": "forced-recovery\n"}, "forced-recovery"),
        ({"wsrep_status.json": '{"msg": "Vote 0 (success) on 5 is inconsistent with group"}'}, "eviction"),
        ({"wsrep_status.json": "{}"}, ""),
        ({"set-aside-cause": "from a later release\n"}, ""),
    ],
)
def test_a_directory_is_listed_with_its_age_size_and_cause(book_of, folder, files, cause):
    for name, text in files.items():
        (folder / NAME / name).write_text(text)
    (directory,) = read_listing(book_of(), "sw1").directories
    assert (directory.name, directory.cause) == (NAME, cause)
    assert directory.size >= 100_000 and directory.age_s is not None


def test_a_node_that_is_off_is_not_reported_as_empty(book_of):
    checks = set_aside.directories(book_of()).table.checks
    assert [(check.host, check.result) for check in checks] == [("sw1", "note"), ("sw2", "not tested")]
    with pytest.raises(HostUnreachable):
        set_aside.delete(book_of(set_aside_delete=f"sw2/{NAME}", confirm="DESTROY"))


def test_a_directory_is_deleted_only_after_destroy(book_of, folder):
    with pytest.raises(ConfirmationMissing):
        set_aside.delete(book_of(set_aside_delete=f"sw1/{NAME}"))
    assert (folder / NAME / "ibdata1").exists()
    confirmed = book_of(set_aside_delete=f"sw1/{NAME}", confirm="DESTROY")
    assert len(set_aside.delete(confirmed).changes) == 1
    assert [path.name for path in folder.iterdir()] == ["data"]
    assert not set_aside.delete(confirmed).changes


def test_a_partly_deleted_directory_is_not_compared_and_its_deletion_is_finished(book_of, folder):
    (folder / NAME).rename(folder / f"{NAME}.deleting")
    with pytest.raises(UsageError):
        set_aside.compare(book_of(set_aside_compare=f"sw1/{NAME}"))
    set_aside.delete(book_of(set_aside_delete=f"sw1/{NAME}", confirm="DESTROY"))
    assert [path.name for path in folder.iterdir()] == ["data"]


@pytest.mark.parametrize("value", ["sw1/data", "sw1/forked-1/../data", "sw1/forked-*", NAME])
def test_only_a_set_aside_directory_can_be_named(value):
    with pytest.raises(ValueError, match="set_aside_delete"):
        Params(set_aside_delete=value)


def test_the_comparison_requires_a_synced_member_and_prefers_a_reader(monkeypatch):
    agents = {
        "sw1": AgentStatus("a", writer=True, reader=True),
        "sw2": AgentStatus("b"),
        "sw3": AgentStatus("c", reader=True),
    }
    monkeypatch.setattr(comparison, "ask_agents", lambda *_, **__: agents)
    assert list(comparison.synced_members(None)) == ["sw3", "sw1"]
    del agents["sw1"], agents["sw3"]
    with pytest.raises(WorldError):
        comparison.synced_members(None)


@pytest.mark.parametrize("phase", [PhaseId.SCALE, PhaseId.REPLACE_NODE, PhaseId.CANCEL])
def test_the_directories_of_doomed_machines_are_named_and_an_unchecked_machine_gets_a_warning(
    book_of, folder, phase, capsys, monkeypatch
):
    monkeypatch.setattr(doomed_data, "VOLUMES", str(folder / "no-volumes"))
    book = book_of(phase)
    (book.cluster.pki_folder / "replication").mkdir(parents=True)
    ((node, description),) = doomed_data.saved_data_on_machines(book, ["sw1", "sw2"])
    assert node == "sw1" and str(folder / NAME) in description
    assert "sw2" in capsys.readouterr().err


def test_the_backups_of_a_doomed_machine_are_named_if_there_are_any(book_of, folder, monkeypatch):
    monkeypatch.setattr(doomed_data, "VOLUMES", str(folder / "volumes"))
    book = book_of(PhaseId.CANCEL)
    (book.cluster.pki_folder / "replication").mkdir(parents=True)
    repositories = [folder / "backups", folder / "volumes/shop-data/_data/backups"]
    for repository in repositories:
        (repository / "snapshots").mkdir(parents=True)
    assert len(doomed_data.saved_data_on_machines(book, ["sw1"])) == 1
    for repository in repositories:
        (repository / "snapshots/1a2b").touch()
    listed = [description for _, description in doomed_data.saved_data_on_machines(book, ["sw1"])]
    assert [listed[0], listed[2]] == [f"backups and archived binary logs in {path}" for path in repositories]


def test_destroy_names_only_the_backups_that_it_deletes():
    installation = Installation(data="/srv/galera", saved_data=("/srv/galera/backups", "/srv/galera2/backups"))
    planned = [(change.action, change.path) for change in plan_destroy({"sw1": installation})]
    assert planned == [(Action.REMOVE_BACKUPS, "/srv/galera/backups"), (Action.REMOVE_DATA, "/srv/galera")]


def test_destroy_names_only_the_directories_that_it_deletes():
    doomed = (f"/srv/galera/{NAME}", f"/var/lib/docker/volumes/shop-data/_data/{NAME}")
    kept = (f"/srv/galera2/{NAME}", f"/var/lib/docker/volumes/other-data/_data/{NAME}")
    changes = plan_destroy({"sw1": Installation(data="/srv/galera", volumes=("shop-data",), saved_data=doomed + kept)})
    named = [(change.path, change.word) for change in changes if change.action is Action.REMOVE_SET_ASIDE]
    assert named == [(path, Word.DESTROY) for path in doomed]


@pytest.mark.parametrize(
    ("in_directory", "in_cluster", "verdicts"),
    [
        ({5: "a", 6: "lost"}, {5: "a", 6: "b"}, "present lacking"),
        ({5: "a", 6: "lost", 7: "b"}, {5: "a", 6: "b"}, "present lacking present"),
        ({5: "a", 6: "lost", 7: "b"}, {5: "a", 7: "b"}, "present lacking present"),
        ({5: "a", 6: "a"}, {5: "a"}, "present lacking"),
        ({5: "a", 6: "lost"}, {6: "b"}, "unconfirmed lacking"),
        ({5: "a"}, {}, "unconfirmed"),
    ],
    ids=["reused GTID", "shifted GTID", "skipped GTID", "repeated", "expired logs", "no logs"],
)
def test_transactions_are_matched_by_their_contents(in_directory, in_cluster, verdicts):
    def transactions(log):
        return [Transaction(7, number, changes=[text.encode()]) for number, text in log.items()]

    history = History()
    for transaction in transactions(in_cluster):
        history.add(transaction)
    assert list(map(history.match, transactions(in_directory))) == list(map(Verdict, verdicts.split()))


def test_an_interrupted_file_does_not_get_its_final_name(tmp_path):
    with pytest.raises(KeyboardInterrupt), findings_file(tmp_path / "rows.sql") as write:
        write(b"a row")
        raise KeyboardInterrupt
    assert [file.name for file in tmp_path.glob("rows*")] == ["rows.sql.partial"]
