"""Find engines that have not discovered each other's anchor containers.

When several engines join a network at about the same time, an engine can miss the announcement of another engine's
container. No packets then pass between the two nodes until the engines' next full state sync, which runs every 30 s
(observed with Docker 26.1, in some first runs with seven nodes). Restarting the container usually fixes this, because
all engines have joined by then.
"""

import contextlib
import time
from collections import Counter
from collections.abc import Collection

from swarmbook.base.errors import WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.docker.api import Engine
from swarmbook.phases.overlay.endpoints import ping_probe, wait_for_anchors
from swarmbook.phases.overlay.pings import NodePair
from swarmbook.ssh.commands import sh

#: Seconds to allow for normal discovery, which usually takes less than one second.
_DISCOVERY_GRACE_S = 3.0
#: Maximum number of anchors to restart. Missed announcements affect only a few pairs, and restarts do not help if a
#: firewall blocks all traffic.
_MAX_RESTARTS = 3


def choose_anchor_to_restart(unreachable: Collection[NodePair], restarted: Collection[str]) -> str:
    """Return the node that appears in the most unreachable pairs and has not been restarted yet, or an empty string."""
    affected = Counter(name for pair in sorted(unreachable) for name in pair if name not in restarted)
    return affected.most_common(1)[0][0] if affected else ""


def ensure_discovery(book: Book, network: str, manager: Engine) -> None:
    """Restart anchors until every engine can reach the other anchors. ``check_overlay`` reports other failures.

    Raises:
        WaitTimeout: An anchor does not start.
    """
    wait_for_anchors(book, network, manager)
    names = book.ready()
    all_pairs = {(source, target) for source in names for target in names if source != target}
    unreachable = set(all_pairs)
    restarted: dict[str, str] = {}  # the IDs of the stopped containers, by node
    since = time.monotonic()

    def one_round() -> tuple[bool, str]:
        nonlocal since
        endpoints = wait_for_anchors(book, network, manager, restarted.values())
        targets: dict[str, dict[str, str]] = {}
        for source, target in unreachable:
            targets.setdefault(source, {})[target] = endpoints[target].address
        answers = book.fleet.each(
            lambda host: host.ask(ping_probe(endpoints[host.name], targets[host.name], None), quiet=True), targets
        )
        for source, answer in answers.items():
            unreachable.difference_update((source, target) for target, result in answer.items() if result.small)
        if unreachable and time.monotonic() - since > _DISCOVERY_GRACE_S:
            name = choose_anchor_to_restart(unreachable, restarted)
            if not name or len(restarted) == _MAX_RESTARTS:
                return True, ""
            restarted[name] = endpoints[name].container
            book.fleet[name].run(sh("docker stop --time 2 @{container}", container=restarted[name]), check=False)
            unreachable.update(pair for pair in all_pairs if name in pair)
            since = time.monotonic()
        return not unreachable, "; ".join(
            f"{source} cannot reach {target}" for source, target in sorted(unreachable)[:10]
        )

    with contextlib.suppress(WaitTimeout):
        wait_for("the anchor containers can reach each other", one_round, timeout_s=book.params.wait_timeout)
