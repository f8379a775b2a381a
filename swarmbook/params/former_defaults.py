"""Detect a parameters cell that may still hold the defaults of release 0.6.0.

A cell overrides the parameter file wherever it differs from the current default. In a notebook that was edited before
an upgrade, a former default would therefore replace the file's value, although nobody chose it.
"""

from collections.abc import Mapping
from typing import Any

from swarmbook.params.flat import Mistake
from swarmbook.params.schema import Params

_FORMER_DEFAULTS: dict[str, Any] = {
    "certificate_days": 365,
    "certificate_renew_days": 30,
    "mariadb_binlog_days": 0,
    "mariadb_sizing": "manual",
    "restore_snapshot": "latest",
    "with_backups": False,
    "with_endpoint": False,
    "with_watch": False,
}
#: The former defaults that remove nothing from a cluster. They may replace the current default, but no other value.
_HARMLESS = ("certificate_days", "certificate_renew_days", "restore_snapshot")


def former_default_mistakes(changed: Mapping[str, Any], file: Params) -> list[Mistake]:
    """List the former defaults among a cell's ``changed`` values that conflict with the parameter file."""
    mistakes = []
    for name, former in _FORMER_DEFAULTS.items():
        if name not in changed or changed[name] != former:
            continue
        saved = getattr(file, name)
        is_harmless = name in _HARMLESS and saved == getattr(Params(), name)
        if saved != former and not is_harmless:
            default = Params.model_fields[name].default
            what = f"{former!r} was the default up to release 0.6.0, and would override the parameter file"
            fix = f"to follow the file, set {name} = {default!r} in the cell; to use {former!r}, set it in the file"
            mistakes.append(Mistake(0, name, what, fix))
    return mistakes
