"""Create the declared databases, accounts and grants. The servers receive only password hashes."""

import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from swarmbook.agent.system_databases import VERIFY_SCHEMA
from swarmbook.base.errors import OutOfOrder
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.current_secrets import record_installed_secrets
from swarmbook.components.galera.catalog import catalog_probe
from swarmbook.components.galera.members import client_command, find_container, service_name
from swarmbook.components.galera.root_session import run_as_root
from swarmbook.components.galera.sql import VERIFIER
from swarmbook.components.galera.users import Login, Logins, account_statements, logins_probe
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.phases import PhaseId
from swarmbook.model.transcript import emphasized, folded
from swarmbook.params import Params
from swarmbook.params.accounts import users_of
from swarmbook.phases.galera.declared import (
    ACTIONS,
    Declarations,
    declared_checks,
    plan_declared,
    read_declarations,
    sql_for_change,
)
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.state.pki import KeyUsage, Purpose

#: Network accounts that earlier versions created, and that are now removed.
_RETIRED_ACCOUNTS = ("root",)
#: The changes that reduce a user's access. The user's sessions are killed afterwards, because an open session would
#: keep its old access.
_ACCESS_REDUCING_ACTIONS = (
    Action.REMOVE_LOGIN,
    Action.RESET_GRANTS,
    Action.REVOKE,
    Action.LOCK_LOGIN,
    Action.DROP_USER,
)


@dataclass(frozen=True)
class DesiredAccounts:
    """The accounts that should exist, and the databases, users and grants that the parameters declare.

    ``new_admin_certificate`` names the administrator's certificate if it was just issued, and is otherwise empty.
    """

    logins: Mapping[str, Login] = field(repr=False)
    admin_subject_prefix: str
    new_admin_certificate: str = ""
    declared: Declarations = field(default_factory=Declarations)


