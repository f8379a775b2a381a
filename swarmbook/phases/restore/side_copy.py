"""Restore one database or table, in its own place or into a new database, while the cluster keeps serving."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import islice

from swarmbook.agent.paths import COPY_FOLDER
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.backup.fetch import cleanup_command, fetch, require_free_space
from swarmbook.components.backup.locations import list_locations
from swarmbook.components.backup.replay import APPROXIMATE_WARNING, replay
from swarmbook.components.backup.temporary_server import LOGIN, start_server
from swarmbook.components.galera.agents import find_writer
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import sql_command
from swarmbook.components.galera.root_session import select_as_root
from swarmbook.components.images.delivery import member_image_on
from swarmbook.components.sql.replacements import record_replacement, whole_database
from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.target import open_target
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.pitr import format_time
from swarmbook.params import Params
from swarmbook.phases.restore.dropped import is_dropped, is_in_place, object_exists, removals
from swarmbook.phases.restore.probe import data_directory_probe
from swarmbook.phases.restore.source import RestoreSource, find_source, names_no_point, restored_owner
from swarmbook.phases.restore.table_copy import Database, copy_tables, lost_defaults
from swarmbook.phases.restore.table_objects import foreign_keys, list_objects
from swarmbook.phases.restore.table_return import return_objects
from swarmbook.ssh.hosts import Host

_CONTAINER = "swarmbook-copy"
#: The SQL comment that marks the new database as incomplete. A restore replaces an existing database only if it has
#: this comment.
_INCOMPLETE_COMMENT = "swarmbook: incomplete restore"
#: The number of points at which a dropped object is looked for. Each costs a restore of the whole backup.
_MAX_POINTS = 5


class _NotInBackup(UsageError):
    """The restored data lacks the requested object."""


@dataclass(frozen=True)
class _CopyState:
    """The writer, the backup, and the target database's comment (None if the database does not exist).

    ``findings`` describes what the step has restored and omitted.
    """

    node: str
    container: str
    free: int
    source: RestoreSource
    comment: str | None
    findings: tuple[Check, ...] = ()


def _target_database(params: Params) -> str:
    return params.restore_into or f"{params.restore_only.partition('.')[0][:55]}_restored"


def _completion_comment(params: Params, source: RestoreSource) -> str:
    return f"{params.restore_only} restored from {source.marker}"


class RestoreCopy(Step[_CopyState, Params]):
    """Restore a backup in a temporary server on the writer's node, and copy the chosen tables into the cluster."""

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
        if is_in_place(params) and params.restore_only != params.restore_into and object_exists(book):
            raise _exists_error(params.restore_only)
        return _CopyState(
            node=node,
            container=agents[node].container,
            free=book.fleet[node].ask(data_directory_probe(params, node)).free,
            source=next(_sources(book)),
            comment=_comment(book, book.fleet[node], agents[node].container),
        )

    def plan(self, wanted: Params, seen: _CopyState) -> list[Change]:
        source = seen.source
        if not is_in_place(wanted):
            if seen.comment == _completion_comment(wanted, source):
                return []
            if seen.comment not in (None, _INCOMPLETE_COMMENT):
                raise _exists_error(f"the database {_target_database(wanted)}")
        require_free_space({seen.node: seen.free - source.log_space}, source.snapshot, {})
        database = _target_database(wanted)
        return [
            Change(
                seen.node, Action.RESTORE_COPY, name=wanted.restore_only, database=database, source=_describe(source)
            )
        ]

    def apply(self, book: Book, wanted: Params, seen: _CopyState, changes: list[Change]) -> _CopyState:
        with Todo(changes) as todo:
            todo.take(Action.RESTORE_COPY)
            try:
                return _restore(book, seen)
            except _NotInBackup:
                # The statement may have named an object that was already gone, as `DROP TABLE IF EXISTS` can.
                if not names_no_point(book):
                    raise
                for source in islice(_sources(book), 1, _MAX_POINTS):
                    with contextlib.suppress(_NotInBackup):
                        return _restore(book, replace(seen, source=source))
                raise

    def verify(self, wanted: Params, seen: _CopyState) -> list[Check]:
        rows = list(seen.findings)
        if not is_in_place(wanted):
            expected = _completion_comment(wanted, seen.source)
            rows.insert(
                0, equal(seen.node, f"database {_target_database(wanted)}", expected, seen.comment or "missing")
            )
        if seen.source.is_approximate:
            rows.append(Check(seen.node, "precision", "one second", APPROXIMATE_WARNING, True))
        return rows


copy = RestoreCopy()


def _sources(book: Book) -> Iterator[RestoreSource]:
    """Yield the point to restore. For a dropped object, yield each point at which it may have last existed."""
    params = book.params
    if not (names_no_point(book) and is_dropped(book)):
        yield find_source(book)
        return
    owner = restored_owner(book)
    locations = list_locations(book, owner, None)
    locations.require_complete()
    is_found = False
    for statement in removals(locations, owner, params.restore_only):
        is_found = True
        reason = f"before `{statement.statement}` at {format_time(statement.started)}"
        yield replace(find_source(book, locations, statement.before), reason=reason)
    if not is_found:
        if object_exists(book):
            raise _exists_error(f"the database {params.restore_only}")
        source = find_source(book, locations)
        # Anything that the end of the archive still has may lack its last commits.
        if source.replay_plan:
            raise _NotInBackup(
                f"the archived logs show no removal of {params.restore_only}; nothing was changed",
                next="correct the name, or give --to or --snapshot; to search the newest logs: swarmbook find-statement PARAMS DROP",
            )
        yield source


