"""Replay archived binary logs on a prepared backup, up to a point in time."""

import json
import re

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, SwarmbookError, WorldError
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.components.backup.applier import RELAY_INDEX, RELAY_LOG, applier_options, apply_command, require_applied
from swarmbook.components.backup.fetch import (
    BACKUP_SETTINGS,
    MOUNT_POINT,
    cleanup_command,
    container_command,
    full_disk_error,
    is_disk_full,
    send_to_node,
)
from swarmbook.components.backup.last_transaction import last_transaction_command
from swarmbook.components.backup.pipes import MYSQL_UID
from swarmbook.components.backup.relay_log import RelayLog, ReplayPosition, mislabelled_backup_error
from swarmbook.components.backup.restic import Restic
from swarmbook.components.backup.temporary_server import LOGIN, start_server
from swarmbook.model.archive import last_seqno_of
from swarmbook.model.gtids import highest_seqno
from swarmbook.model.pitr import RestorePlan
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.compression import DECOMPRESS
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe

#: Holds the logs inside the restored data until they are replayed. Because of the leading dot, the server does not
#: treat the folder as a schema.
LOGS_FOLDER = ".replay"
_WORK_FOLDER = f"{MOUNT_POINT}/{LOGS_FOLDER}"
_POSITION_PATTERN = re.compile(
    r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}:-?[0-9]{1,19}(?:,[0-9]{1,10}-[0-9]{1,10}-[0-9]{1,19})?"
)
APPROXIMATE_WARNING = (
    "WARNING: the archive has no commit index for this time, so the cut is approximate: "
    "a statement that started earlier and committed later is included"
)
_MAX_OUTPUT_CHARS = 2000
#: Timeout for InnoDB recovery and for a clean shutdown, in seconds.
_SERVER_TIMEOUT_S = 600


def replay(
    book: Book, restic: Restic, node: str, plan: RestorePlan, image: str, name: str, folder: str, *, stop: bool = True
) -> ReplayPosition:
    """Replay the planned binary logs on a prepared backup in a folder of a node.

    Args:
        image: The members' image, which must exist on the node.
        name: The name of the temporary container.
        stop: If false, the server keeps running in that container, and the caller must remove it. No server is started
            unless the result has a ``started_at``.

    Raises:
        WorldError: A segment is damaged or cannot be replayed. The folder is then removed.
    """
    host = book.fleet[node]
    cleanup = cleanup_command(name, folder)
    try:
        used = _check_backup_position(book.params, host, plan, image=image, name=name, folder=folder)
        log = RelayLog(restic, plan, used, book.params.wait_timeout)
        if plan.ranges:
            _send(book, host, log, size=plan.size, image=image, name=name, folder=folder)
        reached = log.end
        if log.has_transactions:
            _apply(book, host, reached.gtid, image=image, name=name, folder=folder)
            if stop:
                _stop_server(host, name=name, folder=folder)
        if stop or not log.has_transactions:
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
    """Check that the data is not past the position in the backup's tags, and return its last used sequence number.

    That number is higher than the number in the backup's GTID if the last statements before the backup wrote nothing to
    the binary log. InnoDB's position may be earlier than the backup's, because InnoDB records none for ``NEXTVAL()`` or
    ``CREATE TABLE ... SELECT``.
    """
    tagged = last_seqno_of(plan.base, plan.source) or 0
    actual = host.ask(restored_position_probe(params, name, folder, image), timeout_s=_SERVER_TIMEOUT_S)
    position, _, gtid = actual.partition(",")
    uuid, _, seqno = position.partition(":")
    used = highest_seqno(gtid, int(plan.source.partition("-")[0]))
    matches = position == plan.base.position and used >= tagged
    same_history = uuid and uuid == plan.base.cluster_uuid
    if not (matches or (same_history and int(seqno) < int(plan.base.position.partition(":")[2]))):
        expected = f"{plan.base.position},{plan.source}-{tagged}"
        raise mislabelled_backup_error(
            plan, f"the backup ends at {actual or 'an unknown transaction'}, but its tags specify {expected}"
        )
    return max(tagged, used)


def _send(book: Book, host: Host, log: RelayLog, size: int, image: str, name: str, folder: str) -> None:
    """Write the relay log into the restored data."""
    folders = [f"{folder}/{LOGS_FOLDER}", f"{folder}/{LOGS_FOLDER}/scratch"]
    host.run(sh("install -d -o @{user} -g @{user} -m 0750 @{folders}", user=MYSQL_UID, folders=folders))
    write = sh(
        "@!{unpack} > @{file} && echo @{file} > @{index}",
        unpack=DECOMPRESS,
        file=f"{_WORK_FOLDER}/{RELAY_LOG}",
        index=f"{_WORK_FOLDER}/{RELAY_INDEX}",
    )
    command = container_command(name, folder, image, program="sh", options=["-c", write])
    result = send_to_node(book, host, command=command, chunks=log.chunks(), size=size)
    if not result.ok:
        raise _replay_error(host.name, result.stderr)


def _apply(book: Book, host: Host, gtid: str, image: str, name: str, folder: str) -> None:
    """Start a temporary server on the data, and apply the relay log up to a GTID."""
    options = [
        f"--tmpdir={_WORK_FOLDER}/scratch",
        f"--log-error={_WORK_FOLDER}/said.err",
        *applier_options(_WORK_FOLDER),
    ]
    next_action = "the database was not changed; to try another point in time, repeat the restore with --to TIME"
    start_server(book, host, name, image=image, folder=folder, options=options, next=next_action)
    command = apply_command(["docker", "exec", name, "mariadb", *LOGIN], gtid)
    result = host.run(command, check=False, quiet=True, timeout_s=book.params.backup_timeout)
    if not result.ok:
        raise _replay_error(host.name, result.stderr)
    require_applied(result.stdout, gtid, host.name)


def _stop_server(host: Host, name: str, folder: str) -> None:
    stop = sh(
        "docker stop --time @{limit} @{name} >/dev/null && grep -q 'Shutdown complete' @{said}",
        limit=_SERVER_TIMEOUT_S,
        name=name,
        said=f"{folder}/{LOGS_FOLDER}/said.err",
    )
    if not host.run(stop, check=False, timeout_s=_SERVER_TIMEOUT_S + 60).ok:
        raise _replay_error(host.name, "the server did not shut down cleanly")


def _replay_error(node: str, output: str) -> WorldError:
    detail = mask(output.strip()[-_MAX_OUTPUT_CHARS:]) or "no output"
    if is_disk_full(output):
        return full_disk_error(node, detail)
    return WorldError(
        "the binary logs could not be replayed; the database was not changed",
        where=node,
        wanted="every transaction up to the target is applied exactly once",
        seen=detail,
        next="repeat the restore with another point in time, or without one to restore only the latest backup",
        code=Code.REPLAY_FAILED,
    )
