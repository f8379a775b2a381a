"""Commits are flushed to disk, except while a member catches up."""

from types import SimpleNamespace

import pytest

from swarmbook.agent.election_sql import (
    FLUSH_EACH_COMMIT,
    FLUSH_EACH_SECOND,
    FLUSH_VARIABLE,
    ElectionClient,
    desired_flush_setting,
)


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
        current = desired_flush_setting(state, current)
        actual.append(current)
    assert actual == values


@pytest.mark.parametrize(("ready", "serves"), [("ON", True), ("OFF", False)])
def test_a_joined_member_serves_only_if_it_is_ready_and_then_flushes_each_commit(ready, serves):
    statements = []

    def query(*sent):
        statements.extend(sent)
        status = {"wsrep_local_state_comment": "Joined", "wsrep_cluster_status": "Primary", "wsrep_ready": ready}
        return [] if len(sent) == 1 else [*map(list, status.items()), [FLUSH_VARIABLE, FLUSH_EACH_SECOND]]

    assert ElectionClient(SimpleNamespace(query=query), "galera-sw1").poll(causal=False).serves == serves
    assert (f"SET GLOBAL {FLUSH_VARIABLE} = {FLUSH_EACH_COMMIT};" in statements) == serves
