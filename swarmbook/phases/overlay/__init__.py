"""Phase 06: create and verify the overlay network."""

from swarmbook.phases.overlay.anchor import anchor
from swarmbook.phases.overlay.step import create
from swarmbook.phases.overlay.verify import reach

__all__ = ["anchor", "create", "reach"]
