"""The scheduler's rounds and the sharded archive, with real restic and an append-only server."""

import shutil
import subprocess
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from benchmarks.rounds import PASSWORD, IdleScheduler, fill_repository
from swarmbook.base.codes import Code
from swarmbook.base.secrets import Secret
from swarmbook.components.backup import scheduler, shards
from swarmbook.components.backup.binlog import Reader
from swarmbook.components.backup.relay_log import read_segment
from swarmbook.components.backup.repository import contents_to_restore
from swarmbook.model.pitr import RecoveryTarget, plan_restore
from swarmbook.model.snapshots import select_snapshot, tags_of
from swarmbook.params import Params
from swarmbook.phases.backup import step
from swarmbook.testing.errors import raises
from tests.live.conftest import until
from tests.unit.servers import listening

pytestmark = pytest.mark.long


@pytest.fixture
def repository(home, monkeypatch):
    """The operator's access to the repository."""
    monkeypatch.setenv("RESTIC_CACHE_DIR", str(home / "cache"))
    monkeypatch.setattr(shards, "SHARD_SEGMENTS", 4)
    return shards.ShardedRepository(str(home / "db"), Secret("password", PASSWORD), 600)


@pytest.fixture
def archiver(home, repository, monkeypatch):
    monkeypatch.setattr(scheduler, "METRICS", str(home))
    monkeypatch.setattr(scheduler, "STATUS", str(home / "status.json"))
    with listening(["rclone", "serve", "restic", "--append-only", home], "--addr", home) as at:
        yield IdleScheduler(f"rest:http://{at}/db/")


def test_a_full_repository_gets_a_new_shard_that_restores_can_read(home, repository, archiver):
    fill_repository(home / "db", 4, 4)
    archiver.run_round()
    archiver.run_round()
    (shard,) = home.glob("db/archive-*")
    contents = repository.contents()
    assert [each.id.partition("@")[2] for each in contents.segments] == [""] * 5 + [shard.name]
    plan = plan_restore(
        RecoveryTarget(contents.segments[-1].until), contents.snapshots, contents.segments, "lab/galera",
        lambda segment: read_segment(repository, segment, Reader("7-7")).index,
    )  # fmt: skip
    assert plan.base == contents.snapshots[-1]
    next(shard.glob("data/*/*")).unlink()
    assert repository.check().startswith(shard.name)
    shutil.rmtree(shard)
    with raises(Code.REPOSITORY_FAILED, "forget"):
        repository.contents()


def test_archiving_continues_while_maintenance_locks_the_main_repository(home, repository, archiver, monkeypatch):
    fill_repository(home / "db", 8, 4)
    monkeypatch.setenv("RESTIC_PASSWORD", PASSWORD)
    monkeypatch.setattr(scheduler, "retry_delay_s", lambda *_: 0)
    # This command holds the exclusive lock while it waits for the new password.
    command = ["restic", "-r", home / "db", "key", "passwd", "--new-password-file", "/dev/stdin"]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as holder:
        until(lambda: list(home.glob("db/locks/*")))
        archiver.run_round()
        assert len(repository.contents().segments) == 9 and repository.is_full
        archiver._publish_tasks()
        assert 'task="shard"} 1' in (home / "tasks.prom").read_text()
        holder.communicate(PASSWORD.encode())
    archiver.run_round()
    archiver._publish_tasks()
    assert 'task="shard"} 0' in (home / "tasks.prom").read_text()
    assert len(repository.contents().segments) == 10 and not repository.is_full
    assert len(list(home.glob("db/archive-*"))) == 2


def test_old_shards_are_omitted_from_listings_and_can_be_deleted_once_empty(home, repository):
    fill_repository(home / "db", 12, 4, timedelta(hours=12))
    segments, now = repository.contents().segments, datetime.now(UTC)
    assert repository.contents(now).segments == segments[:4] + segments[8:]
    assert repository.contents(segments[8].time).segments == segments, "its backup is older than the last shard"
    repository.forget([each.id for each in segments[:9]])
    oldest = min(home.glob("db/archive-*"))
    assert not list(oldest.glob("data/*/*"))
    shutil.rmtree(oldest)
    assert repository.contents().segments == segments[9:] and not repository.check()


def test_an_old_backup_with_a_later_date_hides_no_shard(home, repository):
    fill_repository(home / "db", 12, 4, timedelta(hours=12))
    contents = repository.contents()
    first = contents.snapshots[0]
    most_commits = replace(first, position=f"{first.cluster_uuid}:1000", token="most-commits")
    (home / "data").write_text("data")
    for part in (replace(most_commits, complete=False), most_commits):
        tags = ",".join(tags_of(part))
        repository._call_checked("backup", f"--time={first.time:%F %T}", "--tag", tags, str(home / "data"))
    listed = repository.contents(datetime.now(UTC))
    assert select_snapshot(listed.snapshots, "latest", first.owner).token == "most-commits"
    assert listed.segments == contents.segments


def test_a_failed_backup_is_counted_and_not_repeated_at_once(home, repository, archiver, monkeypatch):
    repository.initialize()
    monkeypatch.setattr(archiver, "_back_up", lambda: 1 / 0)
    for _ in range(3):
        archiver.run_round()
        archiver._worker.join()
    archiver._publish_tasks()
    assert 'task="backup"} 1' in (home / "tasks.prom").read_text()


def test_a_restore_lists_old_shards_only_if_its_target_needs_them(home, repository, open_book, monkeypatch):
    fill_repository(home / "db", 12, 4, timedelta(hours=12))
    monkeypatch.setenv("PASSWORD", PASSWORD)
    book = open_book("27", backup_repository="db", backup_password="env:PASSWORD")
    earlier = f"{datetime.now(UTC) - timedelta(days=3):%F %T}"
    listed = [
        len(contents_to_restore(book, target, "lab/galera").segments) for target in ("", "7-7-1", "7-7-0", earlier)
    ]
    assert listed == [8, 8, 12, 12]


def test_data_that_an_interrupted_removal_left_in_a_shard_is_deleted_later(home, repository):
    fill_repository(home / "db", 12, 4, timedelta(hours=12))
    segments, oldest = repository.contents().segments, min(home.glob("db/archive-*"))
    repository.shard(oldest.name)._call_checked("forget", *(each.id.partition("@")[0] for each in segments[4:8]))
    assert list(oldest.glob("data/*/*"))
    repository.forget([segments[8].id])
    assert not list(oldest.glob("data/*/*"))
    assert repository.contents().segments == segments[:4] + segments[9:] and not repository.check()


def test_maintenance_deletes_only_the_expired_backups_and_segments_of_its_own_cluster(home, repository, monkeypatch):
    monkeypatch.setattr(step, "repository_of", lambda _: repository)
    fill_repository(home / "db", 14, 7, timedelta(hours=12))
    before, now = repository.contents(), datetime.now(UTC)
    params = Params.model_construct(
        with_backups=True, backup_repository="rest:https://backup.test/", backup_days=5, archive_days=2, backup_hours=21
    )
    seen = step.RepositoryState(
        "db", True, now, before.snapshots, before.segments, owner=before.snapshots[0].owner, takes_backup=False
    )
    maintenance = step.TakeBackup()
    assert maintenance.plan(params, replace(seen, owner="another")) == []
    maintenance.apply(None, params, seen, maintenance.plan(params, seen))
    after = repository.contents()
    assert len(before.snapshots) == 8 and after.snapshots == before.snapshots[-5:]
    assert after.segments == before.segments[-7:], "2 days and two backup intervals are kept"
    assert all(each.complete for each in after.snapshots) and not repository.check()
