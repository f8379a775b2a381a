"""A restore chooses among the nodes' repositories and `backup_repository`, and a node limits its own."""

import shutil
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import Secret
from swarmbook.book.book import Book
from swarmbook.components.backup import node_storage
from swarmbook.components.backup.binlog import Statement
from swarmbook.components.backup.finding import ArchivedStatement
from swarmbook.components.backup.locations import CONFIGURED, Locations
from swarmbook.components.backup.node_storage import BelowReserve, NodeStorage, expired_ids
from swarmbook.components.backup.repository import contents_of, repository_of
from swarmbook.components.backup.restic import Contents, Restic
from swarmbook.params import Params
from swarmbook.phases.backup.step import RepositoryState, take
from swarmbook.phases.restore.dropped import may_remove, unambiguous_removals
from swarmbook.phases.restore.source import find_source, latest_target
from swarmbook.testing.errors import raises

from .test_chain import OWNER, UUID, at, backup, segment

PASSWORD = Secret("password", "a-Password-of-ours-1")
END = f"7-7-30@{UUID[:8]}"
OLD = Contents([backup(10, hour=0)], [segment(11, 30, hour=5)])
NEW = Contents([backup(20, hour=2)], [segment(21, 30, hour=5)])
STALE = Contents([backup(22, hour=3)], [segment(23, 25, hour=4)])


def locations(errors=None, **listings):
    return Locations({name: Restic(name, PASSWORD, 1) for name in listings}, listings, errors or {})


def chosen(places, **params):
    source = find_source(Book("27", Params(**params)), places)
    return source.repository.repository, source.target


@pytest.mark.parametrize(
    ("params", "expected"),
    [
        ({}, ("new", END)),
        ({"restore_to": "latest"}, ("new", END)),
        ({"restore_to": "7-7-15"}, ("old", "7-7-15")),
        ({"restore_to": "7-7-24"}, ("stale", "7-7-24")),
        ({"restore_snapshot": "latest"}, ("stale", "")),
    ],
)
def test_a_restore_uses_the_newest_backup_that_reaches_its_target(home, params, expected):
    assert chosen(locations(old=OLD, new=NEW, stale=STALE, writer=Contents()), **params) == expected


def test_a_restore_without_a_point_stops_before_commits_that_no_archive_has(home):
    with raises(Code.MOMENT_BEHIND_GAP, "7-7-31 to 7-7-33", "--to", "--snapshot latest"):
        latest_target(locations(new=NEW), OWNER, committed=33)
    with_gap = Contents([backup(10, hour=0)], [segment(11, 12, hour=1), segment(28, 30, hour=5)])
    with raises(Code.MOMENT_BEHIND_GAP, "7-7-26 to 7-7-30"):
        chosen(locations(stale=STALE, gap=with_gap))


def test_an_old_backup_is_not_chosen_because_its_archive_is_ahead_by_chance(home):
    former_standby = Contents([backup(10, hour=0)], [replace(segment(11, 31, hour=5), replicated_gtids="9-9-500")])
    assert latest_target(locations(writer=former_standby, reader=NEW), OWNER, committed=29) == END


def test_an_earlier_drop_of_a_database_is_not_used_after_its_tables_were_dropped():
    def drop(*dropped):
        return ArchivedStatement("7-7-2", at(1), "DROP", "7-7-1", dropped)

    database = drop(("app", ""))
    removals = unambiguous_removals([database, drop(("app", "orders")), database], "app")
    assert next(removals) is database
    with raises(Code.USAGE, "one by one", "find-statement"):
        next(removals)
    assert not may_remove(Statement(1, at(0), "DROP DATABASE `app-test`"), "app")


def test_a_backup_without_logs_is_restored_alone(home):
    assert chosen(locations(only=Contents([backup(10, hour=0, gtid="", source="")]))) == ("only", "")


def test_the_empty_database_of_a_rebuild_is_not_taken_for_the_latest(home):
    rebuilt = backup(3, hour=9, position=f"{'b' * 8}{UUID[8:]}:3")
    with raises(Code.SNAPSHOT_UNKNOWN, "--from backup_repository or --from sw2"):
        chosen(locations(**{CONFIGURED: OLD, "sw2": Contents([rebuilt])}))
    restored = Contents([*NEW.snapshots, rebuilt], NEW.segments)
    assert chosen(locations(**{CONFIGURED: OLD, "sw2": restored})) == ("sw2", "7-7-3@bbbbbbbb")


def test_a_gtid_is_refused_if_only_one_repository_knows_of_a_rollback(home):
    rolled_back = replace(OLD, segments=[*OLD.segments, segment(0, 0, hour=6, chain=2, span=None)])
    with raises(Code.SNAPSHOT_UNKNOWN, "rolled back"):
        chosen(locations(old=rolled_back, new=NEW), restore_to="7-7-25")


