"""Read the statements of a schema change, and give each its ID in the journal."""

import contextlib
import hashlib
import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from swarmbook.agent.system_databases import is_user_database
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.inputs import BadInput, decode_text
from swarmbook.base.sql_text import without_row_values
from swarmbook.book.book import Book
from swarmbook.components.sql.dependencies import named_definitions
from swarmbook.components.sql.ignored_keys import IgnoredKeys
from swarmbook.components.sql.replacements import whole_database
from swarmbook.components.sql.rewrite import replicable, rewrite_for_galera, with_standalone_ids
from swarmbook.components.sql.schema import Definition, SchemaObject
from swarmbook.components.sql.sections import up_section
from swarmbook.components.sql.server import Server, SqlFailed, redact_row_values
from swarmbook.components.sql.skipped import Skipped
from swarmbook.components.sql.splitting import UnclearScript, UnterminatedStatement, split, with_original_line_ends
from swarmbook.components.sql.statements import (
    DATABASE_STATEMENT,
    NAME,
    Statement,
    assignments,
    names_in,
    quote,
    substitute,
)
from swarmbook.components.sql.stock_server import find_stock_problem
from swarmbook.components.sql.table_change import TableChange, table_change
from swarmbook.components.sql.target import Target
from swarmbook.components.sql.transactions import Transactions, begins_or_commits
from swarmbook.params import Params

_MAX_BYTES = 1 << 20
#: The system variables that a script may set. Each either reaches the other members together with a schema change, or
#: does not affect one. With any other setting, the change could succeed on one member and fail on the rest.
ALLOWED_SETTINGS = (
    "autocommit",
    "character_set_client",
    "character_set_connection",
    "character_set_results",
    "collation_connection",
    "default_storage_engine",
    "foreign_key_checks",
    "group_concat_max_len",
    "innodb_lock_wait_timeout",
    "max_heap_table_size",
    "max_recursive_iterations",
    "sort_buffer_size",
    "sql_big_selects",
    "sql_mode",
    "sql_notes",
    "sql_safe_updates",
    "sql_warnings",
    "storage_engine",
    "time_zone",
    "tmp_table_size",
    "unique_checks",
)
#: The first words of SET NAMES, SET CHARSET and SET CHARACTER SET.
_CHARSET_KEYWORDS = ("names", "charset", "character")
_SESSION_STATEMENT = r"(SET|SELECT|DO|PREPARE|(DEALLOCATE|DROP) PREPARE)\b"
_UNKNOWN_EFFECT = r"(CALL|EXECUTE)\b"
_DDL = (
    r"(CREATE (OR REPLACE )?|ALTER (ONLINE |IGNORE )*|DROP |RENAME |OPTIMIZE |ANALYZE )"
    r"(TABLES?|SEQUENCE|VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT|((UNIQUE|FULLTEXT|SPATIAL) )?INDEX)\b|TRUNCATE "
)
_ALTER_DATABASE = r"ALTER (DATABASE|SCHEMA)\b"
_DATABASE_QUERY = """SELECT CONCAT(DEFAULT_COLLATION_NAME, ' ', SCHEMA_COMMENT) FROM information_schema.SCHEMATA
WHERE SCHEMA_NAME = %s"""


@dataclass(frozen=True)
class ScriptStatement:
    """One statement of a schema change.

    Args:
        id: Its ID in the journal, which also depends on the file's path and the earlier statements.
        released_id: Its ID in the journal of release 0.3.0, which ignores the file's folder.
        content_id: Like ``id``, but independent of the file's path.
        previous_id: The ID of the statement before it; empty for the first.
        database: Its default database.
        preceding: The statements since the previous one that change only the session, such as SET, by their number.
        change: Its parts, if it is ALTER TABLE, CREATE INDEX or DROP INDEX.
        in_transaction: It runs in a transaction of the script.
        commits: The script commits it before the next change, and before the end.
        following: The session statements between it and the end of its transaction, by their number.
        unused: The session statements after the script's last change, by their number. They are tried, but never run.
    """

    number: int
    id: str
    released_id: str
    content_id: str
    previous_id: str
    statement: Statement
    database: str
    preceding: Mapping[int, Statement]
    change: TableChange | None
    in_transaction: bool = False
    commits: bool = True
    following: Mapping[int, Statement] = field(default_factory=dict)
    unused: Mapping[int, Statement] = field(default_factory=dict)

    @property
    def has_unknown_effect(self) -> bool:
        """Whether it is CALL or EXECUTE."""
        return bool(self.statement.match(_UNKNOWN_EFFECT))

    @property
    def statements(self) -> list[Statement]:
        """The statement and its session statements, in order."""
        return [*self.preceding.values(), self.statement, *self.following.values()]

    @property
    def altered_database(self) -> str:
        """The database of an ALTER DATABASE; empty for another statement."""
        return names_in(self.statement.code)[2] if self.statement.match(_ALTER_DATABASE) else ""

    def run(self, session: Server, options: str = "") -> None:
        """Run the statement. With an ALGORITHM option, it fails instead of falling back to a slower algorithm."""
        if self.has_unknown_effect:
            with errors_without_values():
                session.run(with_standalone_ids(self.statement.data))
        else:
            session.run(replicable(self.change.statement(options) if self.change else self.statement))


