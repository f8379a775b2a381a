"""Refuse a script whose foreign key would only take effect because its table becomes InnoDB. No I/O."""

import re
from dataclasses import dataclass, field

from swarmbook.components.sql.rewrite import CONVERTED_ENGINE, names_converted_engine
from swarmbook.components.sql.splitting import UnclearScript
from swarmbook.components.sql.statements import (
    IF_EXISTS,
    STRING,
    TABLE,
    Statement,
    assignments,
    database_and_table,
    substitute,
)
from swarmbook.components.sql.table_change import table_change

_CREATE_TABLE = rf"CREATE (?:OR REPLACE )?TABLE {IF_EXISTS}(?P<table>{TABLE})(?:[\s(]*LIKE (?P<model>{TABLE}))?"
_RENAMED = re.compile(rf"({TABLE})\s*\bTO\b\s*({TABLE})", re.I)
_CHILD = re.compile(rf"\bTABLE\b\s*(?:IF\s+(?:NOT\s+)?EXISTS\b\s*)?({TABLE})([^;]*)", re.I)
_PARENT = re.compile(rf"\bREFERENCES\b\s*({TABLE})", re.I)
_NAMES_INNODB = r"\bENGINE\W+InnoDB\b"
_REMEDY = "remove the foreign key; or, to enforce it, give both tables ENGINE=InnoDB"


def _full_name(table: str, database: str) -> str:
    return ".".join(database_and_table(table, database)).lower()


@dataclass
class IgnoredKeys:
    """Follows a script's engines and foreign keys. Only a key between two InnoDB tables works on a standalone server."""

    #: The tables that would have another engine on a standalone server.
    _converted: set[str] = field(default_factory=set)
    #: The tables at either end of a foreign key.
    _linked: set[str] = field(default_factory=set)
    _has_other_default: bool = False

    def follow(self, statement: Statement, database: str) -> None:
        """Note the next statement, and its default database.

        Raises:
            UnclearScript: InnoDB would enforce a key that a standalone server ignores.
        """
        if statement.changes_rows:
            return
        self._follow_engines(statement, database)
        self._follow_keys(statement, database)
        if tables := self._converted & self._linked:
            problem = (
                f"would make {min(tables)} an InnoDB table, which enforces a foreign key that its own engine ignores"
            )
            raise UnclearScript(statement.line, problem, _REMEDY)

    def _follow_engines(self, statement: Statement, database: str) -> None:
        if created := statement.match(_CREATE_TABLE):
            is_converted = self._has_other_default
            if created["model"]:
                is_converted = _full_name(created["model"], database) in self._converted
            self._set_engine(_full_name(created["table"], database), statement, is_converted=is_converted)
        elif change := table_change(statement, database):
            is_converted = str(change.table).lower() in self._converted
            self._set_engine(str(change.resulting_table(database)).lower(), statement, is_converted=is_converted)
        elif statement.match("RENAME TABLE"):
            for old, new in _RENAMED.findall(statement.code):
                is_converted = _full_name(old, database) in self._converted
                self._set_engine(_full_name(new, database), statement, is_converted=is_converted)
        elif statement.match(r"SET\b"):
            for variable, text in assignments(statement):
                if variable in ("default_storage_engine", "storage_engine"):
                    self._has_other_default = bool(re.search(rf"=\W*{CONVERTED_ENGINE}\b", text, re.I))

    def _set_engine(self, table: str, statement: Statement, *, is_converted: bool) -> None:
        """Record a table's engine. ``is_converted`` applies unless the statement names an engine."""
        if names_converted_engine(statement) or (is_converted and not re.search(_NAMES_INNODB, statement.code, re.I)):
            self._converted.add(table)
        else:
            self._converted.discard(table)

    def _follow_keys(self, statement: Statement, database: str) -> None:
        code = statement.code
        # In any other statement, a string can be dynamic SQL.
        if statement.match(r"(CREATE|ALTER) (\w+ )*?TABLE\b") and not statement.stored_object:
            code = substitute(STRING, "''", code) if statement.has_word("REFERENCES") else ""
        for child, clauses in _CHILD.findall(code):
            child_database, _ = database_and_table(child, database)
            for parent in _PARENT.findall(clauses):
                self._linked |= {_full_name(child, database), _full_name(parent, child_database)}
