"""Decide when commits are flushed to disk: always, except while a member catches up. Pure.

A joiner applies thousands of small transactions, and flushing after each would take most of the time. Skipping the
flushes is safe: the joiner serves no clients, and after a crash it fetches the lost transactions from the others.
"""

from __future__ import annotations

VARIABLE = "innodb_flush_log_at_trx_commit"
#: Values of that variable.
EACH_COMMIT, EACH_SECOND = "1", "0"


def desired_value(state: str, current: str) -> str:
    """Return the value that the variable should have, given ``wsrep_local_state_comment`` and its current value."""
    if state.startswith("Joining"):
        return EACH_SECOND
    # Keep the value in state Joined: a joiner is still catching up, and a former donor must stay durable.
    return current if state == "Joined" else EACH_COMMIT