@contextlib.contextmanager
def errors_without_values() -> Iterator[None]:
    """Cut the server's messages at their first value. Procedures and variables can put rows into any message."""
    try:
        yield
    except SqlFailed as error:
        error.seen = f"{error.number} {redact_row_values(without_row_values(error.number, error.server_message))}"
        raise


def reads_session(statement: Statement) -> bool:
    """Tell whether a statement names a variable or LAST_INSERT_ID()."""
    return bool(statement.search(r"@|\bLAST_INSERT_ID\b"))


def default_database(params: Params) -> str:
    """Return the database in which a script begins."""
    return params.alter_database or params.mariadb_database


def refusal_error(where: str, seen: str, next: str = "correct the SQL, and repeat the command") -> UsageError:
    """Build the error for a schema change that cannot start."""
    return UsageError(
        "the schema change was refused; nothing was changed", where=where, seen=seen, next=next, code=Code.ALTER_REFUSED
    )


def script_file(book: Book) -> Path:
    """Return the absolute path of ``alter_file``."""
    return Path(os.path.abspath(book.cluster.root / Path(book.params.alter_file).expanduser()))


def path_in_project(file: Path, project: Path) -> str:
    """Return a file's path within the nearest Git checkout or the project; empty if it is in neither."""
    for folder in file.parents:
        if folder.resolve() == project.resolve() or (folder / ".git").exists():
            return file.relative_to(folder).as_posix()
    return ""


def script_name(book: Book) -> str:
    """Return the name that identifies ``alter_file`` in the journal; empty for ``alter_sql``."""
    if not book.params.alter_file:
        return ""
    file = script_file(book)
    return "./" + (path_in_project(file, book.cluster.root) or f"{file.parent.name}/{file.name}")


def _statements(book: Book, skipped: Skipped) -> list[Statement]:
    params = book.params
    if bool(params.alter_sql) == bool(params.alter_file):
        raise refusal_error(
            "alter_sql, alter_file", "exactly one must be set", "swarmbook alter PARAMS 'ALTER TABLE ...'"
        )
    data = params.alter_sql.encode()
    try:
        if params.alter_file:
            with script_file(book).open("rb") as file:
                data = file.read(_MAX_BYTES + 1)
        if len(data) > _MAX_BYTES:
            raise refusal_error(
                params.alter_file, "the file exceeds 1 MiB", "to load a dump: swarmbook migrate PARAMS --dump FILE"
            )
        script = with_original_line_ends(decode_text(data).encode())
        return list(up_section(split([script], needs_last_delimiter=False), skipped))
    except BadInput as error:
        problem = error.problem
        raise refusal_error(f"{params.alter_file}, line {problem.line}", problem.what, problem.fix) from None
    except OSError as error:
        raise refusal_error(params.alter_file, str(error), "name a readable file in UTF-8") from None
    except UnterminatedStatement:
        raise refusal_error(params.alter_file or "alter_sql", "a quote or a comment is not closed") from None


def _table_change(target: Target, statement: Statement, database: str) -> TableChange | None:
    change = table_change(statement, database)
    if change is None:
        return None
    table = SchemaObject(target.stored_name(change.table.database), target.stored_name(change.table.name))
    return replace(change, table=table)


def _require_allowed_settings(number: int, statement: Statement) -> None:
    if not statement.match(r"SET\b"):
        return
    for variable, _ in assignments(statement):
        if not variable.startswith("@") and variable not in (*ALLOWED_SETTINGS, *_CHARSET_KEYWORDS):
            raise refusal_error(f"statement {number}", f"SET {variable} is not supported here; see docs/alter.md")


def _with_database_name(target: Target, number: int, statement: Statement, database: str) -> Statement:
    """Name the database of an ALTER DATABASE, which may rely on the default database."""
    parts = statement.match(DATABASE_STATEMENT)
    if not parts:
        return statement
    name = target.stored_name(names_in(parts["name"])[0] if parts["name"] else database)
    if not is_user_database(name):
        raise refusal_error(f"statement {number}", f"it changes the system database {name}")
    return statement.with_text(f"ALTER DATABASE {quote(name)} {parts['options'].strip()}")


def _is_change(statement: Statement) -> bool:
    is_definition = statement.match(f"{_DDL}|{_ALTER_DATABASE}") or statement.stored_object
    return bool(is_definition or statement.changes_rows or statement.match(_UNKNOWN_EFFECT))


