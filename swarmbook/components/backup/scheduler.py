"""Take backups, test them and archive binary logs on a schedule, in a container beside each member.

The schedulers elect no leader. Each one reads the repository and does the work that is overdue, after a delay that
depends on its rank. If two act at once, the repository only holds a duplicate. By default, each scheduler has its own
repository on its node, and therefore does all the work for that repository.
"""

from __future__ import annotations

import contextlib
import json
import logging
import os
import secrets
import shutil
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import TypeVar

from swarmbook.agent.binlog_space import first_log_to_keep
from swarmbook.agent.client import NO_SYNC_WAIT_OPTION
from swarmbook.agent.paths import ROOT
from swarmbook.base.errors import SwarmbookError, WorldError
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import Secret, mask
from swarmbook.base.wait import wait_for
from swarmbook.components.backup.append_only import APPEND_ONLY, environment, protection_status
from swarmbook.components.backup.archiver import ArchiveRun, base_backups, record_rollback, unreadable_logs_error
from swarmbook.components.backup.chain import Chain, find_chain, with_fingerprint
from swarmbook.components.backup.local_restore import NoRoom, Replay, RestoreFailed, restore_and_check
from swarmbook.components.backup.logs import (
    SCHEDULER_LOGIN,
    BinlogPosition,
    Member,
    binlogs_probe,
    cluster_replicated_gtids,
    gtids_at_probe,
    log_sizes_probe,
    position_probe,
)
from swarmbook.components.backup.mbstream import InvalidBackupStream, backup_command, copy_backup
from swarmbook.components.backup.metrics import BackupMetric, archive_metrics
from swarmbook.components.backup.node_storage import NODE_REPOSITORY, NodeStorage, latest_size
from swarmbook.components.backup.relay_log import FAILED_PROOFS, RelayLog
from swarmbook.components.backup.restic import BACKUP_FILE, FAILED_TEST_TAG, PROOF_TAG, TEST_RESTORE_TAG, Contents
from swarmbook.components.backup.round_requests import RoundRequests
from swarmbook.components.backup.sample_digests import can_replay, sample_member
from swarmbook.components.backup.shards import ShardedRepository
from swarmbook.model.archive import Segment, Span
from swarmbook.model.pitr import Coverage, RestorePlan, coverage_of
from swarmbook.model.snapshots import Snapshot, history_start
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.probe import Probe

T = TypeVar("T")

#: The file in which the scheduler reports its status.
STATUS = "/run/backup/status.json"
#: The folder from which the node exporter reads the scheduler's metrics.
METRICS = "/metrics"
#: A scheduler listens on this port only during a backup or a test restore. The other schedulers test the port, and
#: start neither task while it is open.
_BUSY_PORT = 9300
_BACKUP_COMMAND = backup_command(sh('--defaults-file=@{login} --target-dir="$TMPDIR/backup"', login=SCHEDULER_LOGIN))
_CLIENT = ("mariadb", f"--defaults-file={SCHEDULER_LOGIN}", NO_SYNC_WAIT_OPTION)
_STATE_PROBE = Probe(
    sh(
        "@{client} -BN -e @{sql} 2>&1 | as state",
        client=_CLIENT,
        sql="SELECT @@read_only IN ('0', 'OFF'), VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS "
        "WHERE VARIABLE_NAME IN ('WSREP_CLUSTER_STATE_UUID', 'WSREP_LOCAL_STATE_COMMENT') ORDER BY VARIABLE_NAME",
    ),
    lambda facts: [each.split("\t") for each in facts["state"]],
)
_PROMOTED_PROBE = Probe(
    sh(
        "@{client} -BN -e @{sql} 2>/dev/null | as sources",
        client=_CLIENT,
        sql="SELECT COUNT(*) FROM swarmbook.following WHERE wanted = 1",
    ),
    lambda facts: "0" in facts["sources"],
)
#: Seconds for which restic may retry a request. The scheduler cannot report the failure until restic exits.
_RETRY_S = 30
#: The number of consecutive failures at which `swarmbook status` fails. A member's restart can cause one.
_REPORTED_FAILURES = 2
#: A scheduler that still needs a backup after this many has a fault that more backups will not cure.
_MAX_BACKUPS_IN_A_ROW = 3
#: The client's error for a wrong password, as after a standby has replicated its source's account.
_ACCESS_DENIED = "ERROR 1045"


