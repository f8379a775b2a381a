"""The schedule of in-cluster backups, and retention by age."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from swarmbook.components.backup.archiver import base_backups
from swarmbook.components.backup.logs import BinlogPosition
from swarmbook.components.backup.restic import Contents
from swarmbook.components.backup.scheduler import Schedule, archive_due, backup_due, restore_due, retry_delay_s
from swarmbook.model.archive import Segment
from swarmbook.model.change import Action
from swarmbook.model.pitr import coverage_of, expired_by_age
from swarmbook.model.snapshots import Snapshot
from swarmbook.params import Params
from swarmbook.phases.backup.step import RepositoryState, TakeBackup
from swarmbook.phases.restore.recovery_report import gap_warning

NOW = datetime(2030, 3, 1, tzinfo=UTC)
HISTORY = "5e1d9c0a-0000-4000-8000-000000000001"
NODES = ["sw3", "sw2", "sw1"]


def schedule(node):
    return Schedule("lab", "galera", node, "rest:http://nas/", node, NODES, 86400, 60, 7, 3600, 300)


def backup(name, days, complete=True):
    return Snapshot(name * 64, NOW - timedelta(days=days), "lab", "galera", complete=complete)


def segment(name, days):
    return Segment(name * 64, NOW - timedelta(days=days), "lab", "galera")


@pytest.mark.parametrize(("age_s", "due"), [(60, ["sw2"]), (91, ["sw3", "sw2"]), (211, NODES)])
def test_the_last_scheduler_to_archive_continues_and_the_others_take_over_in_rank_order(age_s, due):
    last = Segment("", NOW - timedelta(seconds=age_s), member="galera-sw2")
    assert [node for node in NODES if archive_due(schedule(node), last, NOW)] == due


def test_the_writers_scheduler_waits_longest_before_starting_a_backup():
    def first_round(node):
        return next(rounds for rounds in range(10) if backup_due(schedule(node), rounds, writable=node == "sw3"))

    assert [first_round(node) for node in NODES] == [4, 2, 3]


def test_the_scheduler_of_a_single_member_cluster_starts_a_backup_without_waiting():
    alone = replace(schedule("sw1"), services=["sw1"])
    assert backup_due(alone, 1, writable=True) and not backup_due(alone, 0, writable=True)


def test_forged_snapshots_do_not_make_real_backups_expire():
    real = (backup("a", 31), backup("b", 29), backup("c", 1), backup("d", 0, complete=False))
    forged = tuple(backup("f", days) for days in range(-400, 25))
    segments = (segment("1", 10), segment("2", 8), replace(segment("3", 0), merged=True))
    params = Params(with_backups=True, backup_repository="rest:https://backup.test/", backup_maintain=True)
    for snapshots in (real, real + forged):
        seen = RepositoryState("repository", True, NOW, snapshots, segments, owner="lab/galera", takes_backup=False)
        (change,) = TakeBackup().plan(params, seen)
        assert (change.action, change.things) == (Action.EXPIRE_BACKUPS, ("1", "aaaaaaaa"))


def backup_at(name, days, number):
    return replace(backup(name, days), position=f"{HISTORY}:{number}", gtid=f"7-7-{number}", source="7-7")


def segment_of(name, days, first, last):
    return replace(segment(name, days), cluster_uuid=HISTORY, source="7-7", span=(first, last), position=last)


def test_forged_timestamps_and_sequence_numbers_do_not_stop_archiving():
    snapshots = [backup_at("a", 3, 10), backup_at("f", 2, 10**12), backup_at("b", 1, 20), backup_at("e", -1, 10**12)]
    contents = Contents(snapshots, [segment_of("1", 0.5, 21, 25), segment_of("2", -1, 26, 10**12)]).until(NOW)
    log = BinlogPosition(True, HISTORY, "7-7", 30)
    coverages = base_backups(coverage_of(contents.snapshots, contents.segments, "lab/galera"), log, 36500, HISTORY)
    assert [(each.number, each.end) for each in coverages] == [(10, 25), (20, 25)]


def test_a_recovery_warns_of_a_gap_after_the_latest_backup():
    segments = [segment_of("1", 3, 11, 15), segment_of("2", 2, 18, 20)]
    (warning,) = gap_warning(Contents([backup_at("a", 4, 10)], segments), "lab/galera")
    assert warning.seen.startswith("7-7-16 to 7-7-17;")
    assert gap_warning(Contents([backup_at("a", 4, 10), backup_at("b", 1, 20)], segments), "lab/galera") == []


def test_the_latest_backup_and_its_segments_never_expire():
    backups, segments = [backup("a", 90), backup("b", 80)], [segment("1", 85), segment("2", 70)]
    assert expired_by_age(backups, segments, NOW, NOW) == (backups[:1], segments[:1])
    assert expired_by_age([backup("a", 90, complete=False)], segments, NOW, NOW) == ([], [])


def test_the_retry_delay_grows_with_the_number_and_duration_of_failures():
    assert [retry_delay_s(schedule("sw1"), failures, 0) for failures in (1, 2, 5000)] == [120, 240, 3600]
    assert retry_delay_s(schedule("sw1"), 1, 1000) == 5120


def test_a_test_restore_is_due_soon_after_the_first_backup_and_then_weekly():
    assert [restore_due(backup("a", days), [], NOW) for days in (0, 0.03)] == [False, True]
    assert [restore_due(backup("a", 0), [NOW - timedelta(days=days)], NOW) for days in (6, 7)] == [False, True]
