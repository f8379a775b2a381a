"""Phases 27, 12 and 13: restore a backup, restore a part of one, and report on a disaster recovery."""

from swarmbook.phases.restore.recovery_report import report
from swarmbook.phases.restore.side_copy import copy
from swarmbook.phases.restore.step import restore, snapshots

__all__ = ["copy", "report", "restore", "snapshots"]
