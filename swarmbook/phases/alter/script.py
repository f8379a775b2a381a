"""Read the statements of a schema change, and give each its ID in the journal."""

import contextlib
import hashlib
import os
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.sql_text import without_row_values
from swarmbook.book.book import Book
from swarmbook.components.sql.dependencies import named_definitions
from swarmbook.components.sql.rewrite import replicable, rewrite_for_galera, with_standalone_ids
from swarmbook.components.sql.schema import Definition, SchemaObject
from swarmbook.components.sql.sections import up_section
from swarmbook.components.sql.server import Server, SqlFailed, redact_row_values
from swarmbook.components.sql.skipped import TRANSACTION_CONTROL, Skipped
from swarmbook.components.sql.splitting import UnclearScript, UnterminatedStatement, split
from swarmbook.components.sql.statements import NAME, Statement, assignments, names_in, substitute
from swarmbook.components.sql.stock_server import find_stock_problem
from swarmbook.components.sql.table_change import TableChange, table_change
from swarmbook.components.sql.target import Target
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


@dataclass(frozen=True)
class ScriptStatement:
    """One statement of a schema change.

    Args:
        id: Its ID in the journal, which also depends on the file's path and the earlier statements.
        released_id: Its ID in the journal of release 0.3.0, which ignores the file's folder.
        previous_id: The ID of the statement before it; empty for the first.
        database: Its default database.
        preceding: The statements since the previous one that change only the session, such as SET, by their number.
        change: Its parts, if it is ALTER TABLE, CREATE INDEX or DROP INDEX.
    """

    number: int
    id: str
    released_id: str
    previous_id: str
    statement: Statement
    database: str
    preceding: Mapping[int, Statement]
    change: TableChange | None

    @property
    def has_unknown_effect(self) -> bool:
        """Whether it is CALL or EXECUTE."""
        return bool(self.statement.match(_UNKNOWN_EFFECT))

    @property
    def statements(self) -> list[Statement]:
        """The preceding session statements, and then the statement itself."""
        return [*self.preceding.values(), self.statement]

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


def _script_name(book: Book) -> str:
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
        text = data.decode("utf-16" if data.startswith((b"\xff\xfe", b"\xfe\xff")) else "utf-8-sig")
        # The last statement needs no delimiter.
        delimiters = [";", *re.findall(r"(?im)^DELIMITER +(\S+)", text)]
        script = text.replace("\r\n", "\n") + "\n" + delimiters[-1]
        return list(up_section(split([script.encode()]), skipped))
    except (OSError, UnicodeError) as error:
        raise refusal_error(params.alter_file, str(error), "name a readable file in UTF-8") from None
    except UnclearScript as error:
        advice = f"{error.remedy}; then repeat the command"
        raise refusal_error(params.alter_file or "alter_sql", str(error), advice) from None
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


def read_script(target: Target) -> tuple[list[ScriptStatement], Skipped]:
    """Read the statements that the parameters give. Return those that run, and those that do not."""
    skipped = Skipped()
    params = target.book.params
    database = default_database(params)
    digest = hashlib.sha256(f"{database} {_script_name(target.book)}".encode())
    released_digest = hashlib.sha256(f"{database} {Path(params.alter_file).name}".encode())
    preceding: dict[int, Statement] = {}
    items: list[ScriptStatement] = []
    statements = _statements(target.book, skipped)
    if not target.agent.has_corrections and (problem := find_stock_problem(statements)):
        index, reason = problem
        raise refusal_error(f"statement {index + 1}", reason)
    for number, statement in enumerate(statements, 1):
        # The code of an INSERT includes only its beginning.
        rest = statement.data[500:].strip() if statement.data.startswith(b"INSERT") else b""
        code = Statement.of(statement.code).data.decode(errors="replace")
        digest.update(substitute(r"\s+", " ", code).encode() + rest)
        released_digest.update(" ".join(code.split()).encode() + rest)
        if use := statement.match(rf"USE ({NAME})$"):
            (database,) = names_in(use[1])
            preceding[number] = statement
        elif statement.match(_SESSION_STATEMENT):
            _require_allowed_settings(number, statement)
            preceding[number] = statement
        elif statement.match(r"ALTER (PROCEDURE|FUNCTION)\b"):
            raise refusal_error(f"statement {number}", "Galera does not replicate it; use CREATE OR REPLACE")
        elif statement.match(f"{_DDL}|{_UNKNOWN_EFFECT}") or statement.changes_rows or statement.stored_object:
            adapted = rewrite_for_galera(statement, database, target.definer)
            items.append(
                ScriptStatement(
                    number=number,
                    id=f"alter {digest.hexdigest()}",
                    released_id=f"alter {released_digest.hexdigest()}",
                    previous_id=items[-1].id if items else "",
                    statement=adapted,
                    database=database,
                    preceding=preceding,
                    change=_table_change(target, adapted, database),
                )
            )
            preceding = {}
        elif statement.match("(BEGIN|START TRANSACTION|COMMIT)$"):
            # Each statement is committed separately.
            skipped.add(TRANSACTION_CONTROL, statement)
        else:
            opening = " ".join(statement.code.split()[:2])[:40]
            raise refusal_error(f"statement {number}", f"{opening} is not supported here; see docs/alter.md")
    if not items:
        raise refusal_error(params.alter_file or "alter_sql", "there is no statement")
    for statement in preceding.values():
        skipped.add("session statements after the last change", statement)
    return items, skipped


def fingerprint(definitions: Mapping[SchemaObject, Definition]) -> str:
    """Hash definitions without their counters and the leading underscores of constraints. The journal stores it."""
    text = "\n".join(f"{item} {definitions[item].sql}" for item in sorted(definitions))
    stable = re.sub(r" AUTO_INCREMENT=\d+|(?<=CONSTRAINT `)_+", "", text)
    return hashlib.sha256(stable.encode(errors="surrogateescape")).hexdigest()


def current_fingerprint(server: Server, items: Iterable[ScriptStatement]) -> str:
    """Hash the definitions of the objects that some statements name."""
    return fingerprint(named_definitions(server, [item.statement.text for item in items]))
