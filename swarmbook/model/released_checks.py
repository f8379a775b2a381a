"""Give the checks of built-in steps their stable IDs.

The source and the screen use titles. JSON output and run records identify a check by IDs, which are the wording of
release 0.1.0. A user's own checks never pass through this module.
"""

import functools
import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, Literal, cast

lazy import yaml

from swarmbook.model.checks import Check, CheckTable

Section = Literal["check", "value"]
PLACEHOLDER = re.compile(r"\{(\w+)(\.\.\.)?\}")
_BUILT_IN_PACKAGES = ("swarmbook.phases.", "swarmbook.components.")


@functools.cache
def titles() -> dict[str, dict[str, Any]]:
    """Return the contents of ``released_checks.yaml``."""
    # Prefer the faster C loader, because every kernel reads this file.
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    return dict(yaml.load(Path(__file__).with_name("released_checks.yaml").read_bytes(), loader))  # noqa: S506


@functools.cache
def _pattern(template: str) -> re.Pattern[str]:
    pattern, *rest = PLACEHOLDER.split(template)
    pattern = re.escape(pattern)
    for name, dots, text in zip(rest[::3], rest[1::3], rest[2::3]):
        pattern += f"(?P<{name}>{'.+' if dots else '[^ ]+'}){re.escape(text)}"
    return re.compile(pattern, re.DOTALL)


@functools.cache
def _ids_by_title(section: Section) -> dict[str, str]:
    return {title: id for id, title in titles()[section].items()}


def _translate(table: Mapping[str, str], text: str) -> str:
    if text in table:
        return PLACEHOLDER.sub(r"{\1}", table[text])
    for template, result in table.items():
        if "{" in template and (match := _pattern(template).fullmatch(text)):
            return PLACEHOLDER.sub(r"{\1}", result).format_map(match.groupdict())
    return text


@functools.lru_cache(maxsize=4096)
def id_of(section: Section, title: str) -> str:
    """Return the released wording of a built-in name or value.

    Example:
        >>> id_of("check", "target of galera-writer"), id_of("check", "cluster size")
        ('galera-writer leads to', 'cluster size')
    """
    return _translate(_ids_by_title(section), title)


def title_of(section: Section, id: str) -> str:
    """Return the title of a built-in name or value that was stored without its title."""
    return _translate(titles()[section], id)


def with_released_ids[**P, T](function: Callable[P, T]) -> Callable[P, T]:
    """Make a function of swarmbook return its checks with their IDs. A user's function is returned unchanged."""
    if not str(getattr(function, "__module__", "")).startswith(_BUILT_IN_PACKAGES):
        return function

    @functools.wraps(function)
    def translated(*args: P.args, **kwargs: P.kwargs) -> T:
        result = function(*args, **kwargs)
        if isinstance(result, CheckTable):
            return cast("T", result.with_checks(map(_with_ids, result.checks)))
        if isinstance(result, list):
            return cast("T", [_with_ids(check) for check in result])
        return result

    return translated


def _with_ids(check: Check) -> Check:
    if check.titles:
        return check
    name = id_of("check", check.name)
    wanted, seen = (_value_id(check.name, value) for value in (check.wanted, check.seen))
    pairs = {name: check.name, wanted: check.wanted, seen: check.seen}
    return replace(check, name=name, wanted=wanted, seen=seen, titles=_differing(pairs))


def _value_id(check_title: str, value: str) -> str:
    checks = titles()["only_in"].get(value)
    if checks and not any(_pattern(title).fullmatch(check_title) for title in checks):
        return value
    return id_of("value", value)


def with_titles(check: Check) -> Check:
    """Add the titles to a built-in check from a record of release 0.5.0 or earlier, which stored only the IDs."""
    pairs = {value: title_of("value", value) for value in (check.wanted, check.seen)}
    return replace(check, titles=_differing({check.name: title_of("check", check.name), **pairs}))


def _differing(titles_by_id: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    return tuple((id, title) for id, title in titles_by_id.items() if id != title)
