"""The result of comparing a standby with its source, and how long it holds."""

from datetime import UTC, datetime

import pytest

from swarmbook.base.errors import CheckFailed
from swarmbook.components.galera.comparison import Comparison
from swarmbook.components.galera.digests import MemberDigests
from swarmbook.components.standby.checks import last_comparison_checks
from swarmbook.components.standby.comparison import NotComparable, list_differences
from swarmbook.components.standby.last_comparison import LastComparison, describe_comparison
from swarmbook.components.standby.pair import ClusterState
from swarmbook.components.standby.probe import MemberReplication, SourceRow

NOON = datetime(2027, 1, 5, 12, tzinfo=UTC)


def compared(source, first, second, *, second_position=7, ddl_after=5):
    return Comparison().add(
        {
            "the source": MemberDigests(source, 5, 5, 900, cluster="near"),
            "s1": MemberDigests(first, 5, ddl_after, 7, cluster="far"),
            "s2": MemberDigests(second, 5, 5, second_position, cluster="far"),
        }
    )


def test_the_source_is_the_reference_even_against_a_majority():
    standby = {"table a.equal": "1", "table a.short": "2", "table a.extra": "1"}
    source = {"table a.equal": "1", "table a.short": "3", "table a.missing": "1"}
    assert list_differences(compared(source, standby, standby)) == [
        "table a.extra is extra",
        "table a.missing is missing",
        "table a.short differs",
    ]
    assert list_differences(compared(source, source, source)) == []


def test_a_difference_on_one_member_names_that_member():
    rows = {"table a.t": "1"}
    assert list_differences(compared(rows, rows, {"table a.t": "2"})) == ["table a.t differs on s2"]


@pytest.mark.parametrize(
    "result",
    [
        compared({"t": "1"}, {"t": "1"}, {"t": "1"}, second_position=8),
        compared({"t": "1"}, {"t": "2"}, {"t": "2"}, ddl_after=6),
        compared({"t": ""}, {"t": ""}, {"t": ""}),
    ],
    ids=["two positions", "concurrent DDL", "unreadable on the source"],
)
def test_an_uncertain_comparison_is_neither_equal_nor_different(result):
    with pytest.raises(NotComparable):
        list_differences(result)


@pytest.mark.parametrize(
    ("own", "source", "applies"),
    [
        ("far", "near", True),
        ("near", "far", True),
        ("far", "", True),
        ("restored", "near", False),
        ("far", "new", False),
    ],
)
def test_a_result_holds_until_either_cluster_is_restored(own, source, applies):
    member = MemberReplication("", row=SourceRow("near/galera", source_uuid=source), cluster_uuid=own)
    assert LastComparison(("near", "far"), NOON).applies_to(ClusterState({}, {"s1": member}, 1)) == applies


def test_verify_fails_until_a_standby_has_been_compared():
    with pytest.raises(CheckFailed) as caught:
        last_comparison_checks(None, required=True).raise_for_failures("")
    assert "swarmbook explain standby-not-compared" in str(caught.value)
    assert "--deep" in caught.value.next
    assert [check.result for check in last_comparison_checks(None, required=False).checks] == ["not tested"]
    assert not last_comparison_checks(LastComparison((), NOON), required=True).failed
    assert last_comparison_checks(LastComparison((), NOON, ("rows: table a.t differs",)), required=False).failed


def test_a_summary_gives_the_time_and_counts_the_differences_that_it_omits():
    assert describe_comparison(LastComparison((), NOON)) == "equal at 2027-01-05 12:00 UTC"
    many = LastComparison((), NOON, tuple(map(str, range(12))))
    assert describe_comparison(many) == "different at 2027-01-05 12:00 UTC (0; 1; 2; 3; 4; 5; 6; 7; 8; and 3 more)"
