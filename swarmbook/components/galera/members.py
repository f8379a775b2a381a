"""The names of a Galera cluster's members and services, and commands that reach their containers."""

import json
import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, cast

from swarmbook.agent.client import NO_SYNC_WAIT_OPTION
from swarmbook.model.command import Excerpt
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, lines, sh, shown_as
from swarmbook.ssh.probe import Facts, Probe, container_id

#: The endpoint's roles: the one member that accepts writes, or any Synced member.
ROLES = ("writer", "reader")
#: The next command for a cluster that has no endpoint.
DEPLOY_ENDPOINT = "set with_endpoint: true if it is false; then: swarmbook run PARAMS"
#: The monitoring services: Prometheus, its exporters, and the idle service that keeps Prometheus's image on the managers.
MONITORING_SERVICES = ("prometheus", "node-exporter", "mysqld-exporter", "image-keeper")


def consul_name(params: Params, role: str) -> str:
    """Return the name that Consul resolves to the members with a role."""
    return f"{endpoint_name(params, role)}.service.consul"


def member_name(params: Params, node: str) -> str:
    """Return the name of a node's member. It is also its overlay alias, ``wsrep_node_name`` and certificate name."""
    return f"{params.mariadb_cluster_name}-{node}"


def service_name(params: Params, node: str) -> str:
    """Return the full name of the swarm service that runs the member on a node."""
    return f"{params.mariadb_cluster_name}_{node}"


def endpoint_name(params: Params, role: str) -> str:
    """Return the overlay hostname of a role in :data:`ROLES`, such as ``galera-writer``."""
    return f"{params.mariadb_cluster_name}-{role}"


def endpoint_stack(params: Params) -> str:
    """Return the name of the endpoint's stack, which is separate from the members' stack."""
    return f"{params.mariadb_cluster_name}-endpoint"


def endpoint_service(params: Params, role: str) -> str:
    """Return the full name of the swarm service for an endpoint role."""
    return f"{endpoint_stack(params)}_{role}"


def monitoring_stack(params: Params) -> str:
    """Return the name of the monitoring stack, which is also the prefix of its data volume."""
    return f"{params.mariadb_cluster_name}-watch"


def monitoring_service(params: Params, part: str) -> str:
    """Return the full name of a monitoring service in :data:`MONITORING_SERVICES`. On the overlay, it is the hostname."""
    return f"{monitoring_stack(params)}_{part}"


def docker_ps_command(service: str, *extra_filters: str) -> Script:
    """Build a ``docker ps`` command for a service's containers, with extra filters such as ``status=exited``."""
    filters = ["--filter", f"label=com.docker.swarm.service.name={service}"]
    for value in extra_filters:
        filters += ["--filter", value]
    return sh("docker ps --no-trunc @{filters}", filters=filters)


def running_containers_probe(service: str) -> Probe[tuple[str, ...]]:
    """Build a probe for the IDs of a service's running containers."""
    return Probe(
        sh("@!{running} -q | as running", running=docker_ps_command(service)),
        lambda facts: tuple(container_id(line) for line in facts["running"] if line),
    )


def find_container(service: str, *extra_filters: str) -> Script:
    """Build the line that sets the shell variable ``c`` to a service's running container, or to nothing."""
    return sh("c=$(@!{running} -q | head -n 1)", running=docker_ps_command(service, *extra_filters))


def find_process(service: str) -> Script:
    """Like :func:`find_container`, and also set ``pid`` to the container's first process. Exit if there is none.

    With that process, the node's own programs can read from the container, which is much faster than ``docker exec``.
    """
    return sh(
        """@!{container_lookup}
[ -n "$c" ] && pid=$(docker inspect --format '{{.State.Pid}}' "$c" 2>/dev/null) && [ "$pid" != 0 ] || exit 0""",
        container_lookup=find_container(service, "status=running"),
    )


