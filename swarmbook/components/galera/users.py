"""The expected and actual database accounts.

Root has no network login. It can connect only through a member's Unix socket.
"""

import base64
import hashlib
import json
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from nacl.bindings import crypto_scalarmult_ed25519_base

from swarmbook.base.secrets import Secret, register
from swarmbook.components.galera.catalog import Catalog
from swarmbook.components.galera.members import find_container, select_command
from swarmbook.params.kinds import USER_PATTERN
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, container_id, line

ED25519 = "ed25519"
NATIVE = "mysql_native_password"
#: The ssl_type of an account that requires a specific certificate subject. 0 means that TLS is optional.
_SSL_TYPE_SUBJECT = 3
#: MariaDB's placeholder hash, which matches no password.
_INVALID_HASH = "invalid"
#: A needless ACCOUNT UNLOCK could replicate to the source of a migration, whose account of this name must stay locked.
_UNLOCK_IF_LOCKED = """SET @unlock = IF(EXISTS (SELECT 1 FROM mysql.global_priv
  WHERE User = '{name}' AND Host = '%' AND JSON_EXTRACT(Priv, '$.account_locked') = 'true'),
  'ALTER USER `{name}`@`%` ACCOUNT UNLOCK', 'DO 0');
EXECUTE IMMEDIATE @unlock;"""


@dataclass(frozen=True)
class Login:
    """One account ``NAME@'%'``.

    Args:
        hashes: The hashes of the accepted passwords. Empty for certificate authentication.
        last_hash: The hash to list last in the account, because some clients try only the first hash. It is not read
            from the server.
        plugin: The authentication plugin. Empty for certificate authentication.
        subject: The required certificate subject, or empty if any TLS connection is accepted.
        schema: The schema in which it has all privileges. Empty means all schemas, and None leaves its grants
            unchanged. It is not read from the server.
    """

    hashes: frozenset[str] = field(default=frozenset(), repr=False)
    plugin: str = ""
    subject: str = ""
    tls: bool = True
    locked: bool = False
    schema: str | None = field(default="", compare=False)
    last_hash: str = field(default="", compare=False, repr=False)

    @property
    def description(self) -> str:
        """A description of the account's authentication method."""
        if self.locked:
            return "nothing, because the account is locked"
        if self.subject:
            return f"a certificate with the subject {self.subject}"
        return f"{self.plugin or 'anyone'}, {'over TLS' if self.tls else 'also without TLS'}"


def password_hash(plugin: str, password: Secret) -> str:
    """Hash a password as the server would, so that the password itself is never sent.

    For ``ed25519``, the hash is the public key derived from the password
    (https://mariadb.com/kb/en/authentication-plugin-ed25519/). For ``mysql_native_password``, it is SHA-1 applied twice
    (https://mariadb.com/kb/en/authentication-plugin-mysql_native_password/).
    """
    data = password.reveal().encode()
    if plugin == ED25519:
        public = crypto_scalarmult_ed25519_base(hashlib.sha512(data).digest()[:32])
        hashed = base64.b64encode(public).decode().rstrip("=")
    else:
        # The MySQL protocol requires SHA-1.
        hashed = "*" + hashlib.sha1(hashlib.sha1(data).digest()).hexdigest().upper()  # noqa: S324
    register(hashed)
    return hashed


@dataclass(frozen=True)
class Logins:
    """The accounts read from one member.

    Args:
        by_name: The requested accounts that exist, by name.
        catalog: Its databases, accounts and grants.
    """

    container: str
    by_name: Mapping[str, Login]
    node: str = ""
    catalog: Catalog = field(default_factory=Catalog)


# -- reading accounts --------------------------------------------------------------------------------------------------

