"""Run a temporary server on a copy of a set-aside directory."""

import contextlib
from collections.abc import Iterator

from swarmbook.agent.system_databases import SYSTEM_DATABASES
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.backup.fetch import BACKUP_SETTINGS, MOUNT_POINT, cleanup_command
from swarmbook.components.backup.temporary_server import SOCKET, start_server
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.root_session import socket_command
from swarmbook.components.sql.server import Server, connect_through_pipe
from swarmbook.params import Params
from swarmbook.phases.set_aside.listing import COPY_FOLDER, Directory, Listing
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe, line, number

#: The member on the same disk must be able to continue. The DiskFilling alert fires when 10% is left.
_MIN_FREE_FRACTION = 0.1
#: The container and its output are removed as soon as the server exits, so the server logs to a file.
_ERROR_LOG = "comparison.err"
_SERVER_OPTIONS = (
    f"--log-error={MOUNT_POINT}/{_ERROR_LOG}",
    # The binary log decides the transactions that a crash has left prepared.
    "--log-bin=binlog",
    "--skip-slave-start",
    "--skip-grant-tables",
    # The container's /tmp is in memory, which sorting a table could exhaust.
    f"--tmpdir={MOUNT_POINT}",
)
# The mysql user owns the files, so remove a file before writing to it as root. The server refuses an index that lists a
# missing log.
_COPY_SCRIPT = """mkdir @{copy} && cp -a --reflink=auto @{original}/. @{copy} && cd @{copy} || exit 1
rm -f @{settings} binlog.index && touch @{settings} || exit 1
find . -maxdepth 1 -name 'binlog.*[0-9]' | sort -V > binlog.index && chown --reference=. binlog.index"""


def _container(params: Params) -> str:
    return f"swarmbook-set-aside-{params.mariadb_cluster_name}"


def copy_path(params: Params) -> str:
    """Return the path of the copy on a node."""
    return f"{data_folder(params)}/{COPY_FOLDER}"


def remove_copy_command(params: Params) -> Script:
    """Build the command that removes the temporary server and the copy, if they exist."""
    return cleanup_command(_container(params), copy_path(params))


def table_files_probe(datadir: str) -> Probe[int]:
    """Build a probe for the number of the user's tables, views and sequences that have a file in a datadir."""
    script = sh(
        "cd @{datadir} || exit 1\nfind . -mindepth 2 -maxdepth 2 -name '*.frm' ! -name '#*' @{skip} | wc -l | as count",
        datadir=datadir,
        skip=[part for name in SYSTEM_DATABASES for part in ("!", "-path", f"./{name}/*")],
    )
    return Probe(script, lambda facts: number(facts["count"][0]))


def first_error_probe(log: str) -> Probe[str]:
    """Build a probe for the first error in a server's log."""
    script = sh("grep -sao -m 1 '\\[ERROR\\].*' @{log} | as error", log=log)
    return Probe(script, lambda facts: line(" ".join(facts["error"])))


def require_room(node: str, listing: Listing, directory: Directory) -> None:
    """Refuse a copy that would leave too little space for the node's member."""
    required = directory.size + _MIN_FREE_FRACTION * listing.total
    if listing.free < required:
        raise WorldError(
            f"a copy requires {required / 1e6:,.0f} MB of free space, but the disk has {listing.free / 1e6:,.0f} MB",
            where=node,
            next=f"free some space, and repeat the command: swarmbook ssh {node} df -h",
            code=Code.SET_ASIDE_NOT_COMPARED,
        )


@contextlib.contextmanager
def server_on_copy(book: Book, host: Host, original: str, image: str) -> Iterator[Server]:
    """Copy a directory, and yield a session on a server without a network. Afterwards, remove both.

    Raises:
        WorldError: The directory cannot be copied, or the server does not start.
    """
    params = book.params
    container = _container(params)
    copy = copy_path(params)
    try:
        settings = BACKUP_SETTINGS.removeprefix(f"{MOUNT_POINT}/")
        host.run(sh(_COPY_SCRIPT, original=original, copy=copy, settings=settings), timeout_s=params.verify_timeout)
        advice = f"swarmbook explain {Code.SET_ASIDE_NOT_COMPARED}"
        try:
            start_server(book, host, name=container, image=image, folder=copy, options=_SERVER_OPTIONS, next=advice)
        except WorldError as error:
            if error.code is not Code.SNAPSHOT_DAMAGED:
                raise
            raise WorldError(
                "the server does not start on the copy",
                where=host.name,
                seen=host.ask(first_error_probe(f"{copy}/{_ERROR_LOG}")),
                next=advice,
                code=Code.SET_ASIDE_NOT_COMPARED,
            ) from None
        relay = socket_command(container, SOCKET)
        with connect_through_pipe(host, relay, "a copy of the directory", params.verify_timeout) as server:
            yield server
    finally:
        host.run(remove_copy_command(params), check=False, timeout_s=params.verify_timeout)
