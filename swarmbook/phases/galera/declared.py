"""Compare the declared databases, users and grants with a server's. No database is ever dropped."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from swarmbook.agent.system_databases import is_user_database
from swarmbook.base.errors import UsageError
from swarmbook.book.book import Book
from swarmbook.components.galera.catalog import MARKER, Account, Catalog
from swarmbook.components.galera.users import Login, password_hash
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check, equal
from swarmbook.params.accounts import ALL_PRIVILEGES, PRIVILEGES, databases_of, parse_grant, password_name, users_of

#: The actions that :func:`plan_declared` plans, in the order in which they are applied.
ACTIONS = (
    Action.CREATE_DATABASE,
    Action.RESET_GRANTS,
    Action.MARK_LOGIN,
    Action.GRANT,
    Action.REVOKE,
    Action.LOCK_LOGIN,
    Action.DROP_USER,
)
#: The accounts that MariaDB and swarmbook's other steps create.
_SYSTEM_ACCOUNTS = re.compile(r"(root|mysql|mariadb\.sys)@localhost|(swarmbook(_\w+)?|standby_\d+)@%")
_MAX_LISTED = 20


@dataclass(frozen=True)
class Declarations:
    """The databases, users and grants that the parameters declare.

    Args:
        logins: The accounts that have a password, by user.
        grants: Their privileges, by user and database.
        application: ``mariadb_user``. Only its privileges on declared databases are managed.
        admin: ``mariadb_admin``.
        standby: The cluster receives its databases and accounts from a source. A local change could stop replication.
    """

    databases: tuple[str, ...] = ()
    logins: Mapping[str, Login] = field(default_factory=dict, repr=False)
    grants: Mapping[str, Mapping[str, frozenset[str]]] = field(default_factory=dict)
    application: str = ""
    admin: str = ""
    standby: bool = False


def read_declarations(book: Book, catalog: Catalog) -> Declarations:
    """Read the declarations, and hash the passwords."""
    params = book.params
    plugin = params.mariadb_password_plugin
    # `standby_of` stays set after a takeover, so it cannot show whether this cluster was promoted. Use the source that
    # the database records instead. A record that names this cluster itself does not count: it came from the source's
    # backup, so this cluster is a newly restored standby.
    promoted = catalog.source not in ("", f"{params.cluster}/{params.mariadb_cluster_name}")
    standby = catalog.following or (bool(params.standby_of) and not promoted)
    logins = {}
    for user, reference in users_of(params).items():
        if standby and user != params.mariadb_user:
            continue
        name = password_name(params, user)
        current_hash = password_hash(plugin, book.cluster.secret(name, reference))
        hashes = frozenset(
            {current_hash, *(password_hash(plugin, earlier) for earlier in book.cluster.previous_secret(name))}
        )
        # Put the current hash last. During a rotation, clients still use the earlier password, and some clients try
        # only the first hash.
        logins[user] = Login(hashes, plugin, schema=None, last_hash=current_hash)

    def stored_name(database: str) -> str:
        return database.lower() if catalog.lowercase else database

    grants: dict[str, dict[str, frozenset[str]]] = {user: {} for user in users_of(params)}
    for user, database, privileges in map(parse_grant, params.mariadb_grants):
        privileges |= grants[user].get(stored_name(database), frozenset())
        grants[user][stored_name(database)] = (
            frozenset({ALL_PRIVILEGES}) if ALL_PRIVILEGES in privileges else privileges
        )
    if params.mariadb_user:
        database = stored_name(params.mariadb_database)
        narrowed = None if params.mariadb_grants else _remaining_privileges(params.mariadb_user, database, catalog)
        grants[params.mariadb_user].setdefault(database, frozenset({ALL_PRIVILEGES}) if narrowed is None else narrowed)
    databases = tuple(dict.fromkeys(map(stored_name, databases_of(params))))
    return Declarations(
        databases=databases,
        logins=logins,
        grants=grants,
        application=params.mariadb_user,
        admin=params.mariadb_admin,
        standby=standby,
    )


def _remaining_privileges(user: str, database: str, catalog: Catalog) -> frozenset[str] | None:
    """Return the application's remaining privileges after a manual REVOKE, or None if nothing was revoked."""
    grants = catalog.grants.get(user, {})
    exists = database in catalog.databases and any((each.user, each.host) == (user, "%") for each in catalog.accounts)
    # If the user has no privileges on this database but all privileges on another, then mariadb_database has changed
    # and nothing was revoked.
    if database not in grants and (not exists or any(each >= PRIVILEGES for each in grants.values())):
        return None
    granted = grants.get(database, frozenset())
    return None if granted >= PRIVILEGES else granted


def plan_declared(declared: Declarations, catalog: Catalog, logins: Mapping[str, Login]) -> list[Change]:
    """Plan all changes except passwords. ``logins`` holds the declared accounts that already exist.

    Raises:
        UsageError: A declared user exists with another password, and swarmbook did not create it.
    """
    if declared.standby:
        return []
    changes = [
        Change("cluster", Action.CREATE_DATABASE, database=name)
        for name in declared.databases
        if name not in catalog.databases
    ]
    managed = {account.user for account in catalog.accounts if account.managed}
    for user in declared.grants:
        user_changes = _plan_grants(user, declared, catalog)
        if user != declared.application and user not in managed:
            if user in logins and not logins[user].hashes & declared.logins[user].hashes:
                raise UsageError(
                    f"the account {user}@% already exists, and swarmbook did not create it; no account was changed",
                    where="mariadb_users",
                    wanted="a new user, or the account's current password and authentication plugin",
                    seen=logins[user].description,
                    next=f"choose another name, or declare the current password as {user}=env:NAME, or drop the "
                    "account; then: swarmbook run PARAMS --from 07",
                )
            user_changes.insert(0, Change("cluster", Action.MARK_LOGIN, user=user))
        changes += user_changes
    # Do not drop an account that is a definer. Its views would break, and every write that fires one of its triggers
    # would fail.
    return changes + [
        Change("cluster", Action.LOCK_LOGIN if account.definer else Action.DROP_USER, user=account.user)
        for account in _undeclared_accounts(declared, catalog)
    ]


