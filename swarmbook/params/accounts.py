"""Parse the declared databases, users and grants."""

import re

lazy from swarmbook.params import Params

ALL_PRIVILEGES = "ALL"
#: The privileges on a database that every supported MariaDB series has.
PRIVILEGES = frozenset({
    "ALTER", "ALTER ROUTINE", "CREATE", "CREATE ROUTINE", "CREATE TEMPORARY TABLES", "CREATE VIEW", "DELETE",
    "DELETE HISTORY", "DROP", "EVENT", "EXECUTE", "INDEX", "INSERT", "LOCK TABLES", "REFERENCES", "SELECT", "SHOW VIEW",
    "TRIGGER", "UPDATE",
})  # fmt: skip


def databases_of(params: Params) -> list[str]:
    """List all declared databases, starting with ``mariadb_database``."""
    return list(dict.fromkeys(filter(None, (params.mariadb_database, *params.mariadb_databases))))


def parse_user(entry: str) -> tuple[str, str]:
    """Split an entry of ``mariadb_users`` into the user and the reference to the password.

    Example:
        >>> parse_user("report"), parse_user("etl=env:ETL")
        (('report', 'generate'), ('etl', 'env:ETL'))
    """
    name, _, reference = entry.partition("=")
    return name, reference or "generate"


def parse_grant(entry: str) -> tuple[str, str, frozenset[str]]:
    """Split an entry of ``mariadb_grants`` into the user, the database and the privileges.

    Example:
        >>> parse_grant("all privileges on shop to etl")
        ('etl', 'shop', frozenset({'ALL'}))
    """
    privileges, target = re.split(" on | ON ", entry, maxsplit=1)
    database, _, user = target.rsplit(" ", 2)
    names = {name.strip().removesuffix(" PRIVILEGES") for name in " ".join(privileges.split()).upper().split(",")}
    return user, database, frozenset(names)


def users_of(params: Params) -> dict[str, str]:
    """Return the reference to each declared user's password, starting with ``mariadb_user``."""
    application = {params.mariadb_user: params.mariadb_password} if params.mariadb_user else {}
    return application | dict(map(parse_user, params.mariadb_users))


def password_name(params: Params, user: str) -> str:
    """Return the name of a user's password among the cluster's secrets."""
    cluster = params.mariadb_cluster_name
    return f"{cluster}-password" if user == params.mariadb_user else f"{cluster}.{user}-password"
