"""Draw the topology, member states and timelines as SVG."""

import base64
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.text import natural_sort_key, truncate

#: The label of the timeline's row for the control host.
CONTROL_HOST_LANE = "this computer"
STATUS_SYMBOLS: Mapping[str, str] = {"ok": "✔", "bad": "✘", "wait": "…", "none": "·"}

#: Every CSS rule starts with the class ``sb``, because an inline style applies to the whole page. On a phone a picture
#: is scaled to half its width, so text of class ``key`` is enlarged and text of class ``aside`` is hidden.
_STYLE = """<style>
  .sb .page { fill: #ffffff; stroke: #d0d7de } .sb .card { fill: #f6f8fa; stroke: #afb8c1 } .sb .grid { stroke: #d0d7de } .sb .ink { fill: #1f2328 } .sb .faint { fill: #59636e }
  .sb .ok { fill: #1a7f37 } .sb .bad { fill: #cf222e } .sb .wait { fill: #9a6700 } .sb .none { fill: #656c76 } .sb .edge-bad { stroke: #cf222e; stroke-width: 2 } .sb .work { fill: #0969da } .sb .stroke { stroke: #0969da } .sb .void { fill: #cf222e; fill-opacity: 0.14 } .sb .curve { stroke: #0969da; stroke-width: 1.5 } .sb .mark { stroke: #9a6700; stroke-width: 1.5; stroke-dasharray: 4 3 }
  .sb .bar { fill: #ffffff }
  @media (prefers-color-scheme: dark) {
    .sb .page { fill: #0d1117; stroke: #3d444d } .sb .card { fill: #151b23; stroke: #656c76 } .sb .grid { stroke: #3d444d } .sb .ink { fill: #f0f6fc } .sb .faint { fill: #9198a1 }
    .sb .ok { fill: #3fb950 } .sb .bad { fill: #f85149 } .sb .wait { fill: #d29922 } .sb .none { fill: #9198a1 } .sb .edge-bad { stroke: #f85149 } .sb .work { fill: #58a6ff } .sb .stroke { stroke: #58a6ff } .sb .void { fill: #f85149; fill-opacity: 0.22 } .sb .curve { stroke: #58a6ff } .sb .mark { stroke: #d29922 } .sb .bar { fill: #0d1117 }
  }
  .sb text { font-family: system-ui, -apple-system, 'Segoe UI', 'Noto Sans', 'DejaVu Sans', sans-serif; font-size: 12px }
  .sb .name { font-size: 14px; font-weight: 600 }
  @media (max-width: 480px) { .sb .aside { display: none } .sb .key { font-size: 24px } }
</style>"""


def picture(width: int, height: int, title: str, summary: str, elements: Iterable[Markup]) -> Markup:
    """Build an SVG with a title and a text summary.

    The elements have no IDs, because IDs could collide on a page with several pictures.
    """
    page = tag("rect", class_="page", x=0.5, y=0.5, width=width - 1, height=height - 1, rx=8)
    inside = join_markup(("", tag("title", title), tag("desc", summary), Markup(_STYLE), page, *elements, ""), "\n")
    return tag(
        "svg",
        inside,
        xmlns="http://www.w3.org/2000/svg",
        class_="sb",
        width=width,
        height=height,
        viewBox=f"0 0 {width} {height}",
        role="img",
        aria_label=f"{title}: {summary}",
    )


def text_at(kind: str, x: object, y: object, text: object, anchor: str | None = None) -> Markup:
    """Build a text element with CSS classes ``kind`` and its baseline at ``y``. ``anchor`` is its ``text-anchor``."""
    return tag("text", text, class_=kind, x=x, y=y, text_anchor=anchor)


def as_image(svg: str) -> Markup:
    """Wrap an SVG in an ``img`` element, with its summary as the alt text.

    Viewers of untrusted notebooks (JupyterLab, GitHub) remove inline SVG, or remove its style and leave it black
    (https://github.com/jupyter/nbviewer/issues/1037). JupyterLab keeps images, and GitHub reportedly does too.

    Mask any secrets in the SVG first, because they cannot be masked once the image is encoded.
    """
    text = re.search(r'aria-label="([^"]*)"', svg)
    summary = text[1] if text else ""
    data = base64.b64encode(svg.encode()).decode()
    return tag("img", alt=Markup(summary), decoding="sync", src=f"data:image/svg+xml;base64,{data}")


@dataclass(frozen=True)
class Part:
    """One component on a node.

    Args:
        name: The component, such as machine, engine, manager, Consul or Galera.
        state: Its state, for display.
        status: Its status: ok, bad, wait or none.
    """

    name: str
    state: str
    status: str

    def __str__(self) -> str:
        return f"{STATUS_SYMBOLS[self.status]} {self.state}".rstrip()


