"""Collect and draw the events for incident_timeline.ipynb."""

from __future__ import annotations

import re
import time
from collections.abc import Iterable
from typing import NamedTuple

import pandas

from swarmbook import Book, SwarmbookError, history, sh
from swarmbook.base.markup import tag
from swarmbook.book.display import show_picture
from swarmbook.components.galera.members import service_name
from swarmbook.components.monitoring.api import Series, prometheus
from swarmbook.render.drawing import merge_spans, picture, subtract_spans, text_at
from swarmbook.ssh.hosts import Host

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
_COLOURS = {"view": "ok", "no quorum": "bad", "writer": "work", "alert": "wait", "run": "none", "gap": "void"}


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

    def read_log(host: Host) -> list[Event]:
        label = f"label=com.docker.swarm.service.name={service_name(book.params, host.name)}"
        try:
            text = host.run(sh(_LOGS_SCRIPT, label=label)).stdout
        except SwarmbookError as error:
            return _gap_events(host.name, span, (), error.what)
        reachable.append(host.name)
        return member_events(host.name, text, span) if host.name in book.params.members() else []

    events = [event for found in book.fleet.each(read_log).values() for event in found]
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


def _alert_events(book: Book, nodes: list[str], span: Span) -> list[Event]:
    step = max(2 * book.params.watch_interval, round((span[1] - span[0]) / 2000))
    window = f"[{step}s] offset {max(1, round(time.time() - span[1]))}s"
    seconds, shift = (span[1] - span[0]) // step * step + step, max(1, time.time() - span[1])
    try:
        with book.over(nodes) as reachable, prometheus(reachable) as api:
            scrapes = api.query_range(f"count(count_over_time(up{window}))", seconds, step)
            firing = api.query_range(
                f'max_over_time(ALERTS{{alertstate="firing",severity!="heartbeat"}}{window})', seconds, step
            )
    except SwarmbookError as error:
        return _gap_events("alerts", span, (), f"Prometheus cannot be queried ({error.code.value})")

    def spans(series: Series) -> list[Span]:
        return merge_spans(((at - shift - step, at - shift) for at, _ in series.points), 1)

    return _gap_events(
        "alerts", span, (each for series in scrapes for each in spans(series)), "Prometheus has no data"
    ) + [
        Event(*each, "alerts", "alert", f"{series.labels['alertname']} {series.labels.get('node', '')}".strip())
        for series in firing
        for each in spans(series)
    ]


def _run_events(book: Book, span: Span) -> list[Event]:
    days = [time.strftime("%Y-%m-%d", time.gmtime(at)) for at in (span[0] - 86400, span[1])]
    events = []
    for run in history(since=days[0], until=days[1]).itertuples():
        if run.cluster == book.cluster.name:
            kind, start = "run" if run.status else "gap", run.started.timestamp()
            details = (run.notebooks, run.status, run.signer or run.operator, run.reason, f"record {run.integrity}")
            events.append(Event(start, start + run.seconds, "runs", kind, ", ".join(filter(None, details))))
    return events


def _gap_events(source: str, span: Span, covered: Iterable[Span], reason: str) -> list[Event]:
    return [
        Event(start, end, source, "gap", reason) for start, end in subtract_spans([span], covered) if end - start > 1
    ]


def _unix_time(text: str) -> float:
    return float(pandas.to_datetime(text, utc=True, format="ISO8601").timestamp())


def chart(events: pandas.DataFrame, span: Span) -> str:
    """Draw one lane per source, as SVG."""
    lanes = sorted(set(events.source), key=lambda source: (source in ("alerts", "runs"), source))
    height = 76 + 34 * len(lanes)

    def x_of(at: float) -> float:
        return round(110 + 630 * min(max((at - span[0]) / (span[1] - span[0]), 0), 1), 1)

    parts = [text_at("ink name", 16, 26, "Incident timeline (UTC)")]
    for number, (kind, colour) in enumerate(_COLOURS.items()):
        x = 260 + 88 * number
        parts += [tag("rect", class_=colour, x=x, y=16, width=11, height=11), text_at("faint", x + 16, 26, kind)]
    for at in (span[0] + (span[1] - span[0]) * tick / 4 for tick in range(5)):
        parts.append(tag("path", class_="grid", d=f"M{x_of(at)} 40 V{height - 26}"))
        parts.append(
            text_at("faint", x_of(at), height - 10, time.strftime("%d %b %H:%M:%S", time.gmtime(at)), "middle")
        )
    parts += [text_at("ink", 16, 63 + 34 * number, lane[:13]) for number, lane in enumerate(lanes)]
    for event in events.itertuples():
        left, right = x_of(event.start.timestamp()), x_of(event.end.timestamp())
        # Draw writer changes below view changes. They happen within seconds of each other, and would overlap.
        y = 46 + 34 * lanes.index(event.source) + 12 * (event.kind == "writer")
        size = {"width": max(round(right - left, 1), 3), "height": 24 if event.kind in ("gap", "alert", "run") else 12}
        parts.append(tag("rect", tag("title", event.detail), class_=_COLOURS[event.kind], x=left, y=y, **size))
    return picture(800, height, "Incident timeline", f"{len(events)} events, which the table lists", parts)


def show_chart(events: pandas.DataFrame, span: Span) -> None:
    """Display the chart in the notebook."""
    show_picture(chart(events, span), "Incident timeline: see the table below")
