"""Replace the placeholder PARAMS in suggested commands with the parameter file that is in use."""

from __future__ import annotations

import re

from swarmbook.base.text import shell_quoted

_COMMAND = re.compile(r"(\bswarmbook (?:--debug )?[a-z-]+ )PARAMS\b(?!\.\.\.)")
_file = ""


def use_file(file: str) -> None:
    """Set the parameter file of this process. An empty string means that the file is unknown."""
    global _file
    _file = file


def current_file() -> str:
    """Return the parameter file of this process; empty if it is unknown."""
    return _file


def with_file(text: str, file: str = "") -> str:
    """Insert the parameter file into each swarmbook command in a text. If the file is unknown, PARAMS stays.

    Example:
        >>> with_file("next: swarmbook run PARAMS --from 03", "my lab.yaml")
        "next: swarmbook run 'my lab.yaml' --from 03"

    Args:
        text: An error message or a hint.
        file: The file to insert instead of the one set by :func:`use_file`.
    """
    file = file or _file
    return _COMMAND.sub(lambda match: match[1] + shell_quoted(file), text) if file else text