class SetUpAccounts(Step[Logins, DesiredAccounts]):
    """Set up the database accounts.

    Creates the declared databases, users and grants, sets up the certificates of swarmbook and the administrator, and
    disables network access for root.

    Raises:
        OutOfOrder: No member serves.
        UsageError: A declared user exists, but swarmbook did not create it.
    """

    name = "accounts"
    reads_data = True
    _installs_secrets = PhaseId.GALERA

    def hosts(self, book: Book) -> int:
        return 1

    def observe(self, book: Book) -> Logins:
        names = [*_account_names(book.params), *_RETIRED_ACCOUNTS]
        for node in book.ready(book.params.members()):
            host = book.fleet[node]
            service = service_name(book.params, node)
            logins = host.ask(logins_probe(service, names, _admin_subject_prefix(book.params)))
            if logins is not None and (catalog := host.ask(catalog_probe(service, list(users_of(book.params))))):
                return replace(logins, node=node, catalog=catalog)
        raise OutOfOrder(
            "the database accounts cannot be read, because no member is serving",
            where=", ".join(book.params.members()),
            wanted="a member that is Synced, in a primary component",
            next="swarmbook run PARAMS --from 07",
        )

    def want(self, book: Book, seen: Logins) -> DesiredAccounts:
        params = book.params
        logins = {VERIFIER: Login(subject="/CN=operator", schema=VERIFY_SCHEMA)}
        declared = read_declarations(book, seen.catalog)
        logins |= declared.logins
        # A standby's source may be between the two stages of a rotation. Its old password must keep working here.
        if declared.standby and params.mariadb_password != "generate":  # noqa: S105 - a reference
            for user, login in declared.logins.items():
                if user in seen.by_name and login.hashes < seen.by_name[user].hashes:
                    logins[user] = replace(login, hashes=seen.by_name[user].hashes)
        issued = ""
        if params.mariadb_admin:
            subject = _admin_subject_prefix(params) + params.mariadb_admin
            name = subject.removeprefix("/CN=")
            certificate_file = book.cluster.pki_folder / Purpose.DATABASE.value / f"{name}.pem"
            previous = certificate_file.read_bytes() if certificate_file.exists() else b""
            if book.leaf(Purpose.DATABASE, name, [name], KeyUsage.CLIENT).certificate != previous:
                issued = name
            logins[params.mariadb_admin] = Login(subject=subject)
        return DesiredAccounts(logins, _admin_subject_prefix(params), issued, declared)

    def plan(self, wanted: DesiredAccounts, seen: Logins) -> list[Change]:
        locked = {name for name, login in seen.by_name.items() if login.locked}
        changes = [
            Change(
                "cluster",
                Action.LOGIN,
                user=name,
                method=login.description,
                because="unlocks the account" * (name in locked),
            )
            for name, login in wanted.logins.items()
            if seen.by_name.get(name) != login
        ]
        # Plan a change for the new certificate, because generated files are saved only if the plan has a change.
        if wanted.new_admin_certificate:
            changes.append(Change("here", Action.ISSUE, name=wanted.new_admin_certificate))
        changes += plan_declared(wanted.declared, seen.catalog, seen.by_name)
        return changes + [
            Change("cluster", Action.REMOVE_LOGIN, user=name) for name in _obsolete_accounts(wanted, seen)
        ]

    def apply(self, book: Book, wanted: DesiredAccounts, seen: Logins, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            # Nothing remains to do for this change, because the certificate is already saved in the cluster's folder.
            todo.take(Action.ISSUE)
            to_set = {change.user: wanted.logins[change.user] for change in todo.take(Action.LOGIN)}
            to_drop = [change.user for change in todo.take(Action.REMOVE_LOGIN)]
            declared = "".join(sql_for_change(change) for action in ACTIONS for change in todo.take(action))
        if not (to_set or to_drop or declared):
            return
        statements = account_statements(to_set, to_drop) + declared
        run_as_root(book.fleet[seen.node], seen.container, statements, style=partial(_style_of, logins=to_set))
        if users := sorted({change.user for change in changes if change.action in _ACCESS_REDUCING_ACTIONS}):
            _kill_sessions(book, users)

    def verify(self, wanted: DesiredAccounts, seen: Logins) -> list[Check]:
        rows = [*_login_checks(wanted.logins, seen), *declared_checks(wanted.declared, seen.catalog)]
        obsolete = ", ".join(_obsolete_accounts(wanted, seen))
        return [
            *rows,
            equal("cluster", "remote login for root and former administrators", "no login", obsolete or "no login"),
        ]

    def _conclude(self, book: Book) -> None:
        record_installed_secrets(book, PhaseId.GALERA)

    def assume(self, ahead: Forecast, params: Params, seen: Logins | None) -> Logins:
        return seen or Logins("", {})


accounts = SetUpAccounts()


def _style_of(statement: str, logins: Mapping[str, Login]) -> contextlib.AbstractContextManager[None]:
    # The record masks a certificate's subject, so the statements of such an account could not be typed.
    if any(login.subject and f"'{name}'@'%'" in statement for name, login in logins.items()):
        return folded()
    return emphasized() if statement.startswith("CREATE USER") else contextlib.nullcontext()


def _kill_sessions(book: Book, users: Sequence[str]) -> None:
    """Kill the users' sessions on every member, after that member has applied the changes to their accounts."""
    # Skip root. Only root@'%' is removed, and swarmbook still uses the sessions of the local root account.
    kills = "".join(f"KILL USER '{user}';" for user in users if user != "root")
    sql = f"SET SESSION wsrep_sync_wait = 1; SELECT COUNT(*) FROM mysql.wsrep_cluster; {kills}"  # noqa: S608 - validated

    def kill_on_member(host: Host) -> None:
        # A member that is not Synced may reject the wsrep_sync_wait query. --force kills its sessions anyway.
        script = sh(
            '@!{container_lookup}; [ -z "$c" ] || echo @{sql} | @!{client}',
            client=client_command("--force", exec_options=["-i"]),
            container_lookup=find_container(service_name(book.params, host.name)),
            sql=sql,
        )
        host.run(script, check=False)

    book.fleet.each(kill_on_member, book.ready(book.params.members()))


def account_drift_checks(book: Book) -> list[Check]:
    """Compare the declared databases, users and grants with the server's, without generating a password."""
    seen = accounts.observe(book)
    with book.cluster.read_only():
        declared = read_declarations(book, seen.catalog)
    return [*_login_checks({} if declared.standby else declared.logins, seen), *declared_checks(declared, seen.catalog)]


def _login_checks(logins: Mapping[str, Login], seen: Logins) -> list[Check]:
    rows = []
    for name, login in logins.items():
        actual = seen.by_name.get(name)
        method = actual.description if actual is not None else "account missing"
        if actual is not None and method == login.description and actual != login:
            method = "different password"
        rows.append(equal("cluster", f"authentication of {name}@'%'", login.description, method))
    return rows


def _admin_subject_prefix(params: Params) -> str:
    """Return the prefix of administrators' certificate subjects.

    The prefix contains a dot, so it never matches a member's name.
    """
    return f"/CN={params.mariadb_cluster_name}."


def _obsolete_accounts(wanted: DesiredAccounts, seen: Logins) -> list[str]:
    """List the accounts that swarmbook created and no longer needs: root's, and former administrators'."""
    return [
        name
        for name, login in seen.by_name.items()
        if name not in wanted.logins
        and (name in _RETIRED_ACCOUNTS or login.subject.startswith(wanted.admin_subject_prefix))
    ]


def _account_names(params: Params) -> list[str]:
    return list(filter(None, (VERIFIER, *users_of(params), params.mariadb_admin)))