def _hashed_parts(statement: Statement) -> tuple[str, bytes]:
    """Return a statement's code, and the rest of a long INSERT. Its line ends must not affect its ID."""
    data = statement.data.replace(b"\r\n", b"\n")
    rest = data[500:].strip() if data.startswith(b"INSERT") else b""
    return Statement.of(replace(statement, data=data).code).data.decode(errors="replace"), rest


def read_script(target: Target) -> tuple[list[ScriptStatement], Skipped]:
    """Read the statements that the parameters give. Return those that run, and those that do not."""
    skipped = Skipped()
    try:
        return _script_statements(target, skipped), skipped
    except UnclearScript as error:
        advice = f"{error.remedy}; then repeat the command"
        raise refusal_error(target.book.params.alter_file or "alter_sql", str(error), advice) from None


def _script_statements(target: Target, skipped: Skipped) -> list[ScriptStatement]:
    params = target.book.params
    database = default_database(params)
    digest = hashlib.sha256(f"{database} {script_name(target.book)}".encode())
    released_digest = hashlib.sha256(f"{database} {Path(params.alter_file).name}".encode())
    content_digest = hashlib.sha256(f"{database} ".encode())
    transactions = Transactions()
    ignored_keys = IgnoredKeys()
    preceding: dict[int, Statement] = {}
    items: list[ScriptStatement] = []
    statements = _statements(target.book, skipped)
    if not target.agent.has_corrections and (problem := find_stock_problem(statements)):
        index, reason = problem
        raise refusal_error(f"statement {index + 1}", reason)
    for number, statement in enumerate(statements, 1):
        code, rest = _hashed_parts(statement)
        normalized = substitute(r"\s+", " ", code).encode() + rest
        digest.update(normalized)
        content_digest.update(normalized)
        released_digest.update(" ".join(code.split()).encode() + rest)
        ignored_keys.follow(statement, database)
        was_uncommitted = transactions.has_changes
        if transactions.follow(statement) and was_uncommitted:
            items[-1] = replace(items[-1], commits=True, following=preceding)
            preceding = {}
        if use := statement.match(rf"USE ({NAME})$"):
            (database,) = names_in(use[1])
            preceding[number] = statement
        elif statement.match(_SESSION_STATEMENT):
            _require_allowed_settings(number, statement)
            preceding[number] = statement
        elif statement.match(r"ALTER (PROCEDURE|FUNCTION)\b"):
            raise refusal_error(f"statement {number}", "Galera does not replicate it; use CREATE OR REPLACE")
        elif _is_change(statement):
            named = _with_database_name(target, number, statement, database)
            adapted = rewrite_for_galera(named, database, target.definer)
            items.append(
                ScriptStatement(
                    number=number,
                    id=f"alter {digest.hexdigest()}",
                    released_id=f"alter {released_digest.hexdigest()}",
                    content_id=content_digest.hexdigest(),
                    previous_id=items[-1].id if items else "",
                    statement=adapted,
                    database=database,
                    preceding=preceding,
                    change=_table_change(target, adapted, database),
                    in_transaction=transactions.has_changes,
                    commits=not transactions.has_changes,
                )
            )
            preceding = {}
        elif not begins_or_commits(statement):
            opening = " ".join(statement.code.split()[:2])[:40]
            raise refusal_error(f"statement {number}", f"{opening} is not supported here; see docs/alter.md")
    if not items:
        raise refusal_error(params.alter_file or "alter_sql", "there is no statement")
    for statement in preceding.values():
        skipped.add("session statements after the last change", statement)
    return [*items[:-1], replace(items[-1], unused=preceding)]


def by_transaction(items: Iterable[ScriptStatement]) -> Iterator[list[ScriptStatement]]:
    """Group the statements that commit together."""
    transaction = []
    for item in items:
        transaction.append(item)
        if item.commits:
            yield transaction
            transaction = []
    if transaction:
        yield transaction


def fingerprint(definitions: Mapping[SchemaObject, Definition]) -> str:
    """Hash definitions without their counters and the leading underscores of constraints. The journal stores it."""
    text = "\n".join(f"{item} {definitions[item].sql}" for item in sorted(definitions))
    stable = re.sub(r" AUTO_INCREMENT=\d+|(?<=CONSTRAINT `)_+", "", text)
    return hashlib.sha256(stable.encode(errors="surrogateescape")).hexdigest()


def definitions_named_by(server: Server, items: Sequence[ScriptStatement]) -> dict[SchemaObject, Definition]:
    """Read the definitions of the objects that some statements name, and of the databases that they alter."""
    definitions = named_definitions(server, [item.statement.text for item in items])
    for database in filter(None, (item.altered_database for item in items)):
        definitions[whole_database(database)] = Definition(server.value(_DATABASE_QUERY, database) or "")
    return definitions


def current_fingerprint(server: Server, items: Sequence[ScriptStatement]) -> str:
    """Hash the definitions of the objects that some statements name."""
    return fingerprint(definitions_named_by(server, items))
