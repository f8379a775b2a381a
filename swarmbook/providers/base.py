"""The provider interface."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from swarmbook.model.change import Change
from swarmbook.model.checks import Check
from swarmbook.model.health import MachineState
from swarmbook.model.node import Node

__all__ = ["Found", "NetworkPlanner", "Offer", "Provider"]


@dataclass(frozen=True)
class Found:
    """A machine as reported by its provider. ``note`` adds human-readable detail about its state."""

    name: str
    id: str
    state: MachineState
    private_address: str
    public_address: str
    note: str = ""

    @property
    def word(self) -> str:
        """The state and the note, formatted for display."""
        return f"{self.state}: {self.note}" if self.note else str(self.state)


@dataclass(frozen=True)
class Offer:
    """The specification and price of one machine.

    ``monthly_cost`` is set for monthly billing. ``priced`` is False if the price is unknown.
    """

    name: str
    what: str
    hourly_cost: float
    monthly_cost: float = 0.0
    priced: bool = True

    @property
    def price(self) -> str:
        """The price, formatted for display."""
        if not self.priced:
            return "price not known"
        return f"{self.monthly_cost:.2f} a month" if self.monthly_cost else f"{self.hourly_cost:.3f} an hour"


class Provider(Protocol):
    """Manages the machines of one cluster. Every method is idempotent and resumes from the current state."""

    name: str
    #: True if :meth:`wait` tests an SSH login to each machine that it returns. The caller then skips that test.
    logs_in: bool

    def prerequisites(self) -> list[Check]:
        """Check the provider's requirements on this computer. Nothing is installed, started or sent."""

    def architecture(self) -> str:
        """Return Docker's name for the CPU architecture of new machines (``amd64``, ``arm64``).

        The result is empty if the architecture is unknown. The call orders nothing.
        """
        return ""

    def system(self) -> str:
        """Return the provider's name for the operating system of new machines; empty if unknown. Orders nothing."""
        return ""

    def offers(self, names: Sequence[str]) -> list[Offer]:
        """Describe the specification and price of each machine. Nothing is ordered."""

    def machines(self) -> list[Found]:
        """List the cluster's existing machines, in whatever state."""

    def states(self) -> dict[str, str]:
        """Return a description of each machine's state, by name.

        If the states cannot be read without starting something, the key ``""`` holds the reason.
        """

    def plan(self, names: Sequence[str], found: Sequence[Found]) -> list[Change]:
        """Return the changes needed to get every named machine running. This method has no side effects."""

    def provision(self, changes: Sequence[Change]) -> None:
        """Apply the planned changes to all machines in parallel."""

    def wait(self, names: Sequence[str]) -> list[Node]:
        """Wait until the machines are running and have addresses, and return them as nodes."""

    def doomed(self) -> list[str]:
        """List the resources that :meth:`destroy` would remove, without removing anything."""

    def parts(self, names: Sequence[str]) -> list[tuple[str, str]]:
        """List the resources that :meth:`remove` would remove, as (machine name, description) pairs."""

    def remove(self, names: Sequence[str]) -> None:
        """Remove these machines and their disks. Machines that no longer exist are ignored."""

    def destroy(self) -> list[str]:
        """Remove machines, disks, keys and networks; return their names."""


@runtime_checkable
class NetworkPlanner(Protocol):
    """The optional interface of a provider that checks or configures the machines' network."""

    def plan_network(self, changes: Sequence[Change], ports: Sequence[tuple[str, int]]) -> list[Change]:
        """Plan the changes that the network needs. Raise an error if the cluster cannot be built in this network.

        Args:
            changes: The result of :meth:`Provider.plan`. :meth:`Provider.provision` receives both lists of changes.
            ports: The protocols and ports that the nodes use between each other.
        """
