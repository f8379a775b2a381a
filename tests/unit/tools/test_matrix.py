"""The pairwise parameter matrix: every row can be planned from an empty cluster through notebook 08."""

import itertools
import math
from collections.abc import Callable
from typing import Any

import pytest

from swarmbook.model.plan import Plan
from swarmbook.params import params_from_namespace
from swarmbook.params.schema import Params, phase_params
from tests.matrix import rows, values


@pytest.fixture(scope="module")
def all_rows():
    return list(rows())


@pytest.mark.long
def test_every_pair_of_values_occurs_in_a_row(all_rows) -> None:
    all_values = values()
    assert len(all_values) > 30
    # The two parameters with the most values determine the smallest possible number of rows.
    minimum = math.prod(sorted(map(len, all_values.values()))[-2:])
    assert minimum <= len(all_rows) < 2 * minimum
    plain = {name: choices for name, choices in all_values.items() if name in Params.model_fields}
    covered = {
        (one, repr(row[one]), other, repr(row[other]))
        for row in all_rows
        for one, other in itertools.combinations(plain, 2)
    }
    expected = {
        (one, repr(first), other, repr(second))
        for one, other in itertools.combinations(plain, 2)
        for first in plain[one]
        for second in plain[other]
    }
    assert expected <= covered


@pytest.mark.slow
def test_the_first_rows_of_the_matrix_can_be_planned(from_nothing):
    for row in itertools.islice(rows(), 8):
        assert_planned(row, from_nothing)


@pytest.mark.long
def test_every_row_of_the_matrix_can_be_planned(all_rows, from_nothing):
    for row in all_rows:
        assert_planned(row, from_nothing)


def assert_planned(row: dict[str, Any], from_nothing: Callable[..., Plan]) -> None:
    plan = from_nothing(**row)
    assert not [step.unknown for step in plan.steps if step.unknown]
    changing_steps = {(step.phase, step.step) for step in plan.steps if step.changes}
    assert {
        ("01", "machines"),
        ("03", "swarm"),
        ("04", "Consul"),
        ("06", "overlay network"),
        ("07", "Galera"),
    } <= changing_steps
    params = Params(**row)
    joined = [change for step in plan.steps for change in step.changes if change.action == "join-swarm"]
    assert sum(change.things == ("manager",) for change in joined) + 1 == params.swarm_managers
    # Each notebook accepts its parameters.
    for number in ("00", "01", "02", "03", "04", "05", "06", "07", "08"):
        params_from_namespace(number, {name: getattr(params, name) for name in phase_params(number)})
