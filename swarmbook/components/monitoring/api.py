"""A client for the Prometheus HTTP API, through SSH."""

import contextlib
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import requests

from swarmbook.base.errors import HostUnreachable, LoginRefused, OutOfOrder, WorldError
from swarmbook.base.external_errors import describe_error, is_external
from swarmbook.base.sanitize import sanitize_data
from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.components.galera.members import monitoring_service
from swarmbook.components.galera.sql import ContainerAddress, container_address_probe
from swarmbook.components.monitoring.config import ENDPOINT_JOB
from swarmbook.model.command import Via
from swarmbook.model.transcript import Request, Transcript
from swarmbook.net.http import limit_responses
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import line, understood

#: Prometheus's port on its container's own address.
PORT = 9090
_TIMEOUT_S = 10


@dataclass(frozen=True)
class Alert:
    """A pending or firing alert.

    Args:
        name: The rule's name.
        state: pending or firing.
        severity: page or ticket.
        node: The affected node; empty for a cluster-wide alert.
        what: A description of the problem.
        next: The suggested command.
        since: The time at which it became active, as Prometheus reports it.
    """

    name: str
    state: str
    severity: str
    node: str
    what: str
    next: str
    since: str


@dataclass(frozen=True)
class Target:
    """A scrape target."""

    job: str
    node: str
    health: str
    error: str


@dataclass(frozen=True)
class Series:
    """A time series: its labels, and its points as Unix time and value."""

    labels: dict[str, str]
    points: Sequence[tuple[float, float]]


class Prometheus:
    """A client for the Prometheus on ``node``, reached through a port that is forwarded to the local loopback."""

    def __init__(self, node: str, port: int, transcript: Transcript | None = None) -> None:
        self.node = node
        self._transcript = transcript
        self._base = f"http://127.0.0.1:{port}/api/v1"
        self._session = requests.Session()
        limit_responses(self._session)
        self._session.trust_env = False  # a proxy from the environment could not reach the local port

    def _get(self, path: str, **query: str) -> Any:
        command = f"curl http://localhost:{PORT}/api/v1/{path}"
        if "query" in query:
            command += f" --data-urlencode {shell_quoted('query=' + query['query'])}"
        request = Request(self.node, command, Via.PROMETHEUS, read_only=True, quiet=True)
        try:
            with self._transcript.sending(request) if self._transcript else contextlib.nullcontext():
                answer = self._session.get(f"{self._base}/{path}", params=query, timeout=_TIMEOUT_S)
                text = answer.text
                request.exit = int(not answer.ok)
        except Exception as error:
            if not is_external(error):
                raise
            raise WorldError(
                f"Prometheus on {self.node} does not respond",
                where=self.node,
                wanted="its HTTP API",
                seen=describe_error(error),
                next="swarmbook run PARAMS --only 24",
            ) from None
        with understood(self.node):
            found = sanitize_data(answer.json())
            if found["status"] != "success":
                raise ValueError(line(text))
            return found["data"]

    def alerts(self) -> list[Alert]:
        """List the pending and firing alerts, most urgent first."""
        found = self._get("alerts")["alerts"]
        with understood(self.node):
            alerts = [alert for alert in map(_alert, found) if alert.severity not in ("heartbeat", "silence")]
        return sorted(alerts, key=lambda a: (a.state != "firing", a.severity != "page", a.name, a.node))

    def targets(self) -> list[Target]:
        """List the scrape targets on the nodes, and their health."""
        found = self._get("targets", state="active")["activeTargets"]
        with understood(self.node):
            return sorted(
                (
                    Target(
                        line(str(each["labels"]["job"])),
                        line(str(each["labels"].get("node", ""))),
                        line(str(each["health"])),
                        line(str(each["lastError"])),
                    )
                    for each in found
                    if each["labels"]["job"] not in ("alertmanager", ENDPOINT_JOB)
                ),
                key=lambda target: (target.job, target.node),
            )

    def rules(self) -> list[tuple[str, str]]:
        """List the alerting rules with their health: ok, err or unknown."""
        found = self._get("rules", type="alert")["groups"]
        with understood(self.node):
            return [(line(str(rule["name"])), line(str(rule["health"]))) for group in found for rule in group["rules"]]

    def query(self, query: str) -> list[Series]:
        """Evaluate a PromQL query at the current time."""
        found = self._get("query", query=query)["result"]
        with understood(self.node):
            return [_series(each, [each["value"]]) for each in found]

    def query_range(self, query: str, seconds: float, step_s: float) -> list[Series]:
        """Evaluate a PromQL query over the last ``seconds``, with one point every ``step_s`` seconds."""
        now = time.time()
        found = self._get(
            "query_range", query=query, start=f"{now - seconds:.3f}", end=f"{now:.3f}", step=f"{step_s:g}"
        )["result"]
        with understood(self.node):
            return [_series(each, each["values"]) for each in found]


def _alert(each: Any) -> Alert:
    labels = each["labels"]
    annotations = each["annotations"]
    return Alert(
        name=line(str(labels["alertname"])),
        state=line(str(each["state"])),
        severity=line(str(labels.get("severity", ""))),
        node=line(str(labels.get("node", ""))),
        what=line(str(annotations.get("what", ""))),
        next=line(str(annotations.get("next", ""))),
        since=line(str(each["activeAt"])),
    )


def _series(each: Any, values: Any) -> Series:
    labels = {line(str(name)): line(str(value)) for name, value in each["metric"].items()}
    return Series(labels, [(float(at), float(value)) for at, value in values])


def locate_prometheus(book: Book) -> tuple[str, str]:
    """Return the node that runs Prometheus, and the address of its container. Other nodes may be down.

    Raises:
        HostUnreachable: No reachable node runs Prometheus, and another node is unreachable.
        OutOfOrder: Prometheus is not running on any node.
    """
    service = monitoring_service(book.params, "prometheus")

    def locate(host: Host) -> ContainerAddress | HostUnreachable:
        try:
            return host.ask(container_address_probe(service), quiet=True)
        except LoginRefused:
            raise
        except HostUnreachable as error:
            return error

    results = book.fleet.each(locate, book.ready())
    places = {node: result for node, result in results.items() if isinstance(result, ContainerAddress)}
    found = next(((node, place.address) for node, place in places.items() if place.address), None)
    if found is None:
        for result in results.values():
            if isinstance(result, HostUnreachable):
                raise result
        ended = "; ".join(f"{node}: {place.ended}" for node, place in places.items() if place.ended)
        raise OutOfOrder(
            "Prometheus is not running on any node",
            where=f"cluster {book.cluster.name}",
            wanted=f"a running container of the service {service}",
            seen=ended or "none",
            next="set with_watch: true if it is not set; then: swarmbook run PARAMS",
        )
    return found


@contextlib.contextmanager
def prometheus(book: Book) -> Iterator[Prometheus]:
    """Connect to Prometheus through an SSH tunnel that lasts as long as the context.

    Raises:
        OutOfOrder: Prometheus is not running on any node.
    """
    node, address = locate_prometheus(book)
    with book.fleet[node].forward(address, PORT) as port:
        yield Prometheus(node, port, book.transcript)
