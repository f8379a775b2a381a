"""The agent measures the outages of the other members."""

from swarmbook.agent.peer_outages import PeerOutages


def test_an_outage_is_counted_from_the_first_missed_check_until_the_member_serves():
    outages, measured = PeerOutages(), []
    for now, serving in enumerate(["b", "bc", "b", "b", "", "c", "bc", "b"]):
        outages.update(set(serving), 10 * now)
        measured.append([int(line.split()[-1]) for line in outages.metrics()[1:]])
    assert measured == [[0], [0, 0], [0, 0], [0, 10], [0, 20], [10, 0], [0, 0], [0, 0]]
