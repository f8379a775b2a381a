"""The command `rotate`."""

from typing import Any

import click

from swarmbook.api.selection import for_command
from swarmbook.api.session import Session
from swarmbook.base.errors import UsageError
from swarmbook.cli.common import (
    example,
    exit_with,
    json_option,
    require_machines,
    with_parameters,
    with_skip_nodes_option,
)
from swarmbook.cli.run import approval_options, record_options
from swarmbook.model.phases import ROTATIONS
from swarmbook.params import Params
from swarmbook.params.accounts import users_of


@click.command(epilog=example("swarmbook rotate params/lab.yaml consul gossip-key"))
@with_parameters
@with_skip_nodes_option
@click.argument("what", nargs=-1, type=click.Choice(["all", *ROTATIONS]), metavar="WHAT...", required=True)
@click.option(
    "--user",
    "users",
    multiple=True,
    metavar="NAME",
    help="User whose password is rotated, instead of mariadb_user. Repeatable.",
)
@click.option(
    "--lost-directory",
    is_flag=True,
    help="With `all`: make this outdated copy of the cluster directory the current one, after you type REPLACE.",
)
@approval_options
@record_options
@json_option
def rotate(params: Params, what: tuple[str, ...], users: tuple[str, ...], lost_directory: bool, **options: Any) -> None:
    """Rotate secrets and certificate authorities (CAs).

    Creates new credentials (notebook 29) and deploys them while the cluster stays in service. Some rotations restart
    the members or Docker, one node at a time.

    WHAT is `all`, or the names of one or more CAs or secrets. The CAs are engine, consul, replication, database and
    swarm. The secrets are gossip-key, consul-tokens, password, watch-password, backup-account, join-tokens and
    unlock-key. `password` belongs to the application's database user, or to the users given with --user.
    `watch-password` belongs to the monitoring account, and `backup-account` to the backup schedulers' database account.

    To rotate the `database` CA or a `password`, you must run this command twice. After the first run, both the old and
    the new credential are valid. Update your clients, then repeat the command to revoke the old credential.

    To finish an interrupted rotation, repeat the command. That never begins the second stage.
    """
    if users and ("password" not in what or "all" in what):
        raise UsageError("--user applies only to `password`", next="swarmbook rotate PARAMS password --user NAME")
    if unknown := [user for user in users if user not in users_of(params)]:
        raise UsageError(
            f"no such user is declared: {', '.join(unknown)}",
            wanted=", ".join(users_of(params)) or "a user in mariadb_users",
            next="swarmbook rotate PARAMS password --user NAME",
        )
    require_machines(params, "rotate")
    chosen = {"rotate": list(what), "rotate_users": list(users), "rotate_lost_directory": lost_directory}
    exit_with(Session(*for_command("rotate", params.model_copy(update=chosen)), "rotate", **options).run())
