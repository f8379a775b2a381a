"""The points at which the cluster's code plugs into the runbook core, which must not import it."""

from __future__ import annotations

import pkgutil
from typing import Any

_targets: dict[str, str] = {}


def register(**targets: str) -> None:
    """Name the implementation of each extension point as ``module:attribute``. Nothing is imported yet."""
    _targets.update(targets)


def extension(name: str) -> Any:
    """Import and return the implementation of an extension point."""
    return pkgutil.resolve_name(_targets[name])
