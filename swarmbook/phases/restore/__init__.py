"""Phase 27: restore a backup."""

from swarmbook.phases.restore.step import restore, snapshots

__all__ = ["restore", "snapshots"]
