"""Extension points through which the runbook core calls cluster-specific code, which the core must not import."""

import pkgutil


class Extension[T]:
    """A value of type ``T`` that a core module declares, and that the cluster's code defines.

    Args:
        name: The value's location, as ``MODULE:ATTRIBUTE``.
    """

    def __init__(self, name: str) -> None:
        self._name = name

    def load(self) -> T:
        """Return the value. It is imported only now, so that a command imports only the code that it needs."""
        value: T = pkgutil.resolve_name(self._name)
        return value
