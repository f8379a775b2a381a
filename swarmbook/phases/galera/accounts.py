"""Create the declared databases, accounts and grants. The servers receive only password hashes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from swarmbook.base.errors import OutOfOrder
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.galera.catalog import catalog_of
from swarmbook.components.galera.declared import (
    ACTIONS,
    Declared,
    declared_by,
    declared_checks,
    plan_declared,
    sql_of,
    users_of,
)
from swarmbook.components.galera.members import service_name
from swarmbook.components.galera.sql import VERIFIER, VERIFY_SCHEMA
from swarmbook.components.galera.users import Login, Logins, applied, logins_of, statements
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.state.pki import KeyUsage, Purpose

#: Of earlier versions: root, over the network.
_GONE = ("root",)
_FILE = "/run/swarmbook-logins.sql"


@dataclass(frozen=True)
class DesiredAccounts:
    """Who is let in.

    Args:
        logins: As they should be, by name.
        admins: The subject that administrators' certificates begin with.
        issued: Name of the administrator's certificate where it is a new one, which is kept here; nothing where it
            stays.
        declared: The databases, users and grants of the parameters.
    """

    logins: Mapping[str, Login] = field(repr=False)
    admins: str
    issued: str = ""
    declared: Declared = field(default_factory=Declared)


class Accounts(Step[Logins, DesiredAccounts]):
    """Set up the database accounts.

    Creates the declared databases, users and grants, sets up the certificates of swarmbook and the administrator, and
    disables network access for root.

    Raises:
        OutOfOrder: No member serves.
        UsageError: A declared user exists, but swarmbook did not create it.
    """

    name = "accounts"
    reads_data = True

    def hosts(self, book: Book) -> int:
        return 1

    def observe(self, book: Book) -> Logins:
        names = [*_names(book.params), *_GONE]
        for node in book.ready(book.params.members()):
            host, service = book.fleet[node], service_name(book.params, node)
            found = host.ask(logins_of(service, names, _admins(book.params)))
            if found is not None and (catalog := host.ask(catalog_of(service, list(users_of(book.params))))):
                return replace(found, node=node, catalog=catalog)
        raise OutOfOrder(
            "the database accounts cannot be read, because no member is serving",
            where=", ".join(book.params.members()),
            wanted="a member that is Synced, in a primary component",
            next="swarmbook run PARAMS --from 07",
        )

    def want(self, book: Book, seen: Logins) -> DesiredAccounts:
        params = book.params
        logins = {VERIFIER: Login(subject="/CN=operator", schema=VERIFY_SCHEMA)}
        declared = declared_by(book, seen.catalog)
        logins |= declared.logins
        issued = ""
        if params.mariadb_admin:
            subject = _admins(params) + params.mariadb_admin
            name = subject.removeprefix("/CN=")
            kept = book.cluster.pki_folder / Purpose.DATABASE.value / f"{name}.pem"
            before = kept.read_bytes() if kept.exists() else b""
            if book.leaf(Purpose.DATABASE, name, [name], KeyUsage.CLIENT).certificate != before:
                issued = name
            logins[params.mariadb_admin] = Login(subject=subject)
        return DesiredAccounts(logins, _admins(params), issued, declared)

    def plan(self, wanted: DesiredAccounts, seen: Logins) -> list[Change]:
        changes = [
            Change("cluster", Action.LOGIN, (name, login.words))
            for name, login in wanted.logins.items()
            if seen.there.get(name) != login
        ]
        if wanted.issued:  # what is generated is kept only where something is to be done
            changes.append(Change("here", Action.ISSUE, (wanted.issued,)))
        changes += plan_declared(wanted.declared, seen.catalog, seen.there)
        return changes + [Change("cluster", Action.REMOVE_LOGIN, (name,)) for name in _lingering(wanted, seen)]

    def apply(self, book: Book, wanted: DesiredAccounts, seen: Logins, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            todo.take(Action.ISSUE)  # it is in the cluster's folder by now
            made = {change.things[0]: wanted.logins[change.things[0]] for change in todo.take(Action.LOGIN)}
            gone = [change.things[0] for change in todo.take(Action.REMOVE_LOGIN)]
            declared = "".join(sql_of(change) for action in ACTIONS for change in todo.take(action))
        if not (made or gone or declared):
            return
        host = book.fleet[seen.node]
        host.put(_FILE, statements(made, gone) + declared, mode=0o600)
        host.run(applied(seen.container, _FILE))

    def verify(self, wanted: DesiredAccounts, seen: Logins) -> list[Check]:
        rows = [*_login_checks(wanted.logins, seen), *declared_checks(wanted.declared, seen.catalog)]
        left = ", ".join(_lingering(wanted, seen))
        return [*rows, equal("cluster", "root and earlier administrators", "no login", left or "no login")]

    def assume(self, ahead: Forecast, params: Params, seen: Logins | None) -> Logins:
        return seen or Logins("", {})


accounts = Accounts()


def drift(book: Book) -> list[Check]:
    """Compare the declared databases, users and grants with the server's, without generating a password."""
    seen = accounts.observe(book)
    with book.cluster.untouched():
        declared = declared_by(book, seen.catalog)
    return [*_login_checks({} if declared.standby else declared.logins, seen), *declared_checks(declared, seen.catalog)]


def _login_checks(logins: Mapping[str, Login], seen: Logins) -> list[Check]:
    rows = []
    for name, login in logins.items():
        there = seen.there.get(name)
        lets_in = there.words if there is not None else "no such login"
        if there is not None and lets_in == login.words and there != login:
            lets_in = "another password"
        rows.append(equal("cluster", f"{name}@'%' is let in by", login.words, lets_in))
    return rows


def _admins(params: Params) -> str:
    """Return what the subjects of administrators' certificates begin with: no member's name has a dot."""
    return f"/CN={params.mariadb_cluster_name}."


def _lingering(wanted: DesiredAccounts, seen: Logins) -> list[str]:
    """List the logins that were ours and are wanted no more: root's, and those of administrators of before."""
    return [
        name
        for name, login in seen.there.items()
        if name not in wanted.logins and (name in _GONE or login.subject.startswith(wanted.admins))
    ]


def _names(params: Params) -> list[str]:
    return list(filter(None, (VERIFIER, *users_of(params), params.mariadb_admin)))
