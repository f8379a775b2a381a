"""The commands `endpoint` and `switch-writer`."""

import json

import click

from swarmbook.cli.common import (
    example,
    json_option,
    open_book_on_responding_nodes,
    require_machines,
    say,
    with_parameters,
)
from swarmbook.cli.completion import node_names
from swarmbook.params import Params
lazy from swarmbook.book.lease import lock_nodes
lazy from swarmbook.components.endpoint.addresses import endpoint_addresses
lazy from swarmbook.components.endpoint.switch import switch_writer as switch
lazy from swarmbook.diagnosis.endpoint import endpoint_lines


@click.command(epilog=example("swarmbook endpoint params/lab.yaml --json"))
@with_parameters
@json_option
def endpoint(params: Params, as_json: bool) -> None:
    """Show the connection details for applications.

    Applications use one connection for writes and another for reads. For each connection, the command prints the host,
    port, user, database, CA file and password file.
    """
    require_machines(params, "endpoint")
    with open_book_on_responding_nodes(params) as book:
        writer, addresses = endpoint_addresses(book)
    if as_json:
        data = {role: address.to_json() for role, address in addresses.items()}
        data["writer"]["member"] = writer or None
        say(json.dumps(data, indent=2))
    else:
        say("\n".join(endpoint_lines(writer, addresses)))


@click.command("switch-writer", epilog=example("swarmbook switch-writer params/lab.yaml sw2"))
@with_parameters
@click.argument("node", shell_complete=node_names)
@json_option
def switch_writer(params: Params, node: str, as_json: bool) -> None:
    """Make the member on NODE the writer.

    The writer is the one member that accepts writes. The current writer finishes any commits in progress, rolls back
    other transactions and closes its sessions. Applications must reconnect and retry the failed transactions.
    """
    require_machines(params, "switch-writer")
    purpose = "switch-writer"
    with open_book_on_responding_nodes(params) as book, book.cluster.lock(purpose), lock_nodes(book, purpose):
        result = switch(book, node)
    if as_json:
        say(json.dumps({"before": result.before, "after": result.after, "seconds": round(result.seconds, 3)}))
    elif result.before == result.after:
        say(f"The member on {node} is already the writer.")
    else:
        say(f"Switched the writer from {result.before} to {result.after} in {result.seconds:.1f} s.")
