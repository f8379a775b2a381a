"""Change every node in turn, with a health check before each and at the end."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from weakref import WeakKeyDictionary

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.galera.probe import member_probe
from swarmbook.components.health_gate import wait_at_health_gate
from swarmbook.components.monitoring.silences import planned_restart
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm.state import observe as observe_swarm
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.phases.rolling.progress import Progress, load_progress, save_progress
from swarmbook.phases.rolling.turn import NODE_OPERATIONS, reactivate, unlock_restarted_managers

#: Maps each open Book to the nodes that its rolling change has finished. `observe` reads this mapping after `apply`, so
#: that those nodes are not planned again.
_FINISHED_NODES: WeakKeyDictionary[Book, tuple[str, ...]] = WeakKeyDictionary()
_ACTION_BY_KIND: Mapping[str, Action] = {
    "members": Action.RESTART_MEMBER,
    "engines": Action.RESTART,
    "system": Action.RENEW_SYSTEM,
}


@dataclass(frozen=True)
class RollingState:
    """The progress of a rolling change, and the nodes of the swarm's leader and of the writer (empty if none)."""

    saved_progress: Progress | None = None
    leader: str = ""
    writer: str = ""
    finished_nodes: tuple[str, ...] = ()


def restart_order(names: Sequence[str], leader: str, writer: str) -> list[str]:
    """Return the nodes in the order in which to process them.

    Nodes that must hand over a role come last, so that each role moves only once. The function is pure.

    Example:
        >>> restart_order(["sw1", "sw2", "sw3"], leader="sw2", writer="sw1")
        ['sw3', 'sw2', 'sw1']
    """
    return sorted(names, key=lambda name: (name == writer, name == leader))


class RollingChange(Step[RollingState, Sequence[str]]):
    """Restart each node's member or engine, or update its system, one node at a time.

    Raises:
        UsageError: A different rolling change is unfinished.
        WaitTimeout: A health check did not pass. The next run continues from that node.
    """

    name = "rolling change"

    def observe(self, book: Book) -> RollingState:
        progress = load_progress(book)
        # An interrupted change can leave a manager locked, and the swarm then cannot be observed.
        leader = "" if progress else _swarm_leader(book)
        params = book.params
        members = book.fleet.each(
            lambda host: host.ask(member_probe(params, host.name, port=False)), book.ready(params.members())
        )
        writer = next((name for name, member in members.items() if member.wsrep and member.wsrep.writer), "")
        return RollingState(
            progress, leader, writer, _FINISHED_NODES.get(book) or (progress.finished_nodes if progress else ())
        )

    def want(self, book: Book, seen: RollingState) -> Sequence[str]:
        """Return the kind of change, followed by the nodes in order. There are no nodes if ``roll`` is empty."""
        kind = book.params.roll
        progress = seen.saved_progress
        if kind and progress is not None and (progress.kind, progress.database) != (kind, _affected_database(book)):
            other = "" if progress.database == book.params.mariadb_cluster_name else progress.database
            of = f" of the database {other}" if other else ""
            raise UsageError(
                f"a rolling change of {progress.kind}{of} is still unfinished",
                where=f"done: {', '.join(progress.finished_nodes) or 'no node yet'}",
                wanted=f"no unfinished rolling change before a rolling change of {kind} starts",
                next=f"finish it first: swarmbook roll PARAMS {progress.kind}{f', with mariadb_cluster_name: {other}' if other else ''}",
                code=Code.ROLLING_UNDER_WAY,
            )
        names = {"": [], "members": book.params.members()}.get(kind, book.params.nodes)
        return [kind, *restart_order(names, seen.leader, seen.writer)]

    def plan(self, wanted: Sequence[str], seen: RollingState) -> list[Change]:
        kind, *names = wanted
        return [Change(name, _ACTION_BY_KIND[kind]) for name in names if name not in seen.finished_nodes]

    def apply(self, book: Book, wanted: Sequence[str], seen: RollingState, changes: list[Change]) -> None:
        kind = wanted[0]
        progress = seen.saved_progress or Progress(kind, database=_affected_database(book))
        save_progress(book, progress)
        if seen.saved_progress:
            unlock_restarted_managers(book)
        if progress.drained_node:  # an interrupted run left this node drained
            reactivate(book, progress.drained_node)
        with Todo(changes) as todo:
            for change in todo.take(_ACTION_BY_KIND[kind]):
                wait_at_health_gate(book, change.host)
                if kind == "system":
                    progress = replace(progress, drained_node=change.host)
                    save_progress(book, progress)
                with planned_restart(book, change.host):
                    NODE_OPERATIONS[kind](book, change.host)
                progress = replace(progress, finished_nodes=(*progress.finished_nodes, change.host), drained_node="")
                save_progress(book, progress)
        wait_at_health_gate(book, "finishing")
        _FINISHED_NODES[book] = progress.finished_nodes
        save_progress(book, None)

    def verify(self, wanted: Sequence[str], seen: RollingState) -> list[Check]:
        kind, *names = wanted
        return [equal(name, kind, "done", "done" if name in seen.finished_nodes else "not yet") for name in names]

    def forecast(self, ahead: Forecast, seen: RollingState, changes: list[Change]) -> None:
        """Record nothing, because a rolling change does not affect later steps."""


def _swarm_leader(book: Book) -> str:
    require_swarm(book)
    return next((n.labels.get("name", "") for n in observe_swarm(book).nodes.values() if n.manager == "leader"), "")


def _affected_database(book: Book) -> str:
    """Return the database whose members are restarted; empty for engines and systems, which all databases share."""
    return book.params.mariadb_cluster_name if book.params.roll == "members" else ""


roll = RollingChange()
