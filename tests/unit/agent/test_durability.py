"""Commits wait for the disk, but where a member catches up."""

from __future__ import annotations

import pytest

from swarmbook.agent.durability import AT_ONCE, EACH_SECOND, wanted


@pytest.mark.parametrize(
    ("states", "values"),
    [
        (["Joining: receiving State Transfer", "Joined", "Synced"], [EACH_SECOND, EACH_SECOND, AT_ONCE]),
        (["Synced", "Donor/Desynced", "Joined", "Synced"], [AT_ONCE] * 4),
        # One whose transfer broke off, or that lost the others, may be the one to go on.
        (["Joining", "Initialized"], [EACH_SECOND, AT_ONCE]),
        (["Joining", "Disconnected"], [EACH_SECOND, AT_ONCE]),
        (["Joining", ""], [EACH_SECOND, AT_ONCE]),
    ],
)
def test_who_serves_is_durable(states: list[str], values: list[str]) -> None:
    now, seen = AT_ONCE, []
    for state in states:
        now = wanted(state, now)
        seen.append(now)
    assert seen == values
