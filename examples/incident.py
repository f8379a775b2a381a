"""Collect and draw the events for incident_timeline.ipynb."""

import base64
import html
import re
import time
from collections.abc import Iterable
from typing import Any, NamedTuple

import pandas
import requests
from IPython.display import display

from swarmbook import Book, SwarmbookError, history, sh

#: A start and an end, as Unix times.
Span = tuple[float, float]

_VIEW_CHANGE = re.compile(r"^(\S+Z) .*New COMPONENT: primary = (yes|no),.* memb_num = (\d+)", re.MULTILINE)
_WRITER_CHANGE = re.compile(r"^(\S+Z) .* agent: .*, term ([1-9]\d*), writer (\S+)$", re.MULTILINE)
_LOG_COVERAGE = re.compile(r"^covered (\S+Z) (\S+Z|now)$", re.MULTILINE)
#: Prints the relevant lines of each container's log, and the period that the log covers.
_LOGS_SCRIPT = """ids=$(docker ps -aq --filter @{label}) || exit
for id in $ids; do
    { docker logs -t "$id" 2>&1 && docker inspect -f 'running={{.State.Running}}' "$id"; } | awk '
        /^[0-9-]+T[0-9:.]+Z / { if (!first) first = $1; last = $1 }
        /New COMPONENT: | agent: .*, term / { print }
        /^running=true$/ { last = "now" }
        END { if (first) print "covered", first, last }'
done"""
#: Prints the address at which the node reaches a service's container, if the container runs there.
_ADDRESS_SCRIPT = r"""for id in $(docker ps -q --no-trunc --filter @{label}); do
    docker network inspect --format "{{(index .Containers \"$id\").IPv4Address}}" docker_gwbridge
done"""
_COLOURS = {
    "view": "green",
    "no quorum": "crimson",
    "writer": "royalblue",
    "alert": "orange",
    "run": "dimgray",
    "gap": "gainsboro",
}


class Event(NamedTuple):
    """One row of the timeline. An event without a duration has the same start and end."""

    start: float
    end: float
    source: str
    kind: str
    detail: str


def period(hours: float, until: str = "") -> Span:
    """Return the period of ``hours`` that ends at ``until``, which defaults to the current time."""
    if hours <= 0:
        raise ValueError("hours must be greater than 0")
    end = min(_unix_time(until), time.time()) if until else time.time()
    return end - hours * 3600, end


def collect(book: Book, span: Span) -> pandas.DataFrame:
    """Return the events of all sources in order, with the columns of :class:`Event`."""
    reachable = []

    def read_log(node: str) -> list[Event]:
        try:
            text = book.fleet[node].run(sh(_LOGS_SCRIPT, label=_label(book, f"_{node}"))).stdout
        except SwarmbookError as error:
            return _gap_events(node, span, (), error.what)
        reachable.append(node)
        return member_events(node, text, span) if node in book.params.members() else []

    events = []
    for node_events in book.fleet.each(lambda host: read_log(host.name)).values():
        events += node_events
    events += [event for node in book.params.without for event in _gap_events(node, span, (), "the node was skipped")]
    events += [*_alert_events(book, reachable, span), *_run_events(book, span)]
    return as_frame(events, span)


def as_frame(events: Iterable[Event], span: Span) -> pandas.DataFrame:
    """Return the events that overlap a period as a data frame, in time order."""
    frame = pandas.DataFrame(
        sorted(e for e in events if e.end >= span[0] and e.start <= span[1]), columns=Event._fields
    )
    for column in ("start", "end"):
        frame[column] = pandas.to_datetime(frame[column], unit="s", utc=True).dt.round("ms")
    return frame


def member_events(node: str, text: str, span: Span) -> list[Event]:
    """Parse a member's view changes and writer changes, and find the gaps in its logs."""
    covered = [
        (_unix_time(first), span[1] if last == "now" else _unix_time(last))
        for first, last in _LOG_COVERAGE.findall(text)
    ]
    events = _gap_events(node, span, covered, "no log: the member was not running, or its log was removed")
    for at, primary, size in _VIEW_CHANGE.findall(text):
        kind, state = ("view", "primary") if primary == "yes" else ("no quorum", "non-primary")
        events.append(Event(_unix_time(at), _unix_time(at), node, kind, f"{state} component of size {size}"))
    previous = None
    for at, term, writer in sorted(_WRITER_CHANGE.findall(text)):
        if (term, writer) != previous:
            events.append(Event(_unix_time(at), _unix_time(at), node, "writer", f"{writer}, term {term}"))
        previous = term, writer
    return events


def _label(book: Book, suffix: str) -> str:
    return f"label=com.docker.swarm.service.name={book.params.mariadb_cluster_name}{suffix}"


def _query_prometheus(book: Book, nodes: list[str], query: str, span: Span, step: int) -> list[dict[str, Any]]:
    """Run a range query through an SSH tunnel. Without Prometheus, there are no series."""
    addresses = book.run(sh(_ADDRESS_SCRIPT, label=_label(book, "-watch_prometheus")), nodes, read_only=True)
    for node, address in zip(addresses.host, addresses.stdout):
        if address:
            with book.fleet[node].forward(address.partition("/")[0], 9090) as port, requests.Session() as session:
                session.trust_env = False  # use no proxy
                start = span[1] - (span[1] - span[0]) // step * step  # so that the last point is the period's end
                fields = {"query": query, "start": f"{start:.3f}", "end": f"{span[1] + 0.01:.3f}", "step": str(step)}
                response = session.get(f"http://127.0.0.1:{port}/api/v1/query_range", params=fields, timeout=30)
                response.raise_for_status()
                return list(response.json()["data"]["result"])
    return []


