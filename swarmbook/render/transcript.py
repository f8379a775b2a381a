"""A step's short transcript: the excerpts of its recorded commands, in the order in which they ran."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.text import format_count, format_hosts, truncate
from swarmbook.model.command import UNKNOWN_EXIT, Command, Excerpt, Via
from swarmbook.render.order import follows_a_change

_MAX_LINES = 12
_MAX_TEXT_LENGTH = 260
_MAX_OUTPUT_LENGTH = 120
#: Commands count as similar if they begin with this many equal words.
_SIMILAR_WORDS = 3
_MAX_SIMILAR = 2
#: With more different outputs, only those of the first hosts are shown.
_MAX_OUTPUTS = 3


@dataclass
class Line:
    """One excerpt on one or more hosts. ``outputs`` has each host's last output, and ``similar`` counts omitted lines."""

    text: str
    via: Via
    read_only: bool
    outputs: dict[str, str] = field(default_factory=dict)
    count: int = 0
    similar: int = 0
    #: The number of earlier runs on the same hosts that a long transcript leaves out.
    earlier: int = 0
    commands: list[Command] = field(default_factory=list, repr=False)

    @property
    def notes(self) -> list[str]:
        notes = []
        if self.via not in (Via.SHELL, Via.SQL):
            notes.append(f"equivalent of a {self.via.value} request")
        if self.count == 0 and self.read_only:
            notes.append("result of an earlier step")
        if self.count > len(self.outputs):
            notes.append(f"{self.count:,} times")
        if self.earlier:
            notes.append(f"{format_count(self.earlier, 'earlier run')} not shown")
        if self.similar:
            notes.append(f"and {self.similar:,} similar")
        return notes

    def output_lines(self) -> list[str]:
        """List the output. If it differs between the hosts, each host gets one line."""
        hosts_by_output: dict[str, list[str]] = {}
        for host, output in sorted(self.outputs.items()):
            hosts_by_output.setdefault(output, []).append(host)
        if len(hosts_by_output) == 1:
            return next(iter(hosts_by_output)).splitlines()
        first = list(hosts_by_output.items())[:_MAX_OUTPUTS]
        lines = [f"{format_hosts(hosts)}: {_on_one_line(output)}" for output, hosts in first if output]
        return [*lines, "..."] if len(hosts_by_output) > _MAX_OUTPUTS else lines


def _on_one_line(output: str) -> str:
    return truncate("; ".join(output.splitlines()), _MAX_OUTPUT_LENGTH)


def _outcome(command: Command, excerpt: Excerpt) -> str:
    if command.exit == 0:
        return excerpt.output
    if command.exit == UNKNOWN_EXIT:
        return "(the outcome is unknown)"
    if command.via is Via.SHELL:
        return f"{command.tail}\n(exit code {command.exit})".strip()
    return command.tail


def _lines_by_text(commands: Iterable[Command]) -> list[Line]:
    """Merge equal excerpts. A repeated query stands where it ran last, because the checks use that result."""
    lines: list[Line] = []
    for command in commands:
        for excerpt in command.excerpts:
            position = _position_to_merge(lines, command, excerpt.text)
            if position is None:
                line = Line(excerpt.text, command.via, command.read_only)
                lines.append(line)
            else:
                line = lines[position]
                if command.read_only:
                    lines.append(lines.pop(position))
            line.outputs[command.host] = _outcome(command, excerpt)
            line.count += command.count
            line.commands.append(command)
    return lines


def _position_to_merge(lines: Sequence[Line], command: Command, text: str) -> int | None:
    """Find the last equal line. A change cannot move ahead of another change that it followed."""
    for position in reversed(range(len(lines))):
        line = lines[position]
        if (line.text, line.via, line.read_only) == (text, command.via, command.read_only):
            return position
        if not command.read_only and follows_a_change(command, line.commands):
            return None
    return None


def _without_earlier_repeats(lines: Sequence[Line]) -> list[Line]:
    """Keep only the last line of each change that the same hosts repeat."""
    last: dict[tuple[str, frozenset[str]], Line] = {}
    for line in lines:
        key = (line.text, frozenset(line.outputs))
        if previous := last.pop(key, None):
            line.earlier = previous.earlier + previous.count // len(previous.outputs)
        last[key] = line
    return list(last.values())


def _first_words(text: str) -> tuple[str, ...]:
    # Consul's ACL commands have their verb one word later, and a deletion must not stand for a creation.
    count = _SIMILAR_WORDS + 1 if text.startswith("consul acl ") else _SIMILAR_WORDS
    return tuple(text.split()[:count])


def _without_similar(lines: Sequence[Line]) -> list[Line]:
    """Replace each long series of similar commands without output, such as one for each secret, with its first."""
    # A text with several lines was kept apart to show the order.
    repeats = Counter(line.text for line in lines)
    series: dict[tuple[str, ...], list[Line]] = {}
    for line in lines:
        if not any(line.outputs.values()) and repeats[line.text] == 1:
            series.setdefault(_first_words(line.text), []).append(line)
    omitted: set[int] = set()
    for first, *others in series.values():
        if len(others) >= _MAX_SIMILAR:
            first.similar = len(others)
            omitted.update(map(id, others))
    return [line for line in lines if id(line) not in omitted]


def transcript_lines(commands: Iterable[Command]) -> list[Line]:
    """Choose the lines of a step's transcript. If there are too many, repeats and the earliest queries are left out."""
    lines = _lines_by_text(commands)
    if sum(not line.read_only for line in lines) > _MAX_LINES:
        lines = _without_earlier_repeats(lines)
    lines = _without_similar(lines)
    queries = [line for line in lines if line.read_only]
    # The last query shows how the step checked its result.
    omitted = set(map(id, queries[: min(max(len(lines) - _MAX_LINES, 0), len(queries) - 1)]))
    return [line for line in lines if id(line) not in omitted]


def _line_html(line: Line) -> Markup:
    prompt = format_hosts(sorted(line.outputs)) + (">" if line.via is Via.SQL else "$")
    text = truncate(" ".join(line.text.split()), _MAX_TEXT_LENGTH)
    notes = tag("i", f"  # {'; '.join(line.notes)}") if line.notes else ""
    head = join_markup((tag("span", prompt, style="opacity: 0.6"), " ", tag("b", text), notes))
    return join_markup((head, *(f"    {output}" for output in line.output_lines())), "\n")


def transcript_html(commands: Iterable[Command]) -> Markup:
    """Render a step's transcript. Without excerpts, return nothing."""
    lines = transcript_lines(commands)
    if not lines:
        return Markup()
    parts: list[object] = [_line_html(line) for line in lines[: 2 * _MAX_LINES]]
    if len(parts) < len(lines):
        parts.append(f"... and {len(lines) - len(parts):,} more below")
    return tag(
        "pre", join_markup(parts, "\n"), class_="transcript", style="white-space: pre-wrap; overflow-wrap: anywhere"
    )
