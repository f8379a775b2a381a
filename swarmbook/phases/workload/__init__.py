"""Phase 09: run a workload, and check every acknowledged commit."""

from swarmbook.phases.workload.kill import kill_writer
from swarmbook.phases.workload.step import prove, reach, reach_by_consul, work

__all__ = ["kill_writer", "prove", "reach", "reach_by_consul", "work"]
