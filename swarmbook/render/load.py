"""Chart a workload's throughput, latency and write pauses."""

import math
from collections.abc import Sequence

from swarmbook.base.markup import Markup, tag
from swarmbook.base.text import truncate
from swarmbook.render.drawing import picture, text_at

_WIDTH = 800
_PLOT_LEFT = 72
_PLOT_WIDTH = 708
_PLOT_RIGHT = _PLOT_LEFT + _PLOT_WIDTH
_RATE_TOP = 76
_RATE_HEIGHT = 116
_LATENCY_TOP = 224
_LATENCY_HEIGHT = 88
_HEIGHT = _LATENCY_TOP + _LATENCY_HEIGHT + 32
#: The latency axis is logarithmic, from 1 ms to 10 s.
_MIN_LATENCY_S = 0.001
_DECADES = 4
_MAX_GAP_LABELS = 3
#: The approximate width of a character, in pixels.
_CHAR_WIDTH = 6.8


def format_latency(seconds: float) -> str:
    """Format a latency in milliseconds, or in seconds if it is at least one second.

    Example:
        >>> format_latency(0.0123), format_latency(3.07)
        ('12 ms', '3.1 s')
    """
    return f"{seconds:.1f} s" if seconds >= 1 else f"{seconds * 1000:.0f} ms"


def draw_load(
    columns: Sequence[tuple[float, float, float | None, float | None]],
    wide: float,
    gaps: Sequence[tuple[float, float]],
    writers: Sequence[tuple[float, str]],
    title: str,
) -> str:
    """Draw a workload's throughput and latency.

    Args:
        columns: For each time interval: its start in seconds, the commits per second, and the median and maximum
            latency in seconds. The latencies are None if there was no commit.
        wide: The width of a column, in seconds.
        gaps: The start and end of each period without a commit.
        writers: The time at which each writer was first observed, and its name.
    """
    begin = columns[0][0] if columns else 0.0
    end = max(columns[-1][0] + wide if columns else 1.0, begin + 1.0)
    max_rate = _round_up(max((rate for _, rate, _, _ in columns), default=0.0))

    def x_of(moment: float) -> float:
        return _PLOT_LEFT + _PLOT_WIDTH * (min(max(moment, begin), end) - begin) / (end - begin)

    elements = [text_at("ink name aside", 16, 26, title), *_axes(begin, end, max_rate)]
    shown = [
        (max(gap_start, begin), min(gap_end, end)) for gap_start, gap_end in gaps if gap_end > begin and gap_start < end
    ]
    for gap_start, gap_end in shown:
        width = max(x_of(gap_end) - x_of(gap_start), 1)
        for top, high in ((_RATE_TOP, _RATE_HEIGHT), (_LATENCY_TOP, _LATENCY_HEIGHT)):
            elements.append(
                tag("rect", class_="void", x=f"{x_of(gap_start):.1f}", y=top, width=f"{width:.1f}", height=high)
            )
    for column, per_second, median, slowest in columns:
        x = x_of(column)
        width = max(x_of(column + wide) - x_of(column) - 0.5, 0.5)
        tall = _RATE_HEIGHT * per_second / max_rate
        elements.append(
            tag(
                "rect",
                class_="work",
                x=f"{x:.1f}",
                y=f"{_RATE_TOP + _RATE_HEIGHT - tall:.1f}",
                width=f"{width:.1f}",
                height=f"{tall:.1f}",
            )
        )
        if median is not None and slowest is not None:
            center = x + width / 2
            elements.append(
                tag(
                    "path",
                    class_="stroke",
                    d=f"M{center:.1f} {_latency_y(median):.1f} V{_latency_y(slowest):.1f}",
                    fill="none",
                )
            )
            elements.append(tag("circle", class_="work", cx=f"{center:.1f}", cy=f"{_latency_y(median):.1f}", r=1.8))
    elements += _writer_marks([(x_of(moment), name) for moment, name in writers if begin <= moment <= end])
    elements += _gap_labels(
        [
            ((x_of(gap_start) + x_of(gap_end)) / 2, f"no commit for {gap_end - gap_start:.1f} s", gap_end - gap_start)
            for gap_start, gap_end in shown
        ]
    )
    return picture(_WIDTH, height=_HEIGHT, title=title, summary=_summary(columns, shown, writers), elements=elements)


