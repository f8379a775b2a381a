"""The names of a Galera cluster's members and services, and commands that reach their containers."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import TypeVar

from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.probe import Facts, Probe, container_id

Row = TypeVar("Row")

#: What an application wants of the endpoint: the one member that takes writes, or any that is Synced.
ROLES = ("writer", "reader")
#: The services that watch: Prometheus, what it asks on each node, and what asks the members for it.
WATCHERS = ("prometheus", "node-exporter", "mysqld-exporter")


def member_name(params: Params, node: str) -> str:
    """Return the name of a node's member: its alias on the overlay, its ``wsrep_node_name``, its certificate's name."""
    return f"{params.mariadb_cluster_name}-{node}"


def service_name(params: Params, node: str) -> str:
    """Return the full name of the swarm service that runs the member on a node."""
    return f"{params.mariadb_cluster_name}_{node}"


def endpoint_name(params: Params, role: str) -> str:
    """Return the name under which applications on the overlay find a role: ``galera-writer``, say.

    Args:
        params: The parameters.
        role: One of :data:`ROLES`.
    """
    return f"{params.mariadb_cluster_name}-{role}"


def endpoint_stack(params: Params) -> str:
    """Return the name of the stack of the endpoint's services: the members' own stack holds members alone."""
    return f"{params.mariadb_cluster_name}-endpoint"


def endpoint_service(params: Params, role: str) -> str:
    """Return the full name of the swarm service that leads to a role."""
    return f"{endpoint_stack(params)}_{role}"


def watch_stack(params: Params) -> str:
    """Return the name of the stack of what watches: Prometheus and the exporters. Its data's volume begins with it."""
    return f"{params.mariadb_cluster_name}-watch"


def watch_service(params: Params, part: str) -> str:
    """Return the full name of a swarm service that watches; the overlay knows it by that name.

    Args:
        params: The parameters.
        part: One of :data:`WATCHERS`.
    """
    return f"{watch_stack(params)}_{part}"


def of_service(service: str, *more: str) -> Script:
    """Build the ``docker ps`` for the containers of a service.

    Args:
        service: Its full name.
        more: More filters, ``status=exited`` say.
    """
    filters = [
        word for value in (f"label=com.docker.swarm.service.name={service}", *more) for word in ("--filter", value)
    ]
    return sh("docker ps --no-trunc @{filters}", filters=filters)


def running_of(service: str) -> Probe[tuple[str, ...]]:
    """Ask for the ids of a service's containers that run.

    Args:
        service: Its full name.
    """
    return Probe(
        sh("@!{running} -q | as running", running=of_service(service)),
        lambda facts: tuple(container_id(line) for line in facts["running"] if line),
    )


_ROWS = """c=$(@!{running} -q | head -n 1)
[ -n "$c" ] || exit 0
docker exec "$c" mariadb --batch --raw --skip-column-names --default-character-set=utf8mb4 -e @{query} 2>/dev/null | as rows"""


def rows_of(service: str, query: str, row: Callable[..., Row]) -> Probe[tuple[Row, ...] | None]:
    """Run a query on a member as root. The answer is None if the member does not run or the query fails.

    Args:
        service: The member's service.
        query: A SELECT statement whose only column is a JSON array.
        row: Converts the elements of one array.
    """

    def read(facts: Facts) -> tuple[Row, ...] | None:
        lines = [each for each in facts.get("rows", ()) if each]
        return tuple(row(*json.loads(each)) for each in lines[:-1]) if lines[-1:] == ["whole"] else None

    return Probe(sh(_ROWS, running=of_service(service), query=f"{query}; SELECT 'whole'"), read)


def statement(container: str, sql: str) -> Script:
    """Build the command that has a member's server run SQL, as root by its socket; nothing in it is a secret.

    Args:
        container: The member's.
        sql: The statements.
    """
    return sh("docker exec @{container} mariadb -e @{sql}", container=container, sql=sql)
