"""Decide when commits are flushed to disk: always, except while a member catches up. Pure.

A joiner applies what it missed in thousands of small transactions, and to wait for the disk after each takes most of
the time. It serves no one meanwhile, and what a crash takes from it the others still have: it asks for that again.
"""

from __future__ import annotations

VARIABLE = "innodb_flush_log_at_trx_commit"
#: Its values.
AT_ONCE, EACH_SECOND = "1", "0"


def wanted(state: str, now: str) -> str:
    """Return the value that the variable should have.

    Args:
        state: wsrep's word for the member's state.
        now: The value that it has.
    """
    if state.startswith("Joining"):
        return EACH_SECOND
    # One that has applied what it missed, and still lags behind. A donor comes by this state, too, and has never let
    # go.
    return now if state == "Joined" else AT_ONCE
