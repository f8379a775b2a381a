"""The databases that do not belong to the user. The control host and the backup scheduler also use this module."""

from __future__ import annotations

from collections.abc import Iterable

#: The server's databases that only report its state.
REPORTING_DATABASES = ("information_schema", "performance_schema", "sys")
SERVER_DATABASES = ("mysql", *REPORTING_DATABASES)
#: The only database to which `verify` may write.
VERIFY_SCHEMA = "swarmbook_verify"
#: swarmbook's own databases are replicated and backed up like the user's, but are never migrated or declared.
SYSTEM_DATABASES = (*SERVER_DATABASES, "swarmbook", VERIFY_SCHEMA)
#: The server lists every directory of its datadir as a database, and adds this prefix if the name is not valid.
_DIRECTORY_PREFIX = "#mysql50#"


def is_user_database(name: str) -> bool:
    """Tell whether a database that the server lists belongs to the user."""
    return name not in SYSTEM_DATABASES and not name.startswith(_DIRECTORY_PREFIX)


def sql_list(databases: Iterable[str]) -> str:
    """Format some of this module's names for ``IN``."""
    return "(" + ", ".join(f"'{name}'" for name in databases) + ")"


def holds_data_sql(column: str) -> str:
    """Build the SQL condition that a column names one of the user's or swarmbook's databases."""
    return f"{column} NOT IN {sql_list(SERVER_DATABASES)} AND {column} NOT LIKE '{_DIRECTORY_PREFIX}%'"
