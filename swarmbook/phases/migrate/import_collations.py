"""Give a database the collation that an import needs. A database that holds other objects gets its own back."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from swarmbook.components.sql.schema import SchemaObject, database_collation, objects_of
from swarmbook.components.sql.statements import Statement, quote
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.dump import DumpContents
from swarmbook.phases.migrate.load import LoadStatement


def _traditional_collations(target: Target, contents: DumpContents) -> dict[str, str]:
    """Choose the collation in which an export's stored programs are created, if the export does not give it.

    The variables of a stored program get their database's collation, which must match that of the tables.
    """
    collations = {}
    for database, charsets in contents.implicit_charsets.items():
        current = database_collation(target.server, database) or target.server.value("SELECT @@collation_server")
        charset = current.removesuffix("_uca1400_ai_ci")
        if charset in charsets and database not in contents.created_databases:
            collations[database] = f"{charset}_general_ci"
    return collations


def shared_collations(target: Target, contents: DumpContents, overwritten: Iterable[SchemaObject]) -> dict[str, str]:
    """Return the collation of each database whose collation the import sets, but that also holds other objects."""
    databases = {*contents.created_databases, *_traditional_collations(target, contents)}
    others = set(objects_of(target.server, databases)) - set(overwritten)
    return {name: database_collation(target.server, name) for name in {item.database for item in others}}


def _collation_statement(database: str, collation: str) -> str:
    return f"ALTER DATABASE {quote(database)} COLLATE {quote(collation)}"


def set_collations(target: Target, collations: Mapping[str, str]) -> None:
    for database, collation in collations.items():
        target.server.rows(_collation_statement(database, collation))


def collation_settings(target: Target, contents: DumpContents) -> list[LoadStatement]:
    """Return the statements that must precede those of a file."""
    collations = _traditional_collations(target, contents)
    return [LoadStatement("", Statement.of(_collation_statement(*pair))) for pair in collations.items()]