def _spans(series: dict[str, Any], step: int) -> list[Span]:
    """Merge a series' consecutive points into periods."""
    spans: list[Span] = []
    for at, _ in series["values"]:
        if spans and at - step <= spans[-1][1] + 1:
            spans[-1] = spans[-1][0], at
        else:
            spans.append((at - step, at))
    return spans


def _alert_events(book: Book, nodes: list[str], span: Span) -> list[Event]:
    step = max(2 * book.params.watch_interval, round((span[1] - span[0]) / 2000))
    alerts = f'max_over_time(ALERTS{{alertstate="firing",severity!="heartbeat"}}[{step}s])'
    try:
        scrapes = _query_prometheus(book, nodes, f"count(count_over_time(up[{step}s]))", span=span, step=step)
        firing = _query_prometheus(book, nodes, alerts, span=span, step=step)
    except (SwarmbookError, requests.RequestException) as error:
        return _gap_events("alerts", span, (), f"Prometheus cannot be queried ({type(error).__name__})")
    covered = _spans(scrapes[0], step) if scrapes else []
    events = _gap_events("alerts", span, covered, "Prometheus is not running, or has no data")
    for series in firing:
        name = f"{series['metric']['alertname']} {series['metric'].get('node', '')}".strip()
        events += [Event(start, end, "alerts", "alert", name) for start, end in _spans(series, step)]
    return events


def _run_events(book: Book, span: Span) -> list[Event]:
    days = [time.strftime("%Y-%m-%d", time.gmtime(at)) for at in (span[0] - 86400, span[1])]
    events = []
    for run in history(since=days[0], until=days[1]).itertuples():
        if run.cluster == book.cluster.name:
            kind, start = "run" if run.status else "gap", run.started.timestamp()
            what = run.changed if run.integrity == "local log" else run.notebooks
            details = (what, run.status, run.signer or run.operator, run.reason, f"record {run.integrity}")
            events.append(Event(start, start + run.seconds, "runs", kind, ", ".join(filter(None, details))))
    return events


def _gap_events(source: str, span: Span, covered: Iterable[Span], reason: str) -> list[Event]:
    events = []
    position = span[0]
    for start, end in sorted([*covered, (span[1], span[1])]):
        gap_end = min(start, span[1])
        if gap_end - position > 1:
            events.append(Event(position, gap_end, source, "gap", reason))
        position = max(position, end)
    return events


def _unix_time(text: str) -> float:
    return float(pandas.to_datetime(text, utc=True, format="ISO8601").timestamp())


def chart(events: pandas.DataFrame, span: Span) -> str:
    """Draw one lane per source, as SVG."""
    lanes = sorted(set(events.source), key=lambda source: (source in ("alerts", "runs"), source))
    height = 76 + 34 * len(lanes)

    def x_of(at: float) -> float:
        return round(110 + 630 * min(max((at - span[0]) / (span[1] - span[0]), 0), 1), 1)

    parts = ['<rect width="100%" height="100%" fill="white"/>', _text(16, 26, "Incident timeline (UTC)")]
    for number, (kind, colour) in enumerate(_COLOURS.items()):
        x = 260.0 + 88 * number
        parts += [f'<rect x="{x}" y="16" width="11" height="11" fill="{colour}"/>', _text(x + 16, 26, kind)]
    for at in (span[0] + (span[1] - span[0]) * tick / 4 for tick in range(5)):
        parts.append(f'<path d="M{x_of(at)} 40 V{height - 26}" stroke="silver"/>')
        parts.append(_text(x_of(at) - 45, height - 10, time.strftime("%d %b %H:%M:%S", time.gmtime(at))))
    parts += [_text(16, 63 + 34 * number, lane[:13]) for number, lane in enumerate(lanes)]
    for event in events.itertuples():
        x = x_of(event.start.timestamp())
        # Draw writer changes below view changes. They happen within seconds of each other, and would overlap.
        y = 46 + 34 * lanes.index(event.source) + (12 if event.kind == "writer" else 0)
        width = max(x_of(event.end.timestamp()) - x, 3)
        thickness = 24 if event.kind in ("gap", "alert", "run") else 12
        parts.append(f'<rect x="{x}" y="{y}" width="{width:.1f}" height="{thickness}" fill="{_COLOURS[event.kind]}"/>')
    return f'<svg xmlns="http://www.w3.org/2000/svg" width="800" height="{height}">{"".join(parts)}</svg>'


def _text(x: float, y: float, text: str) -> str:
    return f'<text x="{x}" y="{y}" font-family="sans-serif" font-size="12">{html.escape(text)}</text>'


def show_chart(events: pandas.DataFrame, span: Span) -> None:
    """Display the chart in the notebook."""
    caption = "Incident timeline: see the table below"
    source = "data:image/svg+xml;base64," + base64.b64encode(chart(events, span).encode()).decode()
    display({"text/html": f'<img src="{source}" alt="{caption}">', "text/plain": caption}, raw=True)
