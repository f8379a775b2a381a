"""Phase 21: remove nodes, members or managers without an outage."""

from swarmbook.phases.scale.step import shrink

__all__ = ["shrink"]
