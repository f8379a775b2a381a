"""The state of a source whose standby may have taken over."""

from dataclasses import dataclass

from swarmbook.model.change import Action, Change


@dataclass(frozen=True)
class Replacement:
    """A takeover. Both names are ``CLUSTER/DATABASE``, and are empty if there was none.

    Args:
        is_fenced: The source's own data keeps it read-only.
    """

    source: str = ""
    successor: str = ""
    is_fenced: bool = False

    def plan(self) -> list[Change]:
        """Plan the change that makes the source read-only."""
        if not self.successor or self.is_fenced:
            return []
        return [Change("cluster", Action.FENCE_SOURCE, source=self.source, because=f"{self.successor} has taken over")]
