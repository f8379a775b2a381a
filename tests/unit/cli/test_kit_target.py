"""The commit to which `restore-kit` recovers if a clock was wrong."""

import re
from datetime import UTC, datetime, timedelta

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, UsageError
from swarmbook.cli.kit import _end_of_archive
from swarmbook.components.backup.restic import Contents
from swarmbook.model.archive import Segment
from swarmbook.model.pitr import parse_target, plan_restore
from swarmbook.model.snapshots import Snapshot, select_snapshot
from swarmbook.phases.restore.recovery_report import gap_warning

NOW = datetime(2030, 3, 1, tzinfo=UTC)
HISTORY = "5e1d9c0a-0000-4000-8000-000000000001"
OWNER = "lab/galera"
COMMON = {"cluster": "lab", "database": "galera", "source": "7-7"}


def backup(number, day):
    return Snapshot(
        id=f"{number:064}",
        time=NOW + timedelta(days=day),
        position=f"{HISTORY}:{number}",
        gtid=f"7-7-{number}",
        token=str(number),
        complete=True,
        **COMMON,
    )


def archive(first, last):
    since = NOW - timedelta(minutes=1)
    return [
        Segment(
            "a" * 64, NOW, cluster_uuid=HISTORY, span=(first, last), position=last, since=since, until=NOW, **COMMON
        )
    ]


def target_of(backups, segments):
    return _end_of_archive(select_snapshot(backups, "latest", OWNER), Contents(backups, segments))


def restored(target, backups, segments):
    """Return the backup's GTID, and the last number of each replayed range."""

    def index_of(segment):
        return f"{segment.since.timestamp():.0f} {segment.until.timestamp():.0f} {segment.position}\n".encode()

    plan = plan_restore(parse_target(target), backups, segments, owner=OWNER, index_of=index_of)
    return plan.base.gtid, [part.through for part in plan.ranges]


def test_an_old_backup_with_a_future_date_hides_neither_the_archive_nor_its_gap():
    backups = [backup(20, day=-1), backup(10, day=365)]
    segments = archive(21, 30)
    assert restored(target_of(backups, segments), backups, segments) == ("7-7-20", [30])
    assert len(gap_warning(Contents(backups, archive(25, 30)), OWNER)) == 1


@pytest.mark.parametrize(
    ("earlier", "replays"),
    [([backup(10, day=-1)], [("7-7-10", [30])]), ([backup(5, day=-1)], []), ([], [])],
    ids=["an earlier backup", "a gap after the earlier backup", "no earlier backup"],
)
def test_a_backup_that_is_dated_after_commits_it_lacks_is_refused_with_targets_that_work(earlier, replays):
    backups = [*earlier, backup(20, day=365)]
    segments = archive(11, 30)
    with pytest.raises(OutOfOrder) as refusal:
        target_of(backups, segments)
    targets = re.findall("restore_to='(.*?)'", refusal.value.next)
    assert [restored(target, backups, segments) for target in targets] == [*replays, ("7-7-20", [])]


@pytest.mark.parametrize("segments", [[], archive(11, 20)])
def test_a_backup_that_has_every_archived_commit_needs_no_replay(segments):
    assert target_of([backup(20, day=1)], segments) == ""


def test_a_gap_is_refused_with_the_last_point_before_it():
    backups = [backup(20, day=-1)]
    segments = [*archive(21, 22), *archive(25, 30)]
    with pytest.raises(UsageError) as caught:
        target_of(backups, segments)
    assert caught.value.code is Code.MOMENT_BEHIND_GAP
    (target,) = re.findall(r"restore_to='([^']+)'", caught.value.next)
    assert restored(target, backups, segments) == ("7-7-20", [22])
