"""Try a schema change on the latest backup, in the isolated server of a test restore."""

import contextlib
import hashlib
import json
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from swarmbook.base.activity import doing
from swarmbook.base.files import write_atomic
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.backup.fetch import cleanup_command, fetch, require_series
from swarmbook.components.backup.repository import contents_of, owner_of, repository_of
from swarmbook.components.backup.restic import Contents
from swarmbook.components.backup.source import choose_backup_source
from swarmbook.components.backup.temporary_server import SOCKET, start_server
from swarmbook.components.galera.data import data_folder
from swarmbook.components.images.delivery import deployed_image, member_image_on
from swarmbook.components.sql.server import Server, SqlFailed, connect_through_pipe
from swarmbook.components.sql.target import open_target
from swarmbook.model.checks import Check, CheckTable
from swarmbook.model.snapshots import Snapshot, select_snapshot
from swarmbook.phases.alter.progress import PendingWork, pending_work
from swarmbook.phases.alter.script import current_fingerprint, fingerprint, refusal_error
from swarmbook.phases.alter.session import rebuild_session, run_session_statements
from swarmbook.phases.alter.sizes import involved_size, table_size
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, line

_RESULT_LIFETIME_S = 7 * 86_400
#: A trial uses the same container and folder names as a test restore, so that either one cleans up after a killed run
#: of the other.
_CONTAINER = "swarmbook-trial"
_FOLDER = "trial"
_HARDWARE_PROBE = Probe(
    sh(
        """awk -v cores=$(nproc) '/^MemTotal/ { printf "%d cores, %.0f GiB\\n", cores, $2 / 1048576 }' /proc/meminfo | as hardware"""
    ),
    lambda facts: line("".join(facts["hardware"])),
)


@dataclass(frozen=True)
class Trial:
    """The result of a trial.

    Args:
        at: Its Unix time.
        setting: Its backup and hardware.
        seconds: Each statement's duration, by ID.
        error: The first failure, if any.
        sizes: The bytes that each statement's tables had in the backup, by ID.
    """

    at: float
    setting: str
    seconds: dict[str, float]
    error: str = ""
    sizes: dict[str, int] = field(default_factory=dict)

    def expected_seconds(self, id: str, size: int) -> float:
        """Scale a statement's duration by the growth of its tables since the backup."""
        growth = size / max(self.sizes.get(id, 0), 1)
        return self.seconds[id] * max(growth, 1)


def _result_file(book: Book, state: PendingWork) -> Path:
    """Return the path of a trial's result file. The path depends on the statements, the schema and the image."""
    key = f"{state.items[0].id} {state.items[-1].id} {fingerprint(state.definitions)} {deployed_image(book, 'galera')}"
    return book.cluster.folder / "trials" / f"{hashlib.sha256(key.encode()).hexdigest()}.json"


def load_trial(book: Book, state: PendingWork) -> Trial | None:
    """Return the trial of exactly these statements, unless it has expired."""
    with contextlib.suppress(OSError, ValueError, TypeError):
        trial = Trial(**json.loads(_result_file(book, state).read_text("utf-8")))
        return trial if time.time() - trial.at < _RESULT_LIFETIME_S else None
    return None


@contextlib.contextmanager
def _restored_server(book: Book, node: str, snapshot: Snapshot) -> Iterator[tuple[Server, Server]]:
    """Yield a session for swarmbook's queries, and another for the script."""
    host = book.fleet[node]
    image = member_image_on(book, node)
    folder = f"{data_folder(book.params)}/{_FOLDER}"
    try:
        fetch(book, repository_of(book), node, snapshot=snapshot, image=image, name=_CONTAINER, folder=folder)
        # Put temporary files on the disk. /tmp is in memory, and may be too small for sorting an index.
        start_server(
            book,
            host,
            name=_CONTAINER,
            image=image,
            folder=folder,
            options=["--tmpdir=/restore"],
            next="swarmbook backup PARAMS --verify",
        )
        command = ["docker", "exec", "-i", _CONTAINER, "socat", "-", f"UNIX-CONNECT:{SOCKET}"]
        connect = partial(
            connect_through_pipe, host, command, "the restored backup", book.params.backup_timeout, "mysql"
        )
        with connect() as server, connect() as session:
            yield server, session
    finally:
        host.run(cleanup_command(_CONTAINER, folder), check=False)


def _measure(server: Server, session: Server, state: PendingWork, setting: str) -> Trial:
    seconds: dict[str, float] = {}
    sizes: dict[str, int] = {}
    for item in state.items:
        sizes[item.id] = involved_size(server, item, partial(table_size, server))
        try:
            run_session_statements(session, item.preceding, in_transaction=False)
            started = time.monotonic()
            with doing(server.name, f"statement {item.number}"):
                item.run(session)
                session.rows("COMMIT")
            run_session_statements(session, item.following, in_transaction=False)
        except SqlFailed as error:
            return Trial(time.time(), setting, seconds, f"statement {item.number}: {error.seen}")
        seconds[item.id] = time.monotonic() - started
    return Trial(time.time(), setting, seconds, sizes=sizes)


@look(hosts=1, traces="a temporary container and the restored data directory")
def try_on_backup(book: Book) -> CheckTable:
    """With ``alter_trial: run``, time each statement on the latest backup, and keep the result for the plan."""
    if book.params.alter_trial != "run":
        return CheckTable([])
    with open_target(book) as target:
        if not (state := pending_work(target, again=book.params.alter_again)).items:
            return CheckTable([Check("cluster", "statements to try", "-", "none; all are applied", True)])
        current = current_fingerprint(target.server, state.items)
        if (snapshot := select_snapshot((contents_of(book) or Contents()).snapshots, "latest", owner_of(book))) is None:
            raise refusal_error("backup_repository", "there is no backup", "swarmbook backup PARAMS")
        require_series(book.params.mariadb_version, snapshot, repository_of(book).repository)
        target.require_capacity(snapshot.size)
    node = choose_backup_source(target.agents, len(book.params.members()), target.node)
    hours = (datetime.now(UTC) - snapshot.time).total_seconds() / 3600
    setting = f"snapshot {snapshot.short_id}, {hours:.0f} h old, on {node} with {book.fleet[node].ask(_HARDWARE_PROBE)}"
    with book.cluster.lock(f"{book.phase}: trial"), _restored_server(book, node, snapshot) as (server, session):
        if current_fingerprint(server, state.items) != current:
            raise refusal_error(
                f"snapshot {snapshot.short_id}", "the schema has changed since this backup", "swarmbook backup PARAMS"
            )
        rebuild_session(session, book.params, state.applied, state.entries)
        trial = _measure(server, session, state, setting)
    write_atomic(_result_file(book, state), json.dumps(asdict(trial)))
    timed = (item for item in state.items if item.id in trial.seconds)
    rows = [Check(node, f"statement {item.number}", "-", f"{trial.seconds[item.id]:.2f} s", True) for item in timed]
    result = Check(node, "trial", "succeeds", trial.error or f"succeeds with {setting}", not trial.error)
    return CheckTable([*rows, result], next="correct the SQL or the data; if the data has changed, take a new backup")
