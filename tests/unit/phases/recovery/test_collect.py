"""Which members `swarmbook recover` waits for before it decides."""

from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

from swarmbook.params import Params
from swarmbook.phases.recovery.collect import collect_states
from swarmbook.phases.recovery.decide import MemberState, Position

CRASHED = MemberState(data=True, position=Position("a", 7), view=3)


def test_waiting_ends_once_a_member_reports_unreadable_data() -> None:
    """The other members cannot resume without that member, so there is no reason to wait for them."""
    starting, unreadable = MemberState(data=True, view=3), MemberState(data=True, view=3, unreadable=True)
    polls = [{"sw1": CRASHED, "sw2": CRASHED, "sw3": third} for third in (starting, unreadable)]
    fleet = Mock(hosts=list(polls[0]), each=Mock(side_effect=polls))
    book: Any = SimpleNamespace(params=Params(), fleet=fleet, ready=list)
    assert collect_states(book) == polls[-1]
