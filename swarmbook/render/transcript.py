"""A step's short transcript: the excerpts of its recorded commands, in the order in which they ran."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.text import format_hosts, truncate
from swarmbook.model.command import UNKNOWN_EXIT, Command, Excerpt, Via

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

    @property
    def notes(self) -> list[str]:
        notes = []
        if self.via not in (Via.SHELL, Via.SQL):
            notes.append(f"equivalent of a {self.via.value} request")
        if self.count == 0 and self.read_only:
            notes.append("result of an earlier step")
        if self.count > len(self.outputs):
            notes.append(f"{self.count:,} times")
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
    lines: dict[tuple[str, Via], Line] = {}
    for command in commands:
        for excerpt in command.excerpts:
            key = (excerpt.text, command.via)
            line = lines.setdefault(key, Line(excerpt.text, command.via, command.read_only))
            line.outputs[command.host] = _outcome(command, excerpt)
            line.count += command.count
            if command.read_only:
                lines[key] = lines.pop(key)
    return list(lines.values())


def _without_similar(lines: Sequence[Line]) -> list[Line]:
    """Replace each long series of similar commands without output, such as one for each secret, with its first."""
    series: dict[tuple[str, ...], list[Line]] = {}
    for line in lines:
        has_output = any(line.outputs.values())
        key = (line.text,) if has_output else tuple(line.text.split()[:_SIMILAR_WORDS])
        series.setdefault(key, []).append(line)
    omitted: set[int] = set()
    for first, *others in series.values():
        if len(others) >= _MAX_SIMILAR:
            first.similar = len(others)
            omitted.update(map(id, others))
    return [line for line in lines if id(line) not in omitted]


def transcript_lines(commands: Iterable[Command]) -> list[Line]:
    """Choose the lines of a step's transcript. If there are too many, the earliest queries are left out first."""
    lines = _without_similar(_lines_by_text(commands))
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
