"""Replay archived binary logs on a prepared backup, up to a point in time."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, SwarmbookError, UsageError, WorldError
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.components.backup.binlog import Reader, StreamContents
from swarmbook.components.backup.fetch import (
    BACKUP_SETTINGS,
    MOUNT_POINT,
    cleanup_command,
    container_command,
    send_to_node,
    stream_segment,
)
from swarmbook.components.backup.last_transaction import last_transaction_command
from swarmbook.components.backup.pipes import MYSQL_UID
from swarmbook.components.backup.restic import Restic
from swarmbook.components.backup.temporary_server import LOGIN, start_server
from swarmbook.components.galera.members import client_command
from swarmbook.model.archive import last_seqno_of
from swarmbook.model.gtids import gtids_ahead_of, highest_seqno
from swarmbook.model.pitr import Obstacle, ReplayRange, RestorePlan, format_time
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.compression import DECOMPRESS
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe

#: Holds the logs inside the restored data until they are replayed. Because of the leading dot, the server does not
#: treat the folder as a schema.
LOGS_FOLDER = ".replay"
_POSITION_PATTERN = re.compile(
    r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}:-?[0-9]{1,19}(?:,[0-9]{1,10}-[0-9]{1,10}-[0-9]{1,19})?"
)
APPROXIMATE_WARNING = (
    "WARNING: the archive has no commit index for this time, so the cut is approximate: "
    "a statement that started earlier and committed later is included"
)
#: How long after a backup's recorded end its last transaction may appear to have started.
_BACKUP_TIME_TOLERANCE = timedelta(seconds=60)
#: How much later the same transaction may appear to have started in another member's log.
_LOG_TIME_TOLERANCE = timedelta(seconds=2)
_MAX_OUTPUT_CHARS = 2000
#: Timeout for InnoDB recovery and for a clean shutdown, in seconds.
_SERVER_TIMEOUT_S = 600


@dataclass(frozen=True)
class ReplayPosition:
    """The point that a replay has reached.

    Args:
        gtid: The last applied transaction.
        started_at: Its start time, or None if nothing was replayed after the backup.
        first_excluded: The GTID and start time of the first excluded transaction, if known.
    """

    gtid: str
    started_at: datetime | None = None
    first_excluded: str = ""

    def __str__(self) -> str:
        at = (
            f", started {format_time(self.started_at)}"
            if self.started_at is not None
            else ", the last transaction in the backup"
        )
        return f"GTID {self.gtid}{at}" + (
            f"; GTID {self.first_excluded} and later are excluded" if self.first_excluded else ""
        )


def replay(
    book: Book, restic: Restic, node: str, plan: RestorePlan, image: str, name: str, folder: str
) -> ReplayPosition:
    """Replay the planned binary logs on a prepared backup in a folder of a node.

    Args:
        image: The members' image, which must exist on the node.
        name: The name of the temporary container.

    Raises:
        WorldError: A segment is damaged or cannot be replayed. The folder is then removed.
    """
    host = book.fleet[node]
    cleanup = cleanup_command(name, folder)
    try:
        used = _check_backup_position(book.params, host, plan, image=image, name=name, folder=folder)
        fetched, reached = _fetch(book, restic, host, plan=plan, used=used, image=image, name=name, folder=folder)
        if fetched:
            _apply(book, host, plan, logs=fetched, image=image, name=name, folder=folder)
        host.run(sh("rm -rf @{logs}", logs=f"{folder}/{LOGS_FOLDER}"))
    except CommandFailed as error:
        host.run(cleanup, check=False)
        raise _replay_error(node, error.seen or error.what) from None
    except SwarmbookError:
        host.run(cleanup, check=False)
        raise
    book.keep_files(
        {
            "restored-to.json": json.dumps(
                {"snapshot": plan.base.id, "gtid": reached.gtid, "said": str(reached), "exact": plan.before is None},
                indent=2,
            )
            + "\n"
        }
    )
    return reached


def restored_position_probe(params: Params, name: str, folder: str, image: str) -> Probe[str]:
    """Query the storage engine for the last transaction in the restored data.

    The result has the form ``UUID:SEQNO,GTID``, or is empty if the engine reports no transaction.
    """
    command_line = last_transaction_command(params, name, folder, image=image, include=BACKUP_SETTINGS)

    def read(facts: Facts) -> str:
        output = "".join(facts["position"]).strip()
        if output and not _POSITION_PATTERN.fullmatch(output):
            raise ValueError(f"invalid position: {output[:80]!r}")
        return output

    return Probe(sh("@!{asked} | as position", asked=command_line), read)


def _check_backup_position(params: Params, host: Host, plan: RestorePlan, image: str, name: str, folder: str) -> int:
    """Check that the data is at the position in the backup's tags, and return its last used sequence number.

    That number is higher than the number in the backup's GTID if the last statements before the backup wrote nothing to
    the binary log.
    """
    tagged = last_seqno_of(plan.base, plan.source) or 0
    actual = host.ask(restored_position_probe(params, name, folder, image), timeout_s=_SERVER_TIMEOUT_S)
    position, _, gtid = actual.partition(",")
    used = highest_seqno(gtid, int(plan.source.partition("-")[0]))
    if position != plan.base.position or used < tagged:
        expected = f"{plan.base.position},{plan.source}-{tagged}"
        raise _replay_error(
            host.name, f"the backup ends at {actual or 'an unknown transaction'}, but its tags specify {expected}"
        )
    return used


@dataclass(frozen=True)
class _FetchedLogs:
    """One segment's logs on the node, and the range of sequence numbers to replay from them."""

    folder: str
    names: tuple[str, ...]
    after: int
    through: int
    other_domain_gtids: tuple[str, ...]


