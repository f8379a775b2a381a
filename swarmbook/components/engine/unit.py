"""Parse an engine's command line from its systemd unit files."""

import shlex
from collections.abc import Iterable, Iterator, Sequence

_MAX_LENGTH = 4096
#: The daemon.json key of each dockerd option whose name differs.
_DAEMON_JSON_KEYS = {
    "dns-opt": "dns-opts",
    "exec-opt": "exec-opts",
    "host": "hosts",
    "label": "labels",
    "log-opt": "log-opts",
    "storage-opt": "storage-opts",
    "graph": "data-root",
    "b": "bridge",
    "D": "debug",
    "G": "group",
    "g": "data-root",
    "H": "hosts",
    "l": "log-level",
    "s": "storage-driver",
}


def parse_exec_start(files: Iterable[str]) -> str:
    """Return the effective ``ExecStart``; empty if there is none.

    ``files`` are the texts of the unit and its drop-ins, in systemd's order.

    Raises:
        ValueError: The command line is implausibly long.
    """
    command = ""
    for text in files:
        section = ""
        for line in _logical_lines(text):
            if line.startswith("["):
                section = line
            elif section == "[Service]":
                key, _, value = line.partition("=")
                if key.strip() == "ExecStart":  # In systemd, an empty ExecStart= clears the earlier values.
                    command = value.strip()
    if len(command) > _MAX_LENGTH:
        raise ValueError(f"the dockerd command line is too long: {len(command)} characters")
    return command


def _logical_lines(text: str) -> Iterator[str]:
    """Join continuation lines, and skip the comments between them."""
    pending = ""
    for raw in text.split("\n"):
        line = raw.lstrip()
        if line[:1] in ("#", ";") or not (line or pending):
            continue
        backslashes = len(line) - len(line.rstrip("\\"))
        if backslashes % 2:
            pending += f"{line[:-1]} "
            continue
        yield (pending + line).strip()
        pending = ""
    if pending:
        yield pending.strip()


def options_of(argv: Sequence[str], line: str) -> frozenset[str]:
    """List an engine's command-line options, by their names in daemon.json.

    Args:
        argv: The running process's arguments; empty if the engine is stopped.
        line: ``ExecStart``, with its variables unexpanded. Used if ``argv`` is empty.
    """
    if not argv:
        try:
            argv = shlex.split(line)
        except ValueError:
            argv = line.split()
    options = set()
    for word in argv[1:]:
        if word.startswith("--") and len(word) > 2:
            name = word[2:].partition("=")[0]
            if not word.lower().endswith("=false"):
                options.add(_DAEMON_JSON_KEYS.get(name, name))
        elif word.startswith("-") and len(word) > 1:
            options.add(_DAEMON_JSON_KEYS.get(word[1], word[1]))
    return frozenset(options)
