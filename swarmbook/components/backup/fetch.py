"""Fetch a snapshot onto a node, and prepare it."""

import time
from collections.abc import Callable, Iterable, Iterator, Sequence

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, SwarmbookError, UsageError, WaitTimeout, WorldError
from swarmbook.base.secrets import mask
from swarmbook.base.text import describe_progress
from swarmbook.book.book import Book
from swarmbook.components.backup.mbstream import InvalidBackupStream, Reader, prepare_command, required_space
from swarmbook.components.backup.pipes import MYSQL_UID, stream_into_pipe
from swarmbook.components.backup.restic import BACKUP_FILE, Restic
from swarmbook.model.snapshots import Snapshot
from swarmbook.ssh.channel import CommandStreams, Output
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.compression import DECOMPRESS, compress
from swarmbook.ssh.hosts import Host

#: The path at which a temporary container mounts the data.
MOUNT_POINT = "/restore"
#: The backup's own option file. It holds the server settings that determine the data's format.
BACKUP_SETTINGS = f"{MOUNT_POINT}/backup-my.cnf"
_MAX_OUTPUT_CHARS = 2000


def require_free_space(free: dict[str, int], snapshot: Snapshot, replaced: dict[str, int]) -> None:
    """Raise WorldError if a node has too little free space for the snapshot.

    Args:
        free: Free bytes, by node.
        replaced: The number of ``replaced-N`` directories from earlier restores, by node.
    """
    required = required_space(snapshot)
    too_small = {name: size for name, size in free.items() if size < required}
    if too_small:
        raise WorldError(
            "there is not enough disk space for the restored database; nothing was changed",
            where=", ".join(too_small),
            wanted=f"{required / 1000000.0:,.0f} MB free in addition to the existing data, which is kept",
            seen="; ".join(
                f"{name}: {size / 1e6:,.0f} MB"
                + (f"; earlier restores left replaced-1 to replaced-{replaced[name]}" if replaced.get(name) else "")
                for name, size in too_small.items()
            ),
            next=(
                "log in and free some space, for example by deleting the replaced-N directories of earlier restores: "
                f"swarmbook ssh {next(iter(too_small))}"
            ),
            code=Code.RESTORE_NO_ROOM,
        )


def require_series(series: str, snapshot: Snapshot, repository: str, *, is_part: bool = False) -> None:
    """Raise UsageError if the snapshot is from another MariaDB series, which mariadb-backup cannot prepare."""
    if snapshot.series and snapshot.series != series:
        advice = f"set mariadb_version: '{snapshot.series}' and repeat the command; to upgrade afterwards, run again with '{series}'"
        if is_part:  # The members' image reads the backup.
            advice = f"restore from backup_repository into a new cluster with mariadb_version: '{snapshot.series}', and copy the tables with mariadb-dump"
        raise UsageError(
            f"the snapshot {snapshot.short_id} was taken with MariaDB {snapshot.series} and cannot be restored with "
            f"{series}; nothing was changed",
            where=repository,
            wanted=f"a snapshot of MariaDB {series}, or mariadb_version: '{snapshot.series}'",
            seen=f"mariadb_version: '{series}'",
            next=advice,
            code=Code.SNAPSHOT_OF_ANOTHER_SERIES,
        )


def container_command(
    name: str, folder: str, image: str, program: str, options: Sequence[str], *, detach: bool = False, pipe: str = ""
) -> Script:
    """Build the command that runs a program in an isolated container, with access to one folder of the node.

    Args:
        name: The container's name.
        detach: Whether to run in the background.
        pipe: A named pipe on the node, to be mounted as /pipe.
    """
    return sh(
        "docker run --rm @{how} --name @{name} --network none --user mysql --cap-drop ALL --read-only --tmpfs /tmp "
        "--volume @{folder}:@{at} @{pipe} --entrypoint @{program} @{image} @{options}",
        how="--detach" if detach else "--interactive",
        name=name,
        folder=folder,
        at=MOUNT_POINT,
        pipe=["--volume", f"{pipe}:/pipe"] if pipe else [],
        program=program,
        image=image,
        options=options,
    )


def cleanup_command(name: str, folder: str) -> Script:
    """Build the command that removes a temporary container and its folder on the node."""
    return sh("docker rm -f @{name} >/dev/null 2>&1; rm -rf @{folder}", name=name, folder=folder)


