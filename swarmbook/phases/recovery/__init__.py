"""Phase 25: recover the cluster after a full outage."""

from swarmbook.phases.recovery.step import positions, recover

__all__ = ["positions", "recover"]
