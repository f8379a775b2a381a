"""Stream mariadb-backup from a member into restic on the control host."""

import contextlib
import secrets
import statistics
import time
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from typing import Any
from weakref import WeakKeyDictionary

from swarmbook.agent.system_databases import holds_data_sql
from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, WorldError
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.book.step import Step, look
from swarmbook.components.backup.archiving import archived
from swarmbook.components.backup.chain import find_chain, with_fingerprint
from swarmbook.components.backup.logs import BinlogPosition, Member, cluster_replicated_gtids, gtids_at_probe
from swarmbook.components.backup.mbstream import InvalidBackupStream, Sink, backup_command, copy_backup
from swarmbook.components.backup.metrics import BackupMetric, publish_metric
from swarmbook.components.backup.pipes import stream_from_pipe
from swarmbook.components.backup.repository import (
    contents_of,
    describe_snapshot,
    owner_of,
    record_repository_use,
    repository_address,
    repository_of,
    snapshots_table,
)
from swarmbook.components.backup.restic import Contents, Restic, ids_to_forget
from swarmbook.components.backup.source import choose_backup_source, first_caught_up, responding_members
from swarmbook.components.galera.agents import ask_agents, writer_among
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import (
    find_container,
    member_name,
    select_command,
    service_name,
)
from swarmbook.model.archive import Segment, superseded_segments
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.pitr import expired_by_age, expired_by_policy
from swarmbook.model.snapshots import Snapshot, history_start, select_snapshot
from swarmbook.params import Params
from swarmbook.phases.backup.ownership import refuse_reserved_repository
from swarmbook.ssh.channel import CommandStreams
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.compression import COMPRESS, decompressing_sink
from swarmbook.ssh.probe import Probe, line, number

_PIPE = "backup.stream"
#: The number of trailing characters of mariadb-backup's output to include in an error.
_MAX_OUTPUT_CHARS = 2000
#: How much of the stored data `backup --maintain` reads.
_MAINTENANCE_CHECK_MB = 5000
#: Seconds by which this computer's clock may be ahead of the nodes' before it is no longer used to remove backups.
_MAX_CLOCK_LEAD_S = 3600
_CLOCK_PROBE = Probe(sh("date +%s | as now"), lambda facts: number("".join(facts["now"]), 1 << 40))
#: The token of the backup that each open notebook has taken. A date cannot identify that backup, because other
#: snapshots may come from a scheduler, or from a time when the clock was wrong.
_TOKENS: WeakKeyDictionary[Book, str] = WeakKeyDictionary()


@dataclass(frozen=True)
class RepositoryState:
    """The state of the repository, and the member to back up.

    Args:
        notebook_opened: When this notebook was opened. Ages are measured from this time.
        snapshots: All swarmbook backups in the repository, oldest first.
        source: The node whose member supplies the backup.
        container: That member's container.
        owner: The owner tag of this cluster's snapshots.
        check_errors: The errors from ``restic check``, which runs once a backup exists.
        unreplicated_tables: Tables whose rows a backup of one member may lack.
        token: The token of the backup that this notebook has taken, if it has taken one.
        clock_lead_s: How far this computer's clock is ahead of the nodes'.
        damage: restic's warning if it could not read some snapshots.
    """

    repository: str
    exists: bool
    notebook_opened: datetime
    snapshots: tuple[Snapshot, ...] = ()
    segments: tuple[Segment, ...] = ()
    source: str = ""
    container: str = field(default="", repr=False)
    owner: str = ""
    check_errors: str = ""
    unreplicated_tables: tuple[str, ...] = ()
    takes_backup: bool = True
    token: str | None = None
    clock_lead_s: float = 0
    damage: str = ""

    @property
    def superseded(self) -> list[Segment]:
        """This cluster's segments that are superseded by a merged segment."""
        return superseded_segments([each for each in self.segments if each.owner == self.owner])

    @property
    def own_backups(self) -> list[Snapshot]:
        """This cluster's backups."""
        return [each for each in self.snapshots if each.owner == self.owner]

    @property
    def current_backup(self) -> Snapshot | None:
        """The backup that this notebook has taken, or the latest backup if it takes none."""
        if not self.takes_backup:
            return select_snapshot(self.snapshots, "latest", self.owner)
        return _backup_with_token(self.own_backups, self.token)

    def expired_entries(self, params: Params) -> tuple[list[Snapshot], list[Segment]]:
        """Return the backups and segments that expire by age."""
        # Keep segments for longer than archive_days. Restoring the oldest point in that period needs all segments since
        # the backup before that point.
        logs = timedelta(days=params.archive_days, hours=2 * params.backup_hours)
        segments = [each for each in self.segments if each.owner == self.owner]
        return expired_by_age(
            self.own_backups,
            segments,
            self.notebook_opened - timedelta(days=params.backup_days),
            self.notebook_opened - logs,
        )


