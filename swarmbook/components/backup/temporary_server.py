"""Run a server on restored data in a container without a network."""

from collections.abc import Sequence

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.backup.fetch import BACKUP_SETTINGS, MOUNT_POINT, container_command
from swarmbook.components.backup.mbstream import RAISE_FILE_LIMIT
from swarmbook.components.backup.server_options import RESTORED_SERVER_OPTIONS
from swarmbook.components.galera.members import client_command
from swarmbook.components.galera.option_files import temporary_server_script
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe, line

SOCKET = "/tmp/trial.sock"  # noqa: S108  # private to the container
#: The client options for logging in to the temporary server.
LOGIN = ("--user=mysql", f"--socket={SOCKET}")
#: Docker's error for the container of a server that has exited.
_NO_CONTAINER = "No such container"


def readiness_probe(name: str) -> Probe[tuple[bool, str]]:
    """Build a probe that tells whether the server in a container responds, and gives its last log lines."""
    script = sh(
        "@!{select} >/dev/null 2>&1 && echo yes | as alive\ndocker logs --tail 3 @{name} 2>&1 | as log",
        name=name,
        select=client_command(*LOGIN, "-e", "SELECT 1", container=name),
    )
    return Probe(script, lambda facts: (bool(facts.get("alive")), line(" ".join(facts["log"]))))


def start_server(book: Book, host: Host, name: str, image: str, folder: str, options: Sequence[str], next: str) -> None:
    """Start a server on restored data, and wait until it responds.

    Args:
        name: The container's name.
        folder: The datadir on the node.
        options: Additional server options.
        next: The suggested next action if the server does not start.
    """
    common = [f"--datadir={MOUNT_POINT}", f"--socket={SOCKET}", "--pid-file=/tmp/trial.pid", *RESTORED_SERVER_OPTIONS]
    server = temporary_server_script(book.params, [*common, *options], BACKUP_SETTINGS)
    run = container_command(
        name,
        folder,
        image,
        program="sh",
        options=["-c", sh("@!{limit}; @!{server}", limit=RAISE_FILE_LIMIT, server=server)],
        detach=True,
    )
    host.run(sh("@!{run} >/dev/null", run=run))
    last_log = ""

    def responds() -> tuple[bool, str]:
        nonlocal last_log
        is_ready, log = host.ask(readiness_probe(name), quiet=True)
        if _NO_CONTAINER in log:
            raise WorldError(
                "a server could not start on the restored data",
                where=host.name,
                seen=last_log or "it stopped at once",
                next=next,
                code=Code.SNAPSHOT_DAMAGED,
            )
        last_log = log
        return is_ready, log

    wait_for(
        "a server has started on the restored data",
        responds,
        timeout_s=book.params.wait_timeout,
        where=host.name,
        next="raise wait_timeout, and repeat the command",
        first_s=0.2,
    )
