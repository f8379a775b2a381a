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
from swarmbook.components.backup.fetch import AT, BACKUP_SETTINGS, MYSQL, container, removed, segment
from swarmbook.components.backup.last_transaction import last_transaction
from swarmbook.components.backup.restic import Restic
from swarmbook.components.backup.temporary_server import LOGIN, started
from swarmbook.model.archive import number_of
from swarmbook.model.gtids import ahead_of, number_in
from swarmbook.model.pitr import Obstacle, Part, RestorePlan, shown
from swarmbook.params import Params
from swarmbook.ssh.channel import Flow
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.compression import UNPACK, packed
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe

#: In the restored data, until they are replayed: a name that a server takes for no schema.
LOGS_FOLDER = ".replay"
_POSITION = re.compile(
    r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}:-?[0-9]{1,19}(?:,[0-9]{1,10}-[0-9]{1,10}-[0-9]{1,19})?"
)
APPROXIMATE = (
    "WARNING: the archive has no commit index for this time, so the cut is approximate: "
    "a statement that started earlier and committed later is included"
)
#: How much later than in a backup, or in another member's log, the same transaction may seem to have started.
_CLOCK_ERROR, _LOG_ERROR = timedelta(seconds=60), timedelta(seconds=2)
_LAST_WORDS = 2000
#: Seconds in which the server may write what it has in memory.
_STOP_S = 600


@dataclass(frozen=True)
class ReplayPosition:
    """How far a replay has come.

    Args:
        gtid: Of the last transaction that is in.
        at: When it started; nothing where the backup itself is the moment.
        beyond: The GTID and the time of the first one that was left out, where it is known.
    """

    gtid: str
    at: datetime | None = None
    beyond: str = ""

    def __str__(self) -> str:
        at = f", started {shown(self.at)}" if self.at is not None else ", the last transaction in the backup"
        return f"GTID {self.gtid}{at}" + (f"; GTID {self.beyond} and later are excluded" if self.beyond else "")


def replay(
    book: Book, restic: Restic, node: str, way: RestorePlan, image: str, name: str, folder: str
) -> ReplayPosition:
    """Replay what the way to a moment wants on the data in a folder of a node.

    Args:
        book: The open book.
        restic: The repository.
        node: The node.
        way: To the moment.
        image: The members' image, which the node has.
        name: Of the container that does so.
        folder: The data: fetched and prepared.

    Raises:
        WorldError: A piece is damaged, or cannot be replayed; nothing of the data stays on the node.
    """
    host, cleared = book.fleet[node], removed(name, folder)
    try:
        used = _require_base(book.params, host, way, image, name, folder)
        fetched, reached = _fetch(book, restic, host, way, used, image, name, folder)
        if fetched:
            _apply(book, host, way, fetched, image, name, folder)
        host.run(sh("rm -rf @{logs}", logs=f"{folder}/{LOGS_FOLDER}"))
    except CommandFailed as error:
        host.run(cleared, check=False)
        raise _unreplayed(node, error.seen or error.what) from None
    except SwarmbookError:
        host.run(cleared, check=False)
        raise
    book.keep_files(
        {
            "restored-to.json": json.dumps(
                {"snapshot": way.base.id, "gtid": reached.gtid, "said": str(reached), "exact": way.before is None},
                indent=2,
            )
            + "\n"
        }
    )
    return reached


def recovered(params: Params, name: str, folder: str, image: str) -> Probe[str]:
    """Query the storage engine for the last transaction in the restored data.

    The result has the form ``UUID:SEQNO,GTID``, or is empty if the engine reports no transaction.

    Args:
        params: The parameters.
        name: Of the container that asks.
        folder: The data, on the node.
        image: The members' image.
    """
    asked = last_transaction(params, name, folder, image, BACKUP_SETTINGS)

    def read(facts: Facts) -> str:
        said = "".join(facts["position"]).strip()
        if said and not _POSITION.fullmatch(said):
            raise ValueError(f"invalid position: {said[:80]!r}")
        return said

    return Probe(sh("@!{asked} | as position", asked=asked), read)


