"""Look up an error's cause and fix in the error catalogue."""

import functools
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

lazy import yaml

from swarmbook.base.codes import Code

_CATALOG_FILE = Path(__file__).with_name("failures.yaml")


@dataclass(frozen=True)
class CatalogEntry:
    """One known failure.

    Args:
        name: Its name for ``swarmbook explain``, and the anchor of its section in ``docs/troubleshooting.md``.
        codes: The error codes that it explains. The first code is assigned to any message that matches ``foreign``.
        foreign: Regular expressions for messages from engines and servers, never for swarmbook's own messages.
        means: The usual cause.
        test: The test that reproduces the failure.
        fix: The fix, in Markdown; empty if every error with these codes gives the whole fix in its ``next`` line.
    """

    name: str
    title: str
    codes: tuple[Code, ...]
    foreign: tuple[str, ...]
    means: str
    test: str
    fix: str = ""


@functools.cache
def catalog_entries() -> tuple[CatalogEntry, ...]:
    """List all known failures, in the order in which a run could encounter them."""
    return tuple(_parse_entries(yaml.safe_load(_CATALOG_FILE.read_text(encoding="utf-8"))))


def _parse_entries(data: dict[str, dict[str, Any]]) -> Iterator[CatalogEntry]:
    for name, entry in data.items():
        codes = tuple(map(Code, entry.pop("codes")))
        foreign = tuple(entry.pop("foreign", ()))
        yield CatalogEntry(
            name, codes=codes, foreign=foreign, **{key: str(value).strip() for key, value in entry.items()}
        )


def find_entry(code: Code, seen: str | None = None) -> CatalogEntry | None:
    """Find the catalogue entry for an error code.

    If the code has no entry, find an entry that matches ``seen``, which is a message from a host or a server.
    """
    for candidate in (code, code_for_message(seen or "")):
        for failure in catalog_entries():
            if candidate in failure.codes:
                return failure
    return None


def code_for_message(foreign: str) -> Code | None:
    """Return the error code for a message from an engine or a server.

    Example:
        >>> code_for_message("write /layer.tar: no space left on device")
        <Code.DISK_FULL: 'disk-full'>
    """
    if not foreign:
        return None
    for failure in catalog_entries():
        if any(re.search(pattern, foreign, re.IGNORECASE) for pattern in failure.foreign):
            return failure.codes[0]
    return None
