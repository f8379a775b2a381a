"""Phase 90: remove what swarmbook installed, and keep the machines."""

from swarmbook.phases.destroy.step import destroy, doomed

__all__ = ["destroy", "doomed"]