_NAME = re.compile(USER_PATTERN)
_QUERY = (
    "SELECT JSON_OBJECT('name', User, 'priv', JSON_COMPACT(Priv)) FROM mysql.global_priv "  # noqa: S608 - constants
    "WHERE Host = '%' AND (User IN (NAMES) OR JSON_VALUE(Priv, '$.x509_subject') LIKE 'SUBJECT%') "
    f"AND User REGEXP '^{USER_PATTERN}$'; "
    "SELECT 'whole'"
)
_SCRIPT = """@!{container_lookup}
[ -n "$c" ] || exit 0
echo "$c" | as container
@!{select} 2>/dev/null | as logins"""


def logins_probe(service: str, names: Iterable[str], subject: str) -> Probe[Logins | None]:
    """Build a probe for the accounts with these names, and those whose certificate subject starts with ``subject``.

    The probe returns None if the member does not serve.
    """
    query = _QUERY.replace("SUBJECT", subject).replace("NAMES", ", ".join(f"'{name}'" for name in names))
    script = sh(_SCRIPT, container_lookup=find_container(service), select=select_command(query, "--raw"))
    return Probe(script, read_logins)


def read_logins(facts: Facts) -> Logins | None:
    """Parse the output of :func:`logins_probe`, or raise ValueError if it is malformed."""
    lines = [each for each in facts.get("logins", ()) if each]
    if lines[-1:] != ["whole"]:
        return None
    rows = [json.loads(each) for each in lines[:-1]]
    logins = {_parse_account_name(str(row["name"])): _parse_login(row["priv"]) for row in rows}
    return Logins(container_id("".join(facts["container"])), logins)


def _parse_account_name(text: str) -> str:
    """Parse an account name.

    The name is validated like a parameter, because it is inserted into the statement that removes the account.
    """
    if not _NAME.fullmatch(text):
        raise ValueError(f"invalid account name: {text[:80]!r}")
    return text


def _parse_login(priv: Mapping[str, Any]) -> Login:
    methods = [method or priv for method in priv.get("auth_or", [priv])]
    plugins = {line(str(method.get("plugin", NATIVE))) for method in methods}
    hashes = {str(method.get("authentication_string", "")) for method in methods} - {""}
    for each in hashes:
        register(each)
    kind = int(priv.get("ssl_type", 0))
    return Login(
        frozenset(hashes),
        " or ".join(sorted(plugins)) if hashes else "",
        line(str(priv.get("x509_subject", ""))) if kind == _SSL_TYPE_SUBJECT else "",
        tls=kind > 0,
        locked=priv.get("account_locked") is True or hashes == {_INVALID_HASH},
    )


# -- changing accounts -------------------------------------------------------------------------------------------------


def account_statements(logins: Mapping[str, Login], to_drop: Sequence[str]) -> str:
    """Build the SQL that creates or updates ``logins`` and drops ``to_drop``.

    Names, schemas and subjects come from parameters that cannot contain quotes.
    """
    sql = [f"DROP USER IF EXISTS '{name}'@'%';" for name in to_drop]
    for name, login in logins.items():
        methods = " OR ".join(
            f"{login.plugin} USING '{each}'" for each in sorted(login.hashes, key=lambda h: (h == login.last_hash, h))
        )
        authentication = (
            f"IDENTIFIED VIA {methods} REQUIRE SSL"
            if methods
            else f"IDENTIFIED BY '' REQUIRE SUBJECT '{login.subject}'"
        )
        sql += [
            f"CREATE USER IF NOT EXISTS '{name}'@'%' {authentication};",
            f"ALTER USER '{name}'@'%' {authentication};",
            _UNLOCK_IF_LOCKED.format(name=name),
        ]
        if login.schema is not None:
            # Escape `_`, which GRANT treats as a wildcard.
            scope = "`" + login.schema.replace("_", "\\_") + "`.*" if login.schema else "*.*"
            sql.append(
                f"GRANT ALL PRIVILEGES ON {scope} TO '{name}'@'%'{'' if login.schema else ' WITH GRANT OPTION'};"
            )
    return "\n".join([*sql, ""])
