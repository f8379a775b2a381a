"""The effects of planned steps on the steps after them."""

from dataclasses import dataclass, field

from swarmbook.model.plan import PlannedStep


@dataclass
class Forecast:
    """The steps planned so far, and their effects on later steps.

    Args:
        absent: Nodes that an earlier step must create or prepare. They are not probed, and are assumed to start empty.
        deleted: Nodes whose machines an earlier step deletes.
        revoked: Nodes whose Consul tokens an earlier step deletes.
        unplannable_reason: The reason why later steps cannot be planned; empty if they can.
        managers: Nodes that will be swarm managers.
        restored: The node to which a snapshot will be restored, and that snapshot; None if there is no restore.
    """

    absent: set[str] = field(default_factory=set)
    unplannable_reason: str = ""
    managers: set[str] = field(default_factory=set)
    restored: tuple[str, str] | None = None
    steps: list[PlannedStep] = field(default_factory=list)
    deleted: set[str] = field(default_factory=set)
    revoked: set[str] = field(default_factory=set)
