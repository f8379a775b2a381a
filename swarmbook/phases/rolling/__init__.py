"""Phase 22: restart or update one node at a time."""

from swarmbook.phases.rolling.step import roll

__all__ = ["roll"]
