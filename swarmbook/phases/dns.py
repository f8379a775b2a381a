"""Phase 05: check that containers resolve names through their node's Consul agent."""

from collections.abc import Sequence

from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.images.delivery import deployed_image
from swarmbook.components.preconditions import require_consul, require_swarm
from swarmbook.components.swarm import stack
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.ssh.commands import main_command, sh

__all__ = ["check_dns", "servers_found"]

_LOOKUP_SCRIPT = sh(
    'getent ahostsv4 consul.service.consul | cut -d" " -f1 | sort -u | xargs; '
    'sed -n "s/^nameserver //p" /etc/resolv.conf'
)


#: Resolvers query over UDP, where Consul returns three randomly chosen addresses (``udp_answer_limit``).
_UDP_ANSWER_LIMIT = 3


def servers_found(node: str, servers: Sequence[str], answer: Sequence[str]) -> Check:
    """Check that ``consul.service.consul`` resolves to the Consul servers.

    Args:
        node: The node on which the name was resolved.
        servers: The addresses of all servers.
        answer: The addresses that the resolver returned.
    """
    found = " ".join(sorted(answer)) or "not found"
    if len(servers) <= _UDP_ANSWER_LIMIT:
        return equal(node, "consul.service.consul", " ".join(servers), found)
    ok = len(set(answer)) == _UDP_ANSWER_LIMIT and set(answer) <= set(servers)
    return Check(node, "consul.service.consul", wanted=f"{_UDP_ANSWER_LIMIT} of {' '.join(servers)}", seen=found, ok=ok)


@look()
def check_dns(book: Book) -> CheckTable:
    """Resolve Consul's servers from inside a container on every node."""
    require_swarm(book)
    require_consul(book)
    servers = sorted(node.private_address for node in book.nodes if node.name in book.params.managers())
    outputs = _query_in_containers(book)
    rows = []
    for node in book.nodes:
        answer, *nameservers = outputs[node.name] or [""]
        rows.append(servers_found(node.name, servers, answer.split()))
        first = nameservers[:1]
        address = node.private_address
        rows.append(
            Check(
                node.name,
                "first name server in a container",
                wanted=address,
                seen=" ".join(first),
                ok=first == [address],
            )
        )
    return CheckTable(rows)


def _query_in_containers(book: Book) -> dict[str, list[str]]:
    """Run the lookup in a new container on each node's default network. Return the output, including errors."""
    command = sh(
        "docker run --rm --label @{label} --entrypoint sh @{image} -c @{script} 2>&1",
        label=f"{stack.CLUSTER_LABEL}={book.cluster.name}",
        image=deployed_image(book, "consul"),
        script=_LOOKUP_SCRIPT,
    )
    shown = main_command(command, has_safe_output=True, is_emphasized=True)
    return book.fleet.each(lambda host: host.run(shown, check=False).stdout.splitlines())
