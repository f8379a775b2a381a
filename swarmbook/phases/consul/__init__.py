"""Phase 04: an HA Consul on the swarm itself, and the proof that it works."""

from swarmbook.phases.consul.step import deploy
from swarmbook.phases.consul.verify import prove

__all__ = ["deploy", "prove"]
