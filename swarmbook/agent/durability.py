"""Decide when commits are flushed to disk: always, except while a member catches up. Pure.

A joiner applies thousands of small transactions, and flushing after each would take most of the time. Skipping the
flushes is safe: the joiner serves no clients, and after a crash it fetches the lost transactions from the others.
"""

from __future__ import annotations

FLUSH_VARIABLE = "innodb_flush_log_at_trx_commit"
#: The value of FLUSH_VARIABLE that flushes the redo log at every commit.
FLUSH_EACH_COMMIT = "1"
#: The value of FLUSH_VARIABLE that flushes the redo log once a second.
FLUSH_EACH_SECOND = "0"


def desired_value(state: str, current: str) -> str:
    """Return the correct ``innodb_flush_log_at_trx_commit`` for a ``wsrep_local_state_comment`` and current value."""
    if state.startswith("Joining"):
        return FLUSH_EACH_SECOND
    # A joiner keeps its current value until it has caught up.
    return current if state == "Joined" else FLUSH_EACH_COMMIT
