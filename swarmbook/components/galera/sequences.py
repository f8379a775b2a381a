"""Find the sequences that can give a value twice after a failover."""

from swarmbook.agent.system_databases import holds_data_sql
from swarmbook.base.codes import Code
from swarmbook.components.galera.digest_sql import QUOTED_TABLE
from swarmbook.components.galera.members import QueryProbe, query_probe
from swarmbook.components.galera.refused_objects import check_none
from swarmbook.model.checks import Check
from swarmbook.ssh.probe import line

_INSERT = r"CONCAT('(?i)INTO[[:space:]]+`?\\Q', TABLE_NAME, '\\E\\b')"
# A sequence stores its options in its only row. The server does not log the values that a default takes if the table has
# a trigger or a child table, or if a trigger or a function inserts the row.
_QUERY = f"""SET SESSION sql_mode = '', group_concat_max_len = 16777216;
SELECT IFNULL(GROUP_CONCAT('SELECT JSON_ARRAY(_utf8mb4 0x', HEX(CONCAT(t.db, '.', t.name)), ') FROM ', {QUOTED_TABLE},
    ' WHERE cache_size > 1' SEPARATOR ' UNION ALL '), 'DO 0') INTO @query
  FROM (SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.TABLES
        WHERE TABLE_TYPE = 'SEQUENCE' AND {holds_data_sql("TABLE_SCHEMA")}) t;
EXECUTE IMMEDIATE @query;
SELECT JSON_ARRAY(CONCAT('the default of ', TABLE_SCHEMA, '.', TABLE_NAME, '.', COLUMN_NAME))
  FROM information_schema.COLUMNS
  WHERE COLUMN_DEFAULT LIKE '%nextval(`%' AND (EXISTS
    (SELECT 1 FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = TABLE_SCHEMA
       AND (EVENT_OBJECT_TABLE = TABLE_NAME OR ACTION_STATEMENT RLIKE {_INSERT}))
    OR EXISTS (SELECT 1 FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = TABLE_SCHEMA
       AND ROUTINE_TYPE = 'FUNCTION' AND ROUTINE_DEFINITION RLIKE {_INSERT})
    OR (TABLE_SCHEMA, TABLE_NAME) IN
      (SELECT UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME FROM information_schema.REFERENTIAL_CONSTRAINTS))"""  # noqa: S608 - constants


def cached_sequences_probe(service: str) -> QueryProbe[tuple[str, ...] | None]:
    """Build a probe for the cached sequences and the unreplicated defaults. It returns None if the member is down."""
    return query_probe(service, _QUERY, lambda name: line(str(name)))


def check_sequences(cached: tuple[str, ...] | None) -> Check:
    """Check that no sequence can repeat a value."""
    return check_none("sequences that could repeat a value", cached, Code.CACHED_SEQUENCE)
