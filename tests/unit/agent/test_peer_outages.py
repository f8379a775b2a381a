"""The agent measures the outages of the other members."""

from swarmbook.agent.peer_outages import PeerOutages
from swarmbook.agent.startup import Report, State


def test_an_outage_is_counted_from_the_first_missed_check_until_the_member_serves():
    outages, measured = PeerOutages(), []
    for now, serving in enumerate(["b", "bc", "b", "b", "", "c", "bc", "b"]):
        outages.update([Report(name, State.PRIMARY, synced=True) for name in serving], 10 * now)
        measured.append([int(line.split()[-1]) for line in outages.metrics()[1:]])
    assert measured == [[0], [0, 0], [0, 0], [0, 10], [0, 20], [10, 0], [0, 0], [0, 0]]


def test_a_member_is_down_while_it_catches_up_but_not_while_it_is_a_donor():
    synced, unsynced = Report("b", State.PRIMARY, synced=True), Report("b", State.PRIMARY)
    outages, measured = PeerOutages(), []
    for now, report in enumerate([synced, unsynced, unsynced, Report("b", State.JOINING), unsynced, unsynced, synced]):
        outages.update([report], 10 * now)
        measured += [int(line.split()[-1]) for line in outages.metrics()[1:]]
    assert measured == [0, 0, 0, 0, 10, 20, 0]
