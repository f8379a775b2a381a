"""The command `standby`."""

from typing import Any

import click

from swarmbook.api.selection import adapt_to_skipped_nodes
from swarmbook.api.session import Session
from swarmbook.cli.common import (
    example,
    exit_with,
    json_option,
    require_machines,
    with_parameters,
    with_skip_nodes_option,
)
from swarmbook.cli.run import approval_options, record_options
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params


@click.command(epilog=example("swarmbook standby params/lab.yaml --take-over switch"))
@with_parameters
@with_skip_nodes_option
@click.option(
    "--take-over",
    "takeover",
    type=click.Choice(["switch", "lost"]),
    help=(
        "Make the standby accept writes. `switch` first blocks writes on the source, so no transactions are lost. "
        "Use `lost` if the source is down.  [default: the takeover parameter]"
    ),
)
@approval_options
@record_options
@json_option
def standby(params: Params, takeover: Any, **options: Any) -> None:
    """Replicate from another cluster, or take over from it.

    PARAMS describes the standby cluster, and its standby_of parameter names the source cluster's parameter file. The
    command starts replication from the source, and blocks writes on the standby (notebooks 07 and 28). You must first
    restore a backup of the source on the standby with `swarmbook restore PARAMS --of SOURCE_NAME`.

    With --take-over, the standby starts accepting writes after you type PROMOTE. To switch back later, edit the old
    source's parameter file so that standby_of names the promoted cluster's file. Then run `swarmbook standby` twice
    with the edited file: first without options to start replication, and then with `--take-over switch`.
    """
    require_machines(params, "standby")
    params = params.model_copy(update={"takeover": takeover or params.takeover})
    numbers = [PhaseId.STANDBY]
    if params.takeover == "no":
        numbers = adapt_to_skipped_nodes([PhaseId.GALERA, PhaseId.STANDBY], params)
    exit_with(Session(params, numbers, "standby", **options).run())
