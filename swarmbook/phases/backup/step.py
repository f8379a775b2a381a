"""Stream mariadb-backup from a member into restic on the control host."""

from __future__ import annotations

import contextlib
import secrets
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta, timezone

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, WorldError
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.book.step import Step, look
from swarmbook.components.backup.logs import BinlogPosition, Member, followed_by_any
from swarmbook.components.backup.mbstream import BackupInfo, Broken, Reader
from swarmbook.components.backup.metrics import BackupMetric, tell
from swarmbook.components.backup.pipes import poured_out
from swarmbook.components.backup.repository import (
    contents_of,
    in_words,
    owner_of,
    place_of_backups,
    remember,
    repository_of,
    snapshots_table,
)
from swarmbook.components.backup.restic import Contents, Restic
from swarmbook.components.backup.source import caught_up, source_among, survey
from swarmbook.components.galera.agents import ask_agents, writer_among
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import member_name, of_service, service_name
from swarmbook.model.archive import Segment, superseded
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.pitr import expired, expired_by_age
from swarmbook.model.snapshots import Snapshot
from swarmbook.params import Params
from swarmbook.ssh.channel import Flow
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.compression import PACK, unpacked
from swarmbook.ssh.probe import Probe, line

_PIPE = "backup.stream"
#: Characters of what mariadb-backup has said last that an error carries.
_LAST_WORDS = 2000


@dataclass(frozen=True)
class Backups:
    """The repository, and what a backup is taken of.

    Args:
        place: The repository.
        there: It exists.
        opened: When this notebook was opened; a snapshot that is newer is its own.
        snapshots: All that are ours, the oldest first.
        pieces: Of the archive of binary logs.
        source: The node from whose member a backup is taken.
        container: That member's.
        owner: Whose the cluster's snapshots are.
        wrong: What restic's own check has found, once a snapshot was taken.
        left_out: Tables whose rows a backup of one member may lack.
        takes: This run takes a new backup.
    """

    place: str
    there: bool
    opened: datetime
    snapshots: tuple[Snapshot, ...] = ()
    pieces: tuple[Segment, ...] = ()
    source: str = ""
    container: str = field(default="", repr=False)
    owner: str = ""
    wrong: str = ""
    left_out: tuple[str, ...] = ()
    takes: bool = True

    @property
    def repeated(self) -> list[Segment]:
        """This cluster's segments that a merged segment repeats."""
        return superseded([one for one in self.pieces if one.owner == self.owner])

    @property
    def own(self) -> list[Snapshot]:
        """Those of this cluster."""
        return [one for one in self.snapshots if one.owner == self.owner]

    @property
    def taken(self) -> Snapshot | None:
        """The backup taken since this notebook was opened, or the latest backup if this run takes none."""
        complete = (one for one in reversed(self.own) if one.complete)
        return next((one for one in complete if one.time >= self.opened or not self.takes), None)

    def too_old(self, params: Params) -> tuple[list[Snapshot], list[Segment]]:
        """Return the backups and segments that expire by age."""
        # A restore to the start of the period needs the segments since the backup before it.
        logs = timedelta(days=params.archive_days, hours=2 * params.backup_hours)
        pieces = [one for one in self.pieces if one.owner == self.owner]
        return expired_by_age(self.own, pieces, self.opened - timedelta(days=params.backup_days), self.opened - logs)


@look(hosts=0)
def snapshots(book: Book) -> Table:
    """List what is in the repository."""
    return snapshots_table((contents_of(book) or Contents()).snapshots)


