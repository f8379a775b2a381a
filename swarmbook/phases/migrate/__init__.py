"""Phase 14: bring an existing database into the cluster."""

from swarmbook.phases.migrate.assessment import assess
from swarmbook.phases.migrate.dump_import import import_dump
from swarmbook.phases.migrate.step import move

__all__ = ["assess", "import_dump", "move"]
