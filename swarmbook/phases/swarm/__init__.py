"""Phases 03 and 05: build and verify the swarm."""

from swarmbook.phases.swarm.build import build
from swarmbook.phases.swarm.verify import check_nodes

__all__ = ["build", "check_nodes"]
