"""Find the tables that Galera does not replicate, and those without a primary key."""

from collections.abc import Collection
from dataclasses import dataclass

from swarmbook.agent.system_databases import holds_data_sql
from swarmbook.base.codes import Code
from swarmbook.components.galera.members import QueryProbe, query_probe
from swarmbook.components.galera.refused_objects import format_objects
from swarmbook.model.checks import Check
from swarmbook.ssh.probe import line

#: The name suffixes of the new InnoDB table and of the original table during a conversion. The original table keeps its
#: suffix afterwards.
CONVERTED_SUFFIX = "__swarmbook"
ORIGINAL_SUFFIX = "__unreplicated"
#: Reported as the engine of a table whose conversion has not finished.
CONVERTING = "conversion not finished"
#: Limits the accepted tables that a check names.
_MAX_ACCEPTED = 10
# The rows are grouped instead of joined: information_schema has no indexes, so a join would take quadratic time.
_QUERY = f"""SELECT JSON_ARRAY(db, name, COALESCE(engine, 'broken'), type = 'BASE TABLE' AND NOT has_trigger) FROM (
  SELECT MAX(db) db, MAX(name) name, MAX(engine) engine, MAX(type) type, MAX(has_key) has_key, MAX(has_trigger) has_trigger FROM (
    SELECT TABLE_SCHEMA db, TABLE_NAME name, ENGINE engine, TABLE_TYPE type, 0 has_key, 0 has_trigger FROM information_schema.TABLES
    UNION ALL SELECT TABLE_SCHEMA, TABLE_NAME, NULL, NULL, 1, 0 FROM information_schema.TABLE_CONSTRAINTS WHERE CONSTRAINT_TYPE = 'PRIMARY KEY'
    UNION ALL SELECT TRIGGER_SCHEMA, EVENT_OBJECT_TABLE, NULL, NULL, 0, 1 FROM information_schema.TRIGGERS
  ) facts GROUP BY BINARY facts.db, BINARY facts.name
) t WHERE type NOT IN ('VIEW', 'SEQUENCE') AND {holds_data_sql("db")}
  AND (COALESCE(engine, '') <> 'InnoDB' OR NOT has_key OR name RLIKE '{CONVERTED_SUFFIX}$')
ORDER BY name NOT RLIKE '{CONVERTED_SUFFIX}$', engine <=> 'InnoDB' OR name RLIKE '{ORIGINAL_SUFFIX}$', 1"""  # noqa: S608 - constants


@dataclass(frozen=True)
class Table:
    """A table that is not replicated, or has no primary key.

    Args:
        engine: Its storage engine, or ``CONVERTING``. An InnoDB table is listed because it has no primary key.
        convertible: Whether it has neither triggers nor system versioning.
    """

    database: str
    table: str
    engine: str
    convertible: bool = True

    @property
    def name(self) -> str:
        return f"{self.database}.{self.table}"

    @property
    def problem(self) -> str:
        if self.table.endswith(ORIGINAL_SUFFIX):
            return "original of a converted table"
        return "no primary key" if self.engine == "InnoDB" else self.engine


def unsafe_tables_probe(service: str) -> QueryProbe[tuple[Table, ...] | None]:
    """Build a probe for unreplicated tables and tables without a primary key.

    The probe returns None if the member is down.
    """
    return query_probe(service, _QUERY, _parse_table)


def _parse_table(database: object, table: object, engine: object, plain: object) -> Table:
    schema = line(str(database))
    name = line(str(table))
    if name.endswith(CONVERTED_SUFFIX):
        return Table(schema, name.removesuffix(CONVERTED_SUFFIX), CONVERTING)
    return Table(schema, name, line(str(engine)), bool(plain))


def check_replicated(tables: tuple[Table, ...] | None, accepted: Collection[str], *, one_writer: bool) -> Check:
    """Check that every table is replicated safely.

    Args:
        tables: The result of :func:`unsafe_tables_probe`.
        accepted: The tables in ``mariadb_unreplicated``.
        one_writer: Whether at most one member accepts writes. A table without a primary key then passes with a note.
    """
    expected = "none, or listed in mariadb_unreplicated"
    title = "tables that are not replicated, or lack a primary key"
    if tables is None:
        return Check("cluster", title, wanted=expected, seen="no member responded", ok=False)
    safe: list[str] = []
    bad: list[str] = []
    for table in tables:
        is_safe = table.table.endswith(ORIGINAL_SUFFIX) or (one_writer and table.engine == "InnoDB")
        (safe if is_safe or table.name in accepted else bad).append(f"{table.name} ({table.problem})")
    actual = (format_objects(bad) or "none") + (f"; accepted: {format_objects(safe, _MAX_ACCEPTED)}" if safe else "")
    return Check(
        "cluster",
        title,
        wanted=expected,
        seen=actual,
        ok=not bad,
        code=Code.TABLES_NOT_REPLICATED if bad else Code.CHECK_FAILED,
    )
