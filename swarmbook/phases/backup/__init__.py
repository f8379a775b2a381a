"""Phase 26: the whole database as one snapshot in a repository of restic's, encrypted on this computer."""

from swarmbook.phases.backup.archiving import archive, archived
from swarmbook.phases.backup.finding import find_statements
from swarmbook.phases.backup.restore_test import prove
from swarmbook.phases.backup.step import snapshots, take

__all__ = ["archive", "archived", "find_statements", "prove", "snapshots", "take"]
