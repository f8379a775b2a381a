"""Phase 05: check that containers resolve names through their node's Consul agent."""

from __future__ import annotations

from collections.abc import Sequence

from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.images.delivery import image_there
from swarmbook.components.preconditions import require_consul, require_swarm
from swarmbook.components.swarm import stack
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.ssh.commands import sh

__all__ = ["from_containers", "servers_found"]

_ASK = sh(
    "getent ahostsv4 consul.service.consul | cut -d' ' -f1 | sort -u | tr '\\n' ' '; echo; "
    "sed -n 's/^nameserver //p' /etc/resolv.conf"
)


#: Consul answers over UDP with three addresses, which ones it draws by lot (``udp_answer_limit``); a resolver asks over
#: UDP.
_AT_ONCE = 3


def servers_found(node: str, servers: Sequence[str], answer: Sequence[str]) -> Check:
    """Check that Consul's name leads to its servers.

    Args:
        node: Where it was asked for.
        servers: Addresses of all servers.
        answer: Those that the resolver gave.
    """
    found = " ".join(sorted(answer)) or "not found"
    if len(servers) <= _AT_ONCE:
        return equal(node, "consul.service.consul", " ".join(servers), found)
    fine = len(set(answer)) == _AT_ONCE and set(answer) <= set(servers)
    return Check(node, "consul.service.consul", f"{_AT_ONCE} of {' '.join(servers)}", found, fine)


@look()
def from_containers(book: Book) -> CheckTable:
    """Ask for Consul's servers from inside a container on every node."""
    require_swarm(book)
    require_consul(book)
    servers = sorted(node.private_address for node in book.nodes if node.name in book.params.managers())
    seen = _ask_inside(book)
    rows = []
    for node in book.nodes:
        answer, *nameservers = seen[node.name] or [""]
        rows.append(servers_found(node.name, servers, answer.split()))
        first, own = nameservers[:1], node.private_address
        rows.append(Check(node.name, "a container's first name server", own, " ".join(first), first == [own]))
    return CheckTable(rows)


def _ask_inside(book: Book) -> dict[str, list[str]]:
    """Run the query in a separate container on every node, and return the output, including errors.

    The containers use Docker's default network.
    """
    command = sh(
        "docker run --rm --label @{label} --entrypoint sh @{image} -c @{script} 2>&1",
        label=f"{stack.CLUSTER_LABEL}={book.cluster.name}",
        image=image_there(book, "consul"),
        script=_ASK,
    )
    return book.fleet.each(lambda host: host.run(command, check=False).stdout.splitlines())
