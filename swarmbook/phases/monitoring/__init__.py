"""Phase 24: Prometheus on the swarm, what it asks, and what wakes a person."""

from swarmbook.phases.monitoring.access import admit
from swarmbook.phases.monitoring.charts import pictures
from swarmbook.phases.monitoring.step import deploy
from swarmbook.phases.monitoring.verify import prove

__all__ = ["admit", "deploy", "pictures", "prove"]