def fetch(book: Book, restic: Restic, node: str, snapshot: Snapshot, image: str, name: str, folder: str) -> None:
    """Unpack a snapshot into a folder of a node, and run ``mariadb-backup --prepare``.

    Args:
        image: The members' image, which must exist on the node.
        name: The name of the temporary container.
        folder: The target folder. Any existing contents are removed.

    Raises:
        WorldError: The snapshot is damaged or cannot be prepared. The folder is then removed.
    """
    host = book.fleet[node]
    timeout_s = book.params.backup_timeout
    cleanup = cleanup_command(name, folder)
    make_dir = sh("install -d -o @{user} -g @{user} -m 0750 @{folder}", user=MYSQL_UID, folder=folder)
    host.run(sh("@!{cleared}; @!{made}", cleared=cleanup, made=make_dir))
    try:
        # Keep the pipe outside the folder. The mysql user owns the folder, and root would follow a symlink in it.
        pipe = f"{folder}.stream"
        extract = sh("@!{unpack} < /pipe | mbstream -x -C @{to}", unpack=DECOMPRESS, to=MOUNT_POINT)
        unpack = container_command(
            name, folder, image, program="bash", options=["-o", "pipefail", "-c", extract], pipe=pipe
        )
        stream = _validated_stream(restic, snapshot, book.params.wait_timeout)
        result = send_to_node(book, host, command=stream_into_pipe(unpack, pipe), chunks=stream, size=snapshot.size)
        if not result.ok:
            raise _prepare_error(node, snapshot, result.stderr)
        prepare = container_command(name, folder, image, program="sh", options=["-c", prepare_command(MOUNT_POINT)])
        result = host.run(prepare, check=False, timeout_s=timeout_s)
        if not result.ok or "completed OK!" not in result.stderr:
            raise _prepare_error(node, snapshot, result.stderr)
    except CommandFailed as error:
        host.run(cleanup, check=False)
        raise _prepare_error(node, snapshot, error.seen or error.what) from None
    except SwarmbookError:
        host.run(cleanup, check=False)
        raise


def send_to_node(book: Book, host: Host, command: Script, chunks: Iterable[bytes], size: int) -> Output:
    """Send about ``size`` bytes to a command, compressed, and show the progress.

    Raises:
        WaitTimeout: The command accepted nothing for ``wait_timeout``, or did not finish within ``backup_timeout``.
    """
    started = time.monotonic()
    sent = 0

    def counted(show: Callable[[str], None]) -> Iterator[bytes]:
        nonlocal sent
        for chunk in chunks:
            yield chunk
            sent += len(chunk)
            show(f"copied {describe_progress(sent, size, sent / (time.monotonic() - started))}")

    with doing(host.name, "") as show:
        flow = CommandStreams(sent=compress(counted(show)), stall_s=book.params.wait_timeout)
        result = host.run(command, check=False, timeout_s=book.params.backup_timeout, flow=flow)
    if result.exit == 124:
        raise WaitTimeout(
            f"the copy to {host.name} timed out; the database was not changed",
            where=host.name,
            wanted="progress within wait_timeout, and completion within backup_timeout",
            seen=f"{describe_progress(sent, size, 0)} in {time.monotonic() - started:.0f} s",
            next=f"check the node's disk and network, and repeat the command: swarmbook ssh {host.name} df -h",
        )
    return result


def _validated_stream(restic: Restic, snapshot: Snapshot, stall_s: float) -> Iterator[bytes]:
    """Stream a snapshot, and raise WorldError if it is damaged or truncated."""
    reader = Reader()
    try:
        for chunk in restic.stream(snapshot.id, BACKUP_FILE, stall_s):
            reader.feed(chunk)
            yield chunk
        reader.end()
    except InvalidBackupStream as error:
        raise damaged_snapshot_error(snapshot, str(error)) from None


def damaged_snapshot_error(snapshot: Snapshot, detail: str) -> WorldError:
    """Build the error for a damaged or truncated snapshot."""
    return WorldError(
        f"the snapshot {snapshot.short_id} is damaged; the database was not changed",
        where=f"snapshot {snapshot.short_id}",
        wanted="a complete mariadb-backup stream",
        seen=detail,
        next="choose another snapshot, and repeat the restore with --snapshot ID; use restic check to find other damage",
        code=Code.SNAPSHOT_DAMAGED,
    )


def _prepare_error(node: str, snapshot: Snapshot, output: str) -> WorldError:
    detail = f"on {node}: {mask(output.strip()[-_MAX_OUTPUT_CHARS:]) or 'no output'}"
    return full_disk_error(node, detail) if is_disk_full(output) else damaged_snapshot_error(snapshot, detail)


def is_disk_full(output: str) -> bool:
    """Tell whether a program's output reports a full disk."""
    return "No space left on device" in output


def full_disk_error(node: str, detail: str) -> WorldError:
    """Build the error for a node whose disk has filled up during a restore."""
    return WorldError(
        "the disk is full; the database was not changed",
        where=node,
        seen=detail,
        next=f"free some space, and repeat the command: swarmbook ssh {node} df -h",
        code=Code.RESTORE_NO_ROOM,
    )
