"""SQL for the digests of tables. Every comparison of rows by their hashes uses this module."""

from collections.abc import Iterable

# Fixed session settings, so that the digests do not depend on mariadb_settings. The lock timeout is short, because the
# caller retries.
SESSION_SETTINGS = (
    "SET SESSION sql_mode = '', time_zone = '+00:00', max_statement_time = 0, sql_big_selects = 1, group_concat_max_len = 1048576, "
    "sql_select_limit = 18446744073709551615, lock_wait_timeout = 10, wsrep_sync_wait = 0, completion_type = 'NO_CHAIN'"
)

# The number of DDL statements that the server has started, both replicated and local.
DDL_COUNT = """(SELECT CAST(SUM(VARIABLE_VALUE) AS UNSIGNED) FROM information_schema.GLOBAL_STATUS
  WHERE VARIABLE_NAME REGEXP '^COM_(CREATE|ALTER|DROP|RENAME|TRUNCATE|OPTIMIZE|REPAIR)' AND VARIABLE_NAME NOT LIKE '%TEMPORARY%')"""
# Waits until the member has applied all earlier commits.
SYNC_WAIT = """SET SESSION wsrep_sync_wait = 1//
SELECT COUNT(*) INTO @synced FROM mysql.wsrep_cluster//
SET SESSION wsrep_sync_wait = 0//
"""

#: The hash of one value. CONCAT would return NULL for a row with any NULL.
_VALUE_HASH = "IFNULL(MD5({0}), '-')"
#: A 64-bit hash. The sum of these hashes does not depend on the order of the rows.
HASH_64 = "CAST(CONV(LEFT(MD5({0}), 16), 16, 10) AS UNSIGNED)"
QUOTED_IDENTIFIER = "CONCAT('`', REPLACE({0}, '`', '``'), '`')"
QUOTED_TABLE = f"CONCAT({QUOTED_IDENTIFIER.format('t.db')}, '.', {QUOTED_IDENTIFIER.format('t.name')})"

#: The SQL strings that precede and follow a value in its hash.
_BEFORE_VALUE, _AFTER_VALUE = _VALUE_HASH.replace("'", "''").split("{0}")

#: The condition for the columns whose values a table stores, except for the period of a system-versioned table.
IS_STORED_COLUMN = (
    "(IS_GENERATED = 'NEVER' OR EXTRA LIKE 'STORED%' AND GENERATION_EXPRESSION NOT IN ('ROW START', 'ROW END'))"
)
#: Sets @digest to an SQL expression that counts and hashes the rows of the table named by t.db and t.name. FLOAT values
#: are converted to DOUBLE, because a FLOAT prints only six digits.
ROWS_DIGEST = f"""SELECT GROUP_CONCAT('{_BEFORE_VALUE}', {QUOTED_IDENTIFIER.format("COLUMN_NAME")}, IF(DATA_TYPE = 'float', ' + 0e0', ''), '{_AFTER_VALUE}'
                        ORDER BY ORDINAL_POSITION) INTO @columns
      FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = t.db AND TABLE_NAME = t.name AND {IS_STORED_COLUMN};
    SET @digest = CONCAT('CONCAT(COUNT(*), '':'', IFNULL(SUM({HASH_64.format("CONCAT(', IFNULL(@columns, 0), ')")}), 0))')"""  # noqa: S608 - constants


def row_hash(values: Iterable[str]) -> str:
    """Build the hash that ``ROWS_DIGEST`` computes for a row that consists of these SQL expressions."""
    row = ", ".join(map(_VALUE_HASH.format, values))
    return HASH_64.format(f"CONCAT({row})")


def sum_of_row_hashes(values: Iterable[str]) -> str:
    """Build the sum that ``ROWS_DIGEST`` computes, for rows that consist of these SQL expressions."""
    return f"SUM({row_hash(values)})"
