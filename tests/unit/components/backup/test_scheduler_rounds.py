"""The decisions and metrics of one scheduler round, with a simulated member and repository."""

import contextlib
import json
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import Secret
from swarmbook.components.backup import scheduler
from swarmbook.components.backup.local_restore import RestoreFailed
from swarmbook.components.backup.logs import BinlogPosition
from swarmbook.components.backup.metrics import BackupMetric
from swarmbook.components.backup.restic import FAILED_TEST_TAG, Contents
from swarmbook.model.archive import SEGMENT_TAG, Segment
from swarmbook.model.snapshots import Snapshot

UUID = "5e1d9c0a-0000-4000-8000-000000000001"
POSITION = BinlogPosition(True, UUID, "7-7", 10)


def ago(**duration):
    return datetime.now(UTC).replace(microsecond=0) - timedelta(**duration)


def backup(**fields):
    snapshot = Snapshot("b" * 64, ago(hours=1), "lab", "galera", "galera-b", f"{UUID}:10", "7-7-10")
    return replace(snapshot, complete=True, source="7-7", chain=1, **fields)


def segment(**fields):
    """Return a segment that another scheduler has just stored, so that no archive run is due."""
    stored = Segment("5" * 64, ago(), "lab", "galera", "galera-b", UUID, "7-7", until=ago(), position=10, chain=1)
    return replace(stored, **fields)


class Repository:
    is_full = False
    open_shard = ""

    def __init__(self, contents):
        self.listed = contents
        self.saved_tags = []

    def contents(self, since):
        return self.listed

    def shard(self, name):
        return self

    def stream(self, *arguments):
        return []

    def save(self, cluster, tags, file, produce):
        self.saved_tags.append(tags[0])


class SimulatedScheduler(scheduler.Scheduler):
    def __init__(self, contents, *, log=POSITION, is_promoted=False):
        schedule = scheduler.Schedule("lab", "galera", "a", "repository", "a", ["a"], 86400, 3600, 7, 3600, 300)
        super().__init__(schedule, Secret("login", "nodes:unused"), Secret("password", "Vo4ieghu8eeNgei"))
        self._listing = self._restic = self.repository = Repository(contents)
        self.log = log
        self.is_promoted = is_promoted
        self.has_backed_up = False

    def ask(self, node, probe):
        return self.is_promoted if probe is scheduler._PROMOTED_PROBE else [["1", UUID], ["1", "Synced"]]

    def _position(self):
        return self.log

    def _any_scheduler_busy(self):
        return False

    def _purge_archived_logs(self, log, gaps):
        pass

    def _back_up(self):
        self.has_backed_up = True

    def finish_round(self):
        self.run_round()
        if self._worker.ident is not None:
            self._worker.join()


@pytest.fixture(autouse=True)
def _local_files(home, monkeypatch):
    monkeypatch.setattr(scheduler, "METRICS", str(home))
    monkeypatch.setattr(scheduler, "STATUS", str(home / "status.json"))
    monkeypatch.setattr(scheduler, "protection_status", lambda *_: scheduler.APPEND_ONLY)
    monkeypatch.setattr(scheduler, "_listen_on_busy_port", contextlib.nullcontext)


def published(folder):
    files = [*folder.glob("archive.prom"), *folder.glob("schedule.prom")]
    samples = [sample for file in files for sample in file.read_text().splitlines()]
    return {BackupMetric(sample.partition("{")[0]): int(sample.split()[-1]) for sample in samples}


@pytest.mark.parametrize(
    ("backed_up", "received", "is_promoted", "backs_up"),
    [
        pytest.param("9-9-10", "9-9-900", True, True, id="promoted"),
        pytest.param("9-9-10", "9-9-900", False, False, id="still a standby"),
        pytest.param("9-9-900", "9-9-900", True, False, id="backed up since the promotion"),
        pytest.param("", "", True, False, id="never a standby"),
    ],
)
def test_a_promoted_standby_takes_a_backup(backed_up, received, is_promoted, backs_up):
    contents = Contents([backup(replicated_gtids=backed_up)], [segment(replicated_gtids=received)])
    member = SimulatedScheduler(contents, log=replace(POSITION, replicated_gtids=received), is_promoted=is_promoted)
    member.finish_round()
    assert member.has_backed_up == backs_up


