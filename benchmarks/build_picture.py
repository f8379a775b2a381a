"""Draw the chart for `make bench`: seconds by phase, for each lab size (pure)."""

from collections.abc import Sequence
from html import escape

from benchmarks.build_results import SizeResult

_COLOURS = ("#3b7dd8", "#45b5c4", "#2a9d5c", "#b98500", "#7f8a2a", "#c76fa8", "#d9622b", "#7d62c4")
_OTHER_COLOUR = "#8a8f98"
_STYLE = """
.panel { fill: #ffffff; stroke: #d0d7de } .ink { fill: #1f2328 } .faint { fill: #59636e } .grid { stroke: #d8dee4 } .cut { stroke: #ffffff }
@media (prefers-color-scheme: dark) {
  .panel { fill: #0d1117; stroke: #3d444d } .ink { fill: #f0f6fc } .faint { fill: #9198a1 } .grid { stroke: #2a313c } .cut { stroke: #0d1117 }
}
text { font-family: system-ui, -apple-system, 'Segoe UI', 'Noto Sans', 'DejaVu Sans', sans-serif; font-size: 12px } .head { font-size: 16px; font-weight: 600 }
"""


def _ticks(longest: float) -> list[float]:
    step = next((s for s in (1, 2, 5, 10, 20, 30, 60, 120, 300, 600) if longest / s <= 8), 1800)
    return [step * i for i in range(int(longest / step) + 1)]


def svg(sizes: Sequence[SizeResult], caption: str) -> str:
    """Draw a stacked bar for each size's first and second run, with a segment for each phase.

    The chart has its own light or dark background, so that it is readable on any page. ``caption`` goes below the
    title.
    """
    width, left, right, bar, gap, top = 960, 128, 96, 24, 7, 124
    names = list(dict.fromkeys(name for size in sizes for name in size.fresh.phases))
    colour = {name: _COLOURS[i % len(_COLOURS)] for i, name in enumerate(names)} | {"other": _OTHER_COLOUR}
    longest = max([run.wall_seconds for size in sizes for run in (size.fresh, size.again)], default=1.0) or 1.0
    scale = (width - left - right) / longest
    bottom = top + len(sizes) * (2 * bar + gap + 20)
    height = bottom + 40
    total = "; ".join(
        f"{s.nodes} nodes {s.fresh.wall_seconds:.1f} s, second run {s.again.wall_seconds:.1f} s" for s in sizes
    )
    out = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" role="img" '
        f'aria-label="{escape(f"Time to build and verify a cluster: {total}", quote=True)}">',
        f"<style>{_STYLE}</style>",
        f'<rect class="panel" x="0.5" y="0.5" width="{width - 1}" height="{height - 1}" rx="8"/>',
        '<text class="ink head" x="20" y="30">Time to build and verify a cluster, with cached images</text>',
        f'<text class="faint" x="20" y="49">{escape(caption)}</text>',
    ]
    x, y = 20.0, 66
    # Draw the legend, and wrap it over several lines if necessary.
    for name in [*names, "other"]:
        label = name.replace("_", " ") if name != "other" else "runner overhead"
        label_width = 17 + 6.5 * len(label) + 16
        if x + label_width > width - 10:
            x, y = 20.0, y + 20
        out.append(f'<rect x="{x:.0f}" y="{y}" width="12" height="12" rx="2" fill="{colour[name]}"/>')
        out.append(f'<text class="ink" x="{x + 17:.0f}" y="{y + 10}">{escape(label)}</text>')
        x += label_width
    for tick in _ticks(longest):
        at = left + tick * scale
        out.append(f'<line class="grid" x1="{at:.1f}" y1="{top - 8}" x2="{at:.1f}" y2="{bottom - 8}"/>')
        out.append(f'<text class="faint" x="{at:.1f}" y="{bottom + 8}" text-anchor="middle">{tick:.0f} s</text>')
    y = top
    for size in sizes:
        for what, run in ((f"{size.nodes} nodes", size.fresh), ("second run", size.again)):
            out.append(
                f'<text class="{"ink" if run is size.fresh else "faint"}" x="{left - 10}" y="{y + 16}" text-anchor="end">{what}</text>'
            )
            x = left
            for name, seconds in [*run.phases.items(), ("other", run.other_seconds)]:
                bar_width = seconds * scale
                if bar_width < 0.05:
                    continue
                out.append(
                    f'<rect class="cut" x="{x:.1f}" y="{y}" width="{bar_width:.1f}" height="{bar}" fill="{colour.get(name, _OTHER_COLOUR)}">'
                    f"<title>{escape(name)}: {seconds:.1f} s</title></rect>"
                )
                if bar_width >= 34:
                    out.append(
                        f'<text x="{x + bar_width / 2:.1f}" y="{y + 16}" text-anchor="middle" fill="#ffffff">{seconds:.1f}</text>'
                    )
                x += bar_width
            out.append(
                f'<text class="ink" x="{x + 8:.1f}" y="{y + 16}" font-weight="600">{run.wall_seconds:.1f} s</text>'
            )
            y += bar + gap
        y += 20 - gap  # leave extra space before the next lab size
    out.append("</svg>")
    return "\n".join(out) + "\n"
