"""Find engines that have not discovered each other's anchor containers.

Where several join a network at about the same moment, one may miss what another says of its container: no packet passes
between the two until engines compare all that they know, which they do every 30 s (seen with 26.1, in some first runs
with seven nodes). Who leaves and comes back is mostly heard, since the others have joined by then.
"""

from __future__ import annotations

import contextlib
import time
from collections import Counter
from collections.abc import Collection

from swarmbook.base.errors import WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.docker.api import Engine
from swarmbook.phases.overlay.endpoints import from_place, standing
from swarmbook.phases.overlay.pings import Pair
from swarmbook.ssh.commands import sh

#: Seconds in which engines have heard of each other where nothing was missed; mostly it takes less than one.
_HEARD_S = 3.0
#: Nodes whose anchor is started again at most. It is a pair here and there that misses something; where a firewall lets
#: nothing pass, it helps no one.
_AT_MOST = 3


def to_start_again(silent: Collection[Pair], done: Collection[str]) -> str:
    """Choose the node whose anchor is started again: the one that does not reach most others.

    Args:
        silent: Source and target of what did not pass.
        done: Nodes on which it was started again before.

    Returns:
        Its name; empty where all that are concerned had their turn.
    """
    concerned = Counter(name for pair in sorted(silent) for name in pair if name not in done)
    return concerned.most_common(1)[0][0] if concerned else ""


def introduce(book: Book, network: str, manager: Engine) -> None:
    """See to it that every engine knows where the others' anchors are; what that does not settle is left to the proof.

    Args:
        book: The open book.
        network: The network's name.
        manager: The engine that is asked where they are.

    Raises:
        WaitTimeout: An anchor does not start.
    """
    standing(book, network, manager)
    names = book.ready()
    every = {(source, target) for source in names for target in names if source != target}
    silent = set(every)
    again: dict[str, str] = {}  # the containers that were taken away, by node
    since = time.monotonic()

    def one_round() -> tuple[bool, str]:
        nonlocal since
        places = standing(book, network, manager, again.values())
        due: dict[str, dict[str, str]] = {}
        for source, target in silent:
            due.setdefault(source, {})[target] = places[target].address
        answers = book.fleet.each(
            lambda host: host.ask(from_place(places[host.name], due[host.name], None), quiet=True), due
        )
        silent.difference_update(
            (source, target) for source, answer in answers.items() for target, came in answer.items() if came.small
        )
        if silent and time.monotonic() - since > _HEARD_S:
            name = to_start_again(silent, again)
            if not name or len(again) == _AT_MOST:
                return True, ""
            again[name] = places[name].container
            book.fleet[name].run(sh("docker stop --time 2 @{container}", container=again[name]), check=False)
            silent.update(pair for pair in every if name in pair)
            since = time.monotonic()
        return not silent, "; ".join(f"{source} cannot reach {target}" for source, target in sorted(silent)[:10])

    with contextlib.suppress(WaitTimeout):
        wait_for("the anchor containers can reach each other", one_round, timeout_s=book.params.wait_timeout)
