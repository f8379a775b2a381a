"""Translate the IDs in the records and plans of releases up to 0.6.0 to the titles that users see.

Those releases stored an ID in place of the title of a built-in step or check, and in place of some values of checks.
Only the readers of stored data use this module, and the stored files are never changed.
"""

import functools
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

lazy import yaml

from swarmbook.model.ledger import WORDING
from swarmbook.model.registry import CUSTOM_CELL_TITLE, PHASES

type _Event = Mapping[str, Any]

_PLACEHOLDER = re.compile(r"\{(\w+)(\.\.\.)?\}")


@functools.cache
def _tables() -> dict[str, dict[str, Any]]:
    # The C loader is faster, but PyYAML can be built without it.
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    return dict(yaml.load(Path(__file__).with_suffix(".yaml").read_bytes(), loader))  # noqa: S506


@functools.cache
def _pattern(template: str) -> re.Pattern[str]:
    pattern, *rest = _PLACEHOLDER.split(template)
    pattern = re.escape(pattern)
    for name, dots, text in zip(rest[::3], rest[1::3], rest[2::3]):
        pattern += f"(?P<{name}>{'.+' if dots else '[^ ]+'}){re.escape(text)}"
    return re.compile(pattern, re.DOTALL)


@functools.lru_cache(maxsize=4096)
def _look_up(section: str, id: str) -> tuple[str, str]:
    """Return the template and the text of an ID's title. An unknown ID is its own title."""
    table = _tables()[section]
    if id in table and "{" not in id:
        return table[id], table[id]
    for template, title in table.items():
        if "{" in template and (match := _pattern(template).fullmatch(id)):
            return title, _PLACEHOLDER.sub(r"{\1}", title).format_map(match.groupdict())
    return "", id


def _value_title(check_title: str, value: str) -> str:
    template, title = _look_up("value", value)
    checks = _tables()["only_in"].get(template)
    return title if checks is None or any(_pattern(check).fullmatch(check_title) for check in checks) else value


def reword_check(check: _Event, *, built_in: bool = True) -> _Event:
    """Return an old check with titles in place of its IDs.

    Release 0.6.0 stored the titles beside the IDs. For earlier releases, only a ``built_in`` check is translated.

    Example:
        >>> reword_check({"name": "wall", "wanted": "stands", "seen": "there"})
        {'name': 'firewall', 'wanted': 'active', 'seen': 'present'}
    """
    name, wanted, seen = (str(check.get(key)) for key in ("name", "wanted", "seen"))
    if "titles" in check:
        titles = {str(id): str(title) for id, title in check["titles"] or ()}
        name, wanted, seen = (titles.get(id, id) for id in (name, wanted, seen))
    elif built_in:
        _, name = _look_up("check", name)
        wanted = _value_title(name, wanted)
        seen = _value_title(name, seen)
    return {**check, "name": name, "wanted": wanted, "seen": seen}


def plan_step_title(name: str, phase: str) -> str:
    """Return the title of a step in a stored plan. The plan itself keeps the ID, because its digest covers it."""
    return _look_up("plan_step", name)[1] if phase in PHASES else name


class RunWording:
    """Translates the steps and checks of one run. The text of a run in the current wording is returned unchanged.

    Args:
        events: The run's ledger; empty if the ledger is lost.
    """

    def __init__(self, events: Iterable[_Event]) -> None:
        self._events = list(events)
        self._is_current = bool(self._events) and self._events[0].get("wording") == WORDING
        # A user's heading that equals an ID is marked in the ledger.
        marked = (event for event in self._events if event.get("own_heading"))
        self._own_headings = {(str(event.get("number")), str(event.get("title"))) for event in marked}

    def step_title(self, number: str, stored: str) -> str:
        """Return the title of a step of the notebook ``number``, from the ledger, the summary or the notebook."""
        # Without a ledger, the wording is unknown, and a user's heading is more likely to be a title than an ID.
        is_own = (number, stored) in self._own_headings if self._events else number not in PHASES
        return stored if self._is_current or is_own else _look_up("step", stored)[1]

    def events(self) -> list[_Event]:
        """Return the ledger's events in the current wording."""
        if self._is_current:
            return self._events
        events: list[_Event] = []
        built_in = False
        for event in self._events:
            if event.get("event") == "step":
                number = str(event.get("number"))
                title = self.step_title(number, str(event.get("title")))
                built_in = number in PHASES and title != CUSTOM_CELL_TITLE
                events.append({**event, "title": title})
            elif event.get("event") == "check":
                events.append(reword_check(event, built_in=built_in))
            else:
                events.append(event)
        return events
