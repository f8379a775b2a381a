"""Text helpers: plurals, truncation and shell quoting."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable


def subject(names: Iterable[str], one: str, several: str) -> str:
    """Join names with the verb that fits their number.

    Example:
        >>> subject(["sw2"], "carries", "carry")
        'sw2 carries'
        >>> subject(["sw2", "sw3"], "carries", "carry")
        'sw2, sw3 carry'

    Args:
        names: What the sentence is about.
        one: The verb for one.
        several: The verb for more than one, or none.
    """
    listed = list(names)
    return f"{', '.join(listed)} {one if len(listed) == 1 else several}"


def many(number: int, noun: str, several: str = "") -> str:
    """Name a number of things.

    Example:
        >>> many(1, "host"), many(1200, "check"), many(2, "entry", "entries")
        ('1 host', '1,200 checks', '2 entries')

    Args:
        number: How many.
        noun: What, of one.
        several: The noun for more than one, or none, where it does not just end in ``s``.
    """
    return f"{number:,} {noun if number == 1 else several or noun + 's'}"


def named(hosts: Iterable[str]) -> str:
    """List hosts, each once; four and more that are numbered in a row are named by the first and the last.

    Example:
        >>> named(["sw2", "sw3", "sw1"]), named(["web", "db10.example", "db11.example", "db8.example", "db9.example"])
        ('sw1, sw2, sw3', 'db8.example to db11.example, web')

    Args:
        hosts: Their names, in any order.
    """
    rows: list[list[str]] = []
    for host in sorted(set(hosts), key=by_number):
        if rows and host == _next(rows[-1][-1]):
            rows[-1].append(host)
        else:
            rows.append([host])
    return ", ".join(f"{row[0]} to {row[-1]}" if len(row) > 3 else ", ".join(row) for row in rows)


def by_number(name: str) -> list[str | int]:
    """Return a key to sort names by, so that ``sw10`` comes after ``sw9``."""
    return [int(part) if at % 2 else part for at, part in enumerate(re.split("([0-9]+)", name))]


def _next(name: str) -> str:
    """Return the name with the next number in it; empty if it has none."""
    found = re.fullmatch(r"(.*?)([0-9]+)([^0-9]*)", name)
    return f"{found[1]}{int(found[2]) + 1:0{len(found[2])}}{found[3]}" if found else ""


def gib(size: float) -> str:
    """Format a size in bytes for display.

    A decimal is shown only where it matters, so that small fluctuations do not change the output.

    Example:
        >>> gib(2**29), gib(41.4 * 2**30), gib(2**41)
        ('0.5 GiB', '41 GiB', '2.0 TiB')

    Args:
        size: Bytes.
    """
    if size >= 2**40:
        return f"{size / 2**40:.1f} TiB"
    size /= 2**30
    return f"{size:.0f} GiB" if size >= 10 else f"{round(size, 1):g} GiB"


def cut(text: str, width: int, dots: str = "…") -> str:
    """Return a text that is no longer than a width.

    Args:
        text: The text.
        width: How many characters there is room for.
        dots: What stands for the rest, within that width.
    """
    return text if len(text) <= width else text[: width - len(dots)].rstrip() + dots


def typed(word: object) -> str:
    """Return a word as a person types it at a shell: quoted where it has to be.

    Example:
        >>> typed("/srv/my book/clusters")
        "'/srv/my book/clusters'"

    Args:
        word: A path above all: folders have blanks, dollars and umlauts.
    """
    return shlex.quote(str(word))
