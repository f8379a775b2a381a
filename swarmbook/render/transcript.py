"""A step's short transcript: the excerpts of its recorded commands, in the order in which they ran."""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.text import format_count, format_hosts
from swarmbook.model.command import UNKNOWN_EXIT, Command, Excerpt, Via
from swarmbook.render.order import follows_a_change

#: Marks a command that was not sent in this form.
EQUIVALENT_SIGN = "\N{DAGGER}"
EQUIVALENT_MEANING = "the equivalent that you can type; swarmbook used an API or its own script"
#: The prompt of a statement that only the current writer accepts, whichever member it ran on.
WRITER = "writer"
_REPLICATED_STATEMENT = re.compile(
    r"\s*(INSERT|UPDATE|DELETE|REPLACE|LOAD|CALL|CREATE|ALTER|DROP|RENAME|TRUNCATE|OPTIMIZE|ANALYZE|REPAIR|GRANT|REVOKE"
    r"|SET\s+(PASSWORD|DEFAULT))\b",
    re.I,
)
_MAX_LINES = 12
#: A longer command is folded away, because a shortened one could not be typed.
_MAX_TEXT_LENGTH = 800
#: Commands count as similar if they begin with this many equal words.
_SIMILAR_WORDS = 3
_MAX_SIMILAR = 2
#: With more different outputs, only those of the first hosts are shown.
_MAX_OUTPUTS = 3
_BLOCK_STYLE = "white-space: pre-wrap; word-break: normal; overflow-wrap: break-word"
#: Such a word moves to the next line as a whole. It breaks only if it is longer than a line.
_WORD_STYLE = "display: inline-block; max-width: 100%; text-indent: 0"
_COMMAND_STYLE = "display: block; padding-left: 4ch; text-indent: -4ch"
_OUTPUT_STYLE = "display: block; margin: 0 0 0.4em 4ch; opacity: 0.75"
_FAINT_STYLE = "opacity: 0.6"


@dataclass
class Line:
    """One excerpt on one or more hosts. ``outputs`` has each host's last output, and ``similar`` counts omitted lines."""

    excerpt: Excerpt
    via: Via
    read_only: bool
    outputs: dict[str, str] = field(default_factory=dict)
    count: int = 0
    similar: int = 0
    #: The number of earlier runs on the same hosts that a long transcript leaves out.
    earlier: int = 0
    is_emphasized: bool = False
    #: Whether the line only prepares the reader's session for later lines.
    is_setup: bool = False
    commands: list[Command] = field(default_factory=list, repr=False)

    @property
    def text(self) -> str:
        return self.excerpt.text

    @property
    def is_equivalent(self) -> bool:
        return self.is_setup or self.excerpt.is_equivalent or self.via not in (Via.SHELL, Via.SQL)

    @property
    def notes(self) -> list[str]:
        notes = [self.excerpt.note] if self.excerpt.note else []
        if self.is_setup:
            return notes
        if WRITER in self.outputs:
            notes.append(f"ran on {format_hosts(sorted({command.host for command in self.commands}))}")
        if self.count == 0 and self.read_only:
            notes.append("result of an earlier step")
        if self.count > len(self.outputs) and not self.read_only:
            notes.append(f"{self.count:,} times")
        if self.earlier:
            notes.append(f"{format_count(self.earlier, 'earlier run')} not shown")
        if self.similar:
            notes.append(f"and {self.similar:,} similar")
        return notes

    def output_lines(self) -> list[str]:
        """List the output. A line that differs between the hosts begins with their names."""
        outputs = {host: output.splitlines() for host, output in sorted(self.outputs.items())}
        if len({len(lines) for lines in outputs.values()}) > 1:
            return _with_host_names(outputs)
        merged = []
        for row in zip(*outputs.values(), strict=True):
            if len(set(row)) == 1:
                merged.append(row[0])
            else:
                merged += _with_host_names({host: [line] for host, line in zip(outputs, row, strict=True)})
        return merged


def _with_host_names(outputs: dict[str, list[str]]) -> list[str]:
    hosts_by_output: dict[tuple[str, ...], list[str]] = {}
    for host, output in outputs.items():
        hosts_by_output.setdefault(tuple(output), []).append(host)
    lines = []
    for lines_of_hosts, hosts in list(hosts_by_output.items())[:_MAX_OUTPUTS]:
        lines += [f"{format_hosts(hosts)}: {line}" for line in lines_of_hosts]
    return [*lines, "..."] if len(hosts_by_output) > _MAX_OUTPUTS else lines


def _outcome(command: Command, excerpt: Excerpt) -> str:
    if command.exit == 0:
        return excerpt.output
    # Nothing tells which of a script's commands failed, so the failure follows the last.
    if excerpt is not command.excerpts[-1]:
        return excerpt.output or "(part of a script that did not succeed)"
    if command.exit == UNKNOWN_EXIT:
        return "(the outcome is unknown)"
    if command.via is Via.SHELL:
        return f"{command.tail}\n(exit code {command.exit})".strip()
    return command.tail


def _prompt_host(command: Command, excerpt: Excerpt) -> str:
    """Return where a line must be typed. A statement that failed keeps its member, which may be the cause."""
    is_on_member = command.via is Via.SQL and command.host != "here"
    return WRITER if is_on_member and command.exit == 0 and _REPLICATED_STATEMENT.match(excerpt.text) else command.host


