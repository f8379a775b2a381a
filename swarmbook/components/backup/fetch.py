"""Fetch a snapshot onto a node, and prepare it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, SwarmbookError, UsageError, WorldError
from swarmbook.base.secrets import mask
from swarmbook.base.text import typed
from swarmbook.book.book import Book
from swarmbook.components.backup import binlog
from swarmbook.components.backup.mbstream import Broken, Reader
from swarmbook.components.backup.pipes import MYSQL, poured_in
from swarmbook.components.backup.repository import FILE, LOGS
from swarmbook.components.backup.restic import Restic
from swarmbook.model.archive import Segment
from swarmbook.model.snapshots import Snapshot
from swarmbook.ssh.channel import Flow
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.compression import UNPACK, packed

__all__ = [
    "AT",
    "BACKUP_SETTINGS",
    "MYSQL",
    "SMALL_ADDRESS_SPACE",
    "container",
    "damaged",
    "fetch",
    "needed",
    "read_segment",
    "removed",
    "require_room",
    "require_series",
    "segment",
]

#: Where a container has the folder.
AT = "/restore"
#: The settings that determine the format of a backup's data.
BACKUP_SETTINGS = f"{AT}/backup-my.cnf"
#: Bytes that a server needs beside its data: its log, and temporary files.
_BESIDE = 256 << 20
_LAST_WORDS = 2000


def needed(snapshot: Snapshot) -> int:
    """Return the bytes that a node needs for a restored database; what it replaces stays beside it."""
    return snapshot.size + snapshot.size // 10 + _BESIDE


def require_room(free: dict[str, int], snapshot: Snapshot, replaced: dict[str, int]) -> None:
    """Refuse where a disk is too small, before anything is touched.

    Args:
        free: Bytes by node.
        snapshot: What is to be unpacked.
        replaced: How many earlier restores have left what they replaced, by node.

    Raises:
        WorldError: One is.
    """
    need = needed(snapshot)
    small = {name: size for name, size in free.items() if size < need}
    if small:
        raise WorldError(
            "there is not enough disk space for the restored database; nothing was changed",
            where=", ".join(small),
            wanted=f"{need / 1000000.0:,.0f} MB free in addition to the existing data, which is kept",
            seen="; ".join(
                f"{name}: {size / 1e6:,.0f} MB"
                + (f"; earlier restores left replaced-1 to replaced-{replaced[name]}" if replaced.get(name) else "")
                for name, size in small.items()
            ),
            next=(
                "log in and free some space, for example by deleting the replaced-N directories of earlier restores: "
                f"swarmbook ssh {next(iter(small))}"
            ),
            code=Code.RESTORE_NO_ROOM,
        )


def require_series(series: str, snapshot: Snapshot, repository: str) -> None:
    """Refuse a snapshot of another series of MariaDB: mariadb-backup prepares the data of its own alone.

    Args:
        series: The parameter ``mariadb_version``.
        snapshot: What is to be unpacked.
        repository: Where it is.

    Raises:
        UsageError: It is of another one.
    """
    if snapshot.series and snapshot.series != series:
        raise UsageError(
            f"the snapshot {snapshot.short} was taken with MariaDB {snapshot.series} and cannot be restored with "
            f"{series}; nothing was changed",
            where=repository,
            wanted=f"a snapshot of MariaDB {series}, or mariadb_version: '{snapshot.series}'",
            seen=f"mariadb_version: '{series}'",
            next=f"set mariadb_version: '{snapshot.series}' and repeat the command; to upgrade afterwards, run again with '{series}'",
            code=Code.SNAPSHOT_OF_ANOTHER_SERIES,
        )


#: For a temporary server. The default reserves 8 TiB of address space, which some hosts refuse.
SMALL_ADDRESS_SPACE = "--loose-innodb-buffer-pool-size-max=128M"


def container(
    name: str, folder: str, image: str, program: str, options: Sequence[str], *, stays: bool = False, pipe: str = ""
) -> Script:
    """Build the command that runs a program of the members' image on a folder, and on nothing else.

    Args:
        name: The container's.
        folder: Of the node.
        image: The members' image.
        program: What runs.
        options: Its options.
        stays: It goes on in the background.
        pipe: One of the node that it finds as /pipe.
    """
    return sh(
        "docker run --rm @{how} --name @{name} --network none --user mysql --cap-drop ALL --read-only --tmpfs /tmp "
        "--volume @{folder}:@{at} @{pipe} --entrypoint @{program} @{image} @{options}",
        how="--detach" if stays else "--interactive",
        name=name,
        folder=folder,
        at=AT,
        pipe=["--volume", f"{pipe}:/pipe"] if pipe else [],
        program=program,
        image=image,
        options=options,
    )


def removed(name: str, folder: str) -> Script:
    """Build the command that removes a container, and the folder on which it worked.

    Args:
        name: The container's.
        folder: Of the node.
    """
    return sh("docker rm -f @{name} >/dev/null 2>&1; rm -rf @{folder}", name=name, folder=folder)


def fetch(book: Book, restic: Restic, node: str, snapshot: Snapshot, image: str, name: str, folder: str) -> None:
    """Unpack a snapshot into a folder of a node, and prepare it.

    Args:
        book: The open book.
        restic: The repository.
        node: The node.
        snapshot: What is fetched.
        image: The members' image, which the node has.
        name: Of the container that does so.
        folder: Where to; what is there is removed.

    Raises:
        WorldError: It is damaged, or cannot be prepared; nothing of it stays on the node.
    """
    host, limit_s = book.fleet[node], book.params.backup_timeout
    cleared = removed(name, folder)
    made = sh("install -d -o @{user} -g @{user} -m 0750 @{folder}", user=MYSQL, folder=folder)
    host.run(sh("@!{cleared}; @!{made}", cleared=cleared, made=made))
    try:
        # Beside the folder, not in it: the folder is the server's, and root would follow a link that lies there.
        pipe = f"{folder}.stream"
        extract = sh("@!{unpack} < /pipe | mbstream -x -C @{to}", unpack=UNPACK, to=AT)
        unpack = container(name, folder, image, "bash", ["-o", "pipefail", "-c", extract], pipe=pipe)
        done = host.run(
            poured_in(unpack, pipe),
            check=False,
            timeout_s=limit_s,
            flow=Flow(sent=packed(_checked(restic, snapshot))),
        )
        if not done.ok:
            raise _unprepared(node, snapshot, done.stderr)
        prepare = container(name, folder, image, "mariadb-backup", ["--prepare", f"--target-dir={AT}"])
        done = host.run(prepare, check=False, timeout_s=limit_s)
        if not done.ok or "completed OK!" not in done.stderr:
            raise _unprepared(node, snapshot, done.stderr)
    except CommandFailed as error:
        host.run(cleared, check=False)
        raise _unprepared(node, snapshot, error.seen or error.what) from None
    except SwarmbookError:
        host.run(cleared, check=False)
        raise


def _checked(restic: Restic, snapshot: Snapshot) -> Iterator[bytes]:
    """Give the stream of a snapshot; it has to be whole."""
    reader = Reader()
    try:
        for piece in restic.stream(snapshot.id, FILE):
            reader.feed(piece)
            yield piece
        reader.end()
    except Broken as error:
        raise damaged(snapshot, str(error)) from None


def segment(restic: Restic, piece: Segment, reader: binlog.Reader) -> Iterator[bytes]:
    """Stream a segment of the archive through a reader.

    Raises:
        WorldError: The segment is damaged or truncated.
    """
    try:
        for data in restic.stream(piece.id, LOGS):
            reader.feed(data)
            yield data
        reader.end()
    except binlog.InvalidStream as error:
        raise WorldError(
            f"the archive segment {piece.short} is damaged; the database was not changed",
            where=f"snapshot {piece.short}",
            wanted="complete binary logs",
            seen=str(error),
            next=f"remove it with: restic -r {typed(restic.repository)} forget {piece.short}; "
            "then fetch the logs again from the members: swarmbook archive PARAMS",
            code=Code.SNAPSHOT_DAMAGED,
        ) from None


def read_segment(restic: Restic, piece: Segment, reader: binlog.Reader) -> binlog.StreamContents:
    """Read a whole segment, and return its contents. See :func:`segment`."""
    for _ in segment(restic, piece, reader):
        pass
    return reader.end()


def damaged(snapshot: Snapshot, seen: str) -> WorldError:
    """Build the error for a snapshot that is not whole."""
    return WorldError(
        f"the snapshot {snapshot.short} is damaged; the database was not changed",
        where=f"snapshot {snapshot.short}",
        wanted="a complete mariadb-backup stream",
        seen=seen,
        next="restore another snapshot: swarmbook restore PARAMS --snapshot ID; use restic check to find other damage",
        code=Code.SNAPSHOT_DAMAGED,
    )


def _unprepared(node: str, snapshot: Snapshot, said: str) -> WorldError:
    return damaged(snapshot, f"on {node}: {mask(said.strip()[-_LAST_WORDS:]) or 'no output'}")
