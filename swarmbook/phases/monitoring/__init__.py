"""Phase 24: deploy and verify monitoring."""

from swarmbook.phases.monitoring.access import admit
from swarmbook.phases.monitoring.charts import pictures
from swarmbook.phases.monitoring.step import deploy
from swarmbook.phases.monitoring.verify import prove

__all__ = ["admit", "deploy", "pictures", "prove"]
