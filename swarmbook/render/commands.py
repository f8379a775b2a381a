"""Render a step's commands as a shell script and as HTML."""

from __future__ import annotations

from collections.abc import Iterable

from swarmbook.base.markup import Markup, tag
from swarmbook.base.text import format_count
from swarmbook.model.transcript import Command


def _by_host(commands: Iterable[Command]) -> dict[str, list[Command]]:
    hosts: dict[str, list[Command]] = {}
    for command in commands:
        hosts.setdefault(command.host, []).append(command)
    return dict(sorted(hosts.items()))


def as_script(commands: Iterable[Command]) -> str:
    """Render the commands as a shell script, grouped by host. Durations and exit codes are comments."""
    lines = []
    for host, ran in _by_host(commands).items():
        lines.append(f"# --- {host} ---")
        for command in ran:
            lines += [f"# {command.seconds:.2f} s, exit {command.exit}", command.text]
            lines += [f"#   {line}" for line in command.tail.splitlines()]
    return "\n".join(lines)


def as_html(commands: Iterable[Command], picture: str = "") -> Markup:
    """Render the script as a collapsed HTML section, below an optional picture. Without commands, return nothing."""
    ran = list(commands)
    if not ran:
        return Markup()
    hosts = _by_host(ran)
    head = f"{format_count(len(ran), 'command')} on {format_count(len(hosts), 'host')}, {sum(command.seconds for command in ran):.1f} s in total"
    return tag("details", tag("summary", head), Markup(picture), tag("pre", as_script(ran)))