def _axes(begin: float, end: float, max_rate: float) -> list[Markup]:
    elements = [
        text_at("faint key", _PLOT_LEFT, 212, "latency"),
        text_at("faint aside", _PLOT_LEFT + 52, 212, "dot: median; line: up to the maximum"),
        text_at("faint key", 8, 48, "commits/s"),
    ]
    for part in (0.0, 0.5, 1.0):
        y = _RATE_TOP + _RATE_HEIGHT * (1 - part)
        elements.append(tag("path", class_="grid", d=f"M{_PLOT_LEFT} {y:.1f} H{_PLOT_RIGHT}", fill="none"))
        elements.append(
            text_at("faint key", x=_PLOT_LEFT - 6, y=f"{y + 4:.1f}", text=f"{max_rate * part:g}", anchor="end")
        )
    for decade in range(_DECADES + 1):
        seconds = _MIN_LATENCY_S * 10**decade
        elements.append(
            tag(
                "path",
                class_="grid",
                d=f"M{_PLOT_LEFT} {_latency_y(seconds):.1f} H{_PLOT_RIGHT}",
                fill="none",
            )
        )
        text = f"{seconds:g} s" if seconds >= 1 else f"{seconds * 1000:g} ms"
        text += "+" if decade == _DECADES else ""  # higher latencies are clamped to the top of the axis
        elements.append(
            text_at(
                f"faint {'aside' if decade % _DECADES else 'key'}",
                x=_PLOT_LEFT - 6,
                y=f"{_latency_y(seconds) + 4:.1f}",
                text=text,
                anchor="end",
            )
        )
    for tick in range(6):
        anchor = {0: "start", 5: "end"}.get(tick, "middle")
        text = f"{begin + (end - begin) * tick / 5:.0f} s"
        elements.append(
            text_at(
                "faint key", x=f"{_PLOT_LEFT + _PLOT_WIDTH * tick / 5:.1f}", y=_HEIGHT - 10, text=text, anchor=anchor
            )
        )
    return elements


def _gap_labels(places: Sequence[tuple[float, str, float]]) -> list[Markup]:
    """Label the longest gaps with their durations, where there is room."""
    taken: list[float] = []
    elements = []
    for x, text, _ in sorted(places, key=lambda place: -place[2])[:_MAX_GAP_LABELS]:
        if all(abs(x - other_x) > (_CHAR_WIDTH + 0.7) * len(text) for other_x in taken):
            taken.append(x)
            elements.append(_label("ink key", x, 48, text))
    return elements


def _writer_marks(places: Sequence[tuple[float, str]]) -> list[Markup]:
    """Draw a vertical line where each writer took over, and label the line if there is room before the next one."""
    elements = []
    room = float(_PLOT_RIGHT)
    for x, name in reversed(places):
        elements.append(
            tag("path", class_="mark", d=f"M{x:.1f} {_RATE_TOP - 5} V{_LATENCY_TOP + _LATENCY_HEIGHT}", fill="none")
        )
        for text in (f"{truncate(name, 24)} is the writer", truncate(name, 18)):
            wide = _CHAR_WIDTH * len(text)
            begin = min(x, _PLOT_RIGHT - wide)  # shift the label left if it would leave the chart
            if begin + wide <= room:
                elements.append(text_at("ink aside", f"{begin:.1f}", _RATE_TOP - 8, text))
                room = begin - _CHAR_WIDTH
                break
    return elements


def _label(kind: str, x: float, y: float, text: str) -> Markup:
    """Centre a label at ``x``, but keep it inside the picture."""
    half = _CHAR_WIDTH * len(text) / 2
    return text_at(kind, x=f"{min(max(x, _PLOT_LEFT + half), _PLOT_RIGHT - half):.1f}", y=y, text=text, anchor="middle")


def _latency_y(seconds: float) -> float:
    part = math.log10(max(seconds, _MIN_LATENCY_S) / _MIN_LATENCY_S) / _DECADES
    return _LATENCY_TOP + _LATENCY_HEIGHT * (1 - min(part, 1.0))


def _round_up(value: float) -> float:
    """Round a value up to the next of 10, 20, 50, 100 and so on."""
    step = 10.0 ** max(1, math.floor(math.log10(value)) if value > 0 else 1)
    return next((step * factor for factor in (1, 2, 5, 10) if step * factor >= value), step * 10)


def _summary(
    columns: Sequence[tuple[float, float, float | None, float | None]],
    gaps: Sequence[tuple[float, float]],
    writers: Sequence[tuple[float, str]],
) -> str:
    rates = [per_second for _, per_second, _, _ in columns]
    text = [f"up to {max(rates, default=0):.0f} commits per second"]
    text += [
        f"{gap_end - gap_start:.1f} s without a commit, starting at {gap_start:.1f} s" for gap_start, gap_end in gaps
    ]
    text += [f"{name} becomes the writer at {moment:.1f} s" for moment, name in writers]
    return "; ".join(text)
