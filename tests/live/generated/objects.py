"""Read every object of a database: tables with their rows and history, views, sequences and stored programs."""

import re

from .contents import Contents, exact_value
from .servers import quote

_TABLES = "SELECT TABLE_NAME, TABLE_TYPE FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s"
#: The server computes a virtual column when it is read.
_COLUMNS = """SELECT COLUMN_NAME, DATA_TYPE FROM information_schema.COLUMNS
WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s AND EXTRA NOT LIKE '%%VIRTUAL%%' ORDER BY ORDINAL_POSITION"""
_PROGRAMS = {
    "database": "SELECT '', DEFAULT_COLLATION_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = %s",
    "view": """SELECT TABLE_NAME, VIEW_DEFINITION, CHECK_OPTION, DEFINER, SECURITY_TYPE, ALGORITHM, COLLATION_CONNECTION
        FROM information_schema.VIEWS WHERE TABLE_SCHEMA = %s""",
    "trigger": """SELECT TRIGGER_NAME, EVENT_OBJECT_TABLE, ACTION_ORDER, ACTION_TIMING, EVENT_MANIPULATION, ACTION_STATEMENT,
        SQL_MODE, DEFINER, COLLATION_CONNECTION, DATABASE_COLLATION FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = %s""",
    "routine": """SELECT name, type, sql_data_access, is_deterministic, security_type, param_list, returns, body, definer,
        sql_mode, comment, collation_connection, db_collation FROM mysql.proc WHERE db = %s""",
    "event": """SELECT name, body, definer, execute_at, interval_value, interval_field, starts, ends, on_completion, sql_mode,
        time_zone, collation_connection, db_collation FROM mysql.event WHERE db = %s""",
}


def read_objects(server, database):
    """Return the contents of each object, by its kind and name."""
    server.rows("SET STATEMENT wsrep_sync_wait = 1 FOR SELECT COUNT(*) FROM mysql.db")
    tables = [(name, kind) for name, kind in server.rows(_TABLES, database) if kind != "VIEW"]
    objects = {f"table {name}": _read_table(server, database, name, kind) for name, kind in tables}
    for kind, query in _PROGRAMS.items():
        for name, *values in server.raw_rows(query, database):
            objects[f"{kind} {name.decode()}"] = Contents([repr(value) for value in values])
    return objects


def _read_table(server, database, name, kind):
    table = f"{quote(database)}.{quote(name)}"
    # The counters of healthy members differ.
    text = server.raw_rows(f"SHOW CREATE {'SEQUENCE' if kind == 'SEQUENCE' else 'TABLE'} {table}")[0][1]
    definition = re.sub(r" AUTO_INCREMENT=\d+", "", text.decode(errors="backslashreplace")).split("\n")
    if kind == "SEQUENCE":
        # Only the writer keeps a value that was rolled back, so the value is compared only for a sequence without such.
        value = server.rows(f"SELECT next_not_cached_value FROM {table}") if name == "committed" else []
        return Contents([*definition, *map(repr, value)])
    columns = dict(server.rows(_COLUMNS, database, name))
    if kind == "SYSTEM VERSIONED":
        columns |= {"row_start": "timestamp", "row_end": "timestamp"}
        table += " FOR SYSTEM_TIME ALL"
    values = ", ".join(exact_value(quote(column), data_type) for column, data_type in columns.items())
    return Contents(definition, list(columns), server.rows(f"SELECT {values} FROM {table}"))