def _lines_by_text(commands: Iterable[Command]) -> list[Line]:
    """Merge equal excerpts. A repeated query stands where it ran last, because the checks use that result."""
    lines: list[Line] = []
    for command in commands:
        for excerpt in command.excerpts:
            if len(excerpt.text) > _MAX_TEXT_LENGTH:
                continue
            position = _position_to_merge(lines, command, excerpt)
            if position is None:
                line = Line(excerpt, command.via, command.read_only)
                lines.append(line)
            else:
                line = lines[position]
                if command.read_only:
                    lines.append(lines.pop(position))
            line.outputs[_prompt_host(command, excerpt)] = _outcome(command, excerpt)
            line.count += command.count
            line.is_emphasized |= excerpt.is_emphasized
            line.commands.append(command)
    return lines


def _position_to_merge(lines: Sequence[Line], command: Command, excerpt: Excerpt) -> int | None:
    """Find the last equal line. A change cannot move ahead of another change that it followed."""
    for position in reversed(range(len(lines))):
        line = lines[position]
        is_same_text = (line.text, line.excerpt.note, line.excerpt.setup) == (excerpt.text, excerpt.note, excerpt.setup)
        if is_same_text and (line.via, line.read_only) == (command.via, command.read_only):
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


def _without_similar(lines: Sequence[Line]) -> list[Line]:
    """Replace each long series of similar commands without output, such as one for each secret, with its first."""
    # A text with several lines was kept apart to show the order.
    repeats = Counter(line.text for line in lines)
    series: dict[tuple[str, ...], list[Line]] = {}
    for line in lines:
        if not any(line.outputs.values()) and repeats[line.text] == 1:
            series.setdefault(tuple(line.text.split()[:_SIMILAR_WORDS]), []).append(line)
    omitted: set[int] = set()
    for first, *others in series.values():
        if len(others) >= _MAX_SIMILAR:
            first.similar = len(others)
            omitted.update(map(id, others))
    return [line for line in lines if id(line) not in omitted]


def _with_setup(lines: Sequence[Line]) -> list[Line]:
    """Insert each setup line before the first line that needs it, for all hosts that need it."""
    complete: list[Line] = []
    active: dict[Via, dict[str, Line]] = {}
    for line in lines:
        prompt = Via.SQL if line.via is Via.SQL else Via.SHELL
        known = active.get(prompt, {})
        # Another setup may replace the effect of the last, as a second USE does.
        if line.excerpt.setup and tuple(known) != line.excerpt.setup:
            known = active[prompt] = {text: _setup_line(text, prompt) for text in line.excerpt.setup}
            complete += known.values()
        for text in line.excerpt.setup:
            known[text].outputs |= dict.fromkeys(line.outputs, "")
        complete.append(line)
    return complete


def _setup_line(text: str, via: Via) -> Line:
    command, _, note = text.partition("  # ")
    return Line(Excerpt(command, note=note), via, read_only=True, is_setup=True)


def transcript_lines(commands: Iterable[Command]) -> list[Line]:
    """Choose the lines of a step's transcript. If there are too many, repeats and the earliest queries are left out."""
    lines = _lines_by_text(commands)
    if sum(not line.read_only for line in lines) > _MAX_LINES:
        lines = _without_earlier_repeats(lines)
    lines = _without_similar(lines)
    queries = [line for line in lines if line.read_only]
    # The last query shows how the step checked its result.
    omitted = set(map(id, queries[: min(max(len(lines) - _MAX_LINES, 0), len(queries) - 1)]))
    # A query is the main command only of a step that has no main change.
    if any(line.is_emphasized and not line.read_only for line in lines):
        for query in queries:
            query.is_emphasized = False
    return _with_setup([line for line in lines if id(line) not in omitted])


def _with_whole_words(text: str) -> Markup:
    """Keep a browser from breaking a line inside a word, as it does after a hyphen or a slash."""
    parts = []
    for word in re.split(r"(\s+)", text):
        may_break = len(word) > 1 and re.search(r"[^\w\s.,:;=]", word)
        parts.append(tag("span", word, style=_WORD_STYLE) if may_break else word)
    return join_markup(parts)


def _comment_html(line: Line) -> Markup:
    parts = [_with_whole_words("; ".join(line.notes))] if line.notes else []
    if line.is_equivalent:
        parts.append(tag("abbr", EQUIVALENT_SIGN, title=EQUIVALENT_MEANING, style="text-decoration: none"))
    if not parts:
        return Markup()
    start = tag("span", "-- " if line.via is Via.SQL else "# ", style="white-space: pre")
    return tag("span", "  ", start, join_markup(parts, " "), style=_FAINT_STYLE)


def _line_html(line: Line) -> Markup:
    prompt = format_hosts(sorted(line.outputs)) + (" sql>" if line.via is Via.SQL else "$")
    command = tag(
        "b" if line.is_emphasized else "span",
        _with_whole_words(line.text),
        style=_FAINT_STYLE if line.is_setup else None,
    )
    head = tag(
        "span", tag("span", prompt, style=_FAINT_STYLE), " ", command, _comment_html(line), "\n", style=_COMMAND_STYLE
    )
    output = "".join(f"{text}\n" for text in line.output_lines())
    return join_markup((head, tag("span", _with_whole_words(output), style=_OUTPUT_STYLE) if output else ""))


def transcript_html(commands: Iterable[Command]) -> Markup:
    """Render a step's transcript. Without excerpts, return nothing."""
    lines = transcript_lines(commands)
    if not lines:
        return Markup()
    parts: list[object] = [_line_html(line) for line in lines[: 2 * _MAX_LINES]]
    if len(parts) < len(lines):
        parts.append(f"... and {len(lines) - len(parts):,} more below")
    return tag("pre", join_markup(parts), class_="transcript", style=_BLOCK_STYLE)
