"""Find views, triggers, routines and events whose definer is missing, or lets an account bypass ``read_only``."""

from collections.abc import Sequence

from swarmbook.agent.system_databases import holds_data_sql
from swarmbook.base.codes import Code
from swarmbook.components.galera.members import QueryProbe, query_probe
from swarmbook.model.checks import Check
from swarmbook.ssh.probe import line

_MAX_LISTED = 10
#: The bits for the EXECUTE and READ ONLY ADMIN privileges in the ``access`` field of mysql.global_priv.
_EXECUTE = 1 << 18
_READ_ONLY_ADMIN = 1 << 33
#: Matches statements that write or that run other statements, but not the functions INSERT(), REPLACE() and TRUNCATE().
_WRITE_STATEMENT_PATTERN = (
    r"\\b((INSERT|REPLACE|TRUNCATE)\\b(?! *[(])|(UPDATE|DELETE|LOAD|CALL|EXECUTE|CREATE|ALTER|DROP|RENAME|GRANT|REVOKE"
    r"|NEXTVAL|SETVAL|NEXT\\s+VALUE)\\b)"
)
#: Triggers and events cannot bypass read_only: a trigger fires only after a permitted write, and events run only on the
#: writer.
_QUERY = f"""SET SESSION sql_mode = '';
WITH RECURSIVE accounts AS (
  SELECT User, Host, BINARY CONCAT(User, '@', Host) account, CAST(JSON_VALUE(Priv, '$.access') AS UNSIGNED) access
  FROM mysql.global_priv
), objects (kind, db, name, definer, as_definer, body) AS (
  SELECT BINARY LOWER(type), BINARY db, BINARY name, BINARY definer, security_type = 'DEFINER', BINARY body_utf8
    FROM mysql.proc WHERE {holds_data_sql("db")}
  UNION ALL SELECT 'view', TABLE_SCHEMA, TABLE_NAME, DEFINER, SECURITY_TYPE = 'DEFINER', VIEW_DEFINITION
    FROM information_schema.VIEWS WHERE {holds_data_sql("TABLE_SCHEMA")}
  UNION ALL SELECT 'trigger', TRIGGER_SCHEMA, TRIGGER_NAME, DEFINER, 1, ''
    FROM information_schema.TRIGGERS WHERE {holds_data_sql("EVENT_OBJECT_SCHEMA")}
  UNION ALL SELECT 'event', db, name, definer, 1, '' FROM mysql.event
), writers AS (
  SELECT kind, db, name, definer, as_definer FROM objects WHERE kind <> 'view' AND body RLIKE '(?i){_WRITE_STATEMENT_PATTERN}'
  UNION SELECT o.kind, o.db, o.name, o.definer, o.as_definer FROM writers w JOIN objects o
    WHERE w.kind <> 'procedure' AND o.body RLIKE CONCAT('(?i)\\\\b\\\\Q', w.name, '\\\\E\\\\b')
), grants (User, Host, pattern) AS (
  SELECT User, Host, Db FROM mysql.db WHERE 'Y' IN (Execute_priv, Select_priv)
  UNION SELECT User, Host, Db FROM mysql.procs_priv UNION SELECT User, Host, Db FROM mysql.tables_priv
  UNION SELECT User, Host, '%' FROM accounts WHERE access & {_EXECUTE}
)
SELECT JSON_ARRAY(problem, CONVERT(CONCAT(kind, ' ', db, '.', name, ' (', definer, ')') USING utf8mb4)) FROM (
  (SELECT 'missing' problem, kind, db, name, definer FROM objects WHERE as_definer
    AND NOT EXISTS (SELECT 1 FROM accounts WHERE account IN (definer, CONCAT(definer, '@'))) LIMIT {_MAX_LISTED + 1})
  UNION ALL (SELECT 'writes', kind, db, name, definer FROM writers JOIN accounts ON account = definer
    WHERE as_definer AND access & {_READ_ONLY_ADMIN} AND EXISTS (SELECT 1 FROM grants JOIN accounts a USING (User, Host)
      WHERE db LIKE BINARY pattern AND NOT a.access & {_READ_ONLY_ADMIN}) LIMIT {_MAX_LISTED + 1})
) found ORDER BY db, name"""  # noqa: S608 - constants


def unsafe_definers_probe(service: str) -> QueryProbe[tuple[tuple[str, str], ...] | None]:
    """Build a probe for unsafe definers, as (problem, object) pairs. It returns None if the member is not serving."""
    return query_probe(service, _QUERY, lambda problem, name: (line(str(problem)), line(str(name))))


def definer_checks(found: Sequence[tuple[str, str]] | None, *, has_read_only_member: bool) -> list[Check]:
    """Check the result of :func:`unsafe_definers_probe`."""

    def check(problem: str, title: str) -> Check:
        if found is None:
            return Check("cluster", title, wanted="none", seen="the member did not answer", ok=False)
        names = [name for each, name in found if each == problem]
        actual = ", ".join(names[:_MAX_LISTED])
        if len(names) > _MAX_LISTED:
            actual += " and more"
        return Check("cluster", title, wanted="none", seen=actual or "none", ok=not names, code=Code.UNSAFE_DEFINER)

    rows = [check("missing", "objects whose definer does not exist")]
    return [*rows, check("writes", "objects that can write on a read-only member")] if has_read_only_member else rows
