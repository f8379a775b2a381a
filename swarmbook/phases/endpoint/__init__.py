"""Elect a writer, and deploy the writer and reader endpoints. Notebooks 07, 08 and 20 call these steps."""

from swarmbook.phases.endpoint.election import elect
from swarmbook.phases.endpoint.step import deploy
from swarmbook.phases.endpoint.verify import prove

__all__ = ["deploy", "elect", "prove"]
