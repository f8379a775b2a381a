"""Export a cluster's status in the Prometheus text format."""

import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from swarmbook.book.book import Book
from swarmbook.diagnosis.status import NodeStatus, status
from swarmbook.model.health import ClusterStatus, ContainerState, EngineState, GaleraState, Role
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster
from swarmbook.state.pki import Purpose, expiry_of


@dataclass(frozen=True)
class Metric:
    """One sample of a Prometheus gauge."""

    name: str
    help: str
    value: float
    labels: dict[str, str] = field(default_factory=dict)

    def to_json(self) -> dict[str, Any]:
        """Return the sample as JSON data."""
        return {"name": self.name, "labels": self.labels, "value": self.value}


#: The help text of each per-node metric. Where the members' agents export the same metric, the names match.
_HELP = {
    "swarmbook_node_up": "Whether the node responds over SSH.",
    "swarmbook_engine_up": "Whether the node's Docker Engine is running.",
    "swarmbook_swarm_manager": "Whether the node is an active swarm manager.",
    "swarmbook_consul_up": "Whether the node's Consul agent is running.",
    "swarmbook_member_up": "Whether the node's Galera member responds.",
    "swarmbook_member_synced": "Whether the member is Synced.",
    "swarmbook_member_primary": "Whether the member is in a primary component.",
    "swarmbook_member_writer": "Whether the member is the writer. Reported only if writer election is enabled.",
    "swarmbook_member_open": "Whether the member accepts writes. Reported only if writer election is enabled.",
}


def row_metrics(params: Params, rows: Iterable[NodeStatus]) -> list[Metric]:
    """Convert status rows to metrics. An unresponsive node gets only ``swarmbook_node_up``."""
    metrics: list[Metric] = []
    for row in rows:
        values = {"swarmbook_node_up": row.reachable}
        if row.reachable:
            values["swarmbook_engine_up"] = row.engine is EngineState.ACTIVE
            values["swarmbook_swarm_manager"] = row.role is Role.MANAGER
            values["swarmbook_consul_up"] = row.consul is ContainerState.RUNNING
        if row.reachable and row.galera is not GaleraState.NOT_WANTED:
            values["swarmbook_member_up"] = row.component is not None
            values["swarmbook_member_synced"] = row.galera is GaleraState.SYNCED
            values["swarmbook_member_primary"] = row.component is ClusterStatus.PRIMARY
        if row.reachable and row.writer_role:
            values["swarmbook_member_writer"] = row.writer_role == "writer"
            values["swarmbook_member_open"] = row.writer_role != "fenced"
        metrics += [Metric(name, _HELP[name], int(value), {"node": row.node}) for name, value in values.items()]
    counts = {
        "swarmbook_nodes_wanted": ("Configured number of nodes.", len(params.nodes)),
        "swarmbook_managers_wanted": ("Configured number of swarm managers.", len(params.managers())),
        "swarmbook_members_wanted": ("Configured number of Galera members.", len(params.members())),
    }
    return [*(Metric(name, description, count) for name, (description, count) in counts.items()), *metrics]


def _certificate_metrics(cluster: Cluster) -> list[Metric]:
    metrics = []
    for purpose in Purpose:
        folder = cluster.pki_folder / purpose.value
        for file in sorted(folder.glob("*.pem")) if folder.is_dir() else ():
            if not file.stem.startswith("ca-"):
                metrics.append(_expiry_metric(purpose, file))
    return metrics


def _expiry_metric(purpose: Purpose, file: Path) -> Metric:
    return Metric(
        "swarmbook_certificate_end_seconds",
        "Expiry time of a certificate in the cluster directory, in seconds since the Unix epoch.",
        expiry_of(file.read_bytes()).timestamp(),
        {"purpose": purpose.value, "name": file.stem},
    )


def metrics_of(book: Book) -> list[Metric]:
    """Collect the metrics from every node and from the cluster's folder."""
    return [*row_metrics(book.params, status(book)), *_certificate_metrics(book.cluster)]


def render_prometheus_text(metrics: Sequence[Metric], cluster: str) -> str:
    """Render metrics in Prometheus's text format, each with the label ``cluster``.

    See https://prometheus.io/docs/instrumenting/exposition_formats/.
    """
    lines = []
    for name in dict.fromkeys(metric.name for metric in metrics):
        samples = [metric for metric in metrics if metric.name == name]
        lines += [f"# HELP {name} {samples[0].help}", f"# TYPE {name} gauge"]
        for metric in samples:
            labels = {"cluster": cluster, **metric.labels}
            # JSON escapes the same characters that this format requires: backslashes, quotation marks and newlines.
            pairs = ",".join(f"{key}={json.dumps(value, ensure_ascii=False)}" for key, value in labels.items())
            lines.append(
                f"{name}{{{pairs}}} {metric.value:g}" if metric.value < 1e6 else f"{name}{{{pairs}}} {metric.value:.0f}"
            )
    return "\n".join([*lines, ""])
