"""Find the existing objects that the members would refuse to create or to run."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from swarmbook.agent.system_databases import holds_data_sql
from swarmbook.base.codes import Code
from swarmbook.components.galera.members import query_probe
from swarmbook.model.checks import Check
from swarmbook.ssh.probe import Probe, line

_MAX_LISTED = 10
_REPLACED_TABLE = r"\bCREATE\s+OR\s+REPLACE\s+TABLE\b[^;]*\b(SELECT\b|VALUES\s*\()"
_SYSTEM_TABLE_WRITE = (
    r"\b(INSERT\s+(IGNORE\s+)?INTO|REPLACE\s+INTO|UPDATE|DELETE\s+FROM)\s+`?mysql`?\."
    r"`?(user|global_priv|db|\w+_priv|roles_mapping|proc|event)\b"
)
_OTHER_ENGINE = (
    r"\bCREATE\s+(OR\s+REPLACE\s+)?TABLE\s++(IF\s+NOT\s+EXISTS\s++)?+(?!(\S+\.)?`?({listed})\b)"
    r"[^;]*\bENGINE\W+(MyISAM|M?Aria|MEMORY|HEAP|CSV|MERGE|MRG_MyISAM)\b"
)
_PROGRAMS_QUERY = f"""SELECT JSON_ARRAY(CONCAT(LOWER(kind), ' ', db, '.', name)) FROM (
  SELECT ROUTINE_TYPE kind, ROUTINE_SCHEMA db, ROUTINE_NAME name, ROUTINE_DEFINITION body FROM information_schema.ROUTINES
  UNION ALL SELECT 'EVENT', EVENT_SCHEMA, EVENT_NAME, EVENT_DEFINITION FROM information_schema.EVENTS
  UNION ALL SELECT 'TRIGGER', TRIGGER_SCHEMA, TRIGGER_NAME, ACTION_STATEMENT FROM information_schema.TRIGGERS
) programs WHERE {holds_data_sql("db")} AND (body RLIKE _utf8mb3 x'{{always}}' OR body RLIKE _utf8mb3 x'{{engine}}' AND NOT EXISTS
  (SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_NAME = 'prefer_innodb' AND PLUGIN_STATUS = 'DISABLED')) ORDER BY 1"""  # noqa: S608 - constants

# The server describes the period of a system-versioned table as generated columns too.
_IS_GENERATED = "GENERATION_EXPRESSION NOT IN ('ROW START', 'ROW END')"
_IN_TABLES_WHERE = (
    "(TABLE_SCHEMA, TABLE_NAME) IN (SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.COLUMNS WHERE {})"
)
_COLUMNS_QUERY = f"""SELECT JSON_ARRAY(CONCAT(TABLE_SCHEMA, '.', TABLE_NAME), COLUMN_NAME, DATA_TYPE,
    IF({_IS_GENERATED}, GENERATION_EXPRESSION, ''),
    IF(EXTRA LIKE 'STORED%' OR NOT {_IN_TABLES_WHERE.format("COLUMN_KEY = 'PRI'")}, 'replicated', ''))
  FROM information_schema.COLUMNS
  WHERE (DATA_TYPE = 'timestamp' OR {_IS_GENERATED}) AND {holds_data_sql("TABLE_SCHEMA")} AND {_IN_TABLES_WHERE.format(_IS_GENERATED)}
  ORDER BY TABLE_SCHEMA, TABLE_NAME, IS_GENERATED = 'ALWAYS', ORDINAL_POSITION"""  # noqa: S608 - constants
_NAME = "`((?:[^`]|``)+)`"
_SECONDS_OF_COLUMN = re.compile(rf"unix_timestamp\({_NAME}\)")
_COLUMN_USE = re.compile(rf"{_NAME}( is )?")


@dataclass(frozen=True)
class TimeColumn:
    """A TIMESTAMP column or a generated column, in a table that has a generated column.

    Args:
        expression: Empty unless the column is generated.
        affects_appliers: The column is stored, or its table has no primary key by which an applier could find a row.
    """

    table: str
    name: str
    type: str
    expression: str
    affects_appliers: bool


def refused_programs_probe(service: str, unreplicated: Iterable[str]) -> Probe[tuple[str, ...] | None]:
    """Build a probe for the stored programs that contain a refused statement. It returns None if the member is down."""
    listed = "|".join(re.escape(name.partition(".")[2]) for name in unreplicated)
    query = _PROGRAMS_QUERY.format(
        always=f"(?i){_REPLACED_TABLE}|{_SYSTEM_TABLE_WRITE}".encode().hex(),
        engine=f"(?i){_OTHER_ENGINE.format(listed=listed or '(?!)')}".encode().hex(),
    )
    return query_probe(service, query, lambda name: line(str(name)))


def time_columns_probe(service: str) -> Probe[tuple[TimeColumn, ...] | None]:
    """Build a probe for the input of :func:`zoned_columns`. It returns None if the member is down."""
    return query_probe(service, _COLUMNS_QUERY, _parse_column)


def _parse_column(table: object, name: object, type: object, expression: object, replicated: object) -> TimeColumn:
    return TimeColumn(line(str(table)), line(str(name)), line(str(type)), str(expression), bool(replicated))


def _converts_time(expression: str, timestamps: Collection[str], zoned: Collection[str]) -> bool:
    """UNIX_TIMESTAMP converts everything but a TIMESTAMP column, and IS NULL converts nothing."""
    rest = _SECONDS_OF_COLUMN.sub(lambda call: "" if call[1] in timestamps else call[0], expression.lower())
    return "unix_timestamp(" in rest or any(name in zoned and not test for name, test in _COLUMN_USE.findall(rest))


def zoned_columns(columns: Iterable[TimeColumn]) -> list[str]:
    """Name the unsafe columns that depend on the session's time zone. Each column must follow those that it reads."""
    timestamps = defaultdict[str, set[str]](set)
    zoned = defaultdict[str, set[str]](set)
    names = []
    for column in columns:
        name = column.name.lower().replace("`", "``")
        if column.type == "timestamp":
            timestamps[column.table].add(name)
        elif not _converts_time(column.expression, timestamps[column.table], zoned[column.table]):
            continue
        zoned[column.table].add(name)
        if column.expression and column.affects_appliers:
            names.append(f"{column.table}.{column.name}")
    return names


def format_objects(names: Sequence[str]) -> str:
    """List the first names, and count the others."""
    others = [f"and {len(names) - _MAX_LISTED} others"] if len(names) > _MAX_LISTED else []
    return ", ".join([*names[:_MAX_LISTED], *others])


def _check_none(title: str, names: Sequence[str] | None, code: Code) -> Check:
    actual = "no member responded" if names is None else format_objects(names) or "none"
    return Check(
        "cluster",
        title,
        wanted="none",
        seen=actual,
        ok=names is not None and not names,
        code=code if names else Code.CHECK_FAILED,
    )


def check_programs(programs: Sequence[str] | None) -> Check:
    """Check that no stored program contains a refused statement."""
    return _check_none("stored programs with a refused statement", programs, Code.REFUSED_PROGRAM)


def check_time_columns(columns: Iterable[TimeColumn] | None) -> Check:
    """Check that no generated column can differ because of a session's time zone."""
    names = None if columns is None else zoned_columns(columns)
    return _check_none("generated columns that depend on the time zone", names, Code.ZONED_COLUMN)
