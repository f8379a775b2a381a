"""Draw a report's timeline.

Unlike the pictures in ``drawing``, the timeline is part of the page: it scales down to a phone's width, and uses the page's
colours.
"""

import math
from collections.abc import Iterable

from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.text import format_count, natural_sort_key
from swarmbook.model import states
from swarmbook.model.record import Record
from swarmbook.model.results import StepRecord
from swarmbook.record.page import muted, status_style
from swarmbook.render.drawing import CONTROL_HOST_LANE, merge_spans, subtract_spans, total_duration

_WIDTH = 1000
_NOT_FAILED = (states.COMPLETED, *states.NOT_STARTED_STATES)


def _timeline_row(name: str, bars: Iterable[tuple[float, float, str, str]], seconds: float, note: str) -> Markup:
    """Draw one row of bars, stretched to the available width.

    A bar is (begin, end, CSS class, title), with times in seconds since the start of the run.
    """
    scale = _WIDTH / max(seconds, 0.001)
    drawn = []
    for begin, end, kind, title in bars:
        x = min(max(begin * scale, 0), _WIDTH - 2)
        width = min(max((end - begin) * scale, 2), _WIDTH - x)
        tooltip = [tag("title", title)] if title else []
        drawn.append(tag("rect", *tooltip, class_=kind, x=f"{x:.1f}", y=3, width=f"{width:.1f}", height=14))
    picture = tag(
        "svg",
        *drawn,
        viewBox=f"0 0 {_WIDTH} 20",
        preserveAspectRatio="none",
        role="img",
        aria_label=f"{name}: {note}",
    )
    return tag("div", tag("span", name, class_="name"), picture, tag("span", note, class_="num"), class_="lane")


def timeline_rows(record: Record) -> Markup:
    """Return the rows of the timeline.

    There is one row per notebook with its steps, one row per host with its commands, and one row for other local work.
    """
    timed = [step for step in record.steps if step.began]
    if not timed:
        return muted("No step timings were recorded.")
    begin = min(step.began for step in timed)
    if record.began:
        begin = min(record.began, begin)
    seconds = max([record.seconds] + [step.began + step.seconds - begin for step in timed])
    caption = (
        "Time runs from left to right. Each bar is a step, and adjacent steps have different shades. "
        "In the gaps, kernels start and notebooks are saved."
    )
    parts: list[object] = [muted(caption)]
    for chapter in record.chapters:
        chapter_steps = [step for step in chapter.steps if step.began]
        bars = [_step_bar(step, step.began - begin, at) for at, step in enumerate(chapter_steps)]
        sign = "" if chapter.status in _NOT_FAILED else f" {status_style(chapter.status)[1]} {chapter.status}"
        took = f"{chapter.seconds:.1f} s" if chapter_steps else "not run"
        parts.append(_timeline_row(f"{chapter.number} {chapter.name}{sign}", bars, seconds, took))
    hosts: dict[str, list[tuple[float, float]]] = {}
    for command in record.commands:
        hosts.setdefault(command.host, []).append((command.began - begin, command.began + command.seconds - begin))
    if hosts:
        caption = (
            "The right column shows busy time in seconds. For this computer, it covers the time in which no host was running a command: "
            "building images, creating machines, calling the Docker API or waiting."
        )
        parts += [tag("h3", "Commands, host by host"), muted(caption)]
        steps = [(step.began - begin, step.began + step.seconds - begin) for step in timed]
        local_work = subtract_spans(steps, [span for spans in hosts.values() for span in spans])
        work = [(*bar, "work", "") for bar in merge_spans(local_work, seconds / _WIDTH)]
        parts.append(_timeline_row(CONTROL_HOST_LANE, work, seconds, f"{total_duration(local_work):.1f} s"))
    for host, spans in sorted(hosts.items(), key=lambda item: natural_sort_key(item[0])):
        work = [(*bar, "work", "") for bar in merge_spans(spans, seconds / _WIDTH)]
        parts.append(
            _timeline_row(
                f"{host}, {format_count(len(spans), 'command')}", work, seconds, f"{total_duration(spans):.1f} s"
            )
        )
    decimals = max(0, 1 - math.floor(math.log10(max(seconds / 4, 0.01))))  # two significant digits
    ticks = tag("span", *(tag("span", f"{seconds * part / 4:.{decimals}f} s") for part in range(5)), class_="axis")
    parts.append(tag("div", tag("span", class_="name"), ticks, tag("span"), class_="lane", aria_hidden="true"))
    return join_markup(parts)


def _step_bar(step: StepRecord, start: float, at: int) -> tuple[float, float, str, str]:
    if step.status not in _NOT_FAILED:
        kind = "badstep"
    elif at % 2:
        kind = "step odd"
    else:
        kind = "step"
    title = f"{step.heading}: {step.status}, {step.seconds:.1f} s, started at {start:.1f} s"
    return start, start + step.seconds, kind, title
