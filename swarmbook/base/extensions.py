"""Extension points through which the runbook core calls cluster-specific code, which the core must not import."""

from __future__ import annotations

import pkgutil
from typing import Generic, TypeVar

T = TypeVar("T")


class Extension(Generic[T]):
    """A value of type ``T`` that a core module declares, and that ``swarmbook/_extensions.py`` provides.

    Args:
        provider: The name of the function in that file that calls :meth:`provide`.
    """

    def __init__(self, provider: str) -> None:
        self._provider = provider
        self._value: T | None = None

    def provide(self, value: T) -> None:
        """Set the implementation."""
        self._value = value

    def load(self) -> T:
        """Return the implementation, importing it on first use."""
        if self._value is None:
            call_provider = pkgutil.resolve_name(f"swarmbook._extensions:{self._provider}")
            call_provider()
        assert self._value is not None
        return self._value
