"""Phase 06: the overlay network, and the proof that it carries packets of its full MTU between every two nodes."""

from swarmbook.phases.overlay.anchor import anchor
from swarmbook.phases.overlay.step import create
from swarmbook.phases.overlay.verify import reach

__all__ = ["anchor", "create", "reach"]
