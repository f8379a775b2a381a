"""Create the monitoring account and Consul token, with minimal privileges."""

import hashlib
import json
import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from swarmbook.base.errors import OutOfOrder, WorldError
from swarmbook.base.secrets import Secret, register
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.consul.api import api
from swarmbook.components.consul.tokens import (
    Token,
    delete_replaced_tokens,
    has_replaced_token,
    list_tokens,
    write_token,
)
from swarmbook.components.galera.members import (
    find_container,
    select_command,
    service_name,
)
from swarmbook.components.galera.root_session import run_as_root
from swarmbook.components.preconditions import require_consul
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.monitoring.services import LOGIN, consul_tokens, password_of
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, container_id

#: The format of a stored password hash. An account with any other value has no usable password.
_PASSWORD_HASH = re.compile(r"\*[0-9A-F]{40}")
_AUTHENTICATION_LABEL = "password over TLS, read access to status and variables"


@dataclass(frozen=True)
class AccountState:
    """The monitoring account, as the member in ``container`` on ``node`` reports it.

    ``hash`` is the password hash. It is empty if the account is missing, locked, or does not require TLS.
    """

    container: str
    hash: str = field(default="", repr=False)
    node: str = ""


@dataclass(frozen=True)
class AccessState:
    """The monitoring account, and the fingerprints of the existing Consul tokens."""

    account: AccountState
    token_fingerprints: frozenset[str] = frozenset()


@dataclass(frozen=True)
class DesiredAccess:
    """The desired password hash and Consul tokens."""

    password_hash: str = field(repr=False)
    tokens: Sequence[Token]


_ACCOUNT_SCRIPT = """@!{container_lookup}
[ -n "$c" ] || exit 0
echo "$c" | as container
@!{select} 2>/dev/null | as login"""
_ACCOUNT_QUERY = (
    f"SELECT JSON_COMPACT(Priv) FROM mysql.global_priv WHERE Host = '%' AND User = '{LOGIN}'; "  # noqa: S608
    "SELECT 'whole'"
)


def account_probe(service: str) -> Probe[AccountState | None]:
    """Build a probe for the account on the member of a service. The probe returns None if the member is not serving."""
    return Probe(
        sh(_ACCOUNT_SCRIPT, container_lookup=find_container(service), select=select_command(_ACCOUNT_QUERY, "--raw")),
        parse_account,
    )


def parse_account(facts: Facts) -> AccountState | None:
    """Parse the output of :func:`account_probe`, or raise ValueError if it is malformed."""
    rows = [each for each in facts.get("login", ()) if each]
    if rows[-1:] != ["whole"]:
        return None
    found = ""
    for row in rows[:-1]:
        priv = json.loads(row)
        if int(priv.get("ssl_type", 0)) > 0 and priv.get("account_locked") is not True:
            stored = str(priv.get("authentication_string", ""))
            if _PASSWORD_HASH.fullmatch(stored):
                register(stored)
                found = stored
    return AccountState(container_id("".join(facts["container"])), found)


def hash_password(password: Secret) -> str:
    """Return the password hash that the server stores: SHA-1, applied twice.

    See https://mariadb.com/kb/en/authentication-plugin-mysql_native_password/. The exporter's driver supports this
    plugin. The weak hash is acceptable, because the password is random and is sent only over TLS.
    """
    digest = hashlib.sha1(hashlib.sha1(password.reveal().encode()).digest()).hexdigest()  # noqa: S324 - the protocol's
    made = "*" + digest.upper()
    register(made)
    return made


def create_account_sql(hashed_password: str) -> str:
    """Build the SQL that creates the account. Reading status and variables needs no privileges."""
    authentication = (
        f"IDENTIFIED VIA mysql_native_password USING '{hashed_password}' REQUIRE SSL WITH MAX_USER_CONNECTIONS 4"
    )
    return (
        f"CREATE USER IF NOT EXISTS '{LOGIN}'@'%' {authentication};\n"
        f"ALTER USER '{LOGIN}'@'%' {authentication} ACCOUNT UNLOCK;\n"
        f"REVOKE ALL PRIVILEGES, GRANT OPTION FROM '{LOGIN}'@'%';\n"
    )


class GrantAccess(Step[AccessState, DesiredAccess]):
    """Create the exporter's database account, and the Consul tokens of Prometheus and the exporters.

    Raises:
        OutOfOrder: No member is serving, or Consul is not deployed.
    """

    name = "monitoring credentials"

    def hosts(self, book: Book) -> int:
        return 1

    def observe(self, book: Book) -> AccessState:
        require_consul(book)
        params = book.params
        for node in book.ready(params.members()):
            found = book.fleet[node].ask(account_probe(service_name(params, node)), quiet=True)
            if found is not None:
                return AccessState(replace(found, node=node), _token_fingerprints(book))
        raise OutOfOrder(
            "the monitoring account cannot be created, because no member is serving",
            where=", ".join(params.members()),
            wanted="a member that is Synced, in a primary component",
            next="swarmbook run PARAMS --from 07",
        )

    def want(self, book: Book, seen: AccessState) -> DesiredAccess:
        return DesiredAccess(hash_password(password_of(book)), consul_tokens(book))

    def plan(self, wanted: DesiredAccess, seen: AccessState) -> list[Change]:
        changes = [
            Change("cluster", Action.TOKEN, name=token.name)
            for token in wanted.tokens
            if not _has_current_token(token, seen)
        ]
        if seen.account.hash != wanted.password_hash:
            changes.append(Change("cluster", Action.LOGIN, user=LOGIN, method=_AUTHENTICATION_LABEL))
        return changes

    def apply(self, book: Book, wanted: DesiredAccess, seen: AccessState, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            consul = api(book, book.ready()[0])
            named = {change.name for change in todo.take(Action.TOKEN)}
            made = [token for token in wanted.tokens if token.name in named]
            for token in made:
                write_token(book, consul, token)
            # Services that still use an old token receive the new token in the next step.
            delete_replaced_tokens(book, consul, made)
            if todo.take(Action.LOGIN):
                statements = create_account_sql(wanted.password_hash)
                run_as_root(book.fleet[seen.account.node], seen.account.container, statements)

    def verify(self, wanted: DesiredAccess, seen: AccessState) -> list[Check]:
        if not seen.account.hash:
            login = "account missing"
        elif seen.account.hash == wanted.password_hash:
            login = _AUTHENTICATION_LABEL
        else:
            login = "different"
        return [
            equal("cluster", f"authentication of {LOGIN}@'%'", _AUTHENTICATION_LABEL, login),
            *(
                equal(
                    "cluster",
                    f"Consul's token {token.name}",
                    "present",
                    "present" if _has_current_token(token, seen) else "missing",
                )
                for token in wanted.tokens
            ),
        ]

    def assume(self, ahead: Forecast, params: Params, seen: AccessState | None) -> AccessState:
        return seen or AccessState(AccountState(""))


def _token_fingerprints(book: Book) -> frozenset[str]:
    try:
        with book.cluster.read_only():  # `observe` must not store a new token
            return list_tokens(book, book.ready()[0])
    except WorldError:
        return frozenset()


def _has_current_token(token: Token, state: AccessState) -> bool:
    return token.fingerprint in state.token_fingerprints and not has_replaced_token(token, state.token_fingerprints)


admit = GrantAccess()
