"""Verify the overlay between every two nodes."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Mapping

from swarmbook.base.errors import CheckFailed, OutOfOrder, WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.model.checks import CheckTable, equal
from swarmbook.phases.overlay.endpoints import OverlayEndpoint, anchor_stack, from_place, standing
from swarmbook.phases.overlay.pings import Pair, PingResult
from swarmbook.phases.overlay.step import find_network

#: A node learns from gossip where an address lives, at first from no one; from the moment on at which small packets
#: pass, this many seconds are enough for a full one that was only lost.
_LOST_S = 10.0


def pending(seen: Mapping[Pair, PingResult], since: Mapping[Pair, float], now: float) -> list[Pair]:
    """List what is not decided yet: nothing has passed, or a full packet may only have been lost.

    Args:
        seen: What got through, the best of all rounds.
        since: When a small packet first got through, seconds.
        now: The same clock.
    """
    return [pair for pair, carried in seen.items() if not carried.full and now - since.get(pair, now) < _LOST_S]


@look()
def reach(book: Book) -> CheckTable:
    """Ping every node's container from every other's: a packet of the full MTU passes, one byte more does not."""
    manager = require_swarm(book)
    found = find_network(book, manager)
    engine = book.engine(manager)
    if found is None or not stack.specs(engine, anchor_stack(found.name)):
        what = (
            f"the network {found.name} has no anchor service"
            if found
            else f"the network {book.params.overlay_network} does not exist"
        )
        raise OutOfOrder(
            f"run the earlier steps first: {what}",
            where=manager,
            next=(
                "swarmbook run PARAMS --from 06; "
                "if your notebook lacks that step, compare it with the current version: swarmbook init --diff"
            ),
        )
    seen = _until_decided(book, lambda: standing(book, found.name, engine), found.mtu)
    if found.encrypted and (blocked := [pair for pair, carried in seen.items() if not carried.small]):
        raise CheckFailed(
            "the encrypted overlay carries no traffic between some nodes",
            where=found.name,
            wanted="ESP (IP protocol 50) allowed between all nodes",
            seen="; ".join(f"{source} cannot reach {target}" for source, target in blocked[:10]),
            next="allow IP protocol 50 in the hosts' firewalls and in any security group, then: swarmbook run PARAMS --from 06. "
            f"Before a database is deployed, you can instead set overlay_encrypted: never and remove the network: "
            f"swarmbook ssh {manager} docker stack rm {anchor_stack(found.name)}; swarmbook ssh {manager} docker network rm {found.name}",
        )
    return CheckTable(
        equal(
            source,
            f"{found.mtu} bytes to {target}, and {found.mtu + 1}",
            "passes, does not",
            f"{_word(carried.full)}, {_word(carried.more)}",
        )
        for (source, target), carried in seen.items()
    )


def _until_decided(book: Book, find: Callable[[], Mapping[str, OverlayEndpoint]], mtu: int) -> dict[Pair, PingResult]:
    """Ping in rounds, each time those of which it is not known yet whether they are reached."""
    names = book.ready()
    seen = {(source, target): PingResult() for source in names for target in names if source != target}
    since: dict[Pair, float] = {}

    def one_round() -> tuple[bool, str]:
        places = find()  # each time: while the anchor is being changed, its containers are replaced
        due: dict[str, dict[str, str]] = {}
        for source, target in pending(seen, since, time.monotonic()):
            due.setdefault(source, {})[target] = places[target].address
        answers = book.fleet.each(lambda host: host.ask(from_place(places[host.name], due[host.name], mtu)), due)
        now = time.monotonic()
        for source, answer in answers.items():
            for target, came in answer.items():
                before = seen[source, target]
                seen[source, target] = PingResult(before.small or came.small, came.full, came.more)
                if came.small:
                    since.setdefault((source, target), now)
        left = pending(seen, since, now)
        return not left, "; ".join(f"{source} cannot reach {target}" for source, target in left[:10])

    with contextlib.suppress(WaitTimeout):  # the table shows what was seen last
        wait_for("every node can reach every other node on the overlay", one_round, timeout_s=book.params.wait_timeout)
    return seen


def _word(passes: bool) -> str:
    return "passes" if passes else "does not"
