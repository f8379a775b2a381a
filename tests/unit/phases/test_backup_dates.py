"""Backups, retention and the choice of the latest backup, after a clock was wrong."""

import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from swarmbook.book.book import Book
from swarmbook.components.backup.restic import Contents
from swarmbook.model.change import Action
from swarmbook.model.pitr import expired_by_age
from swarmbook.model.snapshots import Snapshot, possibly_later_backup, select_snapshot
from swarmbook.phases.backup import step
from tests.unit.doubles import Fleet, Host

NOW = datetime.now(UTC)
OWNER = "lab/galera"


def backup(seqno, *, days, cluster_uuid="a"):
    name = f"{cluster_uuid}{seqno}"
    date = NOW + timedelta(days=days)
    return Snapshot(name, date, "lab", "galera", position=f"{cluster_uuid}:{seqno}", complete=True, token=name)


class Repository:
    def __init__(self, *snapshots):
        self.snapshots = list(snapshots)

    def contents(self, *arguments, **options):
        return Contents(sorted(self.snapshots, key=lambda snapshot: snapshot.time))

    def back_up(self, template, produce):
        self.snapshots.append(replace(backup(10, days=0), token=template.token))
        return self.snapshots[-1]

    def forget(self, ids):
        self.snapshots = [snapshot for snapshot in self.snapshots if snapshot.id not in ids]

    def check(self, **options):
        return ""


def fleet_with_clocks(*lags_days):
    """Return the nodes sw1, sw2 and so on, whose clocks are behind this computer's by the given days."""
    clocks = {f"sw{number}": int(time.time()) - lag * 86400 for number, lag in enumerate(lags_days, 1)}
    return Fleet({name: Host(name, now) for name, now in clocks.items()})


@pytest.mark.parametrize(
    ("node_lags_days", "removes"),
    [([0, 0, 0], True), ([365, 365, 365], False), ([0, 365, 365], False), ([0, 0, 365], True), ([-365] * 3, True)],
    ids=["same", "control host ahead", "ahead of most nodes", "one node behind", "control host behind"],
)
@pytest.mark.parametrize("with_backups", [True, False])
def test_no_backup_is_removed_if_the_clock_is_ahead_of_most_nodes(
    open_book, monkeypatch, node_lags_days, removes, with_backups
):
    repository = Repository(backup(8, days=-365), backup(9, days=-364))
    monkeypatch.setattr(step, "repository_of", lambda book: repository)
    monkeypatch.setattr(step, "contents_of", repository.contents)
    monkeypatch.setattr(Book, "fleet", fleet_with_clocks(*node_lags_days))
    book = open_book(
        "26",
        nodes=["sw1", "sw2", "sw3"],
        backup_maintain=True,
        with_backups=with_backups,
        backup_repository="repository",
    )
    seen = replace(step.take.observe(book), takes_backup=not with_backups, source="sw1")

    actions = {change.action for change in step.take.plan(book.params, seen)}
    failed = {check.name for check in step.take.verify(book.params, seen) if not check.ok}

    assert bool(actions & {Action.EXPIRE_BACKUPS, Action.FORGET_BACKUPS}) == removes
    assert (Action.BACKUP in actions) == seen.takes_backup
    assert ("clock" in failed) != removes


def test_a_backup_from_the_future_neither_counts_as_the_new_backup_nor_displaces_it(open_book, monkeypatch):
    repository = Repository(backup(8, days=-1), backup(9, days=1))
    monkeypatch.setattr(step, "repository_of", lambda book: repository)
    monkeypatch.setattr(step, "contents_of", repository.contents)
    monkeypatch.setattr(step, "ask_agents", lambda *_, **__: {"sw1": SimpleNamespace(container="c")})
    monkeypatch.setattr(step, "writer_among", lambda *_: "")
    monkeypatch.setattr(step, "choose_backup_source", lambda *_: "sw1")
    monkeypatch.setattr(step, "publish_metric", lambda *_: None)
    monkeypatch.setattr(Book, "fleet", fleet_with_clocks(0, 0, 0, 0))
    book = open_book("26", backup_keep="1 last")

    before = step.take.observe(book)
    changes = step.take.plan(book.params, before)
    assert changes[0].action is Action.BACKUP
    step.take.apply(book, book.params, before, changes)

    after = step.take.observe(book)
    assert [snapshot.id for snapshot in after.snapshots] == ["a10", "a9"]
    assert after.current_backup.id == "a10"
    assert step.take.plan(book.params, after) == []


@pytest.mark.parametrize(
    ("snapshots", "latest"),
    [
        ([backup(10, days=0), backup(9, days=1)], "a10"),
        ([backup(10, days=-900), backup(9, days=-1)], "a10"),
        ([backup(10, days=-2), backup(3, days=-1, cluster_uuid="b")], "b3"),
        ([replace(backup(10, days=-2), token=""), backup(3, days=-1)], "a3"),
    ],
    ids=["clock was ahead", "clock is behind", "after a restore", "position from 0.1.0"],
)
def test_the_latest_backup_has_the_most_commits_of_the_latest_history(snapshots, latest):
    assert select_snapshot(snapshots, "latest", OWNER).id == latest


@pytest.mark.parametrize(
    ("snapshots", "other"),
    [
        pytest.param([backup(10, days=-2), backup(9, days=-1)], "a9", id="rolled back"),
        pytest.param([backup(3, days=-1, cluster_uuid="b"), backup(9, days=1)], "b3", id="future date, then a restore"),
        pytest.param(
            [backup(10, days=-2), backup(3, days=-1, cluster_uuid="b"), backup(9, days=1)], "b3", id="reordered"
        ),
        pytest.param([backup(10, days=-1), backup(9, days=1)], None, id="old backup with a future date"),
        pytest.param([backup(9, days=-1), backup(10, days=1)], None, id="new backup with a future date"),
        pytest.param([backup(9, days=1)], None, id="only future dates"),
        pytest.param([backup(9, days=-2), backup(9, days=-1)], None, id="idle"),
        pytest.param([backup(10, days=-2), backup(3, days=-1, cluster_uuid="b")], None, id="after a restore"),
        pytest.param([replace(backup(10, days=-1), seconds=3600), backup(9, days=-0.99)], None, id="overlapping"),
        pytest.param([backup(10, days=-2), replace(backup(9, days=-1), cluster="other")], None, id="another cluster"),
    ],
)
def test_the_latest_backup_is_ambiguous_only_if_another_order_is_possible(snapshots, other):
    found = possibly_later_backup(select_snapshot(snapshots, "latest", OWNER), snapshots, NOW)
    assert getattr(found, "id", None) == other


def test_the_backup_with_the_most_commits_never_expires_by_age():
    snapshots = [backup(8, days=-50), backup(10, days=-40), backup(9, days=300)]
    assert expired_by_age(snapshots, [], NOW, NOW) == (snapshots[:1], [])