class TakeBackup(Step[Backups, Params]):
    """Take a backup, forget those that are kept no longer, and have restic check its repository.

    Raises:
        OutOfOrder: No member runs.
        WorldError: No member may be taken for it; the repository does not open; or the backup has failed: then there is
            no snapshot.
    """

    name = "backup"

    def hosts(self, book: Book) -> int:
        return 1

    def observe(self, book: Book) -> Backups:
        params, there = book.params, contents_of(book, required=book.params.backup_maintain)
        found = there or Contents()
        opened = datetime.fromtimestamp(time.time() - (time.monotonic() - book.opened), timezone.utc)
        seen = Backups(
            place_of_backups(book), there is not None, opened, tuple(found.snapshots), tuple(found.pieces),
            owner=owner_of(book), takes=not params.backup_maintain,
        )  # fmt: skip
        if not seen.takes:
            return replace(seen, wrong=repository_of(book).check())
        if seen.taken is not None:
            nodes = [node for node in params.members() if member_name(params, node) == seen.taken.member]
            left_out = book.fleet[nodes[0]].ask(unreplicated(service_name(params, nodes[0]))) if nodes else ()
            return replace(seen, wrong=repository_of(book).check(), left_out=left_out)
        says = ask_agents(book, all_of_them=False)
        source = source_among(says, len(params.members()), writer_among(params, says))
        return replace(seen, source=source, container=says[source].container)

    def want(self, book: Book, seen: Backups) -> Params:
        return book.params

    def plan(self, wanted: Params, seen: Backups) -> list[Change]:
        changes = [] if seen.there else [Change("here", Action.MAKE_REPOSITORY, (seen.place,))]
        if seen.takes and seen.taken is None:
            changes.append(Change(seen.source, Action.BACKUP, (seen.place,)))
        if wanted.with_backups:
            backups, pieces = seen.too_old(wanted)
            things = (str(len(pieces)), *(one.short for one in backups))
            return changes + ([Change("here", Action.EXPIRE_BACKUPS, things)] if backups or pieces else [])
        if not changes:
            return []
        if wanted.backup_keep:
            changes.append(Change("here", Action.FORGET_BACKUPS, (wanted.backup_keep,)))
        if seen.repeated:
            changes.append(Change("here", Action.REMOVE_MERGED, (str(len(seen.repeated)),)))
        # Of a run that was killed.
        broken = tuple(one.short for one in seen.own if not one.complete)
        return changes + ([Change("here", Action.REMOVE_BROKEN, broken)] if broken else [])

    def apply(self, book: Book, wanted: Params, seen: Backups, changes: list[Change]) -> None:
        restic = repository_of(book)
        with Todo(changes) as todo:
            if todo.take(Action.MAKE_REPOSITORY):
                restic.make()
            for change in todo.take(Action.BACKUP):
                _take(book, restic, change.host, seen.container)
            ids = [name for change in todo.take(Action.REMOVE_BROKEN) for name in change.things]
            if todo.take(Action.REMOVE_MERGED):
                ids += [one.id for one in seen.repeated]
            if todo.take(Action.EXPIRE_BACKUPS):
                restic.forget(_ids(*seen.too_old(wanted)))
            elif todo.take(Action.FORGET_BACKUPS):
                found = contents_of(book) or Contents()
                start = datetime.now(timezone.utc) - timedelta(days=wanted.archive_days)
                backups, pieces = expired(found.snapshots, found.pieces, seen.owner, wanted.backup_keep, start)
                restic.forget(list(dict.fromkeys([*ids, *_ids(backups, pieces)])))
            else:
                # Without a policy the repository may be append-only. The checks report what could not be removed.
                with contextlib.suppress(WorldError):
                    restic.forget(ids)

    def verify(self, wanted: Params, seen: Backups) -> list[Check]:
        taken = seen.taken
        rows = [Check("here", "the backup", "complete", in_words(taken) if taken else "none", taken is not None)]
        if taken is not None:
            rows += [
                Check("here", "taken from", "a Synced member", taken.member, bool(taken.member)),
                Check("here", "size and time", "measured", _measured(taken), taken.size > 0),
                Check("here", "position", "known", taken.position or "unknown", bool(taken.position)),
            ]
        whole = sum(one.complete for one in seen.own)
        rows.append(equal("here", "restic's check of the repository", "no errors", seen.wrong or "no errors"))
        rows.append(Check(
            "here", "snapshots of this cluster", "1 or more, all complete",
            f"{whole} complete, {len(seen.own) - whole} incomplete",
            whole > 0 and (whole == len(seen.own) or not wanted.backup_keep or wanted.with_backups),
        ))  # fmt: skip
        if seen.repeated and not wanted.backup_keep and not wanted.with_backups:
            rows.append(Check(
                "here", "redundant archive segments", "removed, unless the repository is append-only",
                str(len(seen.repeated)), True,
            ))  # fmt: skip
        if seen.left_out:
            rows.append(Check(
                "here", "WARNING: tables whose rows may be missing", "none; convert them with mariadb_convert_tables",
                ", ".join(seen.left_out), True,
            ))  # fmt: skip
        if wanted.backup_password == "generate":  # noqa: S105
            rows.append(Check(
                "here", "the password", "a copy elsewhere, where backups should outlive the cluster's folder",
                "generated, in the cluster's folder", True,
            ))  # fmt: skip
        return rows


take = TakeBackup()


def _ids(backups: list[Snapshot], pieces: list[Segment]) -> list[str]:
    """List the snapshots to remove. Markers come first, so that an interruption leaves only incomplete backups."""
    ids = [*(one.marker for one in backups if one.marker), *(one.id for one in backups), *(one.id for one in pieces)]
    return list(dict.fromkeys(ids))


