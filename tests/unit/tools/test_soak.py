"""How the soak test evaluates pager alerts and growth in resource use."""

import pytest

from swarmbook.phases.drill.timeline import Sample
from tools.soak import Outage, longest_outage, paging_problems, second_half_growth

LONG, BRIEF = Outage("machine", 100, 200, 70), Outage("kill", 400, 450, 20)


@pytest.mark.parametrize(
    ("page_times", "problems"), [([140], 0), ([140, 440], 0), ([440], 1), ([140, 300], 1), ([90], 2)]
)
def test_missed_outages_and_false_alerts_are_reported(page_times, problems):
    assert len(list(paging_problems([LONG, BRIEF], [("TargetDown", at) for at in page_times]))) == problems


def test_an_outage_is_the_longest_time_in_which_one_member_does_not_serve():
    up, donor, joined, alone, silent = ("Synced", 3), ("Donor/Desynced", 3), ("Joined", 3), ("Synced", 0), ("", 0)
    states = {"sw1": [up, silent, alone, joined, up, silent, up], "sw2": [up, *[donor] * 5, up]}
    samples = {node: [Sample(10 * at, *state) for at, state in enumerate(each)] for node, each in states.items()}
    assert longest_outage(samples) == 40


def test_the_growth_estimate_ignores_the_first_half_of_the_samples_and_single_outliers():
    assert second_half_growth([1, 50, 100, 100, 100, 100, 900, 100, 120, 120]) == pytest.approx(0.2)