def test_a_healthy_archive_publishes_its_end_and_no_failure(home):
    contents = Contents([backup()], [segment()])
    SimulatedScheduler(contents).finish_round()
    metrics = published(home)
    assert metrics[BackupMetric.RESTORABLE] == contents.segments[0].until.timestamp()
    assert metrics[BackupMetric.GAP] == 0
    assert BackupMetric.FAILED_TEST not in metrics


def test_a_rollback_starts_a_backup_and_is_published_as_a_gap(home):
    started = int(time.time())
    member = SimulatedScheduler(Contents([backup()], [segment(span=(11, 30), position=30)]))
    member.finish_round()
    assert member.has_backed_up
    assert member.repository.saved_tags == [SEGMENT_TAG]
    assert published(home)[BackupMetric.GAP] >= started


def test_a_proof_and_the_start_of_a_new_history_are_published(home):
    proven = ago(hours=2)
    backups = [backup(position="replaced:10", time=ago(hours=3)), backup()]
    SimulatedScheduler(Contents(backups, [segment()], [proven], proof_times=[proven])).finish_round()
    metrics = published(home)
    assert metrics[BackupMetric.PROVEN] == proven.timestamp()
    assert metrics[BackupMetric.NEW_HISTORY] == backups[1].time.timestamp()


def test_a_restarted_scheduler_publishes_the_failed_test_from_the_repository(home):
    passed = ago(days=7)
    failed = ago(hours=1)
    contents = Contents([backup()], [segment()], test_restore_times=[passed], failed_test_times=[failed])
    SimulatedScheduler(contents).finish_round()
    metrics = published(home)
    assert metrics[BackupMetric.FAILED_TEST] == failed.timestamp()
    assert metrics[BackupMetric.VERIFIED] == passed.timestamp()


@pytest.mark.parametrize(
    ("error", "saved_tags"),
    [
        (RestoreFailed("a table differs"), [FAILED_TEST_TAG]),
        (WorldError("rejected", next="none", code=Code.REPLAY_FAILED), [FAILED_TEST_TAG]),
        (WorldError("damaged", next="none", code=Code.SNAPSHOT_DAMAGED), [FAILED_TEST_TAG]),
        (WorldError("unreachable", next="none", code=Code.REPOSITORY_FAILED), []),
    ],
    ids=["different rows", "replay", "damage", "outage"],
)
def test_a_failed_test_restore_is_stored_but_an_outage_is_not(monkeypatch, error, saved_tags):
    def fail(*arguments):
        raise error

    monkeypatch.setattr(scheduler, "restore_and_check", fail)
    member = SimulatedScheduler(Contents(), log=BinlogPosition(False))
    with pytest.raises(type(error)):
        member._test_restore(backup())
    assert member.repository.saved_tags == saved_tags


def test_failed_uploads_are_reported_after_two_rounds_until_one_succeeds(home, monkeypatch):
    member = SimulatedScheduler(Contents([backup()], [segment()]))

    def report_after_round():
        member._attempt("error", member._run_counted_round)
        return json.loads((home / "status.json").read_text())["failing"]

    with monkeypatch.context() as patch:
        patch.setattr(member.repository, "contents", lambda since: None)
        assert [bool(report_after_round()) for _ in range(3)] == [False, True, True]
    assert 'task="archive"} 3' in (home / "tasks.prom").read_text()
    assert report_after_round() == ""


@pytest.mark.parametrize(("answer", "failures"), [("ERROR 1045 (28000): Access denied", 1), ("ERROR 2002 (HY000)", 0)])
def test_a_refused_login_is_a_failure_but_a_stopped_member_is_not(home, monkeypatch, answer, failures):
    member = SimulatedScheduler(Contents([backup()], [segment()]))
    monkeypatch.setattr(member, "ask", lambda node, probe: [[answer]])
    member._attempt("error", member._run_counted_round)
    assert f'task="archive"}} {failures}' in (home / "tasks.prom").read_text()
