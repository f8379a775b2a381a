"""Read the statements of a schema change, and find the objects that they involve."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.sql.schema import Definition, SchemaObject, definition_of, objects_of, user_databases
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import (
    NAME,
    TABLE,
    Statement,
    database_and_table,
    names_in,
    rewrite_for_galera,
    split,
    substitute,
)
from swarmbook.components.sql.target import Target

_MAX_BYTES = 1 << 20
#: The SET statements that a script may contain. Galera replicates these settings together with a schema change. With
#: any other setting, the change could succeed on one member and fail on the rest.
_ALLOWED_SET_PATTERN = (
    r"SET (NAMES utf8\w*( COLLATE \w+)?|(SESSION )?(foreign_key_checks|sql_mode|time_zone)\s*=\s*('[^']*'|\w+))$"
)
_DDL = (
    r"(CREATE (OR REPLACE )?|ALTER (ONLINE |IGNORE )*|DROP |RENAME |OPTIMIZE |ANALYZE )"
    r"(TABLES?|SEQUENCE|VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT|((UNIQUE|FULLTEXT|SPATIAL) )?INDEX)\b|TRUNCATE "
)
_DML = r"(INSERT|REPLACE|UPDATE|DELETE)\b"
_ALGORITHM_OR_LOCK_CLAUSE = r"\b(ALGORITHM|LOCK)\s*=?\s*(DEFAULT|INSTANT|NOCOPY|INPLACE|COPY|NONE|SHARED|EXCLUSIVE)\b"
_CHILD_TABLES_QUERY = """SELECT CONSTRAINT_SCHEMA, TABLE_NAME, UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME
FROM information_schema.REFERENTIAL_CONSTRAINTS"""
_TRIGGERS_QUERY = (
    "SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = %s AND EVENT_OBJECT_TABLE = %s"
)


@dataclass(frozen=True)
class ScriptStatement:
    """One statement of a schema change.

    Args:
        id: Its ID in the journal, which also depends on the earlier statements.
        session: The USE and SET statements to run before it.
        table: The table that it alters, if it is ALTER TABLE, CREATE INDEX or DROP INDEX.
        clauses: The changes to that table, in the syntax of ALTER TABLE.
    """

    number: int
    id: str
    statement: Statement
    session: tuple[str, ...]
    table: SchemaObject | None = None
    clauses: str = ""

    @property
    def changes_rows(self) -> bool:
        return bool(self.statement.match(_DML))

    def run(self, server: Server, algorithm: str = "") -> None:
        """Run the statement. With an algorithm, it fails instead of falling back to a slower one."""
        for setting in self.session:
            server.rows(setting)
        if self.table:
            server.rows(f"ALTER TABLE {self.table.quoted} {algorithm and f'ALGORITHM={algorithm},'} {self.clauses}")
        else:
            server.rows(self.statement.text)


def refusal_error(where: str, seen: str, next: str = "correct the SQL, and repeat the command") -> UsageError:
    """Build the error for a schema change that cannot start."""
    return UsageError(
        "the schema change was refused; nothing was changed", where=where, seen=seen, next=next, code=Code.ALTER_REFUSED
    )


def table_change(statement: Statement, database: str) -> tuple[SchemaObject | None, str]:
    """Return the table that a statement alters and the clauses, without ALGORITHM and LOCK.

    Example:
        >>> table_change(Statement(b"CREATE INDEX i ON shop.t (a) LOCK=NONE"), "app")
        (SchemaObject(database='shop', name='t', kind='TABLE'), 'ADD INDEX i (a)')
    """
    if found := statement.match(rf"ALTER (?:ONLINE )?TABLE (?!IF )(?P<table>{TABLE})(.+)"):
        clauses = found[2]
    elif found := statement.match(rf"(CREATE|DROP) ((?:\w+ )?INDEX .*?{NAME}) ON (?P<table>{TABLE})(.*)"):
        clauses = f"{'DROP' if found[1].upper() == 'DROP' else 'ADD'} {found[2]}{found[4]}"
    else:
        return None, ""
    return SchemaObject(*database_and_table(found["table"], database)), substitute(
        rf",?\s*{_ALGORITHM_OR_LOCK_CLAUSE}", "", clauses
    ).strip(", \t\r\n")


def _statements(target: Target) -> Iterator[Statement]:
    params = target.book.params
    if bool(params.alter_sql) == bool(params.alter_file):
        raise refusal_error(
            "alter_sql, alter_file", "exactly one must be set", "swarmbook alter PARAMS 'ALTER TABLE ...'"
        )
    data = params.alter_sql.encode()
    try:
        if params.alter_file:
            with (target.book.cluster.root / Path(params.alter_file).expanduser()).open("rb") as file:
                data = file.read(_MAX_BYTES + 1)
        if len(data) > _MAX_BYTES:
            raise refusal_error(
                params.alter_file, "the file exceeds 1 MiB", "to load a dump: swarmbook migrate PARAMS --dump FILE"
            )
        text = data.decode("utf-16" if data.startswith((b"\xff\xfe", b"\xfe\xff")) else "utf-8-sig")
        # The last statement needs no delimiter.
        script = text.replace("\r\n", "\n") + "\n" + [";", *re.findall(r"(?im)^DELIMITER +(\S+)", text)][-1]
        return iter([each for each in split([script.encode()]) if each.code])
    except (OSError, UnicodeError) as error:
        raise refusal_error(params.alter_file, str(error), "name a readable file in UTF-8") from None
    except ValueError:
        raise refusal_error(params.alter_file or "alter_sql", "a quote or a comment is not closed") from None


def read_script(target: Target) -> list[ScriptStatement]:
    """Read the statements that the parameters give."""
    params = target.book.params
    database, settings, items = params.alter_database or params.mariadb_database, list[str](), list[ScriptStatement]()
    digest = hashlib.sha256(f"{database} {Path(params.alter_file).name}".encode())
    for number, statement in enumerate(_statements(target), 1):
        digest.update(
            " ".join(statement.code.split()).encode()
            + statement.data[500:].strip() * statement.data.startswith(b"INSERT")
        )
        if use := statement.match(rf"USE\b\s*({NAME})$"):
            (database,) = names_in(use[1])
        elif statement.match(_ALLOWED_SET_PATTERN):
            settings.append(statement.text)
        elif statement.match(f"{_DDL}|{_DML}") or statement.has_definer:
            adapted = rewrite_for_galera(statement, partial(target.definer, database))
            session = (*([f"USE `{database.replace('`', '``')}`"] if database else []), *settings)
            items.append(
                ScriptStatement(
                    number, f"alter {digest.hexdigest()}", adapted, session, *table_change(adapted, database)
                )
            )
        elif not statement.match("(BEGIN|START TRANSACTION|COMMIT)$"):
            # BEGIN and COMMIT are skipped, because each statement is committed separately. Anything else is refused.
            raise refusal_error(
                f"statement {number}", f"{' '.join(statement.code.split()[:2])[:40]} is not supported here"
            )
    if not items:
        raise refusal_error(params.alter_file or "alter_sql", "there is no statement")
    return items


def triggers_of(server: Server, table: SchemaObject) -> list[SchemaObject]:
    """List a table's triggers."""
    return [
        SchemaObject(table.database, name, "TRIGGER")
        for (name,) in server.rows(_TRIGGERS_QUERY, table.database, table.name)
    ]


