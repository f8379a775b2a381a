"""The agent measures the outages of the other members."""

import json

from swarmbook.agent.peer_outages import PeerOutages
from swarmbook.agent.peers import read_report
from swarmbook.agent.startup import Report, State


def test_an_outage_is_counted_from_the_first_missed_check_until_the_member_serves():
    outages, measured = PeerOutages(), []
    for now, serving in enumerate(["b", "bc", "b", "b", "", "c", "bc", "b"]):
        outages.update([Report(name, State.PRIMARY, synced=True) for name in serving], 10 * now)
        measured.append([int(line.split()[-1]) for line in outages.metrics()[1:]])
    assert measured == [[0], [0, 0], [0, 0], [0, 10], [0, 20], [10, 0], [0, 0], [0, 0]]


def test_a_member_is_down_while_it_catches_up_but_not_while_it_is_a_donor():
    outages, measured, donor = PeerOutages(), [], "Donor/Desynced"
    for now, state in enumerate(["Synced", donor, None, donor, donor, None, "Joined", "Joined", "Synced"]):
        body = {"member": "b", "fresh": True, "primary": True, "state": state, "reader": state == "Synced"}
        outages.update([read_report("", b"\r\n\r\n" + json.dumps(body).encode())] if state else [], 10 * now)
        measured += [int(line.split()[-1]) for line in outages.metrics()[1:]]
    assert measured == [0, 0, 0, 0, 0, 0, 10, 20, 0]
