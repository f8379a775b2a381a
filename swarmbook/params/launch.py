"""The kernel, working directory and secrets of plain notebooks.

These options are stored among the parameters, so that a plan shows and fixes them, and a resumed run keeps them.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

#: No parameter's name starts with this prefix.
OPTION_KEY_PREFIX = "--"
_KERNEL_KEY = "--kernel"
_CWD_KEY = "--cwd"
_REFERENCE_KEY_PREFIX = "--secret "


@dataclass(frozen=True)
class LaunchOptions:
    """The options ``--kernel``, ``--cwd`` and ``--secret``.

    Args:
        cwd: The working directory, absolute or relative to the project directory.
        secrets: The reference to each secret, by parameter name.
    """

    kernel: str = ""
    cwd: str = ""
    secrets: Mapping[str, str] = field(default_factory=dict)

    @classmethod
    def from_stored(cls, stored: Mapping[str, Any]) -> LaunchOptions:
        """Extract the options from a run's parameters."""
        secrets = {
            key.removeprefix(_REFERENCE_KEY_PREFIX): str(reference)
            for key, reference in stored.items()
            if key.startswith(_REFERENCE_KEY_PREFIX)
        }
        return cls(kernel=str(stored.get(_KERNEL_KEY, "")), cwd=str(stored.get(_CWD_KEY, "")), secrets=secrets)

    def to_stored(self) -> dict[str, str]:
        """Return the entries for a run's parameters; empty if no option is set."""
        stored = {_KERNEL_KEY: self.kernel, _CWD_KEY: self.cwd}
        stored |= {_REFERENCE_KEY_PREFIX + name: reference for name, reference in self.secrets.items()}
        return {key: value for key, value in stored.items() if value}
