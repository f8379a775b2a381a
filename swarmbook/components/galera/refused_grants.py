"""Find the accounts and stored programs whose GRANT statements a standalone server accepts, but the members refuse."""

from collections.abc import Sequence

from swarmbook.base.codes import Code
from swarmbook.components.galera.members import QueryProbe, query_probe
from swarmbook.components.galera.refused_objects import check_none, format_objects
from swarmbook.model.checks import Check
from swarmbook.ssh.probe import line

#: The bits of SELECT, INSERT, UPDATE, REFERENCES, CREATE USER and SET USER in mysql.global_priv, as in grant_refusals.h.
_GRANTOR = 1 << 0 | 1 << 1 | 1 << 2 | 1 << 11 | 1 << 25 | 1 << 30
_GRANT_OPTION = 1 << 10
_GRANT_STATEMENT = rb"(?i)\bGRANT\s[^;]*\bTO\b"
# A session can get the global privileges from a role, but a stored program has only those of its definer. A trigger or a
# function cannot send GRANT.
_QUERY = f"""WITH RECURSIVE accounts AS (
  SELECT User, Host, CAST(IFNULL(JSON_VALUE(Priv, '$.access'), 0) AS UNSIGNED) access FROM mysql.global_priv
), options AS (
  SELECT User, Host FROM accounts WHERE access & {_GRANT_OPTION}
  UNION SELECT User, Host FROM mysql.db WHERE Grant_priv = 'Y'
  UNION SELECT User, Host FROM mysql.tables_priv WHERE FIND_IN_SET('Grant', Table_priv)
  UNION SELECT User, Host FROM mysql.procs_priv WHERE FIND_IN_SET('Grant', Proc_priv)
  UNION SELECT User, Host FROM mysql.roles_mapping WHERE Admin_option = 'Y'
), limited AS (
  SELECT User, Host, access FROM accounts JOIN options USING (User, Host) WHERE ~access & {_GRANTOR}
), held AS (
  SELECT User, Host, Role FROM mysql.roles_mapping
  UNION SELECT held.User, held.Host, m.Role FROM held JOIN mysql.roles_mapping m ON m.User = held.Role AND m.Host = ''
), programs AS (
  SELECT LOWER(type) kind, db, name, definer, body FROM mysql.proc WHERE security_type = 'DEFINER'
  UNION ALL SELECT 'event', db, name, definer, body FROM mysql.event
)
SELECT JSON_ARRAY(IF(l.Host = '', CONCAT('role ', l.User), CONCAT('account ', l.User, '@', l.Host)))
  FROM limited l LEFT JOIN held USING (User, Host) LEFT JOIN accounts r ON r.User = held.Role AND r.Host = ''
  GROUP BY l.User, l.Host HAVING ~BIT_OR(l.access | IFNULL(r.access, 0)) & {_GRANTOR}
UNION SELECT JSON_ARRAY(CONCAT(kind, ' ', db, '.', name) COLLATE utf8mb3_bin) FROM programs JOIN limited
  WHERE definer IN (CONCAT(User, '@', Host), CONCAT(User, Host)) AND body RLIKE x'{_GRANT_STATEMENT.hex()}'
ORDER BY 1"""  # noqa: S608 - constants


def refused_grantors_probe(service: str) -> QueryProbe[tuple[str, ...] | None]:
    """Build a probe for the accounts, roles and programs that cannot send GRANT. It returns None if the member is down."""
    return query_probe(service, _QUERY, lambda name: line(str(name)))


def grantor_checks(grantors: Sequence[str] | None) -> list[Check]:
    """Check that no stored program sends a refused GRANT, and note the accounts that cannot use their option.

    Many accounts have GRANT OPTION and never use it, so it must not fail a run or a restore.
    """
    accounts = [name for name in grantors or () if name.startswith(("account ", "role "))]
    programs = None if grantors is None else [name for name in grantors if name not in accounts]
    checks = [check_none("stored programs whose GRANT is refused", programs, Code.REFUSED_GRANT)]
    if accounts:
        note = f"{format_objects(accounts)}; see swarmbook explain {Code.REFUSED_GRANT}"
        checks.append(Check("cluster", "accounts whose GRANT is refused", wanted="-", seen=note, ok=True))
    return checks
