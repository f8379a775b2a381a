"""Phase 02: install packages, and mount the second disk for the engine's data."""

from swarmbook.phases.post_provision.disks import lay_out, prepare_disks
from swarmbook.phases.post_provision.software import install_packages, system

__all__ = ["install_packages", "lay_out", "prepare_disks", "system"]
