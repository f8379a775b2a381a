"""A live status board of the nodes in a notebook.

The board updates one cell output, which contains a picture and an equivalent table. It therefore needs no widget, and a
saved notebook keeps the last state. It is read-only and uses its own connections.
"""

import contextlib
import os
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

lazy from IPython.display import display

from swarmbook.base.markup import tag
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.diagnosis.shared_poll import RenderedPage, SharedPoll
from swarmbook.diagnosis.status import NodeStatus, status
from swarmbook.model.checks import Table
from swarmbook.model.health import ConsulRole, ContainerState, EngineState, GaleraState, Role, SwarmState
from swarmbook.params import Params
from swarmbook.render.drawing import Card, Part, as_image, topology
from swarmbook.render.widgets import is_interactive_kernel
from swarmbook.state.cluster import Cluster

_COMPONENTS = ("machine", "engine", "swarm", "Consul", "Galera")
#: The polling interval after a change, in seconds.
_ACTIVE_INTERVAL_S = 1.0
#: The polling interval while nothing changes, in seconds.
_IDLE_INTERVAL_S = 3.0
#: Seconds after which the board stops refreshing.
_LIFETIME_S = 3600.0
#: After a change, the pause is at least this multiple of the last poll's duration. Busy nodes respond slowly, so they
#: are polled less often, which limits the added load.
_ACTIVE_PAUSE_FACTOR = 3
#: While nothing changes, the pause is at least this multiple of the last poll's duration.
_IDLE_PAUSE_FACTOR = 12
#: The upper limit for a pause that is derived from a poll's duration, in seconds.
_MAX_PAUSE_S = 20.0
#: After this many seconds without a poll, forget which parts were healthy. The cluster may have been rebuilt since.
_MAX_HEALTH_AGE_S = 120.0


def build_cards(names: Sequence[str], rows: Sequence[NodeStatus], once_healthy: set[tuple[str, str]]) -> list[Card]:
    """Build a card for each node, with the state of its parts.

    Args:
        names: The nodes in the parameters.
        rows: The status of the nodes that exist.
        once_healthy: The (node, part) pairs that have been healthy before; updated in place. If such a part is
            unhealthy now, it is shown as broken instead of pending.
    """
    by_node = {row.node: row for row in rows}
    cards = []
    for name in names:
        parts = tuple(_build_component(name, part, by_node.get(name), once_healthy) for part in _COMPONENTS)
        cards.append(Card(name, parts))
    return cards


def _build_component(name: str, part: str, row: NodeStatus | None, once_healthy: set[tuple[str, str]]) -> Part:
    label, healthy, starting = _component_status(part, row)
    if healthy:
        once_healthy.add((name, part))
        return Part(part, label, "ok")
    if (name, part) in once_healthy:
        style = "bad"
    elif starting:
        style = "wait"
    else:
        style = "none"
    if style == "bad" and not label:
        label = "gone" if row is not None and row.reachable else "unknown"
    return Part(part, label, style)


def _component_status(part: str, row: NodeStatus | None) -> tuple[str, bool, bool]:
    """Return a part's label, whether it is healthy, and whether it is starting."""
    if row is None:
        return ("not there" if part == "machine" else ""), False, False
    if part == "machine":
        return ("answers" if row.reachable else "no answer"), row.reachable, not row.reachable
    if not row.reachable:
        return "", False, False
    if part == "engine":
        return str(row.engine), row.engine is EngineState.ACTIVE, row.engine is EngineState.ACTIVATING
    if part == "swarm":
        active = row.swarm is SwarmState.ACTIVE
        return _role_or_state(row.swarm, row.role if active else None), active, row.swarm is SwarmState.PENDING
    if part == "Consul":
        running = row.consul is ContainerState.RUNNING
        return (
            _role_or_state(row.consul, row.agent if running else None),
            running,
            row.consul is not ContainerState.NONE,
        )
    if row.galera is GaleraState.NOT_WANTED:
        return "not needed", True, False
    return (str(row.galera) if row.serves else row.member), row.serves, row.galera is not GaleraState.ABSENT


def _role_or_state(state: SwarmState | ContainerState, role: Role | ConsulRole | None) -> str:
    if role is not None:
        return str(role)
    if str(state) == "none":
        return ""
    return str(state)


def table(node_cards: Sequence[Card]) -> Table:
    """Render the cards as a table."""
    return Table(["node", *_COMPONENTS], [[card.name, *map(str, card.parts)] for card in node_cards])