def _fetch(
    book: Book, restic: Restic, host: Host, plan: RestorePlan, used: int, image: str, name: str, folder: str
) -> tuple[list[_FetchedLogs], ReplayPosition]:
    """Send the node the binary logs that it needs to reach the recovery target."""
    base = plan.ranges[0].after if plan.ranges else 0
    reached = ReplayPosition(f"{plan.source}-{base}" if plan.ranges else plan.base.gtid)
    fetched: list[_FetchedLogs] = []
    latest = None if plan.base.token else plan.base.completed_at + _BACKUP_TIME_TOLERANCE
    for index, part in enumerate(plan.ranges):
        inner = f"{LOGS_FOLDER}/{index}"
        make_dirs = sh(
            "install -d -o @{user} -g @{user} -m 0750 @{folders}",
            user=MYSQL_UID,
            folders=[f"{folder}/{LOGS_FOLDER}", f"{folder}/{LOGS_FOLDER}/scratch", f"{folder}/{inner}"],
        )
        host.run(make_dirs)
        reader = Reader(plan.source, after=part.after, through=part.through, before=plan.before)
        unpack = container_command(
            name,
            folder,
            image,
            program="bash",
            options=["-o", "pipefail", "-c", extract_command(f"{MOUNT_POINT}/{inner}")],
        )
        stream = stream_segment(restic, part.segment, reader, book.params.wait_timeout)
        result = send_to_node(book, host, command=unpack, chunks=stream, size=part.segment.size)
        if not result.ok:
            raise _replay_error(host.name, result.stderr)
        contents = reader.end()
        if contents.first_selected and contents.first_selected[0] <= used:
            raise _replay_error(
                host.name,
                f"the backup already contains GTID {plan.source}-{contents.first_selected[0]}, which its tags omit",
            )
        _require_continuity(plan, part, contents, latest)
        latest = None
        if contents.last_selected:
            fetched.append(
                _FetchedLogs(
                    folder=f"{MOUNT_POINT}/{inner}",
                    names=contents.files,
                    after=part.after,
                    through=contents.last_selected[0],
                    other_domain_gtids=contents.other_domain_gtids,
                )
            )
            reached = ReplayPosition(f"{plan.source}-{contents.last_selected[0]}", contents.last_selected[1])
            if part.segment.since is None and contents.last_selected[0] == part.through:
                latest = contents.last_selected[1] + _LOG_TIME_TOLERANCE
        if contents.first_excluded:
            return fetched, replace(
                reached,
                first_excluded=f"{plan.source}-{contents.first_excluded[0]}, started {format_time(contents.first_excluded[1])}",
            )
    return fetched, reached


def extract_command(folder: str) -> Script:
    """Build the command that extracts a compressed segment from its standard input into a folder."""
    # Without --ignore-zeros, tar may exit before the padding at the end arrives, and zstd then fails with SIGPIPE.
    return sh("@!{unpack} | tar --extract --ignore-zeros --file=- --directory=@{to}", unpack=DECOMPRESS, to=folder)


