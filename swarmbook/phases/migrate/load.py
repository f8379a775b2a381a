"""Run the statements of an import or a copy on the writer."""

import contextlib
import re
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import cache

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.text import describe_progress
from swarmbook.components.sql.appliers import time_zones_restored
from swarmbook.components.sql.rewrite import replicable, rewrite_for_galera, with_standalone_ids
from swarmbook.components.sql.schema import SchemaObject, database_collation, user_databases
from swarmbook.components.sql.server import Server, SqlFailed
from swarmbook.components.sql.statements import Statement, quote, use_statements
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.data_warnings import DataWarnings

#: In a definition that a server has printed, a character set without a collation means its traditional default, such as
#: utf8mb4_general_ci, which MariaDB 11.5 changed.
EXPORT_COLLATIONS = "/*M!110201 SET character_set_collations = '' */"
#: Stands for the server's collation in an ALTER DATABASE that replaces a CREATE DATABASE. The server itself would choose
#: the traditional collation of its character set.
SERVER_COLLATION = "CHARACTER SET DEFAULT"
#: MySQL prints this after a CHECK constraint that it does not enforce. MariaDB would enforce it.
NOT_ENFORCED = r"/\*!80016 NOT ENFORCED \*/"
#: Short row changes are sent together up to this size, because each round trip to the writer may be slow.
_BATCH_BYTES = 1 << 16
#: A batch would otherwise report only the warnings of its last statement.
_SHOW_WARNINGS = b"IF @@warning_count THEN SHOW WARNINGS; END IF;"


@dataclass(frozen=True)
class LoadStatement:
    """A statement, its default database, and its name in errors. With an empty database, the previous one stays.

    Args:
        commits: No later statement belongs to its transaction.
    """

    database: str
    statement: Statement
    label: str = "a session setting"
    commits: bool = True


def adapted(target: Target, statements: Iterable[LoadStatement]) -> Iterator[LoadStatement]:
    """Change the engines and definers, and name the server's collation."""
    definer = cache(target.definer)
    for entry in statements:
        statement = entry.statement
        if statement.data.endswith(SERVER_COLLATION.encode()) and statement.match("ALTER DATABASE"):
            collation = quote(target.server.value("SELECT @@collation_server"))
            statement = statement.with_text(f"{statement.text.removesuffix(SERVER_COLLATION)}COLLATE {collation}")
        yield replace(entry, statement=rewrite_for_galera(statement, entry.database, definer))


def prepare_databases(server: Server, databases: Iterable[str], dropped: Iterable[SchemaObject]) -> None:
    """Create the missing databases, and drop the objects that a load replaces."""
    for database in sorted(databases):
        if not database_collation(server, database):
            server.rows(f"CREATE DATABASE {quote(database)}")
    server.rows("SET foreign_key_checks = 0")
    for item in dropped:
        server.rows(f"DROP {item.kind} IF EXISTS {item.quoted}")
    server.rows("SET foreign_key_checks = 1")


def database_selector(target: Target, session: Server, databases: Collection[str]) -> Callable[[str], None]:
    """Return a function that changes a session's default database, if that is one of the user's ``databases``."""
    current = ""

    def select(database: str) -> None:
        nonlocal current
        if database != current and target.stored_name(database) in databases:
            for statement in use_statements(database):
                session.run(statement)
            current = database

    return select


def describe_failure(label: str, error: SqlFailed) -> str:
    """Describe a failed statement."""
    return f"{label}: {without_excerpt(error.seen or '')}"


def without_excerpt(message: str) -> str:
    """Remove the excerpt that follows a syntax error, which may contain rows."""
    return re.sub(r" near '.*", "", message)


def _may_share_batch(statement: Statement) -> bool:
    return len(statement.data) < _BATCH_BYTES and statement.changes_rows


def _has_same_context(entry: LoadStatement, other: LoadStatement) -> bool:
    return entry.database == other.database and entry.commits == other.commits


def _batches(statements: Iterable[LoadStatement]) -> Iterator[list[LoadStatement]]:
    batch: list[LoadStatement] = []
    size = 0
    for entry in statements:
        length = len(entry.statement.data) if _may_share_batch(entry.statement) else _BATCH_BYTES
        if batch and (size + length > _BATCH_BYTES or not _has_same_context(entry, batch[0])):
            yield batch
            batch = []
            size = 0
        batch.append(entry)
        size += length
    if batch:
        yield batch


def _run_batch(
    target: Target,
    session: Server,
    select: Callable[[str], None],
    batch: list[LoadStatement],
    warnings: DataWarnings | None,
) -> str:
    """Run some statements, and return why they failed; empty if they succeeded."""
    first = batch[0]
    if len(batch) == 1:
        label = first.label
        sql = replicable(first.statement)
    else:
        label = " to ".join(dict.fromkeys([first.label, batch[-1].label]))
        body = b"".join(entry.statement.data + b"\n;" + _SHOW_WARNINGS for entry in batch)
        sql = with_standalone_ids(b"BEGIN NOT ATOMIC %s END" % body)
    try:
        select(first.database)
        if warnings is None:
            session.run(sql)
        elif change := warnings.first_change(session.warnings_of(sql)):
            return f"{label}: {change}"
        if first.commits:
            session.run(b"COMMIT")
    except SqlFailed as error:
        # The client would have committed each statement of a file before the failed one. A stock server can replicate
        # parts of a failed statement if its transaction commits.
        is_autocommit = first.commits and len(batch) > 1
        if warnings and is_autocommit and target.agent.has_corrections and not warnings.first_change(error.warnings):
            with contextlib.suppress(SqlFailed):
                session.run(b"COMMIT")
        return describe_failure(label, error)
    return ""


def load(target: Target, statements: Iterable[LoadStatement], size: int, warnings: DataWarnings | None = None) -> None:
    """Run statements, and show the progress towards about ``size`` bytes.

    Args:
        warnings: Decides which warnings stop the load. Rows that are compared afterwards do not need it.

    Raises:
        WorldError: A statement failed, or took more than ``wait_timeout`` seconds.
    """
    started = time.monotonic()
    sent = 0
    running: Future[str] | None = None

    def await_batch() -> None:
        if running and (failure := running.result()):
            raise WorldError(
                f"the load stopped after about {sent / 1e6:,.0f} MB, and its tables are incomplete",
                where=target.node,
                seen=failure,
                next="fix the cause, and repeat the command, which replaces the incomplete tables",
                code=Code.SQL_FAILED,
            )

    # The next batch is read while the writer runs the previous batch.
    with (
        time_zones_restored(target),
        ThreadPoolExecutor(1) as pool,
        target.connect(target.node, target.book.params.wait_timeout) as session,
        session.connection.in_bulk("load the definitions and rows, in batches of statements"),
        doing(target.node, "loading") as show,
    ):
        # With autocommit, Galera does not replicate a statement that is the first to open a sequence.
        session.rows("SET max_error_count = 65535, autocommit = 0")
        select = database_selector(target, session, user_databases(target.server))
        for batch in _batches(statements):
            await_batch()
            running = pool.submit(_run_batch, target, session, select, batch, warnings)
            sent += sum(len(entry.statement.data) for entry in batch)
            show(f"loaded {describe_progress(sent, size, sent / (time.monotonic() - started))}")
        await_batch()
