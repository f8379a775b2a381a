"""List the objects and the foreign keys of a database on a server in a container."""

import json
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Any

from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.statements import quote
from swarmbook.phases.restore.table_copy import Database

#: Each row holds an object's kind, its name, and the table to which it belongs.
_OBJECTS_SQL = """SELECT HEX(JSON_ARRAY(IF(TABLE_TYPE IN ('VIEW', 'SEQUENCE'), TABLE_TYPE, 'TABLE'), TABLE_NAME, TABLE_NAME))
  FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE()//
SELECT HEX(JSON_ARRAY('TRIGGER', TRIGGER_NAME, EVENT_OBJECT_TABLE))
  FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = DATABASE()//
SELECT HEX(JSON_ARRAY(ROUTINE_TYPE, ROUTINE_NAME, '')) FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE()//
SELECT HEX(JSON_ARRAY('EVENT', EVENT_NAME, '')) FROM information_schema.EVENTS WHERE EVENT_SCHEMA = DATABASE()//"""
_KEY_RULES_SQL = """SELECT HEX(JSON_ARRAY(TABLE_NAME, CONSTRAINT_NAME, UPDATE_RULE, DELETE_RULE))
  FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = DATABASE()//"""
_KEY_COLUMNS_SQL = """SELECT HEX(JSON_ARRAY(TABLE_NAME, CONSTRAINT_NAME, REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME,
    COLUMN_NAME, REFERENCED_COLUMN_NAME))
  FROM information_schema.KEY_COLUMN_USAGE WHERE TABLE_SCHEMA = DATABASE() AND REFERENCED_TABLE_NAME IS NOT NULL
  ORDER BY ORDINAL_POSITION//"""


@dataclass(frozen=True)
class ForeignKey:
    """A foreign key. ``columns`` pairs each of its columns with the parent's."""

    database: str
    table: str
    name: str
    parent_database: str
    parent: str
    columns: tuple[tuple[str, str], ...]
    on_update: str
    on_delete: str

    def as_object(self) -> SchemaObject:
        return SchemaObject(self.database, self.name, "FOREIGN KEY")

    def creation_sql(self) -> str:
        """Return the statement that adds the key."""
        own, parents = (", ".join(map(quote, names)) for names in zip(*self.columns, strict=True))
        # RESTRICT is the default. If the statement names it, the server stores NO ACTION instead.
        rules = f" ON UPDATE {self.on_update} ON DELETE {self.on_delete}"
        rules = rules.replace(" ON UPDATE RESTRICT", "").replace(" ON DELETE RESTRICT", "")
        return (
            f"ALTER TABLE {quote(self.database, self.table)} ADD CONSTRAINT {quote(self.name)} FOREIGN KEY ({own}) "
            f"REFERENCES {quote(self.parent_database, self.parent)} ({parents}){rules}//"
        )

    def orphans_sql(self) -> str:
        """Return the query that counts the rows without a parent."""
        is_set = " AND ".join(f"c.{quote(own)} IS NOT NULL" for own, _ in self.columns)
        matches = " AND ".join(f"p.{quote(parent)} = c.{quote(own)}" for own, parent in self.columns)
        return (
            f"SELECT COUNT(*) FROM {quote(self.database, self.table)} c WHERE {is_set} "  # noqa: S608 - quoted names
            f"AND NOT EXISTS (SELECT 1 FROM {quote(self.parent_database, self.parent)} p WHERE {matches})//"
        )


def list_objects(database: Database, table: str = "") -> list[SchemaObject]:
    """List a table and its triggers, or all objects."""
    rows = _rows(database, _OBJECTS_SQL)
    return [SchemaObject(database.name, name, kind) for kind, name, owner in rows if table in ("", owner)]


def equal_objects(source: Database, target: Database, items: Sequence[SchemaObject]) -> list[SchemaObject]:
    """Of objects that both databases have, list those with the same definition and the same rows."""
    pairs = zip(_definitions(source, items), _definitions(target, items), strict=True)
    equal = [item for item, (expected, actual) in zip(items, pairs, strict=True) if expected == actual]
    if tables := [item.name for item in equal if item.kind == "TABLE"]:
        different = {name for name, _ in source.digests(tables).items() ^ target.digests(tables).items()}
        equal = [item for item in equal if item.kind != "TABLE" or item.name not in different]
    return equal


def _definitions(database: Database, items: Sequence[SchemaObject]) -> list[str]:
    return database.query_in_database("".join(map(_definition_sql, items))) if items else []


def _definition_sql(item: SchemaObject) -> str:
    if item.kind == "SEQUENCE":
        return f"SELECT * FROM {item.quoted}//"  # noqa: S608 - a quoted name
    if item.kind == "TRIGGER":
        # SHOW CREATE includes the time of creation, and its text changes when the table is renamed.
        return (
            "SELECT EVENT_OBJECT_TABLE, EVENT_MANIPULATION, ACTION_TIMING, ACTION_STATEMENT, SQL_MODE, DEFINER "  # noqa: S608 - hexadecimal
            "FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = DATABASE() "
            f"AND HEX(TRIGGER_NAME) = '{item.name.encode().hex().upper()}'//"
        )
    return f"SHOW CREATE {item.kind} {item.quoted}//"


def foreign_keys(database: Database, tables: Collection[str]) -> list[ForeignKey]:
    """List the foreign keys of these tables."""
    keys = []
    all_columns = _rows(database, _KEY_COLUMNS_SQL) if tables else []
    if not any(row[0] in tables for row in all_columns):
        return []
    for table, name, on_update, on_delete in _rows(database, _KEY_RULES_SQL):
        if table in tables:
            rows = [row for row in all_columns if row[:2] == [table, name]]
            parent_database, parent = rows[0][2:4]
            columns = tuple((row[4], row[5]) for row in rows)
            keys.append(ForeignKey(database.name, table, name, parent_database, parent, columns, on_update, on_delete))
    return keys


def _rows(database: Database, sql: str) -> list[Any]:
    return [json.loads(bytes.fromhex(row)) for row in database.query_in_database(sql)]
