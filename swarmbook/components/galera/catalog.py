"""Read a server's databases, accounts and grants."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from swarmbook.components.galera.members import query_probe
from swarmbook.params.kinds import USER_PATTERN
from swarmbook.ssh.probe import Probe, line

#: The name of a nonexistent database. A privilege on it marks an account as created for ``mariadb_users``. Unlike a
#: list in the cluster's folder, this marker stays with the account through restores and replication.
MARKER = "swarmbook_declared"

_REPLICATION_SOURCE_QUERY = "SELECT JSON_ARRAY('following', source, wanted) FROM swarmbook.following WHERE id = 1"
_QUERY = f"""SELECT JSON_ARRAY('lowercase', @@lower_case_table_names = 1);
SELECT JSON_ARRAY('database', SCHEMA_NAME) FROM information_schema.SCHEMATA;
SELECT JSON_ARRAY('account', User, Host, JSON_EXTRACT(Priv, '$.account_locked'),
  EXISTS (SELECT 1 FROM mysql.db d WHERE d.User = p.User AND d.Host = p.Host AND REPLACE(d.Db, CHAR(92), '') = '{MARKER}'))
  FROM mysql.global_priv p WHERE JSON_EXTRACT(Priv, '$.is_role') IS NULL ORDER BY User, Host;
SELECT JSON_ARRAY('definer', DEFINER) FROM information_schema.VIEWS WHERE TABLE_SCHEMA <> 'sys'
  UNION SELECT JSON_ARRAY('definer', DEFINER) FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA <> 'sys';
SELECT JSON_ARRAY('definer', definer) FROM mysql.proc UNION SELECT JSON_ARRAY('definer', definer) FROM mysql.event;
SELECT JSON_ARRAY('grant', SUBSTRING_INDEX(SUBSTRING(GRANTEE, 2), '''', 1), TABLE_SCHEMA, GROUP_CONCAT(PRIVILEGE_TYPE))
  FROM information_schema.SCHEMA_PRIVILEGES WHERE GRANTEE IN ({{grantees}}) GROUP BY BINARY GRANTEE, BINARY TABLE_SCHEMA;
SELECT JSON_ARRAY('other', User, what) FROM (
  SELECT User, Host, 'global privileges' what FROM mysql.global_priv WHERE JSON_VALUE(Priv, '$.access') <> '0'
  UNION SELECT User, Host, 'GRANT OPTION' FROM mysql.db WHERE Grant_priv = 'Y'
  UNION SELECT User, Host, 'table privileges' FROM mysql.tables_priv
  UNION SELECT User, Host, 'routine privileges' FROM mysql.procs_priv
  UNION SELECT User, Host, 'roles' FROM mysql.roles_mapping
) o WHERE Host = '%' AND User IN ({{users}});
SET @q = IF(EXISTS (SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'swarmbook' AND TABLE_NAME = 'following'),
  "{_REPLICATION_SOURCE_QUERY}", 'DO 0');
EXECUTE IMMEDIATE @q"""  # noqa: S608 - constants

#: Matches a grant's database name only if it has no wildcards. GRANT treats ``%`` and an unescaped ``_`` as wildcards.
_LITERAL_DATABASE_NAME = re.compile(r"([A-Za-z0-9. \u00a1-\uffff-]|\\_)+")
_USER = re.compile(USER_PATTERN)
_PRIVILEGE = re.compile("[A-Z]+( [A-Z]+)*")


@dataclass(frozen=True)
class Account:
    """An account on the server.

    Args:
        managed: It was created for ``mariadb_users``.
        definer: A view, trigger, routine or event runs with its privileges.
    """

    user: str
    host: str = "%"
    managed: bool = False
    locked: bool = False
    definer: bool = False


@dataclass(frozen=True)
class Catalog:
    """A server's databases, accounts and grants.

    Args:
        grants: The privileges of the requested users, by user and database.
        other_privileges: The other kinds of privileges that these users have, such as ``roles``.
        lowercase: The server stores database names in lowercase.
        source: The cluster that this cluster replicates from, or did until a takeover.
        following: Whether this cluster still replicates from it.
    """

    databases: frozenset[str] = frozenset()
    accounts: tuple[Account, ...] = ()
    grants: Mapping[str, Mapping[str, frozenset[str]]] = field(default_factory=dict)
    other_privileges: Mapping[str, frozenset[str]] = field(default_factory=dict)
    lowercase: bool = False
    source: str = ""
    following: bool = False


def catalog_probe(service: str, users: Sequence[str]) -> Probe[Catalog | None]:
    """Build a probe for a member's catalog, with the grants of ``users``.

    The probe returns None if the member is down.
    """
    query = _QUERY.format(
        users=", ".join(f"'{user}'" for user in users) or "NULL",
        grantees=", ".join(f"'''{user}''@''%'''" for user in users) or "NULL",
    )
    rows = query_probe(service, f"SET SESSION sql_mode = ''; {query}", lambda *row: row)
    return Probe(rows.script, lambda facts: None if (parsed := rows.read(facts)) is None else _parse_catalog(parsed))


def _parse_catalog(rows: Iterable[Sequence[Any]]) -> Catalog:
    """Parse the rows, and validate the names that will later be inserted into SQL statements."""
    kinds: dict[str, list[Sequence[Any]]] = {}
    for kind, *row in rows:
        kinds.setdefault(kind, []).append(row)
    definers = {name for (name,) in kinds.get("definer", ())}
    accounts = []
    for user, host, locked, marked in kinds["account"]:
        managed = _parse_bool(marked) and host == "%" and bool(_USER.fullmatch(user))
        accounts.append(
            Account(
                user=line(user),
                host=line(host),
                managed=managed,
                locked=_parse_bool(locked),
                definer=f"{user}@{host}" in definers,
            )
        )
    grants: dict[str, dict[str, frozenset[str]]] = {}
    other: dict[str, frozenset[str]] = {}
    others = list(kinds.get("other", ()))
    for user, pattern, listed in kinds.get("grant", ()):
        privileges = frozenset(listed.split(",")) - {"USAGE"}
        if not all(map(_PRIVILEGE.fullmatch, privileges)):
            raise ValueError(f"invalid privileges: {listed[:80]!r}")
        if not _LITERAL_DATABASE_NAME.fullmatch(pattern):
            others.append((user, f"privileges on the pattern {pattern}"))
        elif (database := pattern.replace("\\", "")) != MARKER:
            grants.setdefault(line(user), {})[database] = privileges
    for user, description in others:
        other[line(user)] = other.get(line(user), frozenset()) | {line(description)}
    ((lowercase,),) = kinds["lowercase"]
    ((source, following),) = kinds.get("following", [("", 0)])
    databases = frozenset(line(name) for (name,) in kinds["database"])
    return Catalog(
        databases=databases,
        accounts=tuple(accounts),
        grants=grants,
        other_privileges=other,
        lowercase=_parse_bool(lowercase),
        source=line(source),
        following=_parse_bool(following),
    )


def _parse_bool(value: object) -> bool:
    """Parse an SQL boolean. Depending on the query plan, JSON_ARRAY writes it as a boolean, a number or a string."""
    return str(value).lower() in ("1", "true")
