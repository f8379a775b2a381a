"""Phase 15: change the schema without a long write pause."""

from swarmbook.phases.alter.step import change
from swarmbook.phases.alter.trial import try_on_backup

__all__ = ["change", "try_on_backup"]
