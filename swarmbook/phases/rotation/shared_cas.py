"""Refuse to rotate the CAs that several databases on one swarm share."""

from collections.abc import Iterable, Sequence

from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.components.backup.services import backup_stack
from swarmbook.components.galera.members import endpoint_stack, monitoring_stack
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm.anchor import anchor_stack
from swarmbook.components.swarm.stack import CLUSTER_LABEL, CONSUL
from swarmbook.params import Params
from swarmbook.phases.rotation.selection import credential_kind
from swarmbook.phases.rotation.stages import between_stages
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, names

_SHARED_CAS = ("replication", "database")


def _services_probe(cluster: str) -> Probe[tuple[str, ...] | None]:
    """Build a probe for the names of the cluster's services. It returns None if the manager cannot list them."""
    script = sh(
        """found=$(docker service ls --filter @{label} --format '{{.Name}}') || echo yes | as failed
printf %s "$found" | as services""",
        label=f"label={CLUSTER_LABEL}={cluster}",
    )
    return Probe(script, lambda facts: None if "failed" in facts else names(facts["services"]))


def other_stacks(params: Params, services: Iterable[str]) -> list[str]:
    """Return the other databases' stacks, whose services are named STACK_NODE.

    Example:
        >>> other_stacks(Params(), ["galera_sw1", "galera-watch_prometheus", "shop_sw1", "shop_sw2"])
        ['shop']
        >>> other_stacks(Params(nodes=["server"]), ["galera_server", "consul_server"])
        []
    """
    endings = [f"_{node}" for node in (*params.nodes, *params.without)]
    stacks = {service.removesuffix(end) for service in services for end in endings if service.endswith(end)}
    own = {params.mariadb_cluster_name, backup_stack(params)}
    # A node can have the name of a service in these stacks.
    own |= {CONSUL, endpoint_stack(params), monitoring_stack(params)}
    anchor_suffix = anchor_stack("")
    return sorted(stack for stack in stacks - own if not stack.endswith(anchor_suffix))


def other_rotations(selected: Sequence[str], begun: Sequence[str]) -> list[str]:
    """List the rotations to suggest instead. Repeating a begun one would revoke a value that clients may still use.

    The passwords of ``mariadb_users`` are left out, because each needs ``--user``.

    Example:
        >>> other_rotations(["consul", "replication", "password", "password of report"], begun=["password"])
        ['consul']
        >>> other_rotations(["database", "password"], begun=[])
        ['password']
    """
    excluded = {*_SHARED_CAS, *begun}
    return [name for name in selected if name == credential_kind(name) and name not in excluded]


def _other_databases(book: Book) -> list[str]:
    manager = require_swarm(book)
    services = book.fleet[manager].ask(_services_probe(book.cluster.name))
    if services is None:
        raise WorldError("the swarm's services cannot be listed", where=manager, next="swarmbook status PARAMS")
    return other_stacks(book.params, services)


def require_only_database(book: Book) -> None:
    """Refuse to replace a lost directory, and with it every CA, while another database depends on those CAs."""
    if others := _other_databases(book):
        raise UsageError(
            "a lost directory cannot be replaced while another database shares the CAs; nothing was changed",
            where=", ".join(others),
            next="get the current directory or its recovery kit, or read docs/maintenance.md#if-the-current-directory-is-lost",
        )


def require_unshared_cas(book: Book, selected: Sequence[str]) -> None:
    """Refuse a rotation after which another database's members could not rejoin. A begun rotation can finish."""
    begun = between_stages(book)
    shared = [name for name in selected if name in _SHARED_CAS and name not in begun]
    if not shared:
        return
    if others := _other_databases(book):
        rest = other_rotations(selected, begun)
        raise UsageError(
            f"{' and '.join(shared)} cannot be rotated while another database shares the CA; nothing was changed",
            where=", ".join(others),
            next=f"swarmbook rotate PARAMS {' '.join(rest)}" if rest else "read docs/limits.md#operations",
        )
