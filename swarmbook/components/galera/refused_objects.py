"""Find the existing objects that the members would refuse to create or to run."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.agent.drift import HISTORY_PREFIX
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
_TABLE_DDL = r"\b(CREATE\s+(OR\s+REPLACE\s+)?|ALTER\s+)TABLE\b"
_SELECTED_TABLE = r"\bCREATE\s+TABLE\b(?=[^;]*\bSELECT\b)"
#: An upgrade cannot leave these refusals off. The refusals that depend on a table's rows or columns have no pattern.
_ALWAYS_REFUSED = (
    r"\bOPTIMIZE\s+(LOCAL|NO_WRITE_TO_BINLOG)\s+TABLES?\b",
    rf"{_TABLE_DDL}[^;]*\b(DISCARD|IMPORT)\s+TABLESPACE\b",
    r"\b(CREATE\s+(OR\s+REPLACE\s+)?|ALTER\s+)SEQUENCE\b(?![^;]*\bNOCACHE\b)[^;]*\bINCREMENT\b",
    rf"{_TABLE_DDL}[^;]*\bDEFAULT[\s(]+(NEXTVAL\s*\(|NEXT\s+VALUE\s+FOR\b)",
    rf"{_TABLE_DDL}(?=[^;]*\b(WITH|ADD)\s+SYSTEM\s+VERSIONING\b)[^;]*\bON\s+(DELETE|UPDATE)\s+(CASCADE|SET\s+NULL)\b",
    rf"{_TABLE_DDL}[^;]*\b(BY\s+SYSTEM_TIME\b[^;]*\bAUTO|UNSIGNED\s+(GENERATED\s+ALWAYS\s+)?AS\s+ROW)\b",
    rf"{_SELECTED_TABLE}[^;]*\)\s*(STORED|PERSISTENT|VIRTUAL)\b(?=[^;]*\bSELECT\b)",
)
#: The server's own value follows, which a session may assign.
_OWN_PRECISION = r"\bSET\b(?!\W+GLOBAL\b)[^;]*\bdiv_precision_increment\s*:?=\s*+(?=\d)(?!"
#: SHOW CREATE TABLE omits options in these modes. Modes such as ORACLE include NO_TABLE_OPTIONS.
_MODES_THAT_OMIT_OPTIONS = "NO_(KEY|TABLE|FIELD)_OPTIONS|MYSQL(323|40)|ANSI(,|$)"
_PROGRAMS = f"""(SELECT CONCAT(LOWER(kind), ' ', db, '.', name) program, CONCAT(body, CHAR(0 USING utf8mb3), db) body, mode FROM (
    SELECT ROUTINE_TYPE kind, ROUTINE_SCHEMA db, ROUTINE_NAME name, ROUTINE_DEFINITION body, SQL_MODE mode FROM information_schema.ROUTINES
    UNION ALL SELECT 'EVENT', EVENT_SCHEMA, EVENT_NAME, EVENT_DEFINITION, SQL_MODE FROM information_schema.EVENTS
    UNION ALL SELECT 'TRIGGER', TRIGGER_SCHEMA, TRIGGER_NAME, ACTION_STATEMENT, SQL_MODE FROM information_schema.TRIGGERS
  ) kinds WHERE {holds_data_sql("db")}) programs"""  # noqa: S608 - constants
_PROGRAMS_QUERY = f"""SET @prefers_innodb = NOT EXISTS
  (SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_NAME = 'prefer_innodb' AND PLUGIN_STATUS = 'DISABLED');
SELECT JSON_ARRAY(program) FROM {_PROGRAMS}
  WHERE body RLIKE _utf8mb3 x'{{always}}' OR @prefers_innodb AND body RLIKE _utf8mb3 x'{{engine}}'
UNION SELECT JSON_ARRAY(program) FROM {_PROGRAMS} JOIN information_schema.TABLES
  WHERE @prefers_innodb AND {holds_data_sql("TABLE_SCHEMA")} AND ENGINE <> 'InnoDB' AND body RLIKE _utf8mb3 x'{{copy}}'
    AND body RLIKE CONCAT(_utf8mb3 x'{{copy}}', TABLE_NAME, _utf8mb3 x'{{end}}')
ORDER BY 1"""  # noqa: S608 - constants
_STOPPED_PROGRAMS_QUERY = f"""SELECT JSON_ARRAY(program) FROM {_PROGRAMS}
  WHERE body RLIKE _utf8mb3 x'{{always}}'
    OR body RLIKE CONCAT(_utf8mb3 x'{{precision}}', @@GLOBAL.div_precision_increment, '(?![0-9]))')
    OR mode RLIKE '{_MODES_THAT_OMIT_OPTIONS}' AND body RLIKE _utf8mb3 x'{{selected}}'
    OR program RLIKE '^(function|trigger) ' AND body RLIKE '(?i)ROLLBACK TO'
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
    """Build a probe for the stored programs for which an upgrade defers a refusal. It returns None if the member is down."""
    unlisted_table = _UNLISTED_TABLE.format(listed="|".join(map(_table_pattern, unreplicated)) or "(?!)")
    patterns = {
        "always": f"(?i){_REPLACED_TABLE}|{_SYSTEM_TABLE_WRITE}",
        "engine": f"(?i){unlisted_table}{_OTHER_ENGINE}",
        "copy": f"(?i){unlisted_table}{_COPY_OF}",
        "end": r"\E(?![\w$])",
    }
    return _programs_probe(service, _PROGRAMS_QUERY, patterns)


def stopped_programs_probe(service: str) -> QueryProbe[tuple[str, ...] | None]:
    """Build a probe for the stored programs whose refusal cannot be deferred. It returns None if the member is down."""
    patterns = {
        "always": f"(?i){'|'.join(_ALWAYS_REFUSED)}",
        "precision": f"(?i){_OWN_PRECISION}",
        "selected": f"(?i){_SELECTED_TABLE}",
    }
    return _programs_probe(service, _STOPPED_PROGRAMS_QUERY, patterns)


def _programs_probe(service: str, template: str, patterns: Mapping[str, str]) -> QueryProbe[tuple[str, ...] | None]:
    query = template.format_map({name: pattern.encode().hex() for name, pattern in patterns.items()})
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


def check_programs(*answers: Sequence[str] | None) -> Check:
    """Check that no stored program contains a refused statement, given the answers of the probes for programs."""
    programs = None if None in answers else sorted({name for answer in answers for name in answer or ()})
    return check_none("stored programs with a refused statement", programs, Code.REFUSED_PROGRAM)


def history_checks(uncompared: Iterable[str]) -> list[Check]:
    """Return a failed check if the agents' lists of uncompared tables name a history."""
    names = sorted({name.removeprefix(HISTORY_PREFIX) for name in uncompared if name.startswith(HISTORY_PREFIX)})
    return [check_none("versioned tables whose history can differ", names, Code.UNSAFE_HISTORY)] if names else []


def check_time_columns(columns: Iterable[TimeColumn] | None) -> Check:
    """Check that no generated column can differ because of a session's time zone."""
    names = None if columns is None else zoned_columns(columns)
    return check_none("generated columns that depend on the time zone", names, Code.ZONED_COLUMN)
