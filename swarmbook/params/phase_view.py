"""Restrict a phase to the parameters that it declares."""

from collections.abc import Collection

from pydantic import BaseModel

#: Maps each method of ``Params`` to the parameter that the method reads.
_PARAMETER_BY_METHOD = {
    "managers": "swarm_managers",
    "members": "galera_nodes",
    "subnets": "overlay_subnet",
    "schedules_backups": "with_backups",
    "schedules_to_repository": "with_backups",
    "has_firewall": "firewall",
    "packages_go": "undo_packages",
}


class PhaseView:
    """A view of the parameters that raises if a phase reads one that its notebook does not declare.

    Args:
        params: All parameters.
        phase: The phase's number; empty outside a phase.
        allowed: The names that the phase declares.
    """

    def __init__(self, params: BaseModel, phase: str, allowed: Collection[str]) -> None:
        self._params = params
        self._allowed = frozenset(allowed)
        self.phase = phase

    def __getattr__(self, name: str) -> object:
        read = _PARAMETER_BY_METHOD.get(name, name)
        if read in type(self._params).model_fields and read not in self._allowed:
            raise AttributeError(
                f"phase {self.phase} reads the parameter {read!r}, which its notebook does not declare"
            )
        return getattr(self._params, name)
