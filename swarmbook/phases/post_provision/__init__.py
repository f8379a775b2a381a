"""Phase 02: install packages, and mount the second disk for the engine's data."""

from swarmbook.phases.post_provision.disks import prepare_disks
from swarmbook.phases.post_provision.software import install_packages

__all__ = ["install_packages", "prepare_disks"]
