"""Choose the parts of a shell command that a step's transcript shows."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping

from swarmbook.base.secrets import mask
from swarmbook.base.text import truncate
from swarmbook.model.command import Excerpt
from swarmbook.ssh.probe import Facts, WithoutOutput

_REDIRECTION = re.compile(r" (2?>\s?/dev/null|2>&1)")
_MAX_JSON_LENGTH = 200


def _without_redirections(command: str) -> str:
    return _REDIRECTION.sub("", command).strip()


def command_excerpts(script: str, output: str) -> list[Excerpt]:
    """Return a script's main commands. The output is kept only if it is known to be safe."""
    commands = getattr(script, "main_commands", ())
    has_safe_output = getattr(script, "has_safe_output", False)
    return [Excerpt(_without_redirections(command), output if has_safe_output else "") for command in commands]


def _pipeline_of(script: str, fact: str) -> str:
    pipeline = re.search(rf"(?:^|; )\s*((?:(?!; ).)+) \| as {fact}\b", script, re.M)
    return pipeline[1] if pipeline else ""


def _is_part_of(command: str, script: str) -> bool:
    """Tell whether a script contains a command, as code or inside a quoted word."""
    return command in script or shlex.quote(command)[1:-1] in script


def probe_excerpts(script: str, shown: Mapping[str, str], facts: Facts) -> list[Excerpt]:
    """Return the command and the output of each shown fact. A fact that is missing was not read."""
    excerpts = []
    for fact, part in shown.items():
        command = part or _pipeline_of(script, fact)
        if command and _is_part_of(command, script) and fact in facts:
            output = "" if isinstance(part, WithoutOutput) else "\n".join(facts[fact])
            if output.startswith(("[", "{")):
                output = truncate(mask(" ".join(output.split())), _MAX_JSON_LENGTH)
            excerpts.append(Excerpt(_without_redirections(command), output))
    return excerpts