def _require_continuity(
    plan: RestorePlan, part: ReplayRange, contents: StreamContents, latest: datetime | None
) -> None:
    """Refuse a segment that does not continue the history restored so far.

    ``latest`` is the latest time at which the transaction before ``part`` can have started. If the segment records a
    later start, it follows a different transaction with the same sequence number. Version 0.1.0 reused sequence numbers
    after a forced recovery.
    """
    if ahead := gtids_ahead_of(contents.replicated_gtids, plan.base.contained_gtids):
        actual = f"{Obstacle.STANDBY.value} (GTID {ahead})"
    elif latest and contents.preceding_start and contents.preceding_start > latest:
        actual = f"GTID {plan.source}-{part.after} identifies two different transactions, because a recovery discarded commits"
    else:
        return
    raise UsageError(
        "the archive cannot restore this point exactly; nothing was changed",
        where=f"snapshot {part.segment.short_id}",
        wanted="one unbroken history from the backup to the target",
        seen=actual,
        next=(
            "choose a point after a later backup; or, for an earlier point, "
            f"repeat the restore with --to {plan.source}-{part.after}@{plan.base.history[:8]}"
        ),
        code=Code.MOMENT_BEHIND_GAP,
    )


def _apply(
    book: Book, host: Host, plan: RestorePlan, logs: list[_FetchedLogs], image: str, name: str, folder: str
) -> None:
    """Start a temporary server on the data, execute the logs, check the resulting GTID, and stop the server."""
    work = f"{MOUNT_POINT}/{LOGS_FOLDER}"
    # The server writes its own binary log, so that its GTID position can be checked. Syncing is off, because the
    # restore starts over after a crash.
    options = [
        f"--tmpdir={work}/scratch", f"--log-error={work}/said.err", f"--log-bin={work}/done", "--log-slave-updates=ON",
        "--sync-binlog=0", "--max-allowed-packet=1G",
        "--innodb-flush-log-at-trx-commit=0", "--skip-slave-start", "--log-bin-trust-function-creators=ON",
    ]  # fmt: skip
    next_action = "the database was not changed; to try another point in time, repeat the restore with --to TIME"
    start_server(book, host, name, image=image, folder=folder, options=options, next=next_action)
    for part in logs:
        result = host.run(
            replay_command(
                name,
                plan.source,
                part.folder,
                names=part.names,
                after=part.after,
                through=part.through,
                others=part.other_domain_gtids,
            ),
            check=False,
            timeout_s=book.params.backup_timeout,
        )
        if not result.ok:
            raise _replay_error(host.name, result.stderr or result.stdout)
    expected = f"{plan.source}-{logs[-1].through}"
    query = ["--batch", "--skip-column-names", "-e", "SELECT @@gtid_binlog_pos"]
    result = host.run(client_command(*LOGIN, *query, container=name))
    if expected not in result.stdout.strip().split(","):
        raise _replay_error(host.name, f"the replay reached {result.stdout.strip() or 'no GTID'} instead of {expected}")
    stop = sh(
        "docker stop --time @{limit} @{name} >/dev/null && grep -q 'Shutdown complete' @{said}",
        limit=_SERVER_TIMEOUT_S,
        name=name,
        said=f"{folder}/{LOGS_FOLDER}/said.err",
    )
    if not host.run(stop, check=False, timeout_s=_SERVER_TIMEOUT_S + 60).ok:
        raise _replay_error(host.name, "the server did not shut down cleanly")


def replay_command(
    name: str, source: str, folder: str, names: tuple[str, ...], after: int, through: int, others: tuple[str, ...] = ()
) -> Script:
    """Build the command that executes binary logs on the temporary server.

    Args:
        name: The server's container.
        source: The GTID domain and server ID of the transactions.
        folder: The logs' directory inside the container.
        names: The log files, in order.
        after: The replay starts after this sequence number.
        through: The last sequence number to execute.
        others: The highest GTID of every other domain in the logs. mariadb-binlog requires a start position for each
            domain, even for those that it skips.
    """
    inner = sh(
        "set -o pipefail; cd @{folder} && mariadb-binlog --verify-binlog-checksum --skip-gtid-strict-mode --do-domain-ids=@{domain} --start-position=@{start} --stop-position=@{stop} @{names} "
        "| mariadb @{login} --binary-mode --max-allowed-packet=1G",
        folder=folder,
        domain=source.partition("-")[0],
        start=",".join([f"{source}-{after}", *others]),
        stop=f"{source}-{through}",
        names=names,
        login=LOGIN,
    )
    return sh("docker exec @{name} bash -c @{inner}", name=name, inner=inner)


def _replay_error(node: str, output: str) -> WorldError:
    return WorldError(
        "the binary logs could not be replayed; the database was not changed",
        where=node,
        wanted="every transaction up to the target is applied exactly once",
        seen=mask(output.strip()[-_MAX_OUTPUT_CHARS:]) or "no output",
        next="repeat the restore with another point in time, or without one to restore only the latest backup",
        code=Code.SNAPSHOT_DAMAGED,
    )
