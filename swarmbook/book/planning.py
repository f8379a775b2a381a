"""Plan steps in order without applying them.

A step runs the same code whether it is planned or executed. A :class:`PlannedBook` provides placeholders for nodes that
do not exist yet. Each step states what it assumes about those nodes, and how its changes affect later steps.
"""

from collections.abc import Iterable
from typing import Any

from swarmbook.base.errors import OutOfOrder
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.pinned_values import value_digest
from swarmbook.book.result import StepResult
from swarmbook.book.step import Step, changes_of
from swarmbook.model.checks import CheckTable
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.plan import PlannedStep
from swarmbook.params import Params
from swarmbook.ssh.fleet import Fleet
from swarmbook.state.cluster import Cluster


class PlannedBook(Book):
    """A book for planning, whose nodes may not exist yet."""

    def __init__(self, phase: str, params: Params, cluster: Cluster) -> None:
        super().__init__(phase, params, cluster=cluster)
        self.ahead = Forecast()
        #: True while a step of a user's notebook is being planned.
        self.observing = False
        #: True once a cell of a user's notebook has received a placeholder instead of a step's real result.
        self.incomplete = False

    def plans(self, step: Step[Any, Any] | None) -> StepResult:
        """Plan a user's step instead of running it, and return an empty result. ``step`` is None for a check."""
        if step is not None:
            if self.notebook and any(
                (planned.phase, planned.step) == (self.phase, step.name) for planned in self.ahead.steps
            ):
                raise self.notebook.usage_error(f"two steps are named {step.name}", next="give each step its own name")
            self.observing = True
            plan_step(self, step)
        self.observing = False
        self.incomplete = True
        return StepResult(changes=(), table=CheckTable(()), commands=(), hosts=0, seconds=0.0)

    @property
    def nodes(self) -> list[Node]:
        """The nodes in the parameters: inventory entries, and placeholders for nodes that do not exist yet."""
        if self._removes_nodes or self.standalone:
            return super().nodes
        existing = {node.name: node for node in self.cluster.nodes}
        self.cluster.refuse_removal([*self._all_params.nodes, *self._all_params.without])
        if any(name not in existing for name in self.ready()):
            self.cluster.require_nodes(self._all_params.nodes, self.phase, self._all_params.without)
        return [
            existing.get(name) or _placeholder_node(name, position)
            for position, name in enumerate(self.params.nodes, 1)
        ]

    def ready(self, names: Iterable[str] | None = None) -> list[str]:
        """Return the given nodes, omitting nodes that a planned step must first create or prepare."""
        return [name for name in super().ready(names) if name not in self.ahead.absent]

    @property
    def fleet(self) -> Fleet:
        """The SSH connections to the nodes that can be probed now."""
        fleet = super().fleet
        fleet.remove_hosts(self.ahead.absent)
        return fleet


def _placeholder_node(name: str, position: int) -> Node:
    """Build a placeholder for a machine that does not exist yet, with a documentation address (RFC 5737)."""
    address = f"192.0.2.{position}"
    return Node(
        name=name,
        id="",
        private_address=address,
        public_address=address,
        ssh=Endpoint(address, 22),
        host_key="",
        disk="the second disk",
    )


def plan_step(book: PlannedBook, step: Step[Any, Any]) -> None:
    """Plan a step, and add it to the book's forecast.

    Raises:
        SwarmbookError: An error that would also stop the run.
    """
    ahead = book.ahead
    if step._skip_reason(book):
        ahead.steps.append(PlannedStep(book.phase, step.name))
        return
    if ahead.unplannable_reason:
        ahead.steps.append(PlannedStep(book.phase, step.name, unknown=ahead.unplannable_reason))
        return
    observation: Any = None
    observed = False
    assumed: tuple[str, ...] = ()
    if (not step.asks_nodes or book.ready()) and not (step.reads_data and ahead.restored):
        try:
            with book.asking():
                observation = step.observe(book)
                observed = True
        except OutOfOrder:
            # OutOfOrder is expected if an earlier step of the plan would create this step's prerequisites. In every
            # other case, it is a real error.
            if book.notebook or not step.asks_nodes or not any(earlier.changes for earlier in ahead.steps):
                raise
    if step.asks_nodes:
        assumed = tuple(name for name in book.params.nodes if not observed or name in ahead.absent)
    state = step.assume(ahead, book.params, observation)
    wanted = step.want(book, state)
    changes = changes_of(step, wanted, state)
    step.forecast(ahead, state, changes)
    # A built-in step's desired state follows from the parameters, and may contain newly generated keys.
    is_built_in = book.notebook is None or type(step).want.__module__.startswith("swarmbook.phases.")
    digest = value_digest(wanted, str(book.cluster.root)) if changes and not is_built_in else ""
    ahead.steps.append(PlannedStep(book.phase, step.name, tuple(changes), assumed, wanted=digest))