def _exists_error(name: str) -> UsageError:
    return UsageError(
        f"{name} already exists; nothing was changed",
        where="restore_into",
        next="repeat the restore with --into NEW_DATABASE and --to POINT; to find the point before a DROP, TRUNCATE or "
        "DELETE: swarmbook find-statement PARAMS TEXT",
    )


def _describe(source: RestoreSource) -> str:
    point = " up to ".join(filter(None, [f"snapshot {source.snapshot.short_id}", source.target]))
    return f"{point}, {source.reason}" if source.reason else point


def _comment(book: Book, host: Host, container: str) -> str | None:
    query = "SELECT schema_comment FROM information_schema.schemata WHERE schema_name = %s"
    rows = select_as_root(host, container, query, [_target_database(book.params)])
    return str(rows[0][0]) if rows else None


def _restore(book: Book, seen: _CopyState) -> _CopyState:
    params = book.params
    host = book.fleet[seen.node]
    source = seen.source
    image = member_image_on(book, seen.node)
    folder = f"{data_folder(params)}/{COPY_FOLDER}"
    try:
        place = {"image": image, "name": _CONTAINER, "folder": folder}
        fetch(book, source.repository, seen.node, snapshot=source.snapshot, **place)
        plan = source.replay_plan
        is_running = plan and replay(book, source.repository, seen.node, plan=plan, stop=False, **place).started_at
        if not is_running:
            options = ["--tmpdir=/tmp", "--max-allowed-packet=1G"]
            start_server(book, host, options=options, next="swarmbook backup PARAMS --verify", **place)
        database, table = _find_tables(host, params)
        target = Database(host, seen.container, ("--user=root",), _target_database(params), params.backup_timeout)
        load = _load_in_place if database.name == target.name else _load_copy
        findings = load(book, seen, database, target, table)
    finally:
        host.run(cleanup_command(_CONTAINER, folder), check=False)
    return replace(seen, comment=_comment(book, host, seen.container), findings=tuple(findings))


def _find_tables(host: Host, params: Params) -> tuple[Database, str]:
    """Return the database and the table that ``restore_only`` names. The table is empty for a whole database.

    Both names may contain dots, so each split is looked up in the backup, starting with the first dot.
    """
    parts = params.restore_only.split(".")
    listings = []
    for count in range(1, len(parts) + 1):
        source = Database(host, _CONTAINER, LOGIN, ".".join(parts[:count]), params.backup_timeout)
        if is_in_place(params) and source.name != params.restore_into:
            continue
        table = ".".join(parts[count:])
        present = source.tables()
        if table in present or (present and count == len(parts)):
            return source, table
        if present or count == 1:
            listings.append(f"tables in {source.name}: {', '.join(present[:20]) or 'none'}")
    raise _NotInBackup(
        f"the backup has no table in {params.restore_only} at that point; nothing was changed",
        seen="; ".join(listings),
        next="correct the name, or find an earlier point: swarmbook find-statement PARAMS DROP",
    )


def _load_in_place(book: Book, seen: _CopyState, source: Database, target: Database, table: str) -> list[Check]:
    """Bring the objects back under their own names."""
    with open_target(book) as cluster:
        record_replacement(cluster, [SchemaObject(target.name, table) if table else whole_database(target.name)])
    if seen.comment is None:
        target.query(f"CREATE DATABASE IF NOT EXISTS `{target.name}` COLLATE {source.collation()}//")
    collation = target.collation()
    findings = return_objects(source, target, table)
    # The dump of a stored program can set the database's collation to the backup's.
    if target.collation() != collation:
        target.query(f"ALTER DATABASE `{target.name}` COLLATE {collation}//")
    if not table and collation != source.collation():
        findings.append(
            Check(seen.node, "WARNING: the existing database's collation", source.collation(), collation, ok=True)
        )
    is_back = object_exists(book)
    actual = f"restored from {_describe(seen.source)}" if is_back else "missing"
    return [Check(seen.node, book.params.restore_only, "restored", actual, is_back), *findings]


def _load_copy(book: Book, seen: _CopyState, source: Database, target: Database, table: str) -> list[Check]:
    """Copy the tables into the new database. Mark it as complete if the copies match."""
    host = target.host
    into = target.name
    tables = [table] if table else source.tables()
    omitted = [item for item in list_objects(source, table) if item.kind not in ("TABLE", "SEQUENCE")]
    keys = foreign_keys(source, tables)
    omitted += [key.as_object() for key in keys if key.parent_database != source.name or key.parent not in tables]
    selected = [table] if table else []
    defaults = lost_defaults(source, selected)
    with open_target(book) as cluster:
        record_replacement(cluster, [whole_database(into)])
    replacing = "OR REPLACE " if seen.comment == _INCOMPLETE_COMMENT else ""
    options = f"COLLATE {source.collation()} COMMENT '{_INCOMPLETE_COMMENT}'"
    host.run(sql_command(seen.container, f"CREATE {replacing}DATABASE `{into}` {options}"))
    if problem := copy_tables(source, target, selected):
        raise WorldError(
            f"the database {into} is incomplete; no other database was changed",
            where=host.name,
            seen=problem,
            next="fix the cause; then repeat the restore with the same options",
        )
    host.run(
        sql_command(
            seen.container, f"ALTER DATABASE `{into}` COMMENT '{_completion_comment(book.params, seen.source)}'"
        )
    )
    reason = "omitted, because it could act on the live tables"
    findings = [Check(seen.node, f"{item.kind.lower()} {item}", "not copied", reason, ok=True) for item in omitted]
    for column, value in defaults.items():
        actual = f"now {value}, because its sequence is outside the copy"
        findings.append(Check(seen.node, f"default of {into}.{column}", "not copied", actual, ok=True))
    return findings
