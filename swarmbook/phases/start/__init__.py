"""Phase 00: preview the cluster, check the prerequisites, and edit the parameters."""

from swarmbook.phases.start.form import edit
from swarmbook.phases.start.prerequisites import picture, prerequisites

__all__ = ["edit", "picture", "prerequisites"]