def _actual_privileges(
    user: str, declared: Declarations, catalog: Catalog
) -> tuple[dict[str, frozenset[str]], list[str]]:
    """Return a user's privileges on managed databases, and any other kinds of privilege, which must be revoked."""
    grants = dict(catalog.grants.get(user, {}))
    if user == declared.application:
        return {database: grants[database] for database in declared.databases if database in grants}, []
    return grants, sorted(catalog.other_privileges.get(user, ()))


def _plan_grants(user: str, declared: Declarations, catalog: Catalog) -> list[Change]:
    actual, other = _actual_privileges(user, declared, catalog)
    changes = [Change("cluster", Action.RESET_GRANTS, user=user, privileges=other)] if other else []
    actual = {} if other else actual
    for database in sorted({*declared.grants[user], *actual}):
        expected = declared.grants[user].get(database, frozenset())
        current = actual.get(database, frozenset())
        # Accept any superset of PRIVILEGES as ALL PRIVILEGES, because later MariaDB series add privileges.
        if ALL_PRIVILEGES in expected:
            current = expected if current >= PRIVILEGES else frozenset()
        if missing := sorted(expected - current):
            changes.append(Change("cluster", Action.GRANT, user=user, database=database, privileges=missing))
        if surplus := sorted(current - expected):
            changes.append(Change("cluster", Action.REVOKE, user=user, database=database, privileges=surplus))
    return changes


def _undeclared_accounts(declared: Declarations, catalog: Catalog) -> list[Account]:
    """List the accounts that are no longer declared, and still have to be dropped or locked."""
    return [
        account
        for account in catalog.accounts
        if account.managed
        and account.user not in (*declared.grants, declared.admin)
        and not (account.definer and account.locked)
    ]


def sql_for_change(change: Change) -> str:
    """Return the statements for a change that :func:`plan_declared` planned."""
    if change.action is Action.CREATE_DATABASE:
        return f"CREATE DATABASE IF NOT EXISTS `{change.database}`;\n"
    account = f"'{change.user}'@'%'"
    if change.action in (Action.GRANT, Action.REVOKE):
        verb, to = ("GRANT", "TO") if change.action is Action.GRANT else ("REVOKE", "FROM")
        return f"{verb} {', '.join(change.privileges)} ON {_grant_target(change.database)} {to} {account};\n"
    mark = f"GRANT SHOW VIEW ON {_grant_target(MARKER)} TO {account};\n"
    return {
        Action.MARK_LOGIN: mark,
        Action.RESET_GRANTS: f"REVOKE ALL PRIVILEGES, GRANT OPTION FROM {account};\n{mark}",
        Action.LOCK_LOGIN: f"ALTER USER {account} ACCOUNT LOCK;\n",
        Action.DROP_USER: f"DROP USER IF EXISTS {account};\n",
    }[change.action]


def _grant_target(database: str) -> str:
    return "`" + database.replace("_", "\\_") + "`.*"


def declared_checks(declared: Declarations, catalog: Catalog) -> list[Check]:
    """Report drift in everything except passwords, and list the accounts and databases that are not declared."""
    if declared.standby:
        return [Check("cluster", "declared databases, users and grants", "-", "managed by the standby's source", True)]
    rows = [
        equal("cluster", f"database {name}", "exists", "exists" if name in catalog.databases else "missing")
        for name in declared.databases
    ]
    for user, expected in declared.grants.items():
        actual = _describe_grants(*_actual_privileges(user, declared, catalog))
        ok = not _plan_grants(user, declared, catalog)
        rows.append(Check("cluster", f"grants of {user}", _describe_grants(expected), actual, ok))
    if removed := _undeclared_accounts(declared, catalog):
        rows.append(
            equal("cluster", "accounts removed from mariadb_users", "none", _format_list(a.user for a in removed))
        )
    known = {f"{user}@%" for user in (*declared.grants, declared.admin, *(account.user for account in removed))}
    accounts = [
        name + " (locked)" * account.locked
        for account in catalog.accounts
        if (name := f"{account.user}@{account.host}") not in known and not _SYSTEM_ACCOUNTS.fullmatch(name)
    ]
    databases = sorted(filter(is_user_database, catalog.databases - set(declared.databases)))
    for kind, names in (("accounts", accounts), ("databases", databases)):
        if names:
            rows.append(Check("cluster", f"undeclared {kind}, left unchanged", "-", _format_list(names), True))
    return rows


def _describe_grants(grants: Mapping[str, frozenset[str]], other: Sequence[str] = ()) -> str:
    parts = [
        f"{ALL_PRIVILEGES if privileges >= PRIVILEGES else ', '.join(sorted(privileges))} on {database}"
        for database, privileges in sorted(grants.items())
        if privileges
    ]
    return "; ".join([*parts, *other]) or "none"


def _format_list(names: Iterable[str]) -> str:
    items = list(names)
    return ", ".join(items[:_MAX_LISTED]) + (
        f" and {len(items) - _MAX_LISTED} more" if len(items) > _MAX_LISTED else ""
    )