def _require_base(params: Params, host: Host, way: RestorePlan, image: str, name: str, folder: str) -> int:
    """Confirm that the data is at the position in the backup's tags, and return the last number that it had used.

    That number is above the backup's GTID if the last statements before the backup logged nothing.
    """
    tagged = number_of(way.base, way.source) or 0
    seen = host.ask(recovered(params, name, folder, image), timeout_s=_STOP_S)
    position, _, gtid = seen.partition(",")
    used = number_in(gtid, int(way.source.partition("-")[0]))
    if position != way.base.position or used < tagged:
        wanted = f"{way.base.position},{way.source}-{tagged}"
        raise _unreplayed(
            host.name, f"the backup ends at {seen or 'an unknown transaction'}, but its tags specify {wanted}"
        )
    return used


@dataclass(frozen=True)
class _Fetched:
    """Logs of one piece on the node: numbers after which and through which they are replayed."""

    folder: str
    names: tuple[str, ...]
    after: int
    through: int
    others: tuple[str, ...]


def _fetch(
    book: Book, restic: Restic, host: Host, way: RestorePlan, used: int, image: str, name: str, folder: str
) -> tuple[list[_Fetched], ReplayPosition]:
    """Bring the logs onto the node, as far as the moment."""
    base = way.parts[0].after if way.parts else 0
    reached = ReplayPosition(f"{way.source}-{base}" if way.parts else way.base.gtid)
    found: list[_Fetched] = []
    latest = None if way.base.token else way.base.ended + _CLOCK_ERROR
    for index, part in enumerate(way.parts):
        inner = f"{LOGS_FOLDER}/{index}"
        made = sh(
            "install -d -o @{user} -g @{user} -m 0750 @{folders}",
            user=MYSQL,
            folders=[f"{folder}/{LOGS_FOLDER}", f"{folder}/{LOGS_FOLDER}/scratch", f"{folder}/{inner}"],
        )
        host.run(made)
        reader = Reader(way.source, after=part.after, through=part.through, before=way.before)
        unpack = container(name, folder, image, "bash", ["-o", "pipefail", "-c", extracted(f"{AT}/{inner}")])
        flow = Flow(sent=packed(segment(restic, part.piece, reader)))
        done = host.run(unpack, check=False, timeout_s=book.params.backup_timeout, flow=flow)
        if not done.ok:
            raise _unreplayed(host.name, done.stderr)
        held = reader.end()
        if held.first and held.first[0] <= used:
            raise _unreplayed(
                host.name, f"the backup already contains GTID {way.source}-{held.first[0]}, which its tags omit"
            )
        _require_one_line(way, part, held, latest)
        latest = None
        if held.reached:
            found.append(_Fetched(f"{AT}/{inner}", held.files, part.after, held.reached[0], held.others))
            reached = ReplayPosition(f"{way.source}-{held.reached[0]}", held.reached[1])
            if part.piece.since is None and held.reached[0] == part.through:
                latest = held.reached[1] + _LOG_ERROR
        if held.beyond:
            return found, replace(reached, beyond=f"{way.source}-{held.beyond[0]}, started {shown(held.beyond[1])}")
    return found, reached


def extracted(folder: str) -> Script:
    """Build the command that extracts a compressed segment from its standard input into a folder."""
    # Without --ignore-zeros, tar may exit before the padding at the end arrives, and zstd then fails with SIGPIPE.
    return sh("@!{unpack} | tar --extract --ignore-zeros --file=- --directory=@{to}", unpack=UNPACK, to=folder)


