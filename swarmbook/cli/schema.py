"""The commands `migrate` and `alter`."""

import os
from collections.abc import Mapping
from typing import Any, get_args

import click

from swarmbook.api.selection import for_command
from swarmbook.api.session import Session
from swarmbook.cli.common import (
    example,
    exit_with,
    json_option,
    overrides_option,
    require_machines,
    with_parameters,
    with_skip_nodes_option,
)
from swarmbook.cli.run import approval_options, record_options
from swarmbook.model.rundir import home
from swarmbook.params import Params, params_from_record
from swarmbook.params.overrides import parse_overrides
lazy from swarmbook.phases.migrate.dump_import import dump_conflict_error


def _run_notebook(command: str, params: Params, options: Mapping[str, Any]) -> None:
    """Run a command's notebook. An option that has the same name as a parameter overrides that parameter."""
    given = {name: value for name, value in options.items() if name in Params.model_fields and value not in (None, ())}
    for name, value in given.items():
        if name in ("migrate_dump", "alter_file"):
            path = os.path.relpath(value, home())
            given[name] = f"./{path}" if path.startswith(("-", "~")) else path
        elif isinstance(value, tuple):
            given[name] = list(value)
    if "migrate_dump" in given:  # A source or stage in the parameter file belongs to another migration.
        given.setdefault("migrate_stage", "assess")
        # The default stage ignores the source. Keep it there, because it is part of the digest that `plan` prints.
        if given["migrate_stage"] == "copy":
            given["migrate_from"] = []
    params = params_from_record({**params.model_dump(), **given}, "the command line")
    if command == "alter" or params.migrate_dump or params.migrate_stage != "assess":
        require_machines(params, command)
    others = {name: value for name, value in options.items() if name not in Params.model_fields}
    exit_with(Session(*for_command(command, params), command, **others).run())


@click.command(epilog=example("swarmbook migrate params/lab.yaml --from migrator@db.example.com --password env:OLD"))
@overrides_option
@with_parameters
@with_skip_nodes_option
@click.option("--dump", "migrate_dump", type=click.Path(), help="Import this dump, which may be compressed.")
@click.option(
    "--from",
    "migrate_from",
    multiple=True,
    metavar="USER@HOST[:PORT]",
    help="The source server. Repeat it for each member of a Galera source.",
)
@click.option(
    "--password", "migrate_password", metavar="env:NAME|file:PATH", help="A reference to the source's password."
)
@click.option(
    "--database",
    "migrate_databases",
    multiple=True,
    metavar="NAME",
    help="A database to migrate, or the target of a dump without USE. Repeatable.",
)
@click.option(
    "--stage",
    "migrate_stage",
    type=click.Choice(get_args(Params.model_fields["migrate_stage"].annotation)),
    help="What to do with the source.  [default: assess]",
)
@click.option("--again", "migrate_again", is_flag=True, default=None, help="Start a finished import or copy over.")
@approval_options
@record_options
@json_option
def migrate(params: Params, **options: Any) -> None:
    """Import a dump, or move a database from another server.

    With --from, the stage `assess` reports what would break on Galera, and needs no cluster. `copy` copies a MariaDB
    or MySQL server that receives no writes. `replicate` copies a live MariaDB server and follows it, until `cutover`
    moves the writes to the cluster or `abandon` ends the migration. After a cutover, `back` returns the writes to the
    source. The command runs notebook 14.
    """
    overrides, _ = parse_overrides(click.get_current_context().params["given"])
    for name in ("migrate_from", "migrate_stage"):
        options[name] = options[name] or overrides.get(name)
    dump = options["migrate_dump"] or params.migrate_dump
    if dump and (options["migrate_from"] or options["migrate_stage"] == "assess"):
        raise dump_conflict_error(dump)
    _run_notebook("migrate", params, options)


@click.command(epilog=example("swarmbook alter params/lab.yaml 'ALTER TABLE orders MODIFY id BIGINT'"))
@overrides_option
@with_parameters
@with_skip_nodes_option
@click.argument("alter_sql", metavar="[SQL]", required=False)
@click.option("--file", "alter_file", type=click.Path(dir_okay=False), help="Read the statements from this file.")
@click.option("--database", "alter_database", metavar="NAME", help="The default database.  [default: mariadb_database]")
@click.option(
    "--max-pause",
    "alter_max_pause",
    type=int,
    metavar="SECONDS",
    help="The longest acceptable write pause.  [default: 1]",
)
@click.option("--try", "alter_trial", flag_value="run", default=None, help="Only time the change on the latest backup.")
@click.option(
    "--again", "alter_again", is_flag=True, default=None, help="Also run the statements that have already run."
)
@approval_options
@record_options
@json_option
def alter(params: Params, **options: Any) -> None:
    """Change the schema without a long write pause.

    Instant and short statements run directly. An index is built on one member at a time, and other long changes run
    on a copy, which is compared with the original. Any other long statement is refused unless --max-pause
    allows it. A change that would give the members different rows is always refused. The command runs notebook 15.
    """
    _run_notebook("alter", params, options)
