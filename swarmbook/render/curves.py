"""Draw time series as SVG."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from swarmbook.base.markup import tag
from swarmbook.base.text import truncate
from swarmbook.render.drawing import picture, text_at

_LEFT_MARGIN = 64
_PLOT_WIDTH = 600
_PLOT_HEIGHT = 120
_TOP_MARGIN = 44
_PAGE_WIDTH = 800
_DAY_S = 86400
#: Curves are distinguished by dash pattern instead of colour.
_DASHES = (None, "7 3", "2 3", "9 3 2 3", "4 6", "12 4", "1 5")


@dataclass(frozen=True)
class Curve:
    """A named series of points, each a time in seconds and a value. Past times are negative."""

    name: str
    points: Sequence[tuple[float, float]]


def draw_curves(
    drawn: Sequence[Curve], title: str, unit: str = "", now: datetime | None = None, *, elapsed: bool = False
) -> str:
    """Draw curves on a shared time axis.

    Args:
        drawn: The curves. A value that is not finite leaves a gap.
        now: The current time. If it is given, the axis shows dates, which suits a picture that is stored.
        elapsed: The times are seconds since a start, instead of seconds before now.
    """
    known: list[tuple[float, float]] = []
    for curve in drawn:
        known += [(at, value) for at, value in curve.points if math.isfinite(value)]
    first = min((at for at, _ in known), default=0.0)
    last = max((at for at, _ in known), default=0.0)
    top = max((value for _, value in known), default=0.0) or 1.0
    # With only one sample, draw a time axis of one minute that ends at the sample.
    if first == last:
        first = last - 60
    span = last - first

    def x(at: float) -> float:
        return _LEFT_MARGIN + _PLOT_WIDTH * (at - first) / span

    def y(value: float) -> float:
        return _TOP_MARGIN + _PLOT_HEIGHT * (1 - max(value, 0.0) / top)

    parts = [text_at("ink name", 16, 26, title)]
    for share in (0.0, 0.5, 1.0):
        height = y(top * share)
        parts.append(
            tag("path", class_="grid", d=f"M{_LEFT_MARGIN} {height:.0f} H{_LEFT_MARGIN + _PLOT_WIDTH}", fill="none")
        )
        parts.append(
            text_at("faint", x=_LEFT_MARGIN - 8, y=f"{height + 4:.0f}", text=f"{top * share:.3g}{unit}", anchor="end")
        )
    for share in (0.0, 0.5, 1.0):
        at = first + span * share
        label = f"{at:.0f} s" if elapsed else _time_label(at, span, now)
        parts.append(text_at("faint", x=f"{x(at):.0f}", y=_TOP_MARGIN + _PLOT_HEIGHT + 20, text=label, anchor="middle"))
    label_positions: list[float] = []
    summary = []
    for number, curve in enumerate(drawn):
        runs: list[list[str]] = [[]]
        for at, value in curve.points:
            if math.isfinite(value):
                runs[-1].append(f"{x(at):.1f} {y(value):.1f}")
            else:
                runs.append([])
        # Draw a single point as a short line, because a line of length zero would be invisible.
        path = " ".join("M" + " L".join(run) + (" h3" if len(run) == 1 else "") for run in runs if run)
        values = [value for _, value in curve.points if math.isfinite(value)]
        if not values:
            continue
        dash = _DASHES[number % len(_DASHES)]
        parts.append(tag("path", class_="curve", d=path, fill="none", stroke_dasharray=dash))
        height = y(values[-1])
        while any(abs(height - other) < 14 for other in label_positions):
            height += 14
        label_positions.append(height)
        parts.append(
            text_at(
                "ink",
                _LEFT_MARGIN + _PLOT_WIDTH + 8,
                f"{height + 4:.0f}",
                f"{truncate(curve.name, 12)} {values[-1]:.3g}{unit}",
            )
        )
        summary.append(f"{curve.name}: {min(values):.3g} to {max(values):.3g}{unit}, {values[-1]:.3g} at the end")
    page_height = (
        _TOP_MARGIN + _PLOT_HEIGHT + 36 + max(0, int(max(label_positions, default=0)) - _TOP_MARGIN - _PLOT_HEIGHT)
    )
    return picture(_PAGE_WIDTH, height=page_height, title=title, summary="; ".join(summary), elements=parts)


def _time_label(at: float, span: float, now: datetime | None) -> str:
    if now is not None:
        return f"{now + timedelta(seconds=at):{'%Y-%m-%d' if span > 2 * _DAY_S else '%Y-%m-%d %H:%M'}}"
    if abs(at) < 0.5:
        return "now"
    if span > 2 * _DAY_S:
        return f"{at / _DAY_S:.0f} days"
    return f"{at:.0f} s" if span < 180 else f"{at / 60:.1f} min"