@dataclass(frozen=True)
class Card:
    """One node and its components."""

    name: str
    parts: tuple[Part, ...]

    @property
    def is_broken(self) -> bool:
        """Whether any component is broken."""
        return any(part.status == "bad" for part in self.parts)


_CARD_WIDTH = 204
_GAP = 16
_CARDS_PER_ROW = 4


def topology(cards: Sequence[Card], title: str = "Components by node") -> str:
    """Draw a card for each node, with a line for each component."""
    rows = (len(cards) + _CARDS_PER_ROW - 1) // _CARDS_PER_ROW
    across = min(len(cards), _CARDS_PER_ROW) or 1
    card_height = 40 + 22 * max((len(card.parts) for card in cards), default=0)
    elements = [text_at("ink name", _GAP, 26, title)]
    for at, card in enumerate(cards):
        x = _GAP + (at % _CARDS_PER_ROW) * (_CARD_WIDTH + _GAP)
        y = 42 + (at // _CARDS_PER_ROW) * (card_height + _GAP)
        sign = " ✘" if card.is_broken else ""
        edge = "card edge-bad" if card.is_broken else "card"
        elements.append(tag("rect", class_=edge, x=x, y=y, width=_CARD_WIDTH, height=card_height, rx=6))
        elements.append(text_at("ink name", x + 12, y + 22, f"{truncate(card.name, 20)}{sign}"))
        for row, part in enumerate(card.parts):
            line = y + 46 + 22 * row
            elements.append(text_at("faint", x + 12, line, part.name))
            elements.append(text_at(part.status, x + 84, line, truncate(str(part), 18)))
    summary = "; ".join(_describe_card(card) for card in cards)
    return picture(
        max(across * (_CARD_WIDTH + _GAP) + _GAP, 2 * _CARD_WIDTH),
        height=42 + rows * (card_height + _GAP),
        title=title,
        summary=summary,
        elements=elements,
    )


def _describe_card(card: Card) -> str:
    parts = ", ".join(f"{part.name} {part}" for part in card.parts)
    return f"{card.name}: {parts}"


_LABEL_WIDTH = 110
_LANE_WIDTH = 640
_PAGE_WIDTH = 800


def _axis(seconds: float, height: int) -> list[Markup]:
    elements = []
    for tick in range(5):
        x = _LABEL_WIDTH + _LANE_WIDTH * tick / 4
        elements.append(tag("path", class_="grid", d=f"M{x:.0f} 40 V{height - 26}", fill="none"))
        elements.append(
            text_at("faint", x=f"{x:.0f}", y=height - 10, text=f"{seconds * tick / 4:.1f} s", anchor="middle")
        )
    return elements


#: The CSS class for each member state. Any other state is drawn as waiting.
_STATE_CLASSES = {"Synced": "ok", "Joiner": "work", "Donor": "work", "Joined": "work", "not running": "none"}
#: The legend's label for each CSS class. The legend explains bars that are too narrow for their own label.
_LEGEND = {"ok": "Synced", "work": "state transfer", "wait": "starting or waiting", "none": "not running"}


def draw_member_states(samples: Sequence[tuple[float, str, str]], title: str = "Members' states") -> str:
    """Draw a lane of states for each member. Each sample is elapsed seconds, member and state, in time order."""
    members = list(dict.fromkeys(member for _, member, _ in samples))
    seconds = max((at for at, _, _ in samples), default=0.0) or 1.0
    height = 66 + 34 * len(members)
    used_kinds = {_STATE_CLASSES.get(state, "wait") for _, _, state in samples}
    elements = [
        text_at("ink name", 16, 26, title),
        *_legend([kind for kind in _LEGEND if kind in used_kinds]),
        *_axis(seconds, height),
    ]
    summary = []
    for lane, member in enumerate(members):
        y = 46 + 34 * lane
        elements.append(text_at("ink", 16, y + 17, truncate(member, 13)))
        spans = _spans([(at, state) for at, name, state in samples if name == member], seconds)
        summary.append(f"{member}: " + ", ".join(f"{state} from {begin:.1f} s" for begin, _, state in spans))
        for begin, end, state in spans:
            x = _LABEL_WIDTH + _LANE_WIDTH * begin / seconds
            width = max(_LANE_WIDTH * (end - begin) / seconds, 2)
            elements.append(
                tag(
                    "rect",
                    tag("title", state),
                    class_=_STATE_CLASSES.get(state, "wait"),
                    x=f"{x:.1f}",
                    y=y,
                    width=f"{width:.1f}",
                    height=24,
                )
            )
            if width > 7 * len(state):
                elements.append(text_at("bar", x=f"{x + width / 2:.1f}", y=y + 16, text=state, anchor="middle"))
    return picture(_PAGE_WIDTH, height=height, title=title, summary="; ".join(summary), elements=elements)


def _legend(kinds: Sequence[str]) -> list[Markup]:
    elements: list[Markup] = []
    right = _PAGE_WIDTH - 16.0
    for kind in reversed(kinds):
        # Estimate the label's width at 6.5 pixels per character.
        right -= 6.5 * len(_LEGEND[kind]) + 16
        elements.append(tag("rect", class_=kind, x=f"{right:.0f}", y=16, width=11, height=11))
        elements.append(text_at("faint", f"{right + 16:.0f}", 26, _LEGEND[kind]))
        right -= 14
    return elements


def _spans(samples: Sequence[tuple[float, str]], last: float) -> list[tuple[float, float, str]]:
    """Convert samples to spans of start, end and state, merging repeated states."""
    changes = [
        (at, state) for number, (at, state) in enumerate(samples) if number == 0 or samples[number - 1][1] != state
    ]
    ends = [at for at, _ in changes[1:]] + [last]
    return [(at, end, state) for (at, state), end in zip(changes, ends)]


def merge_spans(spans: Iterable[tuple[float, float]], near: float) -> list[tuple[float, float]]:
    """Merge time spans that are at most ``near`` apart."""
    joined: list[tuple[float, float]] = []
    for begin, end in sorted(spans):
        if joined and begin - joined[-1][1] <= near:
            joined[-1] = joined[-1][0], max(joined[-1][1], end)
        else:
            joined.append((begin, end))
    return joined


def total_duration(spans: Iterable[tuple[float, float]]) -> float:
    """Return the total length of the spans, counting overlaps once."""
    return sum(end - begin for begin, end in merge_spans(spans, 0.0))


def subtract_spans(
    spans: Iterable[tuple[float, float]], others: Iterable[tuple[float, float]]
) -> list[tuple[float, float]]:
    """Return the parts of ``spans`` that do not overlap ``others``."""
    taken = merge_spans(others, 0.0)
    left = []
    for begin, end in merge_spans(spans, 0.0):
        for other, until in taken:
            if other < end and until > begin:
                if other > begin:
                    left.append((begin, other))
                begin = min(until, end)
        if end > begin:
            left.append((begin, end))
    return left


def with_control_host(
    steps: Iterable[tuple[float, float]], work: Sequence[tuple[str, float, float]]
) -> list[tuple[str, float, float]]:
    """Return the hosts' commands, plus entries for this computer.

    This computer's entries cover its own commands, and the time within steps during which no host ran a command.

    Args:
        steps: The start and end of each step.
        work: The host, start and end of each command.
    """
    on_hosts = [(begin, end) for _, begin, end in work]
    local_work = [(CONTROL_HOST_LANE, *span) for span in subtract_spans(steps, on_hosts)]
    commands = [(CONTROL_HOST_LANE if host == "here" else host, begin, end) for host, begin, end in work]
    return [*local_work, *commands]


def timeline(work: Sequence[tuple[str, float, float]], title: str = "Timeline") -> str:
    """Draw a lane for each host. ``work`` has the host, start and end of each command, in elapsed seconds."""
    hosts = sorted({host for host, _, _ in work}, key=lambda host: (host != CONTROL_HOST_LANE, natural_sort_key(host)))
    seconds = max((end for _, _, end in work), default=0.0) or 1.0
    height = 62 + 24 * len(hosts)
    elements = [text_at("ink name", 16, 26, title), *_axis(seconds, height)]
    summary = []
    for lane, host in enumerate(hosts):
        y = 44 + 24 * lane
        spans = [(begin, end) for name, begin, end in work if name == host]
        bars = merge_spans(spans, seconds / _LANE_WIDTH)
        worked = total_duration(spans)
        elements.append(text_at("ink", 16, y + 13, truncate(host, 13)))
        elements.append(text_at("faint", x=_PAGE_WIDTH - 8, y=y + 13, text=f"{worked:.1f} s", anchor="end"))
        elements += [
            tag(
                "rect",
                class_="work",
                x=f"{_LABEL_WIDTH + _LANE_WIDTH * begin / seconds:.1f}",
                y=y,
                width=f"{max(_LANE_WIDTH * (end - begin) / seconds, 1):.1f}",
                height=16,
            )
            for begin, end in bars
        ]
        summary.append(f"{host} {worked:.1f} s")
    return picture(
        _PAGE_WIDTH, height=height, title=title, summary=f"{', '.join(summary)}, of {seconds:.1f} s", elements=elements
    )
