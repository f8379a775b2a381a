"""Choose the parts of a shell command that a step's transcript shows."""

import contextlib
import re
import shlex
from collections.abc import Mapping

from swarmbook.model.command import Excerpt
from swarmbook.ssh.probe import Facts, Refused, Shown, WithoutOutput, understood

_FINAL_REDIRECTIONS = re.compile(r"( (2?>\s?/dev/null|2>&1))+$")


def _without_redirections(command: str) -> str:
    return _FINAL_REDIRECTIONS.sub("", command).strip()


def command_excerpts(script: str, output: str) -> list[Excerpt]:
    """Return a script's main commands. The output is kept only if it is known to be safe."""
    marked: tuple[Excerpt, ...] = getattr(script, "excerpts", ())
    excerpts = [excerpt._replace(text=_without_redirections(excerpt.text)) for excerpt in marked]
    if excerpts and getattr(script, "has_safe_output", False):
        excerpts[-1] = excerpts[-1]._replace(output=output)
    return excerpts


def _pipeline_of(script: str, fact: str) -> str:
    pipeline = re.search(rf"(?:^|; )\s*((?:(?!; ).)+) \| as {fact}\b", script, re.M)
    return pipeline[1] if pipeline else ""


def _is_part_of(command: str, script: str) -> bool:
    """Tell whether a script contains a command, as code or inside a quoted word."""
    return command in script or shlex.quote(command)[1:-1] in script


def probe_excerpts(script: str, shown: Mapping[str, Shown], facts: Facts) -> list[Excerpt]:
    """Return the command and the output of each shown fact. A fact that is missing was not read."""
    excerpts: list[Excerpt] = []
    for fact, part in shown.items():
        if fact not in facts:
            continue
        if callable(part):
            with contextlib.suppress(Refused), understood(""):  # the probe's parser reports an invalid fact
                excerpts += part(facts[fact])
        elif (command := part or _pipeline_of(script, fact)) and _is_part_of(command, script):
            output = "" if isinstance(part, WithoutOutput) else "\n".join(facts[fact])
            excerpts.append(Excerpt(_without_redirections(command), output))
    return excerpts