class _MemberNotReady(WorldError):
    """The member does not serve. That is not a failure of the backups."""


@dataclass(frozen=True)
class Schedule:
    """A scheduler's settings. The container receives them as JSON in the variable ``SCHEDULE``.

    Args:
        cluster: The cluster's name.
        database: The parameter ``mariadb_cluster_name``.
        node: The node of this scheduler.
        repository: The address at which the nodes reach the repository.
        service: The name of this scheduler's service.
        services: The services of all schedulers, in order of rank.
        backup_s: Seconds between backups.
        archive_s: Seconds between archive runs.
        archive_days: The parameter ``archive_days``.
        timeout_s: The parameter ``backup_timeout``.
        wait_s: The parameter ``wait_timeout``.
        ca: The certificates in ``backup_ca_file``.
        tests: The parameter ``backup_test_restores``.
        has_readers: The cluster has read-only members, so its writer runs no test restore.
        settings: The operator's server settings that a test restore needs.
        binlog_max_mb: The parameter ``mariadb_binlog_max_mb``.
        series: The parameter ``mariadb_version``.
    """

    cluster: str
    database: str
    node: str
    repository: str
    service: str
    services: Sequence[str]
    backup_s: int
    archive_s: int
    archive_days: int
    timeout_s: int
    wait_s: int
    ca: str = ""
    tests: bool = False
    has_readers: bool = False
    settings: Sequence[str] = ()
    binlog_max_mb: int = 0
    series: str = ""

    @property
    def owner(self) -> str:
        """The owner tag of the cluster's backups."""
        return f"{self.cluster}/{self.database}"

    @property
    def member(self) -> str:
        """The name of the member on this node."""
        return f"{self.database}-{self.node}"


def archive_due(schedule: Schedule, last: Segment | Snapshot, now: datetime) -> bool:
    """Tell whether this scheduler archives now.

    The scheduler that stored the last segment or backup keeps archiving. If that scheduler stops, the others take over
    in order of rank.
    """
    if last.member == schedule.member:
        return True
    rank = schedule.services.index(schedule.service)
    return (now - last.time).total_seconds() > (1.5 + rank) * schedule.archive_s


def backup_due(schedule: Schedule, overdue_rounds: int, *, writable: bool) -> bool:
    """Tell whether this scheduler should start an overdue backup now.

    The writer's scheduler waits for more rounds than the others.
    """
    rounds_of_writer = len(schedule.services) if writable and len(schedule.services) > 1 else 0
    return overdue_rounds > schedule.services.index(schedule.service) + rounds_of_writer


def restore_due(backup: Snapshot, tested: Sequence[datetime], now: datetime) -> bool:
    """Tell whether the weekly test restore is due.

    The first test restore is delayed, so that it does not slow down a deployment.
    """
    return now - tested[-1] >= timedelta(days=7) if tested else now - backup.time >= timedelta(minutes=30)


def retry_delay_s(schedule: Schedule, failures: int, took_s: float) -> float:
    """Return the delay before a retry, so that a failing task takes at most about half of the schedulers' time."""
    return min(schedule.archive_s << failures, 3600) + (2 * len(schedule.services) - 1) * took_s