class Board:
    """Refreshes the status board in a background thread.

    Args:
        params: The notebook's parameters, with defaults for those that it does not declare.
        show: Writes the output, given its HTML and its text.
        ask: Returns the nodes' status.
        first_s: The polling interval after a change.
        slowest_s: The polling interval while nothing changes.
        shared: The poll that is shared with the cluster's other boards.
    """

    def __init__(
        self,
        params: Params,
        cluster: Cluster,
        show: Callable[[str, str], None],
        *,
        ask: Callable[[], Sequence[NodeStatus]] | None = None,
        first_s: float = _ACTIVE_INTERVAL_S,
        slowest_s: float = _IDLE_INTERVAL_S,
        shared: SharedPoll | None = None,
    ) -> None:
        self._params = params
        self._cluster = cluster
        self._show = show
        self._ask = ask or self._query_nodes
        self._first_s = first_s
        self._slowest_s = slowest_s
        self._shared = shared or SharedPoll(_shared_poll_key(params, cluster))
        self._stopped = threading.Event()
        self._book: Book | None = None
        self._inventory = ""
        self._thread = threading.Thread(target=self._run, daemon=True)

    def start(self) -> None:
        """Start refreshing, in the background."""
        self._thread.start()

    def stop(self) -> None:
        """Stop refreshing, and leave the last state on display."""
        self._stopped.set()

    def _run(self) -> None:
        began = time.monotonic()
        shown = 0.0
        while not self._stopped.is_set() and time.monotonic() - began < _LIFETIME_S:
            page = self._shared.take(self._poll)
            if page is not None and page.at != shown:
                shown = page.at
                with contextlib.suppress(Exception):  # the notebook may have been closed
                    self._show(page.html, page.text)
            # If another board is polling, its result is shown in the next iteration.
            self._stopped.wait(max(self._first_s, page.due_s() if page is not None else 0.0))
        if self._book is not None:
            self._book.close()

    def _poll(self, before: RenderedPage | None) -> RenderedPage:
        started = time.monotonic()
        started_at = time.time()
        is_recent = before is not None and started_at - before.at < _MAX_HEALTH_AGE_S
        once_healthy = (
            {(str(node), str(part)) for node, part in before.was} if before is not None and is_recent else set()
        )
        try:
            node_cards = build_cards(self._params.nodes, self._ask(), once_healthy)
            rows = table(node_cards)
            table_text = rows.to_text()
            unchanged = before is not None and table_text == before.words
            title = f"Cluster {self._cluster.name}"
            clock = time.strftime("%H:%M:%S")
            # The table is for screen readers and for viewers that do not show images.
            picture = as_image(mask(topology(node_cards, title)))
            details = tag("details", tag("summary", f"as a table; updated {clock}"), rows.to_html())
            html = mask(f"{picture}{details}")
            text = mask(f"{title}, updated {clock}\n{table_text}")
        # Show the error on the board instead of raising it, so that the notebook is not disturbed.
        except Exception as error:
            table_text = ""
            unchanged = True
            text = mask(f"the board cannot refresh: {getattr(error, 'what', None) or error}")
            html = tag("p", "✘ ", text)
        pause, factor = (self._slowest_s, _IDLE_PAUSE_FACTOR) if unchanged else (self._first_s, _ACTIVE_PAUSE_FACTOR)
        rest_s = max(pause, min(factor * (time.monotonic() - started), _MAX_PAUSE_S))
        return RenderedPage(
            html=html, text=text, words=table_text, was=sorted(once_healthy), at=time.time(), rest_s=rest_s
        )

    def _query_nodes(self) -> Sequence[NodeStatus]:
        """Query the nodes over the board's own connections, and reconnect when the inventory changes."""
        inventory = self._cluster.file.read_text() if self._cluster.exists() else ""
        if inventory != self._inventory and self._book is not None:
            self._book.close()
            self._book = None
        self._inventory = inventory
        known = [node.name for node in self._cluster.nodes if node.name in self._params.nodes] if inventory else []
        if not known:
            return []
        if self._book is None:
            managers = max((n for n in (1, 3, 5, 7) if n <= min(self._params.swarm_managers, len(known))), default=1)
            overrides = {
                "nodes": known,
                "swarm_managers": managers,
                "galera_nodes": [name for name in self._params.galera_nodes if name in known],
            }
            self._book = Book(
                "", self._params.model_copy(update=overrides), cluster=Cluster(self._cluster.name, self._cluster.root)
            )
        return status(self._book)


def _shared_poll_key(params: Params, cluster: Cluster) -> str:
    """Return the key of the shared poll. Boards share a poll only if these parameters are equal."""
    inputs = (params.nodes, params.galera_nodes, params.mariadb_cluster_name)
    return f"{cluster.root} {cluster.name} {inputs}"


_boards: list[Board] = []


def show_board(params: Params, cluster: Cluster) -> None:
    """Show a status board in an interactive notebook.

    No board is shown in a notebook that a run executes, or with ``SWARMBOOK_BOARD=off``.
    """
    for board in _boards:
        board.stop()
    _boards.clear()
    if not is_interactive_kernel() or os.environ.get("SWARMBOOK_BOARD") == "off":
        return
    handle: Any = display(
        {"text/plain": "querying the nodes", "text/html": "<p>querying the nodes</p>"}, raw=True, display_id=True
    )
    board = Board(params, cluster, lambda page, text: handle.update({"text/html": page, "text/plain": text}, raw=True))
    _boards.append(board)
    board.start()