def test_an_unreadable_repository_prevents_only_the_latest(home):
    places = locations({"sw3": WorldError("the repository cannot be opened")}, new=NEW)
    with pytest.raises(WorldError, match="--from new"):
        chosen(places)
    assert chosen(places, restore_to="7-7-25") == ("new", "7-7-25")


def test_restore_refuses_an_unusable_snapshot(home):
    with raises(Code.SNAPSHOT_UNKNOWN):
        chosen(locations(empty=Contents()))
    foreign = Contents([backup(1, hour=0, id="a" * 64, cluster="other")])
    with raises(Code.SNAPSHOT_OF_ANOTHER, "other/galera"):
        chosen(locations(shared=foreign), restore_snapshot="a" * 8)
    with raises(Code.SNAPSHOT_OF_ANOTHER_SERIES, "mariadb_version: '11.8'"):
        chosen(locations(own=Contents([backup(1, hour=0, server="11.8.3-MariaDB")])), mariadb_version="10.11")


@pytest.mark.parametrize(
    ("database", "text", "expected"),
    [
        ("app", "DROP TABLE `a`,`orders` /* generated by server */", True),
        ("", "DROP TABLE `app`.`orders` /* generated by server */", True),
        ("app", "/* deploy */ rename table orders to old", True),
        ("", "drop schema app", True),
        ("other", "DROP TABLE `orders` /* generated by server */", False),
        ("app", "DROP TABLE `orders_old` /* generated by server */", False),
        ("app", "ALTER TABLE orders DROP COLUMN a", False),
    ],
)
def test_the_statements_that_may_remove_a_table(database, text, expected):
    assert may_remove(Statement(1, at(0), text, database), "app.orders") == expected


# -- a node's own repository -----------------------------------------------------------------------------------------


def daily(days):
    backups = [backup(10 * day, hour=24 * day) for day in range(days)]
    return Contents(backups, [segment(10 * day + 1, 10 * day + 10, hour=24 * day + 1) for day in range(days)])


def test_a_node_keeps_what_a_restore_within_archive_days_needs():
    expired = expired_ids(daily(6), OWNER, at(24 * 5 + 2), days=3, takes_backups=True)
    assert expired == ["backup-1-0", "backup-1-10", "segment-1-10", "segment-1-20"]


def test_only_a_writer_removes_its_last_backup():
    assert expired_ids(daily(1), OWNER, at(24 * 9), days=3, takes_backups=True) == ["segment-1-10"]
    assert expired_ids(daily(1), OWNER, at(24 * 9), days=3, takes_backups=False) == ["backup-1-0", "segment-1-10"]


def store(repository, number):
    template = backup(number, hour=number, id="", complete=False, size=1)
    repository.back_up(template, lambda write: (write(b"rows"), replace(template, complete=True))[1])


@pytest.mark.slow
@pytest.mark.needs("restic")
def test_a_short_disk_costs_every_backup_but_the_latest(tmp_path, monkeypatch):
    monkeypatch.setenv("RESTIC_CACHE_DIR", str(tmp_path / "cache"))
    repository = Restic(str(tmp_path / "backups"), PASSWORD, 120)
    repository.initialize()
    for number in (1, 2):
        store(repository, number)
    storage = NodeStorage(repository, OWNER, days=7)
    monkeypatch.setattr(node_storage.shutil, "disk_usage", lambda _: SimpleNamespace(total=2 << 30, free=600 << 20))
    (kept,) = storage.tidy(repository.contents(), takes_backups=True).snapshots
    assert kept.gtid == "7-7-2"
    with pytest.raises(BelowReserve):
        storage.require_reserve(kept.size)


@pytest.mark.slow
@pytest.mark.needs("restic")
def test_a_damaged_repository_does_not_pass_as_a_smaller_one(home, monkeypatch):
    monkeypatch.setenv("RESTIC_CACHE_DIR", str(home / "cache"))
    book = Book("26", Params())
    repository = repository_of(book)
    repository.initialize()
    for number in (1, 2):
        store(repository, number)
    older, newer = repository.contents().snapshots
    marker = Path(repository.repository, "snapshots", newer.marker)
    marker.chmod(0o600)
    marker.write_bytes(marker.read_bytes()[::-1])
    shutil.rmtree(home / "cache")

    contents = contents_of(book, may_be_damaged=True)
    assert newer.marker[:8] in contents.damage and [each.complete for each in contents.snapshots] == [True, False]
    with raises(Code.SNAPSHOT_DAMAGED, "--snapshot ID"):
        find_source(Book("27", Params(restore_snapshot="latest")))
    assert find_source(Book("27", Params(restore_snapshot=older.short_id))).snapshot == older
    seen = RepositoryState(
        "", True, at(0), tuple(contents.snapshots), source="sw3", owner=OWNER, damage=contents.damage
    )
    assert [change.action.value for change in take.plan(Params(), seen)] == ["backup"]