def _require_one_line(way: RestorePlan, part: Part, held: StreamContents, latest: datetime | None) -> None:
    """Refuse a segment that does not continue what has been restored so far.

    Args:
        way: The way to the target.
        part: What is replayed of the segment.
        held: The segment's contents.
        latest: The latest possible start of the transaction before the part. Version 0.1.0 reused numbers after a
            forced recovery, so a later start reveals a different transaction with the same number.
    """
    if ahead := ahead_of(held.followed, way.base.known):
        seen = f"{Obstacle.STANDBY.value} (GTID {ahead})"
    elif latest and held.joint and held.joint > latest:
        seen = f"GTID {way.source}-{part.after} identifies two different transactions, because a recovery discarded commits"
    else:
        return
    raise UsageError(
        "the archive cannot restore this point exactly; nothing was changed",
        where=f"snapshot {part.piece.short}",
        wanted="one unbroken history from the backup to the target",
        seen=seen,
        next=(
            "restore a point after a later backup, or an earlier point: "
            f"swarmbook restore PARAMS --to {way.source}-{part.after}@{way.base.history[:8]}"
        ),
        code=Code.MOMENT_BEHIND_GAP,
    )


def _apply(book: Book, host: Host, way: RestorePlan, logs: list[_Fetched], image: str, name: str, folder: str) -> None:
    """Start a server on the data, have it execute the logs, see how far it has come, and stop it."""
    work = f"{AT}/{LOGS_FOLDER}"
    # It writes a log itself: in that its own numbers can be read. What is lost in a crash is done again from the
    # beginning.
    options = [
        f"--tmpdir={work}/scratch", f"--log-error={work}/said.err", f"--log-bin={work}/done", "--log-slave-updates=ON",
        "--sync-binlog=0", "--max-allowed-packet=1G",
        "--innodb-flush-log-at-trx-commit=0", "--skip-slave-start", "--log-bin-trust-function-creators=ON",
    ]  # fmt: skip
    again = "the database was not changed; to try another point in time: swarmbook restore PARAMS --to TIME"
    started(book, host, name, image, folder, options, again)
    for part in logs:
        done = host.run(
            command(name, way.source, part.folder, part.names, part.after, part.through, part.others), check=False,
            timeout_s=book.params.backup_timeout,
        )  # fmt: skip
        if not done.ok:
            raise _unreplayed(host.name, done.stderr or done.stdout)
    wanted = f"{way.source}-{logs[-1].through}"
    done = host.run(
        sh(
            "docker exec @{name} mariadb @{login} --batch --skip-column-names -e 'SELECT @@gtid_binlog_pos'", name=name,
            login=LOGIN,
        )
    )  # fmt: skip
    if wanted not in done.stdout.strip().split(","):
        raise _unreplayed(host.name, f"the replay reached {done.stdout.strip() or 'no GTID'} instead of {wanted}")
    stopped = sh(
        "docker stop --time @{limit} @{name} >/dev/null && grep -q 'Shutdown complete' @{said}",
        limit=_STOP_S,
        name=name,
        said=f"{folder}/{LOGS_FOLDER}/said.err",
    )
    if not host.run(stopped, check=False, timeout_s=_STOP_S + 60).ok:
        raise _unreplayed(host.name, "the server did not shut down cleanly")


def command(
    name: str, source: str, folder: str, names: tuple[str, ...], after: int, through: int, others: tuple[str, ...] = ()
) -> Script:
    """Build the command that has the server execute some logs.

    Args:
        name: The server's container.
        source: Domain and server of the transactions.
        folder: Where the logs are, in the container.
        names: Of the logs, in order.
        after: The number after which it begins.
        through: The last number that is executed.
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


def _unreplayed(node: str, said: str) -> WorldError:
    return WorldError(
        "the binary logs could not be replayed; the database was not changed",
        where=node,
        wanted="every transaction up to the target is applied exactly once",
        seen=mask(said.strip()[-_LAST_WORDS:]) or "no output",
        next="choose another point in time, or restore only the backup: swarmbook restore PARAMS",
        code=Code.SNAPSHOT_DAMAGED,
    )
