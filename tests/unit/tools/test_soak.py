"""The soak test's verdicts on pages and growth."""

import pytest

from tools.soak import Outage, growth, paging_problems

LONG, BRIEF = Outage("machine", 100, 200, 70), Outage("kill", 400, 450, 20)


@pytest.mark.parametrize(
    ("page_times", "problems"), [([140], 0), ([140, 440], 0), ([440], 1), ([140, 300], 1), ([90], 2)]
)
def test_a_long_outage_needs_a_page_and_a_page_needs_an_outage(page_times, problems):
    assert len(list(paging_problems([LONG, BRIEF], [("TargetDown", at) for at in page_times]))) == problems


def test_growth_ignores_the_first_half_and_single_outliers():
    assert growth([1, 50, 100, 100, 100, 100, 900, 100, 120, 120]) == pytest.approx(0.2)
