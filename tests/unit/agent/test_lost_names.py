"""A name counts as lost only while its member serves, and after several lookups."""

from swarmbook.agent.lost_names import LostNames

SERVING = {"galera-a": "10.0.0.1", "galera-b": "10.0.0.2"}


def test_a_name_is_reported_after_four_lookups_in_a_row_and_until_it_returns():
    lost = LostNames()
    reported = []
    for resolves in "nnnynnnnny":
        lost.update(SERVING, ["10.0.0.1", "10.0.0.2"] if resolves == "y" else ["10.0.0.1"])
        reported.append(lost.members)
    assert reported == [[]] * 7 + [["galera-b"]] * 2 + [[]]


def test_a_member_that_stops_serving_is_no_longer_reported():
    lost = LostNames()
    for _ in range(4):
        lost.update(SERVING, ["10.0.0.1"])
    assert lost.members == ["galera-b"]
    lost.update({"galera-a": "10.0.0.1"}, ["10.0.0.1"])
    assert lost.members == []


def test_a_failed_lookup_reports_no_member():
    lost = LostNames()
    for _ in range(9):
        lost.update(SERVING, [])
    assert lost.members == []