def child_tables_by_parent(server: Server) -> dict[SchemaObject, list[SchemaObject]]:
    """Return the tables that have a foreign key, by the table that the key refers to."""
    found: dict[SchemaObject, list[SchemaObject]] = {}
    for row in server.rows(_CHILD_TABLES_QUERY):
        found.setdefault(SchemaObject(*row[2:]), []).append(SchemaObject(*row[:2]))
    return found


def _named_objects(objects: Iterable[SchemaObject], sql: str) -> list[SchemaObject]:
    names = {name.lower() for name in names_in(sql)}
    return [each for each in objects if each.name.lower() in names]


def named_definitions(server: Server, items: Iterable[ScriptStatement]) -> dict[SchemaObject, Definition]:
    """Read the definitions of all objects whose names occur in the statements."""
    # Switch to the mysql database to get fully qualified names: a view's definition omits the name of the default
    # database.
    server.rows("USE mysql")
    objects = objects_of(server, user_databases(server))
    return {
        each: definition_of(server, each)
        for each in _named_objects(objects, " ".join(item.statement.text for item in items))
    }


def involved_definitions(server: Server, items: Iterable[ScriptStatement]) -> dict[SchemaObject, Definition]:
    """Read the named objects, their triggers and child tables, and everything that those depend on."""
    found, children = named_definitions(server, items), child_tables_by_parent(server)
    objects = objects_of(server, user_databases(server))
    pending = [other for each in found for other in (*children.get(each, ()), *triggers_of(server, each))]
    pending += _named_objects(objects, " ".join(each.sql for each in found.values()))
    for each in pending:
        if each not in found:
            found[each] = definition_of(server, each)
            pending += _named_objects(objects, found[each].sql)
    return found


def fingerprint(definitions: Mapping[SchemaObject, Definition]) -> str:
    """Hash object definitions. The hash ignores counters, and the underscores that a copy adds to constraint names."""
    texts = (f"{each} {definitions[each].sql}" for each in sorted(definitions))
    return hashlib.sha256(re.sub(r" AUTO_INCREMENT=\d+|(?<=CONSTRAINT `)_+", "", "\n".join(texts)).encode()).hexdigest()
