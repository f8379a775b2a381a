"""Extension points through which the runbook core calls cluster-specific code, which the core must not import."""

from __future__ import annotations

import pkgutil
from typing import Any

_implementations: dict[str, str] = {}


def register(**targets: str) -> None:
    """Name the implementation of each extension point as ``module:attribute``. Nothing is imported yet."""
    _implementations.update(targets)


def extension(name: str) -> Any:
    """Import and return the implementation of an extension point."""
    return pkgutil.resolve_name(_implementations[name])
