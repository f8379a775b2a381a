"""Commits are flushed to disk, except while a member catches up."""

from __future__ import annotations

import pytest

from swarmbook.agent.durability import FLUSH_EACH_COMMIT, FLUSH_EACH_SECOND, desired_value


@pytest.mark.parametrize(
    ("states", "values"),
    [
        (
            ["Joining: receiving State Transfer", "Joined", "Synced"],
            [FLUSH_EACH_SECOND, FLUSH_EACH_SECOND, FLUSH_EACH_COMMIT],
        ),
        (["Synced", "Donor/Desynced", "Joined", "Synced"], [FLUSH_EACH_COMMIT] * 4),
        # Flush each commit again after a failed transfer or a disconnect, because the member may later bootstrap.
        (["Joining", "Initialized"], [FLUSH_EACH_SECOND, FLUSH_EACH_COMMIT]),
        (["Joining", "Disconnected"], [FLUSH_EACH_SECOND, FLUSH_EACH_COMMIT]),
        (["Joining", ""], [FLUSH_EACH_SECOND, FLUSH_EACH_COMMIT]),
    ],
)
def test_commits_are_durable_except_while_joining(states: list[str], values: list[str]) -> None:
    current, actual = FLUSH_EACH_COMMIT, []
    for state in states:
        current = desired_value(state, current)
        actual.append(current)
    assert actual == values