class Scheduler:
    """One member's scheduler. ``login`` and ``password`` are those of the repository. A node's own has no login."""

    def __init__(self, schedule: Schedule, login: Secret | None, password: Secret) -> None:
        self.schedule = schedule
        self._login = login
        self._restic = ShardedRepository(
            repository=schedule.repository,
            password=password,
            timeout_s=schedule.timeout_s,
            lock_s=schedule.wait_s,
            ca=schedule.ca,
            retry_s=_RETRY_S,
        )
        # Use a shorter timeout for listings, so that the status reports an unresponsive repository long before a backup
        # would time out.
        self._listing = ShardedRepository(
            schedule.repository, password, schedule.wait_s / 3, ca=schedule.ca, retry_s=_RETRY_S
        )
        is_on_node = schedule.repository == NODE_REPOSITORY
        self._storage = NodeStorage(self._restic, schedule.owner, schedule.archive_days) if is_on_node else None
        self._requests: RoundRequests | None = None
        self._cleaned_for = ""
        self._failed_rounds = 0
        #: The number of backups since a round last needed none.
        self._backups_in_a_row = 0
        #: What makes the stored backups doubtful.
        self._damage = ""
        self._started_at = datetime.now(UTC)
        self._oldest_backup: datetime | None = None
        #: By task: the number of consecutive failures, and the time of the next attempt.
        self._failures = dict.fromkeys(("backup", "shard", *(["restore"] if schedule.tests else [])), (0, 0.0))
        self._restoring_at = 0.0
        self._worker = threading.Thread()
        self._overdue = 0
        self._status = dict.fromkeys(
            ("protection", "error", "backup_error", "backup", "archive", "failing", "exempt"), ""
        )

    def run(self) -> None:
        """Run one round per archiving interval, forever."""
        threading.Thread(target=self._monitor_binlog_size, daemon=True).start()
        self._requests = RoundRequests()
        while True:
            started = time.monotonic()
            self._attempt("error", self._run_counted_round)
            # Run the rounds more often until the first backup exists, because the deployment waits for that backup.
            hurry = not any(self._status[key] for key in ("backup", "backup_error", "exempt"))
            delay_s = max((5 if hurry else self.schedule.archive_s) - (time.monotonic() - started), 1)
            if self._requests.wait(delay_s):
                # The operator may have repaired the cause of a failed backup, so do not delay the next attempt.
                self._failures["backup"] = self._failures["backup"][0], 0.0
                self._status["backup_error"] = ""
                if self._storage:
                    self._storage.postpone_expiry()

    def _run_counted_round(self) -> None:
        try:
            self.run_round()
            self._failed_rounds = 0
        except _MemberNotReady:
            raise
        except Exception:
            self._failed_rounds += 1
            raise
        finally:
            self._publish_tasks()

    def _lasting_failure(self) -> str:
        if self._failed_rounds >= _REPORTED_FAILURES:
            return self._status["error"]
        if self._failures["backup"][0] >= _REPORTED_FAILURES:
            return self._status["backup_error"]
        return self._damage

    def _attempt(self, key: str, work: Callable[[], None]) -> bool:
        message = ""
        try:
            work()
        except Exception as error:
            # Catch everything: the status must report any failure, and the schedule must continue.
            # The full text of a SwarmbookError has several lines and advice for the control host.
            message = mask(
                f"{error.what}: {error.seen}" if isinstance(error, SwarmbookError) else str(error) or repr(error)
            )
            logging.error("%s: %s", key, sanitize_text(message))
        if key in self._status:
            self._status[key] = message
        self._status["failing"] = self._lasting_failure()
        _write_report(Path(STATUS), json.dumps(self._status))
        return not message

    def _run_task(self, task: str, work: Callable[[], None]) -> None:
        started = time.monotonic()
        failures = self._failures[task][0] + 1
        if self._attempt(f"{task}_error", work):
            self._failures[task] = 0, 0.0
            if self._requests:
                self._requests.send()  # to report the result, and to archive after a first backup
        else:
            now = time.monotonic()
            self._failures[task] = failures, now + retry_delay_s(self.schedule, failures, now - started)

    def _may_start(self, task: str, *, needed: bool) -> bool:
        if task not in self._failures:
            return False
        if not needed:  # Reset the failure count, because another scheduler may have completed the task.
            self._failures[task] = 0, 0.0
        return needed and time.monotonic() >= self._failures[task][1]

    def run_round(self) -> None:
        """Read the repository, and do the work that is due."""
        schedule = self.schedule
        now = datetime.now(UTC)
        # Check for a running worker before listing the repository, because a backup that finishes during the listing
        # may be missing from the result.
        busy = self._worker.is_alive()
        since = now - timedelta(days=schedule.archive_days)
        contents = self._listing.contents(since)
        if contents is None and self._storage:
            self._storage.create()
            contents = Contents()
        if contents is None:
            raise WorldError(
                "the repository was not found", seen=schedule.repository, next="swarmbook run PARAMS --only 11"
            )
        self._damage = self._describe_damage(contents)
        if self._login and self._status["protection"] != APPEND_ONLY:
            self._status["protection"] = protection_status(
                schedule.repository, self._login.reveal(), schedule.wait_s, schedule.ca
            )
        match state := self.ask(schedule.node, _STATE_PROBE):
            case [[writable, cluster_uuid], [_, "Synced" | "Donor/Desynced"]] if log := self._position():
                pass
            case [[answer]] if answer.startswith(_ACCESS_DENIED):
                raise WorldError(
                    "the member refuses the scheduler's login", seen=answer, next="swarmbook run PARAMS --only 11"
                )
            case _:
                raise _MemberNotReady(
                    "the member is not ready", seen=" ".join(map(" ".join, state)), next="swarmbook status PARAMS"
                )
        # A backup pauses the commits of its member, and the readers' nodes hold the same data.
        is_exempt = self._storage is not None and writable == "1" and schedule.has_readers
        self._status["exempt"] = "the writer takes no backups" if is_exempt else ""
        if self._storage and not busy:
            contents = self._storage.tidy(contents, takes_backups=not is_exempt)
        owner = schedule.owner
        members = {schedule.node: Member("", log)}
        chain = find_chain(self.ask, members, contents, owner, log)
        template = Segment(
            id="",
            time=now,
            cluster=schedule.cluster,
            database=schedule.database,
            member=schedule.member,
            scheduled=True,
        )
        shard = self._restic.shard(self._listing.open_shard)
        if chain.rollback:
            logging.warning("the cluster was rolled back, so the archive requires a new backup: %s", chain.rollback)
            record_rollback(shard, template, log, chain.number)
        contents = contents.until(now)
        own_backups = [each for each in contents.snapshots if each.complete and each.owner == owner]
        backups = [each for each in own_backups if each.history == (chain.history if log.on else cluster_uuid)]
        coverages = coverage_of(
            [each for each in backups if each.time >= since] or backups[-1:], contents.segments, owner
        )
        bases = base_backups(coverages, log, schedule.archive_days, chain.history) if log.on else []
        last = backups[-1] if backups and (bases or not log.on) else None
        # After an upgrade, a backup of the old series cannot be restored.
        if last and last.series != schedule.series and last.time < self._started_at and schedule.series:
            last = None
        segments = bases[-1].segments if bases else ()
        self._publish(last, segments[-1] if segments else None, contents.test_restore_times)
        self._publish_archive_state(bases, chain, backups, contents)
        stored = segments[-1] if segments else last
        gap = bases[-1].gap if bases else None
        is_broken = gap is not None or (bool(bases) and self._was_promoted_since(bases[-1], members))
        needed = last is None or is_broken or (now - last.time).total_seconds() >= schedule.backup_s
        if not needed:
            self._backups_in_a_row = 0
        started = history_start(own_backups)
        tested = [at for at in contents.test_restore_times if started is None or at >= started]
        untested = last if last and restore_due(last, tested, now) else None
        is_first = self._storage is not None and last is None
        self._start_worker(needed and not is_exempt, untested, busy=busy, writable=writable == "1", at_once=is_first)
        add_shard = self._may_start("shard", needed=self._listing.is_full and not self._storage)
        self._oldest_backup = own_backups[0].time if own_backups else None
        if self._storage and bases:
            self._storage.require_reserve(latest_size(contents))
        run = ArchiveRun(
            source=self,
            restic=shard,
            template=template,
            members=members,
            coverages=bases,
            log=log,
        )
        if bases and (archive_due(schedule, stored or bases[-1].base, now) or (gap and log.oldest < gap[0])):
            run.archive()
            self._publish(last, run.new_segments[-1], contents.test_restore_times)
            self._publish_archive_state(run.updated_coverages(), chain, backups, contents)
            run.merge(all_members=False)
            if add_shard:
                self._run_task("shard", lambda: self._listing.add_shard(schedule.cluster))
        if bases:
            self._purge_archived_logs(log, run.gaps())
        if self._cleaned_for != self._listing.open_shard:
            self._cleaned_for = self._listing.open_shard
            self._listing.clean_cache()

    def _describe_damage(self, contents: Contents) -> str:
        if contents.damage:
            return f"a snapshot cannot be read: {contents.damage}"
        # The metrics cannot show this, because a test that passed on another node would hide the failure.
        passed = max(contents.test_restore_times, default=datetime.fromtimestamp(0, UTC))
        if self._storage and not self._status["exempt"] and any(at > passed for at in contents.failed_test_times):
            return "the last test restore of this node's backup has failed"
        return ""

    def _was_promoted_since(self, coverage: Coverage, members: Mapping[str, Member]) -> bool:
        """Tell whether the cluster has replicated since a backup, which cannot be replayed, and no longer does."""
        gtids = [cluster_replicated_gtids(members), *(segment.replicated_gtids for segment in coverage.segments)]
        return any(map(coverage.lacks_replicated_gtids, gtids)) and self.ask(self.schedule.node, _PROMOTED_PROBE)

    def _binlog_limit(self) -> int:
        """Return the size above which archived logs are purged, in bytes. The default is half of the disk."""
        return self.schedule.binlog_max_mb << 20 or shutil.disk_usage(ROOT).total // 2

    def _purge_archived_logs(self, log: BinlogPosition, gaps: Sequence[Span]) -> None:
        # Purge down to 90% of the limit, which leaves room for the logs that are written before the next round.
        node = self.schedule.node
        max_bytes = self._binlog_limit() * 9 // 10
        if sum((sizes := self.ask(node, log_sizes_probe(""))).values()) > max_bytes:
            # Ignore archive gaps older than the member's oldest log, or they would block purging forever.
            archived = min((first - 1 for first, last in gaps if last > log.oldest), default=log.number)
            unarchived = self.ask(node, binlogs_probe("", log.domain, archived, rotate=False))[0].name
            self.ask(node, log_sizes_probe("", first_log_to_keep(sizes, unarchived, max_bytes)))

    def _start_worker(
        self, needs_backup: bool, untested: Snapshot | None, *, busy: bool, writable: bool, at_once: bool = False
    ) -> None:
        """Start a backup, or else a test restore, if it is this scheduler's turn or the task is needed ``at_once``."""
        tasks: list[tuple[str, Callable[[], None]]] = []
        if self._may_start("backup", needed=needs_backup):
            tasks.append(("backup", self._back_up))
        may_restore = self._may_start("restore", needed=untested is not None)
        if untested and may_restore and not needs_backup and not (writable and self.schedule.has_readers):
            tasks.append(("restore", lambda: self._test_restore(untested)))
        self._overdue = self._overdue + 1 if tasks and not busy and not self._any_scheduler_busy() else 0
        if backup_due(self.schedule, self._overdue, writable=writable) or (at_once and tasks and not busy):
            self._overdue = 0
            busy = True
            self._worker = threading.Thread(target=self._run_task, name=tasks[0][0], args=tasks[0], daemon=True)
            self._worker.start()
        if busy and self._worker.name == "restore":
            self._restoring_at = time.time()

    def _test_restore(self, backup: Snapshot) -> None:
        schedule = self.schedule
        label = f"backup={backup.short_id}"
        with _listen_on_busy_port():
            replay = self._plan_replay(backup)
            stream = self._restic.stream(backup.id, BACKUP_FILE, schedule.wait_s)
            try:
                report = restore_and_check(backup, stream, schedule.settings, schedule.timeout_s, replay)
            except NoRoom:
                raise
            except (RestoreFailed, InvalidBackupStream, SwarmbookError) as error:
                # The repository keeps the failure, because this process may restart. An outage is not a result.
                if not isinstance(error, SwarmbookError) or error.code in FAILED_PROOFS:
                    self._restic.save(schedule.cluster, [FAILED_TEST_TAG, label], "failed", lambda write: write(b"\n"))
                raise
            sums = json.dumps(report.checksums).encode()
            tags = [TEST_RESTORE_TAG, label]
            if replay and replay.sample.digests:
                tags.append(PROOF_TAG)
            self._restic.save(schedule.cluster, tags, "checksums.json", lambda write: write(sums))
        replayed = f", replayed to {replay.log.end.gtid}, {len(replay.sample.digests)} compared" if replay else ""
        logging.info("test restore of %s complete: %d tables%s", backup.short_id, len(report.tables), replayed)

    def _plan_replay(self, backup: Snapshot) -> Replay | None:
        """Take digests on the member, and wait until the archive reaches their transaction.

        Return None if nothing can be replayed, because the cluster has no binary logs or is a standby.
        """
        schedule = self.schedule
        log = self._position()
        if log is None:
            raise WorldError("the member is not ready", next="swarmbook status PARAMS")
        if not can_replay(backup, log):
            return None
        sample = sample_member(partial(self.ask, schedule.node), _CLIENT, log)

        def reaches_sample() -> tuple[bool, Coverage]:
            contents = self._restic.contents(backup.completed_at) or Contents()
            (coverage,) = coverage_of([backup], contents.segments, schedule.owner)
            return coverage.last >= sample.number(log), coverage

        coverage = wait_for(
            "the archive reaches the member's digests",
            reaches_sample,
            timeout_s=(len(schedule.services) + 2) * schedule.archive_s + schedule.wait_s,
            first_s=5,
            slowest_s=30,
        )
        if coverage.lacks_replicated_gtids(sample.replicated_gtids(log)):
            return None
        plan = coverage.plan_restore_to(sample.number(log))
        assert isinstance(plan, RestorePlan)
        return Replay(RelayLog(self._restic, plan, coverage.number, schedule.wait_s), sample)

    def _position(self) -> BinlogPosition | None:
        return self.ask(self.schedule.node, position_probe("", wait=True))

    def _any_scheduler_busy(self) -> bool:
        for service in self.schedule.services:
            with contextlib.suppress(OSError), socket.create_connection((service, _BUSY_PORT), 2):
                return True
        return False

    def _back_up(self) -> None:
        schedule = self.schedule
        now = datetime.now(UTC)
        token = secrets.token_hex(8)
        template = Snapshot(
            id="", time=now, cluster=schedule.cluster, database=schedule.database, member=schedule.member, token=token
        )

        def copy(write: Callable[[bytes], None]) -> Snapshot:
            if (log := self._position()) is None:
                raise InvalidBackupStream("the member is not ready")
            member = Member("", log)
            members = {schedule.node: member}
            chain = find_chain(self.ask, members, contents, schedule.owner, log)
            replicated = cluster_replicated_gtids(members)
            metadata = replace(template, source=log.source, replicated_gtids=replicated, chain=chain.number)
            backup = copy_backup(
                partial(self._stream, _BACKUP_COMMAND),
                self._within_reserve(write, contents),
                metadata,
                lambda *at: self.ask(schedule.node, gtids_at_probe("", *at)),
            )
            return with_fingerprint(self.ask, schedule.node, member, backup)

        with _listen_on_busy_port():
            contents = self._restic.contents(now) or Contents()
            try:
                result = self._restic.back_up(template, copy)
            except Exception as error:
                if self._storage:
                    self._storage.discard_failed_backup(error)
                raise
        logging.info("backup complete at %s: %d bytes", result.position, result.size)
        self._backups_in_a_row += 1
        if self._backups_in_a_row >= _MAX_BACKUPS_IN_A_ROW:  # As a failure, this delays the next attempt.
            raise WorldError("the new backups do not continue the archive", seen=f"GTID {result.gtid or 'none'}")

    def _within_reserve(self, write: Callable[[bytes], None], contents: Contents) -> Callable[[bytes], None]:
        """Return a sink that stops a backup before it takes the reserve of the node's disk."""
        written = 0

        def checked(chunk: bytes) -> None:
            nonlocal written
            written += len(chunk)
            if self._storage:
                self._storage.require_reserve(max(written, latest_size(contents)))
            write(chunk)

        return checked

    def _publish(self, backup: Snapshot | None, segment: Segment | None, tested: Sequence[datetime]) -> None:
        """Report the latest backup, segment and test restore, regardless of which scheduler stored them."""
        times = {BackupMetric.VERIFIED: tested[-1]} if tested else {}
        latest = ("backup", BackupMetric.SCHEDULED, backup), ("archive", BackupMetric.ARCHIVED, segment)
        for key, metric, each in latest:
            self._status[key] = f"{each.time:%F %T} UTC from {each.member}" if each else ""
            if each:
                times[metric] = each.time
        # After a restore there is no backup or segment yet, so keep the previous metrics until a new backup succeeds.
        if backup or segment:
            lines = (self._sample(metric, at.timestamp()) for metric, at in times.items())
            _write_report(Path(METRICS, "schedule.prom"), "".join(lines))

    def _publish_archive_state(
        self, bases: Sequence[Coverage], chain: Chain, backups: Sequence[Snapshot], contents: Contents
    ) -> None:
        """Publish what the repository shows, so that a restart of the scheduler clears no alert."""
        times = archive_metrics(bases) if bases else {}
        if self._status["exempt"]:  # No backup will end a gap here, and the readers report on their own archives.
            times.pop(BackupMetric.GAP, None)
        elif chain.number > 1:
            rollback = backups[0].time if backups else datetime.now(UTC)
            times[BackupMetric.GAP] = max(rollback, times.get(BackupMetric.GAP, rollback))
        if contents.failed_test_times:
            times[BackupMetric.FAILED_TEST] = contents.failed_test_times[-1]
        if contents.proof_times:
            times[BackupMetric.PROVEN] = contents.proof_times[-1]
        own_backups = [
            backup for backup in contents.snapshots if backup.complete and backup.owner == self.schedule.owner
        ]
        if started := history_start(own_backups):
            times[BackupMetric.NEW_HISTORY] = started
        lines = (self._sample(metric, at.timestamp()) for metric, at in times.items())
        _write_report(Path(METRICS, "archive.prom"), "".join(lines))

    def _publish_tasks(self) -> None:
        oldest_backup = self._oldest_backup or datetime.now(UTC)
        lines = [self._sample(BackupMetric.FAILURES, count, task=task) for task, (count, _) in self._failures.items()]
        lines.append(self._sample(BackupMetric.FAILURES, self._failed_rounds, task="archive"))
        lines.append(self._sample(BackupMetric.RESTORING, self._restoring_at))
        lines.append(self._sample(BackupMetric.OLDEST, oldest_backup.timestamp()))
        _write_report(Path(METRICS, "tasks.prom"), "".join(lines))

    def _monitor_binlog_size(self) -> None:
        """Keep publishing by how many bytes the binary logs exceed their limit.

        This is not part of a round, because a round may hang on the repository.
        """
        max_bytes = self._binlog_limit()
        while True:
            # Skip this measurement if the member is down.
            with contextlib.suppress(SwarmbookError, subprocess.TimeoutExpired, OSError):
                size = sum(self.ask(self.schedule.node, log_sizes_probe("")).values())
                excess = self._sample(BackupMetric.BINLOG_EXCESS, max(size - max_bytes, 0))
                _write_report(Path(METRICS, "binlog.prom"), excess)
            time.sleep(self.schedule.archive_s)

    def _sample(self, metric: BackupMetric, value: float, **labels: str) -> str:
        return metric.sample(value, database=self.schedule.database, **(labels or {"source": "schedule"}))

    def ask(self, node: str, probe: Probe[T]) -> T:
        result = subprocess.run(
            ["sh", "-c", probe.command],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            timeout=self.schedule.wait_s,
            check=False,
        )
        return probe.answer(result.stdout.decode(errors="replace"), node)

    def stream_output(self, node: str, script: Script, sink: Callable[[bytes], None]) -> None:
        ok, message = self._stream(script, sink)
        if not ok:
            raise unreadable_logs_error(node, message)

    def _stream(self, script: Script, sink: Callable[[bytes], None]) -> tuple[bool, str]:
        """Run a script and stream its output. Return whether it succeeded, and its error output."""
        command = ["timeout", str(self.schedule.timeout_s), "sh", "-c", script]
        with tempfile.TemporaryFile() as errors:
            with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors) as process:
                assert process.stdout is not None
                try:
                    while data := process.stdout.read(1 << 20):
                        sink(data)
                except BaseException:
                    process.terminate()
                    raise
            errors.seek(0)
            return process.returncode == 0, errors.read().decode(errors="replace").strip()


def _listen_on_busy_port() -> socket.socket:
    # Other schedulers connect to this port to see whether a task is running. Their connections are never accepted, so
    # the backlog must hold all that arrive during one task.
    return socket.create_server(("", _BUSY_PORT), backlog=4096)


def _write_report(path: Path, text: str) -> None:
    """Overwrite a status or metrics file. Errors are ignored, so that a full disk does not stop the backups."""
    new = path.with_suffix(f".{threading.get_ident()}")
    with contextlib.suppress(OSError):
        new.write_text(text, "utf-8")
        new.replace(path)


def _read_secret(name: str) -> Secret:
    return Secret(name, Path("/run/secrets", name).read_text("utf-8"))


def _main() -> None:
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
    shutil.rmtree(os.environ["TMPDIR"], ignore_errors=True)
    os.mkdir(os.environ["TMPDIR"])
    schedule = Schedule(**json.loads(os.environ["SCHEDULE"]))
    login = None if schedule.repository == NODE_REPOSITORY else _read_secret("login")
    if login:
        os.environ.update(environment(schedule.repository, login.reveal()))
    Scheduler(schedule, login, _read_secret("password")).run()


if __name__ == "__main__":
    _main()
