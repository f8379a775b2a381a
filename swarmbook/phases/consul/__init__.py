"""Phase 04: deploy and verify Consul."""

from swarmbook.phases.consul.step import deploy
from swarmbook.phases.consul.verify import check_agents

__all__ = ["check_agents", "deploy"]
