"""Phase 06: create and verify the overlay network."""

from swarmbook.phases.overlay.anchor import anchor, anchor_overlay
from swarmbook.phases.overlay.step import create, create_overlay
from swarmbook.phases.overlay.verify import check_overlay, reach

__all__ = ["anchor", "anchor_overlay", "check_overlay", "create", "create_overlay", "reach"]
