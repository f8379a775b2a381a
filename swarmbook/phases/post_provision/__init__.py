"""Phase 02: install packages, and mount the second disk for the engine's data."""

from swarmbook.phases.post_provision.disks import lay_out
from swarmbook.phases.post_provision.software import system

__all__ = ["lay_out", "system"]
