"""Commits are flushed to disk, except while a member catches up."""

from __future__ import annotations

import pytest

from swarmbook.agent.durability import EACH_COMMIT, EACH_SECOND, desired_value


@pytest.mark.parametrize(
    ("states", "values"),
    [
        (["Joining: receiving State Transfer", "Joined", "Synced"], [EACH_SECOND, EACH_SECOND, EACH_COMMIT]),
        (["Synced", "Donor/Desynced", "Joined", "Synced"], [EACH_COMMIT] * 4),
        # A member whose transfer failed or that lost its group may later be chosen to bootstrap.
        (["Joining", "Initialized"], [EACH_SECOND, EACH_COMMIT]),
        (["Joining", "Disconnected"], [EACH_SECOND, EACH_COMMIT]),
        (["Joining", ""], [EACH_SECOND, EACH_COMMIT]),
    ],
)
def test_commits_are_durable_except_while_joining(states: list[str], values: list[str]) -> None:
    current, actual = EACH_COMMIT, []
    for state in states:
        current = desired_value(state, current)
        actual.append(current)
    assert actual == values
