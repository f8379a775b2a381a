"""Restore one database or table into a new database, while the cluster keeps serving."""

from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.backup.fetch import cleanup_command, fetch, require_free_space
from swarmbook.components.backup.replay import APPROXIMATE_WARNING, replay
from swarmbook.components.backup.repository import repository_of
from swarmbook.components.backup.table_copy import Database, copy_tables
from swarmbook.components.backup.temporary_server import LOGIN, start_server
from swarmbook.components.galera.agents import find_writer
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import sql_command
from swarmbook.components.images.delivery import deployed_image
from swarmbook.components.sql.replacements import record_replacement, whole_database
from swarmbook.components.sql.target import open_target
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.pitr import RestorePlan
from swarmbook.model.snapshots import Snapshot
from swarmbook.params import Params
from swarmbook.phases.restore.install import restore_marker
from swarmbook.phases.restore.probe import data_directory_probe
from swarmbook.phases.restore.step import find_source, restore, selected_snapshot
from swarmbook.ssh.hosts import Host

_CONTAINER = "swarmbook-copy"
#: The SQL comment that marks the new database as incomplete. A restore replaces an existing database only if it has
#: this comment.
_INCOMPLETE_COMMENT = "swarmbook: incomplete restore"


@dataclass(frozen=True)
class _CopyState:
    """The writer, the backup, and the target database's comment (None if the database does not exist)."""

    node: str
    container: str
    free: int
    snapshot: Snapshot
    replay_plan: RestorePlan | None
    comment: str | None


def _target_database(params: Params) -> str:
    return params.restore_into or f"{params.restore_only.partition('.')[0][:55]}_restored"


def _completion_comment(params: Params, seen: _CopyState) -> str:
    return f"{params.restore_only} restored from {restore_marker(seen.snapshot, params.restore_to)}"


class RestoreCopy(Step[_CopyState, Params]):
    """Restore a backup in a temporary server on the writer's node, and copy the chosen tables into a new database."""

    name = "restore a copy"

    def hosts(self, book: Book) -> int:
        return 1

    def observe(self, book: Book) -> _CopyState:
        params = book.params
        if not params.restore_only:
            raise UsageError("restore_only is empty", next="swarmbook restore PARAMS --only DATABASE.TABLE")
        node, agents = find_writer(book)
        if agents[node].read_only:
            raise WorldError("no member accepts writes", next="swarmbook status PARAMS", code=Code.MEMBER_DOWN)
        state = find_source(book)
        snapshot = selected_snapshot(restore.want(book, state), state)
        query = "SELECT schema_comment AS text FROM information_schema.schemata WHERE schema_name = %s"
        comment = next(iter(book.sql(query, [_target_database(params)], member=node).text), None)
        replay_plan = state.replay_plan if isinstance(state.replay_plan, RestorePlan) else None
        return _CopyState(
            node=node,
            container=agents[node].container,
            free=book.fleet[node].ask(data_directory_probe(params, node)).free,
            snapshot=snapshot,
            replay_plan=replay_plan,
            comment=comment,
        )

    def plan(self, wanted: Params, seen: _CopyState) -> list[Change]:
        if seen.comment == _completion_comment(wanted, seen):
            return []
        if seen.comment not in (None, _INCOMPLETE_COMMENT):
            raise UsageError(
                f"the database {_target_database(wanted)} already exists; nothing was changed",
                where="restore_into",
                next="choose a new name, and repeat the restore with --into NAME",
            )
        require_free_space(
            {seen.node: seen.free - (2 * seen.replay_plan.size if seen.replay_plan else 0)}, seen.snapshot, {}
        )
        source = " up to ".join(filter(None, [f"snapshot {seen.snapshot.short_id}", wanted.restore_to]))
        return [
            Change(
                seen.node,
                Action.RESTORE_COPY,
                name=wanted.restore_only,
                database=_target_database(wanted),
                source=source,
            )
        ]

    def apply(self, book: Book, wanted: Params, seen: _CopyState, changes: list[Change]) -> None:
        host = book.fleet[seen.node]
        restic = repository_of(book)
        image = deployed_image(book, "galera")
        folder = f"{data_folder(wanted)}/copy"
        with Todo(changes) as todo:
            todo.take(Action.RESTORE_COPY)
            try:
                fetch(book, restic, seen.node, snapshot=seen.snapshot, image=image, name=_CONTAINER, folder=folder)
                if seen.replay_plan:
                    replay(book, restic, seen.node, plan=seen.replay_plan, image=image, name=_CONTAINER, folder=folder)
                # This server needs a different container name, because the replay's container is still being removed in
                # the background.
                options = ["--tmpdir=/tmp", "--max-allowed-packet=1G"]
                start_server(
                    book,
                    host,
                    name=f"{_CONTAINER}-source",
                    image=image,
                    folder=folder,
                    options=options,
                    next="swarmbook backup PARAMS --verify",
                )
                _load(book, host, wanted, seen)
            finally:
                host.run(cleanup_command(f"{_CONTAINER}-source", folder), check=False)

    def verify(self, wanted: Params, seen: _CopyState) -> list[Check]:
        rows = [
            equal(
                seen.node,
                f"database {_target_database(wanted)}",
                _completion_comment(wanted, seen),
                seen.comment or "missing",
            )
        ]
        approximate = seen.replay_plan is not None and seen.replay_plan.before is not None
        return rows + ([Check(seen.node, "precision", "one second", APPROXIMATE_WARNING, True)] if approximate else [])


copy = RestoreCopy()


def _find_tables(host: Host, params: Params) -> tuple[Database, str]:
    """Return the database and the table that ``restore_only`` names. The table is empty for a whole database.

    Both names may contain dots, so each split is looked up in the backup, starting with the first dot.
    """
    parts = params.restore_only.split(".")
    listings = []
    for count in range(1, len(parts) + 1):
        source = Database(host, f"{_CONTAINER}-source", LOGIN, ".".join(parts[:count]), params.backup_timeout)
        table = ".".join(parts[count:])
        present = source.tables()
        if table in present or (present and count == len(parts)):
            return source, table
        if present or count == 1:
            listings.append(f"tables in {source.name}: {', '.join(present[:20]) or 'none'}")
    raise UsageError(
        f"the backup has no table in {params.restore_only} at that point; nothing was changed",
        seen="; ".join(listings),
        next="correct the name, or find an earlier point: swarmbook find-statement PARAMS DROP",
    )


def _load(book: Book, host: Host, params: Params, seen: _CopyState) -> None:
    """Copy the tables from the temporary server into the new database. Mark it as complete if the copies match."""
    into = _target_database(params)
    source, table = _find_tables(host, params)
    target = Database(host, seen.container, ("--user=root",), into, params.backup_timeout)
    with open_target(book) as cluster:
        record_replacement(cluster, [whole_database(into)])
    replacing = "OR REPLACE " if seen.comment == _INCOMPLETE_COMMENT else ""
    options = f"COLLATE {source.collation()} COMMENT '{_INCOMPLETE_COMMENT}'"
    host.run(sql_command(seen.container, f"CREATE {replacing}DATABASE `{into}` {options}"))
    if problem := copy_tables(source, target, table):
        raise WorldError(
            f"the database {into} is incomplete; no other database was changed",
            where=host.name,
            seen=problem,
            next="fix the cause; then repeat the restore with the same options",
        )
    host.run(sql_command(seen.container, f"ALTER DATABASE `{into}` COMMENT '{_completion_comment(params, seen)}'"))
