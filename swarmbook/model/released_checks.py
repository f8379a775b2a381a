"""Convert between the displayed titles of check names and values, and their IDs.

The source and the screen use the titles. ``Check`` objects, JSON output and run records hold the IDs, which are the
wording of release 0.1.0.
"""

from __future__ import annotations

import functools
import re
from pathlib import Path
from typing import Literal

Section = Literal["check", "value"]
PLACEHOLDER = re.compile(r"\{(\w+)(\.\.\.)?\}")


@functools.cache
def titles() -> dict[Section, dict[str, str]]:
    """Return the contents of ``released_checks.yaml``."""
    import yaml

    # Prefer the faster C loader, because every kernel reads this file.
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    return dict(yaml.load(Path(__file__).with_name("released_checks.yaml").read_bytes(), loader))  # noqa: S506


@functools.cache
def _patterns(section: Section) -> list[tuple[re.Pattern[str], str]]:
    patterns = []
    for key, title in titles()[section].items():
        pattern, *rest = PLACEHOLDER.split(key)
        if rest:
            pattern = re.escape(pattern)
            for name, dots, text in zip(rest[::3], rest[1::3], rest[2::3]):
                pattern += f"(?P<{name}>{'.+' if dots else '[^ ]+'}){re.escape(text)}"
            patterns.append((re.compile(pattern), title))
    return patterns


@functools.cache
def _id_templates() -> dict[str, str]:
    """Return the ID of each title, as a template for ``str.format``."""
    templates = {}
    for section in titles().values():
        for id, title in section.items():
            templates[title] = PLACEHOLDER.sub(r"{\1}", id)
    return templates


def id_of(title: str, /, **fields: object) -> str:
    """Return the ID of a check's name or value whose wording has changed since its release.

    Args:
        title: The displayed text, as a literal copy of its entry in ``released_checks.yaml``.
        fields: The values of the title's placeholders.

    Example:
        >>> id_of("firewall"), id_of("target of {name}", name="galera-writer")
        ('wall', 'galera-writer leads to')
    """
    return _id_templates()[title].format_map(fields)


def title_of(section: Section, id: str) -> str:
    """Return the display title of an ID, or the ID itself if it has no title.

    Example:
        >>> title_of("check", "galera-writer leads to"), title_of("check", "cluster size")
        ('target of galera-writer', 'cluster size')
    """
    if id in titles()[section]:
        return titles()[section][id]
    for pattern, title in _patterns(section):
        if match := pattern.fullmatch(id):
            return title.format_map(match.groupdict())
    # A value may end with a comma and details, such as a duration. Look up only the part before the comma.
    head, comma, details = id.partition(", ")
    return titles()[section].get(head, head) + comma + details if section == "value" else id