def _clock_lead_s(book: Book) -> float:
    times = book.fleet.each(lambda host: host.ask(_CLOCK_PROBE, quiet=True), book.ready())
    return time.time() - statistics.median_high(times.values())


def _backup_with_token(backups: list[Snapshot], token: str | None) -> Snapshot | None:
    return next((backup for backup in backups if backup.complete and backup.token == token), None)


def backup_taken_by(book: Book, contents: Contents) -> Snapshot | None:
    """Return the backup that this notebook has taken, if the repository lists it as complete."""
    return _backup_with_token(contents.snapshots, _TOKENS.get(book))


@look(hosts=0)
def snapshots(book: Book) -> Table:
    """List the snapshots in the repository."""
    return snapshots_table((contents_of(book, days=0, may_be_damaged=True) or Contents()).snapshots)


@look(hosts=1, sentence="Archived the binary logs of one member.")
def archive(book: Book) -> Table | list[Check]:
    """Archive the transactions committed since the last run, if binary logging is on."""
    rows = archived(book, book.params.backup_timeout)
    return rows or Table(["binary logs"], [["disabled, because mariadb_binlog_days is 0"]])


class TakeBackup(Step[RepositoryState, Params]):
    """Take a backup, remove expired backups, and run ``restic check``.

    Raises:
        OutOfOrder: No member is running.
        WorldError: No member can supply the backup, the repository cannot be opened, or the backup failed. No snapshot
            is saved then.
    """

    name = "backup"

    def hosts(self, book: Book) -> int:
        return 1

    def observe(self, book: Book) -> RepositoryState:
        params = book.params
        existing = contents_of(book, required=params.backup_maintain, may_be_damaged=True)
        contents = existing or Contents()
        refuse_reserved_repository(book, contents)
        opened = datetime.fromtimestamp(time.time() - (time.monotonic() - book.opened), UTC)
        seen = RepositoryState(
            repository_address(book), existing is not None, opened, tuple(contents.snapshots), tuple(contents.segments),
            owner=owner_of(book), takes_backup=not params.backup_maintain, token=_TOKENS.get(book),
            clock_lead_s=_clock_lead_s(book), damage=contents.damage,
        )  # fmt: skip
        if not seen.takes_backup:
            return replace(seen, check_errors=repository_of(book).check(read_mb=_MAINTENANCE_CHECK_MB))
        if seen.current_backup is not None:
            nodes = [node for node in params.members() if member_name(params, node) == seen.current_backup.member]
            unreplicated_tables = (
                book.fleet[nodes[0]].ask(unreplicated_tables_probe(service_name(params, nodes[0]))) if nodes else ()
            )
            return replace(seen, check_errors=repository_of(book).check(), unreplicated_tables=unreplicated_tables)
        agents = ask_agents(book, require_all=False)
        source = choose_backup_source(agents, len(params.members()), writer_among(params, agents))
        return replace(seen, source=source, container=agents[source].container)

    def want(self, book: Book, seen: RepositoryState) -> Params:
        return book.params

    def plan(self, wanted: Params, seen: RepositoryState) -> list[Change]:
        changes = [] if seen.exists else [Change("here", Action.MAKE_REPOSITORY, repository=seen.repository)]
        if seen.takes_backup and seen.current_backup is None:
            changes.append(Change(seen.source, Action.BACKUP, repository=seen.repository))
        if seen.clock_lead_s > _MAX_CLOCK_LEAD_S or seen.damage:
            return changes
        if wanted.schedules_to_repository():
            backups, segments = seen.expired_entries(wanted)
            if backups or segments:
                names = [backup.short_id for backup in backups]
                changes.append(Change("here", Action.EXPIRE_BACKUPS, segments=len(segments), names=names))
            return changes
        if not changes:
            return []
        if wanted.backup_keep:
            changes.append(Change("here", Action.FORGET_BACKUPS, options=wanted.backup_keep))
        if seen.superseded:
            changes.append(Change("here", Action.REMOVE_MERGED, segments=len(seen.superseded)))
        # Remove the incomplete backups that a killed run may have left.
        incomplete = tuple(each.short_id for each in seen.own_backups if not each.complete)
        return changes + ([Change("here", Action.REMOVE_BROKEN, names=incomplete)] if incomplete else [])

    def apply(self, book: Book, wanted: Params, seen: RepositoryState, changes: list[Change]) -> None:
        restic = repository_of(book)
        with Todo(changes) as todo:
            if todo.take(Action.MAKE_REPOSITORY):
                restic.initialize()
            for change in todo.take(Action.BACKUP):
                contents = Contents(list(seen.snapshots), list(seen.segments))
                _take_backup(book, restic, change.host, seen.container, contents)
            ids = [name for change in todo.take(Action.REMOVE_BROKEN) for name in change.names]
            if todo.take(Action.REMOVE_MERGED):
                ids += [each.id for each in seen.superseded]
            if todo.take(Action.EXPIRE_BACKUPS):
                restic.forget(ids_to_forget(*seen.expired_entries(wanted)))
            elif todo.take(Action.FORGET_BACKUPS):
                contents = contents_of(book) or Contents()
                # Backups with later dates must not displace the new backup. They stay until those dates have passed.
                taken = backup_taken_by(book, contents)
                candidates = contents.until(taken.time).snapshots if taken else contents.snapshots
                start = datetime.now(UTC) - timedelta(days=wanted.archive_days)
                backups, segments = expired_by_policy(
                    candidates, contents.segments, seen.owner, wanted.backup_keep, start
                )
                restic.forget(list(dict.fromkeys([*ids, *ids_to_forget(backups, segments)])))
            else:
                # Ignore a failure, because a repository without a retention policy may be append-only. `verify` reports
                # the snapshots that could not be removed.
                with contextlib.suppress(WorldError):
                    restic.forget(ids)

    def verify(self, wanted: Params, seen: RepositoryState) -> list[Check]:
        taken = seen.current_backup
        rows = [
            Check("here", "the backup", "complete", describe_snapshot(taken) if taken else "none", taken is not None)
        ]
        if taken is not None:
            rows += [
                Check("here", "taken from", "a Synced member", taken.member, bool(taken.member)),
                Check("here", "size and time", "measured", _size_and_speed(taken), taken.size > 0),
                Check("here", "position", "known", taken.position or "unknown", bool(taken.position)),
            ]
            if later := [
                backup.short_id for backup in seen.own_backups if backup.complete and backup.time > taken.time
            ]:
                name = "WARNING: backups with a later date"
                rows.append(Check("here", name, "none, unless a clock was wrong", ", ".join(later), True))
        if seen.clock_lead_s > _MAX_CLOCK_LEAD_S:
            lead = f"{seen.clock_lead_s / 3600:,.0f} h ahead, so no backup was removed; correct the clock"
            rows.append(Check("here", "clock", wanted="the same as the nodes'", seen=lead, ok=False))
        if seen.damage:
            rows.append(equal("here", "unreadable snapshots", "none", f"{seen.damage}; no backup was removed"))
        complete_count = sum(each.complete for each in seen.own_backups)
        rows.append(equal("here", "restic's check of the repository", "no errors", seen.check_errors or "no errors"))
        rows.append(Check(
            "here", "snapshots of this cluster", "1 or more, all complete",
            f"{complete_count} complete, {len(seen.own_backups) - complete_count} incomplete",
            complete_count > 0 and (complete_count == len(seen.own_backups) or not wanted.backup_keep or wanted.schedules_to_repository()),
        ))  # fmt: skip
        if seen.superseded and not wanted.backup_keep and not wanted.schedules_to_repository():
            rows.append(Check(
                "here", "redundant archive segments", "removed, unless the repository is append-only",
                str(len(seen.superseded)), True,
            ))  # fmt: skip
        if seen.unreplicated_tables:
            rows.append(Check(
                "here", "WARNING: tables whose rows may be missing", "none; convert them with mariadb_convert_tables",
                ", ".join(seen.unreplicated_tables), True,
            ))  # fmt: skip
        if wanted.backup_password == "generate":  # noqa: S105
            rows.append(Check(
                "here", "repository password", "keep a copy outside the cluster directory",
                "generated, stored in the cluster directory", True,
            ))  # fmt: skip
        return rows


