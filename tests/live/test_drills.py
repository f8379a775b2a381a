"""Run ``swarmbook drill`` with every fault."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import get_args

import pytest

from swarmbook.params import Params

from .conftest import Lab

#: CI covers the drill through its notebook, in the browser.
pytestmark = pytest.mark.long
FAULTS = get_args(Params.model_fields["drill_fault"].annotation)


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(
        ["d1", "d2", "d3"],
        with_endpoint=True,
        endpoint_writer_port=3307,
        endpoint_reader_port=3308,
        mariadb_binlog_days=1,
    )


def test_a_drill_without_an_endpoint_names_the_notebook_to_run(lab: Lab) -> None:
    lab.ensure_built(lambda: lab.book("run", "--to", "08"))
    lab.book("drill").refused(2, "run notebook 20 first", "swarmbook run PARAMS --only 20")
    lab.book("run", "--only", "20").expect(0)


@pytest.mark.parametrize("fault", FAULTS)
def test_no_acknowledged_commit_is_lost_and_the_cluster_recovers(lab: Lab, fault: str) -> None:
    lab.ensure_built()
    lab.book("drill", "--fault", fault, "--seed", "7").expect(0, "each once", "all members recovered automatically")
    found = json.loads((lab.runs[-1] / "drill.json").read_text())
    assert found["kept"] and found["whole_s"] is not None and found["acknowledged"] > 50 and not found["wrong"]
    assert (lab.runs[-1] / "drill.svg").read_text().startswith("<svg")
    lab.swarmbook("audit", str(lab.runs[-1])).expect(0)
    lab.book("verify").expect(0)
