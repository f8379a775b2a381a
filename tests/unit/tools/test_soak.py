"""How the soak test evaluates pager alerts and growth in resource use."""

import pytest

from tools.soak import Outage, paging_problems, second_half_growth

LONG, BRIEF = Outage("machine", 100, 200, 70), Outage("kill", 400, 450, 20)


@pytest.mark.parametrize(
    ("page_times", "problems"), [([140], 0), ([140, 440], 0), ([440], 1), ([140, 300], 1), ([90], 2)]
)
def test_missed_outages_and_false_alerts_are_reported(page_times, problems):
    assert len(list(paging_problems([LONG, BRIEF], [("TargetDown", at) for at in page_times]))) == problems


def test_the_growth_estimate_ignores_the_first_half_of_the_samples_and_single_outliers():
    assert second_half_growth([1, 50, 100, 100, 100, 100, 900, 100, 120, 120]) == pytest.approx(0.2)
