"""For whom `recover` waits before it decides."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

from swarmbook.params import Params
from swarmbook.phases.recovery.collect import look_around
from swarmbook.phases.recovery.decide import MemberState, Position

CRASHED = MemberState(data=True, position=Position("a", 7), view=3)


def test_a_member_that_cannot_read_its_data_is_asked_until_it_says_so_and_no_longer() -> None:
    """The others of its view cannot go on without it either, so they are given no time for that."""
    starting, unreadable = MemberState(data=True, view=3), MemberState(data=True, view=3, unreadable=True)
    looks = [{"sw1": CRASHED, "sw2": CRASHED, "sw3": third} for third in (starting, unreadable)]
    fleet = Mock(hosts=list(looks[0]), each=Mock(side_effect=looks))
    book: Any = SimpleNamespace(params=Params(), fleet=fleet)
    assert look_around(book) == looks[-1]
