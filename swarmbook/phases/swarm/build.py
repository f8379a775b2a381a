"""Form the swarm and deliver the images in parallel."""

from collections.abc import Callable, Mapping

from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.swarm.state import Swarm
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check
from swarmbook.model.deployed import Material
from swarmbook.params import Params
from swarmbook.phases.swarm.delivery import NodeImages, deliver
from swarmbook.phases.swarm.step import form
from swarmbook.ssh.fleet import fan_out

ObservedState = tuple[Swarm, NodeImages]
DesiredState = tuple[Params, NodeImages]


class BuildSwarm(Step[ObservedState, DesiredState]):
    """Form the swarm and distribute the images.

    Every node receives the Consul image. Managers and nodes that will run a member receive the MariaDB image.

    Raises:
        ForeignData: A node belongs to another swarm.
        UsageError: The swarm's address pool overlaps a network that a node has a route to.
        WorldError: A manager would have to be demoted; an image could not be built or sent.
    """

    name = "swarm"

    def observe(self, book: Book) -> ObservedState:
        return form.observe(book), deliver.observe(book)

    def want(self, book: Book, seen: ObservedState) -> DesiredState:
        return form.want(book, seen[0]), deliver.want(book, seen[1])

    def plan(self, wanted: DesiredState, seen: ObservedState) -> list[Change]:
        return form.plan(wanted[0], seen[0]) + deliver.plan(wanted[1], seen[1])

    def apply(self, book: Book, wanted: DesiredState, seen: ObservedState, changes: list[Change]) -> ObservedState:
        images = [change for change in changes if change.action is Action.IMAGES]
        others = [change for change in changes if change.action is not Action.IMAGES]
        swarm = [seen[0]]  # The result of form.apply is appended, so the last entry is the final state.
        parts: dict[str, Callable[[], None]] = {}
        if others:
            parts["the swarm"] = lambda: swarm.append(form.apply(book, wanted[0], seen[0], others))
        if images:
            parts["the images"] = lambda: deliver.apply(book, wanted[1], seen[1], images)
        # For remote machines, a swarm manager forwards the images, so the swarm must exist first.
        if all(node.here for node in book.nodes):
            fan_out(lambda part: part(), parts)
        else:
            for part in parts.values():
                part()
        with book.asking():
            return swarm[-1], deliver.observe(book)

    def verify(self, wanted: DesiredState, seen: ObservedState) -> list[Check]:
        return form.verify(wanted[0], seen[0]) + deliver.verify(wanted[1], seen[1])

    def materials(self, book: Book, wanted: DesiredState, seen: ObservedState) -> list[Material]:
        return deliver.materials(book, wanted[1], seen[1])

    def files(self, book: Book, wanted: DesiredState) -> Mapping[str, str]:
        return deliver.files(book, wanted[1])

    def assume(self, ahead: Forecast, params: Params, seen: ObservedState | None) -> ObservedState:
        swarm, images = seen or (None, None)
        return form.assume(ahead, params, swarm), deliver.assume(ahead, params, images)

    def forecast(self, ahead: Forecast, seen: ObservedState, changes: list[Change]) -> None:
        form.forecast(ahead, seen[0], changes)


build = BuildSwarm()