#: Galera replicates the rows of other engines only if wsrep_mode says so, and MEMORY tables are never in a backup.
_UNREPLICATED = (
    "SELECT CONCAT(table_schema, '.', table_name, ' (', engine, ')') FROM information_schema.tables "
    "WHERE table_schema NOT IN ('mysql', 'information_schema', 'performance_schema', 'sys') AND engine NOT IN ('InnoDB', 'BLACKHOLE') "
    "AND NOT FIND_IN_SET(CONCAT('REPLICATE_', UPPER(engine)), @@wsrep_mode) ORDER BY 1 LIMIT 100"
)


def unreplicated(service: str) -> Probe[tuple[str, ...]]:
    """List the tables whose rows a backup of one member may lack.

    Args:
        service: The member's service.
    """
    script = sh(
        """tables=$(docker exec "$(@!{running} -q | head -n 1)" mariadb --user=root --batch --skip-column-names -e @{sql}) || tables='could not be checked'
echo "$tables" | as tables""",
        running=of_service(service),
        sql=_UNREPLICATED,
    )
    return Probe(script, lambda facts: tuple(line(each) for each in facts["tables"] if each))


def _measured(snapshot: Snapshot) -> str:
    rate = snapshot.size / 1e6 / max(snapshot.seconds, 0.1)
    return f"{snapshot.size / 1e6:,.1f} MB in {snapshot.seconds:.1f} s, {rate:,.0f} MB/s"


#: As the server's own user, whom it lets in by its socket. It writes nothing where it says that it would: it streams.
BACKUP = sh(
    "mariadb-backup --defaults-file=/run/galera/my.cnf --backup --stream=mbstream --galera-info --user=mysql "
    "--target-dir=/var/lib/galera/tmp/backup"
)


def command(container: str, folder: str) -> Script:
    """Build the command that streams a member's data, packed.

    Args:
        container: The member's.
        folder: Its data folder on the node, which the container has as /var/lib/galera.
    """
    streams = sh("@!{backup} | @!{pack} > @{pipe}", backup=BACKUP, pack=PACK, pipe=f"/var/lib/galera/{_PIPE}")
    run = sh(
        "docker exec --user mysql @{container} bash -o pipefail -c @{streams}", container=container, streams=streams
    )
    return poured_out(run, f"{folder}/{_PIPE}")


def _take(book: Book, restic: Restic, node: str, container: str) -> None:
    """Stream a backup into a new snapshot, and then store its completion marker."""
    params = book.params
    member, token = member_name(params, node), secrets.token_hex(8)
    about = Snapshot(
        "", datetime.now(timezone.utc), book.cluster.name, params.mariadb_cluster_name, member, token=token
    )

    def copy(write: Callable[[bytes], None]) -> Snapshot:
        began, reader = time.monotonic(), Reader()
        followed = followed_by_any(survey(book))
        # A reader may lag, and the backup must hold everything that was committed before it began.
        _, log = caught_up(book, {node: Member(container, BinlogPosition(False))})

        def sink(piece: bytes) -> None:
            try:
                reader.feed(piece)
            except Broken as error:
                raise _failed(node, str(error)) from None
            write(piece)

        try:
            output = book.fleet[node].run(
                command(container, data_folder(params)),
                check=False,
                timeout_s=params.backup_timeout,
                flow=Flow(sink=unpacked(sink, lambda said: _failed(node, said))),
            )
        except CommandFailed as error:
            raise _failed(node, error.seen or error.what) from None
        if not output.ok or "completed OK!" not in output.stderr:
            raise _failed(node, output.stderr)
        return _whole(node, reader).completing(about, time.monotonic() - began, log.source, followed)

    done = restic.back_up(about, copy)
    remember(book)
    tell(book, node, BackupMetric.TAKEN, done.time)


def _whole(node: str, reader: Reader) -> BackupInfo:
    try:
        return reader.end()
    except Broken as error:
        raise _failed(node, str(error)) from None


def _failed(node: str, said: str) -> WorldError:
    return WorldError(
        f"the backup of the member on {node} failed; no snapshot was saved",
        where=node,
        wanted='mariadb-backup finishes with "completed OK!"',
        seen=mask(said.strip()[-_LAST_WORDS:]) or "nothing",
        next=f"swarmbook logs PARAMS {node}; then: swarmbook backup PARAMS",
        code=Code.BACKUP_FAILED,
    )
