"""Ask the other agents about the election: who can take over, and whom they regard as the writer."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from typing import Any

from swarmbook.agent import peers
from swarmbook.agent.election_sql import Poll

#: Seconds that a successor gets to apply the writer's latest commit.
_CATCH_UP_TIMEOUT_S = 1.5
_RETRY_PAUSE_S = 0.05


def _statuses(addresses: Iterable[str]) -> list[Mapping[str, Any]]:
    answers = peers.fetch(filter(None, addresses), timeout_s=peers.BRIEF_TIMEOUT_S)
    return [status for status in map(peers.read_body, answers.values()) if status.get("fresh") is True]


def _is_outvoted(status: Mapping[str, Any]) -> bool:
    return status.get("schema", {}).get("outvoted") is True


def has_caught_up(status: Mapping[str, Any], position: int) -> bool:
    """Tell whether a member has applied a position, and has no lock or fault that would block the writes."""
    # Agents of release 0.3.0 report their position only as part of their progress, and earlier agents not at all.
    progress = status.get("progress", {})
    applied = status.get("position", progress.get("position", position))
    return applied >= position and not progress.get("holds_locks") and not progress.get("fault")


def find_successors(poll: Poll, *, stopping: bool) -> dict[str, bool]:
    """Return the members that have caught up, and whether each one's agent can accept an offer of the role.

    For a requested switchover, only the target is asked.
    """
    assert poll.row is not None
    requested = "" if stopping or not poll.synced else poll.row.switchover_target
    addresses = [poll.addresses.get(requested, "")] if requested else poll.peers
    peers.fetch(filter(None, addresses), path="/wake", timeout_s=peers.BRIEF_TIMEOUT_S)
    deadline = time.monotonic() + _CATCH_UP_TIMEOUT_S
    while True:
        synced = [
            status for status in _statuses(addresses) if status.get("reader") is True and not _is_outvoted(status)
        ]
        ready = [status for status in synced if has_caught_up(status, poll.position)]
        if ready or not synced or time.monotonic() > deadline:
            return {status["member"]: "position" in status for status in ready}
        time.sleep(_RETRY_PAUSE_S)


def majority_confirms_writer(poll: Poll) -> bool:
    """Tell whether a majority is in this member's view and in its term. Unlike a causal read, this waits for no DDL."""
    assert poll.row is not None
    expected = {
        "primary": True,
        "changing": False,
        "history": poll.cluster_uuid,
        "members": len(poll.view),
        "term": poll.row.term,
    }
    agreeing = sum(expected.items() <= status.items() for status in _statuses(poll.peers))
    return not poll.membership_changing and 2 * (agreeing + 1) > len(poll.view)
