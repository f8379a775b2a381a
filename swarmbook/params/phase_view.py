"""Restrict a phase to the parameters that it declares."""

from collections.abc import Collection

from pydantic import BaseModel

#: The parameters that each method of ``Params`` reads.
PARAMETERS_BY_METHOD = {
    "managers": ("nodes", "swarm_managers"),
    "members": ("nodes", "galera_nodes"),
    "subnets": ("overlay_subnet", "swarm_address_pool"),
    "schedules_backups": ("with_backups",),
    "schedules_to_repository": ("with_backups", "backup_repository", "backup_node_repository"),
    "restores_another_cluster": ("cluster", "restore_cluster"),
    "has_firewall": ("firewall", "provider"),
    "packages_go": ("undo_packages", "provider"),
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
        for read in PARAMETERS_BY_METHOD.get(name, (name,)):
            if read in type(self._params).model_fields and read not in self._allowed:
                raise AttributeError(
                    f"phase {self.phase} reads the parameter {read!r}, which its notebook does not declare"
                )
        return getattr(self._params, name)
