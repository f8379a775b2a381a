"""Phase 03: configure each node's Docker Engine."""

from swarmbook.phases.engine.step import configure_engines

__all__ = ["configure_engines"]
