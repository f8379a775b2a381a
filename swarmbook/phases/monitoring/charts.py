"""Chart the last minutes of metrics."""

import time

from swarmbook.book.book import Book
from swarmbook.book.display import show_picture
from swarmbook.book.step import look
from swarmbook.components.monitoring.api import Series, prometheus
from swarmbook.model.checks import Table
from swarmbook.render.curves import Curve, draw_curves

#: Each chart's title, query, unit, and the label that names its curves.
CHARTS = (
    ("Cluster size reported by each member", "mysql_global_status_wsrep_cluster_size", "", "node"),
    ("Commits applied per second", "rate(mysql_global_status_wsrep_last_committed[1m])", "/s", "node"),
    (
        "Fraction of time paused by flow control",
        "rate(mysql_global_status_wsrep_flow_control_paused_ns[1m]) / 1e9",
        "",
        "node",
    ),
    (
        "CPU utilization",
        '1 - avg by (node) (rate(node_cpu_seconds_total{mode="idle"}[1m]))',
        "",
        "node",
    ),
)
_TIME_RANGE_S = 900
_MAX_POINTS = 120


@look(hosts=0)
def pictures(book: Book) -> Table:
    """Chart the metrics of the last 15 minutes, or since Prometheus started."""
    step_s = max(book.params.watch_interval, _TIME_RANGE_S / _MAX_POINTS)
    rows = []
    with prometheus(book) as client:
        for title, query, unit, label in CHARTS:
            found = client.query_range(query, _TIME_RANGE_S, step_s)
            now = time.time()
            drawn = []
            for each in found:
                points = [(at - now, value) for at, value in each.points]
                drawn.append(Curve(each.labels.get(label, ""), points))
            if drawn:
                show_picture(draw_curves(drawn, title, unit), f"{title}: the table below")
            rows += [[title, curve.name, *_min_max_and_last(each)] for curve, each in zip(drawn, found)]
    return Table(["metric", "node", "minimum", "maximum", "current"], rows)


def _min_max_and_last(found: Series) -> list[str]:
    values = [value for _, value in found.points]
    return [f"{value:.2f}".rstrip("0").rstrip(".") for value in (min(values), max(values), values[-1])]