take = TakeBackup()


#: Finds the tables that a backup may not cover. Galera replicates the rows of engines other than InnoDB only if
#: wsrep_mode enables that, and the rows of MEMORY tables are never backed up.
_UNREPLICATED_TABLES_QUERY = (
    "SELECT CONCAT(table_schema, '.', table_name, ' (', engine, ')') FROM information_schema.tables "  # noqa: S608 - constants
    f"WHERE {holds_data_sql('table_schema')} AND engine NOT IN ('InnoDB', 'BLACKHOLE') "
    "AND NOT FIND_IN_SET(CONCAT('REPLICATE_', UPPER(engine)), @@wsrep_mode) ORDER BY 1 LIMIT 100"
)


def unreplicated_tables_probe(service: str) -> Probe[tuple[str, ...]]:
    """Build a probe that lists the tables whose rows a backup of one member may lack."""
    script = sh(
        """@!{container_lookup}
tables=$(@!{select}) || tables='could not be checked'
echo "$tables" | as tables""",
        container_lookup=find_container(service),
        select=select_command(_UNREPLICATED_TABLES_QUERY),
    )
    return Probe(script, lambda facts: tuple(line(each) for each in facts["tables"] if each))


def _size_and_speed(snapshot: Snapshot) -> str:
    rate = snapshot.size / 1e6 / max(snapshot.seconds, 0.1)
    return f"{snapshot.size / 1e6:,.1f} MB in {snapshot.seconds:.1f} s, {rate:,.0f} MB/s"


