"""Find the existing objects that the members would refuse to create or to run."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from swarmbook.agent.system_databases import holds_data_sql
from swarmbook.base.codes import Code
from swarmbook.components.galera.members import QueryProbe, query_probe
from swarmbook.model.checks import Check
from swarmbook.ssh.probe import line

_MAX_LISTED = 200
_REPLACED_TABLE = r"\bCREATE\s+OR\s+REPLACE\s+TABLE\b[^;]*\b(SELECT\b|VALUES\s*\()"
_SYSTEM_TABLE_WRITE = (
    r"\b(INSERT|REPLACE|UPDATE|DELETE)\s+((\w+_PRIORITY|DELAYED|QUICK|IGNORE|INTO|(\w+\s+)?FROM)\s+)*`?mysql`?\s*\.\s*"
    r"`?(user|global_priv|db|\w+_priv|roles_mapping|proc|event)\b"
)
_UNLISTED_TABLE = r"\b(CREATE\s+(OR\s+REPLACE\s+)?|ALTER\s+((ONLINE|IGNORE)\s+)*)TABLE\b\s*+(IF\s+(NOT\s+)?EXISTS\b\s*+)?+(?!{listed})"
_OTHER_ENGINE = r"[^;]*\bENGINE\W+(MyISAM|M?Aria|MEMORY|HEAP|CSV|MERGE|MRG_MyISAM|ARCHIVE|BLACKHOLE)\b"
#: The name of the copied table follows.
_COPY_OF = r"[^;\s]+[\s(]+LIKE\s+(\S+\.)?`?\Q"
_PROGRAMS = f"""(SELECT CONCAT(LOWER(kind), ' ', db, '.', name) program, CONCAT(body, CHAR(0 USING utf8mb3), db) body FROM (
    SELECT ROUTINE_TYPE kind, ROUTINE_SCHEMA db, ROUTINE_NAME name, ROUTINE_DEFINITION body FROM information_schema.ROUTINES
    UNION ALL SELECT 'EVENT', EVENT_SCHEMA, EVENT_NAME, EVENT_DEFINITION FROM information_schema.EVENTS
    UNION ALL SELECT 'TRIGGER', TRIGGER_SCHEMA, TRIGGER_NAME, ACTION_STATEMENT FROM information_schema.TRIGGERS
  ) kinds WHERE {holds_data_sql("db")}) programs"""  # noqa: S608 - constants
_PROGRAMS_QUERY = f"""SET @prefers_innodb = NOT EXISTS
  (SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_NAME = 'prefer_innodb' AND PLUGIN_STATUS = 'DISABLED');
SELECT JSON_ARRAY(program) FROM {_PROGRAMS}
  WHERE body RLIKE _utf8mb3 x'{{always}}' OR @prefers_innodb AND body RLIKE _utf8mb3 x'{{engine}}'
UNION SELECT JSON_ARRAY(program) FROM {_PROGRAMS} JOIN information_schema.TABLES
  WHERE @prefers_innodb AND {holds_data_sql("TABLE_SCHEMA")} AND ENGINE <> 'InnoDB' AND body RLIKE _utf8mb3 x'{{copy}}'
    AND body RLIKE CONCAT(_utf8mb3 x'{{copy}}', TABLE_NAME, _utf8mb3 x'{{end}}')
ORDER BY 1"""  # noqa: S608 - constants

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


def _name_pattern(name: str) -> str:
    return rf"(`{re.escape(name)}`|{re.escape(name)}(?![\w$]))"


def _table_pattern(table: str) -> str:
    """Match exactly this ``DATABASE.TABLE``. The query appends a zero byte and the program's database to each body."""
    database, _, name = table.partition(".")
    in_own_database = rf"(?=[^\x00]*\x00{re.escape(database)}\z)"
    return rf"(?-i:({_name_pattern(database)}\.|{in_own_database}){_name_pattern(name)}(?!\.))"


def refused_programs_probe(service: str, unreplicated: Iterable[str]) -> QueryProbe[tuple[str, ...] | None]:
    """Build a probe for the stored programs that contain a refused statement. It returns None if the member is down."""
    unlisted_table = _UNLISTED_TABLE.format(listed="|".join(map(_table_pattern, unreplicated)) or "(?!)")
    patterns = {
        "always": f"(?i){_REPLACED_TABLE}|{_SYSTEM_TABLE_WRITE}",
        "engine": f"(?i){unlisted_table}{_OTHER_ENGINE}",
        "copy": f"(?i){unlisted_table}{_COPY_OF}",
        "end": r"\E(?![\w$])",
    }
    query = _PROGRAMS_QUERY.format_map({name: pattern.encode().hex() for name, pattern in patterns.items()})
    return query_probe(service, query, lambda name: line(str(name)))


def time_columns_probe(service: str) -> QueryProbe[tuple[TimeColumn, ...] | None]:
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


def format_objects(names: Sequence[str], limit: int = _MAX_LISTED) -> str:
    """List the first names, and count the others."""
    others = [f"and {len(names) - limit} others"] if len(names) > limit else []
    return ", ".join([*names[:limit], *others])


def check_none(title: str, names: Sequence[str] | None, code: Code) -> Check:
    """Check that a member has responded, and has named no object."""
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
    return check_none("stored programs with a refused statement", programs, Code.REFUSED_PROGRAM)


def check_time_columns(columns: Iterable[TimeColumn] | None) -> Check:
    """Check that no generated column can differ because of a session's time zone."""
    names = None if columns is None else zoned_columns(columns)
    return check_none("generated columns that depend on the time zone", names, Code.ZONED_COLUMN)
