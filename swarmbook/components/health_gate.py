"""Wait until the whole cluster is healthy, before a node is taken down."""

from collections.abc import Mapping, Sequence

from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.consul.agents import wait_for_agents
from swarmbook.components.consul.api import api
from swarmbook.components.galera.liveness import members_stable
from swarmbook.components.galera.transfers import TransferProgress
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.state import is_not_ready, observe
from swarmbook.model.health import Role
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, line


def _incomplete_services_probe(cluster: str) -> Probe[list[str]]:
    """Return the probe for services that lack a task, including those of other databases in the swarm."""
    script = sh(
        """found=$(docker service ls --filter @{label} --format '{{.Replicas}} {{.Name}}') || echo yes | as failed
echo "$found" | as services""",
        label=f"label={stack.CLUSTER_LABEL}={cluster}",
    )

    def read(facts: Mapping[str, Sequence[str]]) -> list[str]:
        if "failed" in facts:
            return ["the manager cannot list the services"]
        services = [line(each) for each in facts["services"] if each]
        return [each for each in services if len(set(each.split()[0].split("/"))) > 1]

    return Probe(script, read)


def wait_until_healthy(book: Book, where: str) -> None:
    """Wait until the whole cluster is healthy.

    Every swarm node must be ready, every service complete, and every member Synced and keeping up. The Raft groups of
    the swarm and of Consul must be complete.
    """
    manager = require_swarm(book)
    members = book.params.members()
    managers: set[str | None] = set()

    def is_healthy() -> tuple[bool, str]:
        swarm = observe(book).nodes.values()
        managers.clear()
        managers.update(node.labels.get("name") for node in swarm if node.role is Role.MANAGER)
        not_ready = [
            f"{node.name}: {node.state} {node.availability}"
            for node in swarm
            if is_not_ready(node) or node.availability != "active"
        ]
        if not_ready:
            return False, "; ".join(not_ready)
        incomplete = book.fleet[manager].ask(_incomplete_services_probe(book.cluster.name), quiet=True)
        return (False, "; ".join(incomplete)) if incomplete else members_stable(book, members, len(members))

    wait_for(
        "all nodes are ready, and all members are Synced and free of flow control",
        is_healthy,
        timeout_s=book.params.wait_timeout,
        where=where,
        next="swarmbook status PARAMS",
        first_s=0.2,
        progress=TransferProgress(book),
    )
    wait_for_agents(book, {name: api(book, name) for name in book.params.nodes if name in managers})


def wait_at_health_gate(book: Book, before: str) -> None:
    """Wait until the cluster is healthy before the operation continues with the node named in ``before``.

    Raises:
        WaitTimeout: The cluster does not become healthy in time. The error includes the last observed state.
    """
    try:
        wait_until_healthy(book, before)
    except WaitTimeout as error:
        raise WaitTimeout(
            f"the health check before {before} failed: {error.what}",
            where=before,
            wanted="all nodes ready, all services fully running, all members Synced and free of flow control, and all Raft peers healthy",
            seen=error.seen,
            next="fix the problem shown above and repeat the command; it resumes where it stopped",
            code=Code.GATE_CLOSED,
        ) from None


def available_manager(book: Book, not_on: str) -> str:
    """Return a manager that can take commands while the node ``not_on`` is down."""
    others = [name for name in book.params.managers() if name != not_on]
    return next((name for name in others if name in book.params.nodes), "") or require_swarm(book)
