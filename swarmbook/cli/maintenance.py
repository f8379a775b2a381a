"""The commands `drill`, `recover`, `replace`, `roll`, `scale` and `set-aside`."""

from collections.abc import Callable
from typing import Any, get_args

import click

from swarmbook.api.selection import for_command
from swarmbook.api.session import Session
from swarmbook.base.errors import UsageError
from swarmbook.cli.common import example, exit_with, json_option, read_params, require_machines, with_parameters
from swarmbook.cli.completion import node_names
from swarmbook.cli.run import approval_options, record_options
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params, load_params
lazy from swarmbook.components.preconditions import require_lab

_FAULTS = get_args(Params.model_fields["drill_fault"].annotation)


def _approved_run_options(command: Callable[..., Any]) -> Callable[..., Any]:
    return with_parameters(approval_options(record_options(json_option(command))))


@click.command(epilog=example("swarmbook drill params/lab.yaml --fault power"))
@with_parameters
@click.option(
    "--fault",
    type=click.Choice(_FAULTS),
    metavar="FAULT",
    help=f"Fault to inject: {', '.join(_FAULTS)}.  [default: the drill_fault parameter]",
)
@click.option(
    "--seed",
    type=click.IntRange(0),
    metavar="N",
    help="Random seed for the fault's start time, target and duration.  [default: the drill_seed parameter]",
)
@click.option(
    "--route",
    type=click.Choice(["endpoint", "consul"]),
    help="Connect through the endpoint, or to Consul's names.  [default: the use_route parameter]",
)
@record_options
@json_option
def drill(params: Params, fault: str | None, seed: int | None, route: str | None, **options: Any) -> None:
    """Inject a fault into a lab cluster and check for data loss.

    Runs a test workload during the fault (notebook 30). The drill passes if every acknowledged commit exists exactly
    once on every member, and all members recover automatically. For a description of each fault, see
    docs/failure-behaviour.md.
    """
    require_lab(params)
    require_machines(params, "drill")
    given = {"drill_fault": fault, "drill_seed": seed, "use_route": route}
    overrides = {key: value for key, value in given.items() if value is not None}
    exit_with(Session(params.model_copy(update=overrides), [PhaseId.DRILL], "drill", **options).run())


@click.command(epilog=example("swarmbook recover params/lab.yaml"))
@_approved_run_options
@click.option(
    "--member",
    metavar="NODE",
    default="",
    shell_complete=node_names,
    help="Bootstrap from the member on this node, even if transactions are lost.",
)
def recover(params: Params, member: str, **options: Any) -> None:
    """Restart the database after all members have gone down.

    Compares the members' last transactions and bootstraps the cluster from the most advanced member (notebook 25). The
    other members then rejoin.

    If no member is certain to have every transaction, the command changes nothing and shows what bootstrapping from
    each member would lose. In that case, choose a member with --member, then confirm by typing LOSE followed by the
    number of lost transactions.
    """
    require_machines(params, "recover")
    exit_with(
        Session(params.model_copy(update={"recover_member": member}), [PhaseId.RECOVER], "recover", **options).run()
    )


@click.command(epilog=example("swarmbook replace params/lab.yaml sw3"))
@_approved_run_options
@click.argument("nodes", nargs=-1, required=True, metavar="NODE...", shell_complete=node_names)
def replace(params: Params, nodes: tuple[str, ...], **options: Any) -> None:
    """Replace the machines of one or more nodes.

    After confirmation, removes each old machine and builds a new one with the same node name (notebook 23, then 01 to
    08). The other nodes stay in service, and the new member copies its data from them.

    If the nodes are your own hosts, first set the new host's address in the hosts parameter. swarmbook does not delete
    or change the old host.
    """
    require_machines(params, "replace")
    given = params.model_copy(update={"replace": list(nodes)})
    exit_with(Session(*for_command("replace", given), "replace", **options).run())


@click.command(epilog=example("swarmbook roll params/lab.yaml system"))
@click.argument("params", type=click.Path(dir_okay=False), metavar="PARAMS")
@click.argument("what", type=click.Choice(["members", "engines", "system"]))
@record_options
@json_option
def roll(params: str, what: Any, **options: Any) -> None:
    """Restart or update the nodes one at a time.

    The cluster stays in service (notebook 22). Choose `members` to restart the Galera members, `engines` to restart
    Docker, or `system` to drain each node, upgrade its packages and reboot it.

    Before it restarts each node, the command waits until the cluster is healthy: all nodes are ready, all members are
    Synced without flow control, and the swarm's managers and Consul's servers are healthy. If this wait times out, fix
    the problem and repeat the command to resume.
    """
    given = read_params(params).model_copy(update={"roll": what})
    require_machines(given, "roll")
    exit_with(Session(given, [PhaseId.ROLLING], "roll", **options).run())


@click.command(epilog=example("swarmbook scale params/lab.yaml"))
@_approved_run_options
def scale(params: Params, **options: Any) -> None:
    """Add or remove nodes to match the parameter file.

    First change `nodes`, `swarm_managers` or `galera_nodes` in PARAMS. Nodes that you removed from `nodes` leave
    Galera, Consul and the swarm one at a time (notebook 21). Their lab or cloud machines are deleted after
    confirmation, but your own hosts are kept. New nodes are added afterwards (notebooks 01 to 08).
    """
    require_machines(params, "scale")
    exit_with(Session(*for_command("scale", params), "scale", **options).run())


@click.command("set-aside", epilog=example("swarmbook set-aside params/lab.yaml --compare sw3/forked-20261226T102000Z"))
@_approved_run_options
@click.option(
    "--compare", metavar="NODE/DIRECTORY", default="", help="Find what this directory holds that the cluster lacks."
)
@click.option("--delete", metavar="NODE/DIRECTORY", default="", help="Delete this directory, after you type DESTROY.")
def set_aside(params: Params, compare: str, delete: str, **options: Any) -> None:
    """List, compare or delete set-aside data.

    A member moves its data to a forked-TIME directory if that data may be the only copy of a commit. Without options,
    the command lists these directories with their age, size and cause (notebook 16).

    --compare writes the differing transactions, rows and definitions to private files under set-aside/ in the project.
    It works on a copy, and never merges data. It exits with 1 if a part of the directory could not be compared.
    """
    if compare and delete:
        raise UsageError("--compare and --delete cannot be combined", next="compare first, and read the files")
    chosen = {"set_aside_compare": compare, "set_aside_delete": delete}
    load_params(None, given=[f"{name}={value}" for name, value in chosen.items() if value])  # validates the values
    require_machines(params, "set-aside")
    exit_with(Session(params.model_copy(update=chosen), [PhaseId.SET_ASIDE], "set-aside", **options).run())
