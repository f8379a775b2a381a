"""Phase 28: replicate to a standby cluster, and promote it."""

from swarmbook.phases.standby.compare import compare
from swarmbook.phases.standby.step import follow, lag
from swarmbook.phases.standby.take_over import take_over

__all__ = ["compare", "follow", "lag", "take_over"]
