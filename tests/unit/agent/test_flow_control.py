"""When a member suspends flow control. tests/live/test_stalls.py checks the statements on a real cluster."""

from dataclasses import replace

import pytest

from swarmbook.agent.election import MemberId, Row
from swarmbook.agent.election_sql import Poll
from swarmbook.agent.flow_control import MAX_STALL_S, FlowControl

ME = MemberId("id", "galera-a")
STALLED = Poll(ME, True, True, position=7, queue=30, requests_flow_control=True)


class Server:
    def __init__(self, blocked=True):
        self.blocked, self.values = blocked, []

    def query(self, statement):
        if statement.startswith("SELECT"):
            return [["blocked", "16", "2"]] * self.blocked
        self.values.append(int(statement.split()[-1].rstrip(";")))
        return []


@pytest.mark.parametrize(
    ("later", "seconds", "blocked", "suspended"),
    [
        pytest.param(STALLED, MAX_STALL_S, True, True, id="a lock"),
        pytest.param(STALLED, MAX_STALL_S - 1, True, False, id="a short lock"),
        pytest.param(STALLED, MAX_STALL_S, False, False, id="a schema change"),
        pytest.param(replace(STALLED, position=8), MAX_STALL_S, True, False, id="a slow member"),
        pytest.param(replace(STALLED, row=Row(1, ME)), MAX_STALL_S, True, False, id="the writer"),
    ],
)
def test_only_a_lasting_lock_on_a_reader_suspends_flow_control(tmp_path, later, seconds, blocked, suspended):
    control = FlowControl(Server(blocked), tmp_path / "saved")
    control.update(STALLED, 100)
    control.update(later, 100 + seconds)
    assert control.suspended is suspended


def test_a_restarted_agent_restores_the_settings_once_the_queue_is_short(tmp_path):
    first = FlowControl(Server(), tmp_path / "saved")
    first.update(STALLED, 100)
    first.update(STALLED, 100 + MAX_STALL_S)
    second = FlowControl(server := Server(), tmp_path / "saved")
    second.update(replace(STALLED, requests_flow_control=False), 200)
    assert second.suspended and server.values == []
    second.update(replace(STALLED, requests_flow_control=False, queue=15), 201)
    assert not second.suspended and server.values == [16, 2]
