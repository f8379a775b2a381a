"""Phase 06: create and verify the overlay network."""

from swarmbook.phases.overlay.anchor import anchor_overlay
from swarmbook.phases.overlay.step import create_overlay
from swarmbook.phases.overlay.verify import check_overlay

__all__ = ["anchor_overlay", "check_overlay", "create_overlay"]
