"""The saved state of flow control. tests/live/test_stalls.py checks the statements on a real cluster."""

from swarmbook.agent.flow_control import FlowControl


class Server:
    def __init__(self):
        self.values = []

    def query(self, statement):
        if statement.startswith("SELECT"):
            return [["16", "2"]]
        self.values.append(int(statement.split()[-1].rstrip(";")))
        return []


def test_a_restarted_agent_restores_flow_control_once_the_receive_queue_is_short(tmp_path):
    FlowControl(Server(), tmp_path / "saved").suspend()
    second = FlowControl(server := Server(), tmp_path / "saved")
    second.restore(30)
    assert second.suspended and server.values == []
    second.restore(15)
    assert not second.suspended and server.values == [16, 2]
