"""Build shell commands in which every inserted value is quoted.

::

    sh("docker node promote @{id}", id=node_id)
    sh("docker rm -f @{names}", names=["a", "b"])
    sh("docker exec @{name} sh -c @{inner}", name=name, inner=sh("ping @{address}", address=address))

Templates are string literals, so their effect is visible in the source. Only a :class:`Script` can be run, and only
:func:`sh` creates one.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable

__all__ = ["Script", "lines", "sh"]

_PLACEHOLDER = re.compile(r"@(!?)\{(\w+)\}")


class Script(str):
    """Shell code in which every inserted value is quoted."""

    __slots__ = ()


def sh(template: str, /, **values: object) -> Script:
    """Build a command from a template in which ``@{name}`` stands for a quoted value.

    Example:
        >>> sh("docker rm -f @{names}", names=["one", "two; reboot"])
        "docker rm -f one 'two; reboot'"

    Args:
        template: Shell code, as a string literal. Docker's ``{{.Name}}`` and the shell's ``${name}`` are unchanged.
        values: A string or a number becomes one shell word, and a list becomes one word per item. A :class:`Script`
            also becomes one word (``sh -c @{inner}``), unless ``@!{name}`` inserts it as code.

    Raises:
        KeyError: The template uses a value that was not given, or a given value is unused.
        TypeError: A value for ``@!{name}`` is not a :class:`Script`.
    """
    unused = values.keys() - {place[1] for place in _PLACEHOLDER.findall(template)}
    if unused:
        raise KeyError(f"not in the template: {', '.join(sorted(unused))}")
    return Script(
        _PLACEHOLDER.sub(
            lambda match: _require_script(values[match[2]]) if match[1] else _quote(values[match[2]]), template
        )
    )


def _require_script(value: object) -> str:
    if not isinstance(value, Script):
        raise TypeError(f"only a Script can be inserted as code, not {type(value).__name__}")
    return value


def _quote(value: object) -> str:
    if isinstance(value, str):
        return shlex.quote(value)
    if isinstance(value, Iterable):
        return " ".join(shlex.quote(str(word)) for word in value)
    return shlex.quote(str(value))


def lines(*scripts: Script) -> Script:
    """Join scripts with newlines."""
    return Script("\n".join(scripts))
