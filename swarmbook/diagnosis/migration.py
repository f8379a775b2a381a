"""Explain why `swarmbook migrate` has left a cluster read-only, and give the next command."""

from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.components.galera.members import query_probe, service_name
from swarmbook.diagnosis.problem import Problem
from swarmbook.params import Params
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe, word

_QUERY = (
    "SELECT JSON_ARRAY(JSON_EXTRACT(entry, '$.source'), JSON_EXTRACT(entry, '$.stage'), "
    "JSON_EXTRACT(entry, '$.finished')) FROM swarmbook.journal WHERE id = 'migration'"
)


@dataclass(frozen=True)
class Migration:
    """The latest migration in the journal. The fields are those of ``MigrationProgress``."""

    source: str
    stage: str
    finished: bool


def migration_probe(service: str) -> Probe[tuple[Migration, ...] | None]:
    """Build a probe for the latest migration. The probe returns None if the member cannot read the journal."""

    def parse(source: str, stage: str, finished: object) -> Migration:
        return Migration(" ".join(sanitize_text(source).split()), word(stage), finished is True)

    return query_probe(service, _QUERY, parse)


def read_migration(book: Book, nodes: list[str]) -> Migration | None:
    """Read the latest migration from these members. Return None if no member reports one."""

    def ask(host: Host) -> tuple[Migration, ...]:
        try:
            return host.ask(migration_probe(service_name(book.params, host.name)), quiet=True) or ()
        except SwarmbookError:
            return ()

    return next((rows[0] for rows in book.fleet.each(ask, nodes).values() if rows), None)


def _migrate_command(params: Params, migration: Migration, stage: str) -> str:
    """Build the command for a stage. The journal stores neither the source's user nor its password."""
    databases, _, addresses = migration.source.rpartition(" from ")
    words = ["swarmbook migrate PARAMS"]
    if not params.migrate_from:
        words += [f"--from USER@{shell_quoted(address)}" for address in addresses.split()]
    if not params.migrate_password:
        words.append("--password env:NAME")
    words += [f"--database {shell_quoted(database)}" for database in databases.split(", ")]
    return " ".join([*words, f"--stage {stage}"])


def migration_problem(params: Params, migration: Migration) -> Problem:
    """Explain a migration whose cluster is read-only and does not replicate."""
    abandon = "swarmbook migrate PARAMS --stage abandon"
    if migration.stage == "back" and migration.finished:
        return Problem(
            Code.MIGRATION_MOVED_BACK.value,
            f"This cluster is read-only, because the migration of {migration.source} has moved the writes back.",
            f"To migrate again: {_migrate_command(params, migration, 'replicate')}\n"
            f"To use the cluster for something else: {abandon}",
        )
    if migration.stage in ("cutover", "back"):
        return Problem(
            Code.MIGRATION_BACK_UNFINISHED.value,
            f"The migration of {migration.source} has begun to move the writes back. Both sides may be read-only.",
            f"To finish: {_migrate_command(params, migration, 'back')}",
        )
    return Problem(
        Code.MIGRATION_COPY_UNFINISHED.value,
        f"This cluster is read-only, because the copy of {migration.source} has not finished.",
        f"To finish: {_migrate_command(params, migration, 'replicate')}\nTo give up: {abandon}",
    )
