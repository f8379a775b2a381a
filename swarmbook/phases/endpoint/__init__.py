"""Phase 20: deploy the writer and reader endpoints."""

from swarmbook.phases.endpoint.election import elect
from swarmbook.phases.endpoint.step import deploy
from swarmbook.phases.endpoint.verify import prove

__all__ = ["deploy", "elect", "prove"]
