"""Render all of a step's recorded commands, in the order in which they ran."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from swarmbook.base.markup import Markup, tag
from swarmbook.base.text import format_count, format_hosts
from swarmbook.model.command import UNKNOWN_EXIT, Command, Via
from swarmbook.render.order import follows_a_change
from swarmbook.render.transcript import transcript_html

_MAX_TEXT_LENGTH = 4000
#: A probe is shortened more, because its script is swarmbook's own plumbing.
_MAX_QUERY_LENGTH = 600
#: The number of characters that one step's list may have in a notebook.
_MAX_STEP_LENGTH = 200_000


def _describe_repeats(hosts: list[str], count: int) -> str:
    if count == 0:
        return f"{format_hosts(hosts)} (not sent)"
    if count == 1:
        return format_hosts(hosts)
    if len(hosts) == 1:
        return f"{format_hosts(hosts)} ({count} times)"
    return f"{format_hosts(hosts)} (each {count} times)"


def _describe_exit(code: int) -> str:
    if code == UNKNOWN_EXIT:
        return "OUTCOME UNKNOWN"
    return "exit 0" if code == 0 else f"EXIT {code}"


def _block(ran: Sequence[Command]) -> str:
    first = ran[0]
    counts = Counter[str]()
    for command in ran:
        counts[command.host] += command.count
    hosts_by_count: dict[int, list[str]] = {}
    for host, count in counts.items():
        hosts_by_count.setdefault(count, []).append(host)
    where = "; ".join(_describe_repeats(names, count) for count, names in hosts_by_count.items())
    via = "" if first.via is Via.SHELL else f", {first.via.value}"
    head = f"# {where}{via}: {_describe_exit(first.exit)}, {max(command.seconds for command in ran):.2f} s"
    limit = _MAX_QUERY_LENGTH if first.read_only else _MAX_TEXT_LENGTH
    lines = [head, first.text[:limit]]
    if len(first.text) > limit:
        lines.append(f"# ... {len(first.text) - limit:,} more characters in the ledger")
    return "\n".join([*lines, *(f"#   {line}" for line in first.tail.splitlines())])


def _group_to_join(groups: Sequence[list[Command]], command: Command) -> list[Command] | None:
    """Find the last group with an equal text and outcome, unless the command must be listed after a later group."""
    for group in reversed(groups):
        first = group[0]
        if (first.text, first.exit, first.tail) == (command.text, command.exit, command.tail):
            return group
        has_other_outcome = first.text == command.text and any(other.host == command.host for other in group)
        if has_other_outcome or (not command.read_only and follows_a_change(command, group)):
            return None
    return None


def command_blocks(commands: Iterable[Command], most: int) -> Iterator[str]:
    """Describe each command and its outcome, in up to ``most`` characters. A failed command is never left out.

    The same command on several hosts appears once, unless that would change the order.
    """
    groups: list[list[Command]] = []
    for command in commands:
        if group := _group_to_join(groups, command):
            group.append(command)
        else:
            groups.append([command])
    omitted = 0
    for ran in groups:
        block = _block(ran)
        most -= len(block)
        if most < 0 and ran[0].exit == 0:
            omitted += 1
        else:
            yield block
    if omitted:
        yield f"# {format_count(omitted, 'command')} more: see the ledger"


def describe_commands(commands: Sequence[Command]) -> str:
    """Count the requests and their hosts."""
    requests = format_count(sum(command.count for command in commands), "request")
    return f"{requests} on {format_count(len({command.host for command in commands}), 'host')}"


def as_html(commands: Iterable[Command], picture: str = "") -> Markup:
    """Render the transcript, and below it a collapsed list of all commands. Without commands, return nothing."""
    ran = list(commands)
    if not ran:
        return Markup()
    summary = tag("summary", f"{describe_commands(ran)}, with the probes and uploads")
    listing = tag("pre", "\n\n".join(command_blocks(ran, _MAX_STEP_LENGTH)))
    return Markup(transcript_html(ran) + tag("details", summary, Markup(picture), listing))
