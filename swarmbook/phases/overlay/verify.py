"""Verify the overlay between every two nodes."""

import contextlib
import time
from collections.abc import Callable, Mapping

from swarmbook.base.errors import CheckFailed, OutOfOrder, WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.anchor import anchor_stack
from swarmbook.model.checks import CheckTable, equal
from swarmbook.model.transcript import folded
from swarmbook.phases.overlay.endpoints import OverlayEndpoint, ping_probe, wait_for_anchors
from swarmbook.phases.overlay.pings import NodePair, PingResult
from swarmbook.phases.overlay.step import find_network
from swarmbook.ssh.hosts import Host

#: Nodes learn addresses through gossip, so the first pings can fail. Once small packets pass, a full-sized packet is
#: retried for this many seconds in case it was merely lost.
_FULL_SIZE_RETRY_S = 10.0


def pairs_to_retry(
    results: Mapping[NodePair, PingResult], since: Mapping[NodePair, float], now: float
) -> list[NodePair]:
    """List the node pairs to ping again.

    These are the pairs between which no packet has passed yet, and those whose full-sized packet is still being
    retried.

    ``since`` holds the time at which each pair's first small packet passed, on the same clock as ``now``.
    """
    return [
        pair
        for pair, result in results.items()
        if not result.full_size and now - since.get(pair, now) < _FULL_SIZE_RETRY_S
    ]


@look()
def check_overlay(book: Book) -> CheckTable:
    """Ping between the containers of all nodes. An MTU-sized packet must pass, and a larger packet must not."""
    manager = require_swarm(book)
    engine = book.engine(manager)
    with folded():
        found = find_network(book, manager)
        has_anchor = found is not None and bool(stack.spec_hashes(engine, anchor_stack(found.name)))
    if found is None or not has_anchor:
        problem = (
            f"the network {found.name} has no anchor service"
            if found
            else f"the network {book.params.overlay_network} does not exist"
        )
        raise OutOfOrder(
            f"run the earlier steps first: {problem}",
            where=manager,
            next=(
                "swarmbook run PARAMS --from 06; "
                "if your notebook lacks that step, compare it with the current version: swarmbook init --diff"
            ),
        )
    results = _ping_until_decided(book, lambda: wait_for_anchors(book, found.name, engine), found.mtu)
    if found.encrypted and (blocked := [pair for pair, result in results.items() if not result.small]):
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
            f"packets of {found.mtu} and {found.mtu + 1} bytes to {target}",
            "delivered, dropped",
            f"{_describe_ping(result.full_size)}, {_describe_ping(result.oversized)}",
        )
        for (source, target), result in results.items()
    )


def _ping_until_decided(
    book: Book, find: Callable[[], Mapping[str, OverlayEndpoint]], mtu: int
) -> dict[NodePair, PingResult]:
    """Ping in rounds, repeating only the pairs that are still undecided."""
    names = book.ready()
    results = {(source, target): PingResult() for source in names for target in names if source != target}
    since: dict[NodePair, float] = {}

    def one_round() -> tuple[bool, str]:
        # Look up the endpoints in every round, because an update of the anchor replaces its containers.
        endpoints = find()
        targets: dict[str, dict[str, str]] = {}
        for source, target in pairs_to_retry(results, since, time.monotonic()):
            targets.setdefault(source, {})[target] = endpoints[target].address

        def ping_from(host: Host) -> dict[str, PingResult]:
            # The pings of one node stand for all.
            anchor = anchor_stack(book.params.overlay_network) if host.name == names[0] else ""
            return host.ask(ping_probe(endpoints[host.name], targets[host.name], mtu, shown_stack=anchor))

        answers = book.fleet.each(ping_from, targets)
        now = time.monotonic()
        for source, answer in answers.items():
            for target, result in answer.items():
                before = results[source, target]
                results[source, target] = PingResult(before.small or result.small, result.full_size, result.oversized)
                if result.small:
                    since.setdefault((source, target), now)
        left = pairs_to_retry(results, since, now)
        return not left, "; ".join(f"{source} cannot reach {target}" for source, target in left[:10])

    # Ignore a timeout, because the result table reports the pings that still fail.
    with contextlib.suppress(WaitTimeout):
        wait_for("every node can reach every other node on the overlay", one_round, timeout_s=book.params.wait_timeout)
    return results


def _describe_ping(passes: bool) -> str:
    return "delivered" if passes else "dropped"
