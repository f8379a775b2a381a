"""Phase 26: back up the database to a restic repository."""

from swarmbook.phases.backup.restore_test import prove
from swarmbook.phases.backup.step import archive, snapshots, take

__all__ = ["archive", "prove", "snapshots", "take"]
