"""Phase 03: configure each node's Docker Engine."""

from swarmbook.phases.engine.step import configure

__all__ = ["configure"]
