"""Adapt suggested commands to the cluster: name its parameter file, and add --sudo where the login is not root."""

from __future__ import annotations

import os
import re
from collections.abc import Collection

from swarmbook.base.text import shell_quoted

_COMMAND_WITH_PARAMS = re.compile(r"(\bswarmbook (?:--debug )?[a-z-]+ )PARAMS\b(?!\.\.\.)")
_SSH_WITHOUT_SUDO = re.compile(r"\bswarmbook ssh (?!--sudo)")
_PROGRAM_AND_WORD = re.compile(r"(?<![\w./-])swarmbook(?= (?:--debug )?([a-z-]+))")
#: The variable that gives a run's kernels the absolute path of its parameter file.
FILE_VARIABLE = "SWARMBOOK_RUN_PARAMS"
_file = ""
_sudo = False
_program = ""
_commands: Collection[str] = ()


def use_file(file: str) -> None:
    """Set the parameter file that suggested commands name. An empty string means that the file is unknown."""
    global _file
    _file = file


def use_provider(provider: str) -> None:
    """Set the provider of this process's cluster. An empty string means that the provider is unknown."""
    global _sudo
    _sudo = provider in ("ec2", "generic")


def use_program(path: str, commands: Collection[str]) -> None:
    """Set the path of the program for suggested commands. The ``commands`` distinguish a command line from prose."""
    global _program, _commands
    _program = path
    _commands = commands


def insert_program(text: str) -> str:
    """Put the program's path into each swarmbook command in a text, for a shell that lacks it on its PATH."""
    if not _program:
        return text
    return _PROGRAM_AND_WORD.sub(lambda match: shell_quoted(_program) if match[1] in _commands else match[0], text)


def current_file() -> str:
    """Return the parameter file of this process; empty if it is unknown."""
    return _file


def file_environment() -> dict[str, str]:
    """Return the environment variables that name this process's parameter file to a kernel."""
    return {FILE_VARIABLE: os.path.abspath(_file) if _file else ""}


def insert_params_file(text: str, file: str = "") -> str:
    """Replace the placeholder PARAMS with the parameter file in each swarmbook command in a text.

    If the file is unknown, the placeholder is kept.

    ``file`` overrides the file that :func:`use_file` set.

    Example:
        >>> insert_params_file("next: swarmbook run PARAMS --from 03", "my lab.yaml")
        "next: swarmbook run 'my lab.yaml' --from 03"
    """
    file = file or _file
    text = _SSH_WITHOUT_SUDO.sub("swarmbook ssh --sudo ", text) if _sudo else text
    return _COMMAND_WITH_PARAMS.sub(lambda match: match[1] + shell_quoted(file), text) if file else text
