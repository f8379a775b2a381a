"""A finding about the source of a migration."""

from dataclasses import dataclass
from enum import IntEnum

from swarmbook.model.checks import Check

_MAX_LISTED = 20


class BlockedMigration(IntEnum):
    """The kind of migration that a finding prevents."""

    NOTHING = 0
    LIVE = 1  # An offline copy is still possible.
    COPY = 2  # Prevents both a live migration and an offline copy.


@dataclass(frozen=True)
class Finding:
    """One topic of the assessment. ``items`` is empty if there is no problem."""

    topic: str
    items: list[str]
    advice: str
    blocks: BlockedMigration = BlockedMigration.NOTHING

    @property
    def listed(self) -> str:
        more = len(self.items) - _MAX_LISTED
        first = ", ".join(self.items[:_MAX_LISTED])
        return f"{first} and {more} more" if more > 0 else first

    def check(self) -> Check:
        """Show the finding as a row, which fails if the finding prevents every kind of migration."""
        if not self.items:
            return Check("source", self.topic, "-", "none", ok=True)
        return Check("source", self.topic, self.advice, self.listed, ok=self.blocks < BlockedMigration.COPY)