def client_command(
    *options: str, container: str = "", exec_options: Sequence[str] = (), timeout_s: float = 0
) -> Script:
    """Build the command that starts the ``mariadb`` client as root, in a container or in that of :func:`find_container`.

    Its reads do not wait for earlier commits, so that a stalled member still answers.
    """
    if not any(option.startswith("--init-command") for option in options):
        options = (NO_SYNC_WAIT_OPTION, *options)
    target = sh("@{container}", container=container) if container else sh('"$c"')
    # The client would keep running in the container after `docker exec` is killed.
    limit = ["timeout", f"{timeout_s:g}"] if timeout_s else []
    start = ["docker", "exec", *exec_options]
    return sh("@{start} @!{target} @{client}", start=start, target=target, client=[*limit, "mariadb", *options])


def select_command(query: str, *options: str) -> Script:
    """Build the command that prints a query's rows, in the container of :func:`find_container`."""
    return client_command("--batch", "--skip-column-names", *options, "-e", query)


_QUERY_SCRIPT = """@!{container_lookup}
[ -n "$c" ] || exit 0
@!{select} 2>/dev/null | as rows"""
_QUERY_OPTIONS = ("--raw", "--default-character-set=utf8mb4")
_QUERIES_SCRIPT = """@!{container_lookup}
[ -n "$c" ] || exit 0
docker exec "$c" sh -c @{clients} 2>/dev/null | as rows"""
#: Starts the output of each query in :func:`queries_probe`. A row is a JSON array, so it cannot be this line.
_NEXT_QUERY = "next"


@dataclass(frozen=True, kw_only=True)
class QueryProbe[Rows](Probe[Rows]):
    """A probe that runs one query. :func:`queries_probe` runs several together."""

    query: str


@dataclass(frozen=True)
class Answers:
    """The output of :func:`queries_probe`, by query."""

    results: Mapping[str, object]

    def to[Rows](self, probe: QueryProbe[Rows]) -> Rows:
        """Return the result of one of the probes."""
        return cast("Rows", self.results[probe.query])


def queries_probe(service: str, probes: Sequence[QueryProbe[Any]]) -> Probe[Answers]:
    """Combine probes into one ``docker exec``, which takes longer than most queries. Each query has its own session."""

    def read(facts: Facts) -> Answers:
        outputs: list[list[str]] = []
        for row in facts.get("rows", ()):
            if row == _NEXT_QUERY:
                outputs.append([])
            elif outputs:
                outputs[-1].append(row)
        by_query = dict(zip((probe.query for probe in probes), outputs))
        return Answers({probe.query: probe.read({"rows": by_query.get(probe.query, [])}) for probe in probes})

    client = ["mariadb", NO_SYNC_WAIT_OPTION, "--batch", "--skip-column-names", *_QUERY_OPTIONS]
    clients = lines(
        *(
            sh("echo @{next}; @{client} -e @{query}", next=_NEXT_QUERY, client=client, query=probe.query)
            for probe in probes
        )
    )
    return Probe(sh(_QUERIES_SCRIPT, container_lookup=find_container(service), clients=clients), read)


def query_probe[Row](service: str, query: str, row: Callable[..., Row]) -> QueryProbe[tuple[Row, ...] | None]:
    """Build a probe that runs a query on a member as root.

    The probe returns None if the member is down or the query fails.

    The query must select a single JSON array per row. ``row`` converts the elements of each array.
    """

    def read(facts: Facts) -> tuple[Row, ...] | None:
        output = [text for text in facts.get("rows", ()) if text]
        return tuple(row(*json.loads(text)) for text in output[:-1]) if output[-1:] == ["whole"] else None

    query += "; SELECT 'whole'"
    select = select_command(query, *_QUERY_OPTIONS)
    return QueryProbe(sh(_QUERY_SCRIPT, container_lookup=find_container(service), select=select), read, query=query)


def sql_command(container: str, sql: str) -> Script:
    """Build the command that runs SQL as root in a member's container. The SQL must not contain secrets."""
    # Double quotes are easier to read around SQL strings, but the shell interprets some characters inside them.
    quoted = shlex.quote(sql) if set(sql) & set('"$`\\!') else f'"{sql}"'
    typed = f"docker exec {container[:12]} mariadb -e {quoted}"
    return shown_as(client_command("-e", sql, container=container), Excerpt(typed))