#: The mariadb-backup command. It logs in as the mysql user, which authenticates through the Unix socket.
BACKUP = backup_command(sh("--defaults-file=/run/galera/my.cnf --user=mysql --target-dir=/var/lib/galera/tmp/backup"))


def command(container: str, folder: str) -> Script:
    """Build the command that streams a compressed backup. ``folder`` is the member's data folder on the node."""
    streams = sh("@!{backup} | @!{pack} > @{pipe}", backup=BACKUP, pack=COMPRESS, pipe=f"/var/lib/galera/{_PIPE}")
    run = sh(
        "docker exec --user mysql @{container} bash -o pipefail -c @{streams}", container=container, streams=streams
    )
    return stream_from_pipe(run, f"{folder}/{_PIPE}")


def _take_backup(book: Book, restic: Restic, node: str, container: str, contents: Contents) -> None:
    """Stream a backup into a new snapshot, and then store its completion marker."""
    params = book.params
    member = member_name(params, node)
    token = secrets.token_hex(8)
    template = Snapshot("", datetime.now(UTC), book.cluster.name, params.mariadb_cluster_name, member, token=token)

    def run(sink: Sink) -> tuple[bool, str]:
        def validating_sink(chunk: bytes) -> None:
            try:
                sink(chunk)
            except InvalidBackupStream as error:
                # Convert the error here, because the SSH layer would report any unknown exception as a lost connection.
                raise _backup_error(node, str(error)) from None

        try:
            output = book.fleet[node].run(
                command(container, data_folder(params)),
                check=False,
                timeout_s=params.backup_timeout,
                flow=CommandStreams(
                    sink=decompressing_sink(validating_sink, lambda message: _backup_error(node, message))
                ),
            )
        except CommandFailed as error:
            raise _backup_error(node, error.seen or error.what) from None
        return output.ok, output.stderr

    def ask(name: str, probe: Probe[Any]) -> Any:
        return book.fleet[name].ask(probe)

    def copy(write: Sink) -> Snapshot:
        members = responding_members(book)
        # Wait for the member to catch up. A reader may lag, and the backup must contain every commit made before the
        # backup began.
        _, log = first_caught_up(book, {node: Member(container, BinlogPosition(False))})
        source = Member(container, log)
        others = {name: other for name, other in members.items() if other.log.cluster_uuid == log.cluster_uuid}
        chain = find_chain(ask, others | {node: source}, contents, owner_of(book), log)
        replicated = cluster_replicated_gtids(members)
        metadata = replace(template, source=log.source, replicated_gtids=replicated, chain=chain.number)
        try:
            backup = copy_backup(run, write, metadata, lambda *at: ask(node, gtids_at_probe(container, *at)))
            return with_fingerprint(ask, node, source, backup)
        except InvalidBackupStream as error:
            raise _backup_error(node, str(error)) from None

    result = restic.back_up(template, copy)
    _TOKENS[book] = token
    record_repository_use(book)
    publish_metric(book, node, BackupMetric.TAKEN, result.time)
    earlier = [backup for backup in contents.snapshots if backup.complete and backup.owner == result.owner]
    if history_start([*earlier[-1:], result]):
        publish_metric(book, node, BackupMetric.NEW_HISTORY, result.time)


def _backup_error(node: str, output: str) -> WorldError:
    return WorldError(
        f"the backup of the member on {node} failed; no snapshot was saved",
        where=node,
        wanted='mariadb-backup finishes with "completed OK!"',
        seen=mask(output.strip()[-_MAX_OUTPUT_CHARS:]) or "nothing",
        next=f"swarmbook logs PARAMS {node}; then: swarmbook backup PARAMS",
        code=Code.BACKUP_FAILED,
    )
