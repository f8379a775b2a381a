"""Phase 26: back up the database to a restic repository."""

from swarmbook.phases.backup.archiving import archive, archived
from swarmbook.phases.backup.finding import find_statements
from swarmbook.phases.backup.restore_test import prove
from swarmbook.phases.backup.step import snapshots, take

__all__ = ["archive", "archived", "find_statements", "prove", "snapshots", "take"]
