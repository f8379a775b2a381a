"""Change every node in turn, with a health check before each and at the end."""

from __future__ import annotations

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
from swarmbook.phases.rolling.progress import Progress, clear_progress, load_progress, save_progress
from swarmbook.phases.rolling.turn import TURNS, reactivate

#: The nodes that each book has finished, so that the observation after `apply` does not plan them again.
_DONE: WeakKeyDictionary[Book, tuple[str, ...]] = WeakKeyDictionary()
_ACTIONS: Mapping[str, Action] = {
    "members": Action.RESTART_MEMBER,
    "engines": Action.RESTART,
    "system": Action.RENEW_SYSTEM,
}


@dataclass(frozen=True)
class Rolling:
    """The state that determines a rolling change.

    Args:
        unfinished: The progress of an unfinished rolling change.
        leader: The swarm's leader.
        writer: The node of the writer; empty if there is no endpoint.
        done: The nodes that are finished.
    """

    unfinished: Progress | None = None
    leader: str = ""
    writer: str = ""
    done: tuple[str, ...] = ()


def order(names: Sequence[str], leader: str, writer: str) -> list[str]:
    """Return the nodes in the order in which to process them.

    Nodes that must hand over a role come last, so that each role moves only once. The function is pure.

    Example:
        >>> order(["sw1", "sw2", "sw3"], leader="sw2", writer="sw1")
        ['sw3', 'sw2', 'sw1']
    """
    return sorted(names, key=lambda name: (name == writer, name == leader))


class Roll(Step[Rolling, Sequence[str]]):
    """Restart each node's member or engine, or update its system, one node at a time.

    Raises:
        UsageError: A different rolling change is unfinished.
        WaitTimeout: A health check did not pass. The next run continues from that node.
    """

    name = "rolling change"

    def observe(self, book: Book) -> Rolling:
        require_swarm(book)
        swarm = observe_swarm(book)
        leader = next((n.labels.get("name", "") for n in swarm.nodes.values() if n.manager == "leader"), "")
        begun, params = load_progress(book.cluster), book.params
        members = book.fleet.each(
            lambda host: host.ask(member_probe(params, host.name, port=False)), book.ready(params.members())
        )
        writer = next((name for name, member in members.items() if member.wsrep and member.wsrep.writer), "")
        return Rolling(begun, leader, writer, _DONE.get(book) or (begun.done if begun else ()))

    def want(self, book: Book, seen: Rolling) -> Sequence[str]:
        """Return the kind of change, followed by the nodes in order. There are no nodes if ``roll`` is empty."""
        what, begun = book.params.roll, seen.unfinished
        if what and begun is not None and (begun.what, begun.database) != (what, _database(book)):
            other = "" if begun.database == book.params.mariadb_cluster_name else begun.database
            of = f" of the database {other}" if other else ""
            raise UsageError(
                f"a rolling change of {begun.what}{of} is still unfinished",
                where=f"done: {', '.join(begun.done) or 'no node yet'}",
                wanted=f"no unfinished rolling change before a rolling change of {what} starts",
                next=f"finish it first: swarmbook roll PARAMS {begun.what}{f', with mariadb_cluster_name: {other}' if other else ''}",
                code=Code.ROLLING_UNDER_WAY,
            )
        names = {"": [], "members": book.params.members()}.get(what, book.params.nodes)
        return [what, *order(names, seen.leader, seen.writer)]

    def plan(self, wanted: Sequence[str], seen: Rolling) -> list[Change]:
        what, *names = wanted
        return [Change(name, _ACTIONS[what]) for name in names if name not in seen.done]

    def apply(self, book: Book, wanted: Sequence[str], seen: Rolling, changes: list[Change]) -> None:
        what = wanted[0]
        progress = seen.unfinished or Progress(what, database=_database(book))
        save_progress(book.cluster, progress)
        if progress.drained:  # an interrupted run left this node drained
            reactivate(book, progress.drained)
        with Todo(changes) as todo:
            for change in todo.take(_ACTIONS[what]):
                wait_at_health_gate(book, change.host)
                if what == "system":
                    progress = replace(progress, drained=change.host)
                    save_progress(book.cluster, progress)
                with planned_restart(book):
                    TURNS[what](book, change.host)
                progress = replace(progress, done=(*progress.done, change.host), drained="")
                save_progress(book.cluster, progress)
        wait_at_health_gate(book, "finishing")
        _DONE[book] = progress.done
        clear_progress(book.cluster)

    def verify(self, wanted: Sequence[str], seen: Rolling) -> list[Check]:
        what, *names = wanted
        return [equal(name, what, "had its turn", "had its turn" if name in seen.done else "not yet") for name in names]

    def forecast(self, ahead: Forecast, seen: Rolling, changes: list[Change]) -> None:
        """Record nothing, because a rolling change does not affect later steps."""


def _database(book: Book) -> str:
    """Return the database whose members are restarted; empty for engines and systems, which all databases share."""
    return book.params.mariadb_cluster_name if book.params.roll == "members" else ""


roll = Roll()
