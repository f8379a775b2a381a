"""The measurements that drills derive from member samples, and the generated documentation page."""

import json
import random
from dataclasses import asdict, replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any, get_args

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.base.codes import Code
from swarmbook.params import Params
from swarmbook.phases.drill.faults import FAULTS
from swarmbook.phases.drill.lab import DrillLab
from swarmbook.phases.drill.run import Result
from swarmbook.phases.drill.step import result_checks
from swarmbook.phases.drill.timeline import Sample, detection_time, longest_writer_overlap, recovery_time
from swarmbook.testing.errors import raises
from swarmbook.workload.tally import Commit
from tools.drills.page import render_page, result_rows

ROOT = Path(__file__).resolve().parents[3]
MACHINE = {"cores": 2, "memory_gib": 23.5, "kernel": "6.18"}


def synced(*times: float, size: int = 3) -> list[Sample]:
    return [Sample(at, "Synced", size) for at in times]


def test_detection_time_ends_when_the_first_unaffected_member_reports_the_change() -> None:
    samples = {
        "sw1": [*synced(0, 1), Sample(2.5), *synced(9)],
        "sw2": [*synced(0, 1, 2), *synced(4, size=2)],
        "sw3": [*synced(0, 1), *synced(3.5, size=2)],
    }
    assert detection_time(samples, ["sw1"], 1.5) == 2.0
    assert detection_time(samples, ["sw1", "sw3"], 1.5) == 2.5
    assert detection_time({name: synced(0, 1, 2) for name in samples}, ["sw1"], 0.5) is None


def test_detection_time_uses_any_member_if_the_fault_affected_all_members() -> None:
    samples = {"sw1": [*synced(0), Sample(2)], "sw2": [*synced(0), Sample(1), Sample(3, "Initialized", 0)]}
    assert detection_time(samples, ["sw1", "sw2"], 0.5) == 2.5


def test_recovery_time_ends_when_all_members_are_healthy_and_stay_healthy() -> None:
    samples = {
        "sw1": [*synced(1, 2), Sample(3), *synced(4, 5), Sample(6, "Joined", 3), *synced(7, 8)],
        "sw2": synced(1, 2, 3, 4, 5, 6, 7, 8),
        "sw3": [*synced(1, 2), Sample(3, "Synced", 2), *synced(4, 5, 6, 7)],
    }
    assert recovery_time(samples, 2.0) == 5.0
    assert recovery_time(samples, 7.0) == 0.0
    assert recovery_time({**samples, "sw2": [*samples["sw2"], Sample(9)]}, 2.0) is None
    assert recovery_time({**samples, "sw2": synced(1)}, 2.0) is None, (
        "a member without samples since the fault has not recovered"
    )


@given(
    st.lists(st.tuples(st.sampled_from(["Synced", "Joined", ""]), st.integers(0, 3)), min_size=1, max_size=12),
    st.integers(0, 12),
)
def test_all_samples_after_the_recovery_time_are_healthy(states: list[tuple[str, int]], at: int) -> None:
    samples = {"sw1": [Sample(number, *one) for number, one in enumerate(states)]}
    found = recovery_time(samples, at)
    after = [sample for sample in samples["sw1"] if sample.at >= at]
    if found is None:
        assert not after or not after[-1].is_fully_synced(1)
    else:
        assert all(sample.is_fully_synced(1) for sample in after if sample.at >= at + found)


def commits_by(member: str, *times: float) -> list[Commit]:
    return [Commit(at, 0.01, member=member) for at in times]


def test_writer_overlap_counts_simultaneous_writers_but_not_a_handover() -> None:
    old = commits_by("sw1", 0.1, 0.5, 1.2)
    assert longest_writer_overlap([*old, *commits_by("sw2", 1.6, 2.0, 2.4)]) == 0.0
    assert longest_writer_overlap([*commits_by("sw2", 0.9, 1.6, 2.0), *old]) == pytest.approx(0.29)
    missing = Commit(1.7, 0.3, member="sw1")
    assert longest_writer_overlap([*old, missing, *commits_by("sw2", 1.6, 2.0)]) == 0.0, (
        "it started before the handover, and was acknowledged late"
    )
    assert longest_writer_overlap([*old, *commits_by("sw2", 2.0, 3.0), *commits_by("sw1", 4.0, 5.0)]) == 0.0, (
        "it was the writer twice, with another in between"
    )
    assert longest_writer_overlap(old) == 0.0 == longest_writer_overlap([])


RESULT = Result("kill", 1, "sw1", 2.1, 2.5, 2.7, 9.0, 1000, 4, 0, 1, 0, 500, 0.0, True)


def test_the_results_page_highlights_data_loss() -> None:
    good, bad = (
        RESULT,
        replace(
            RESULT, seed=2, kept=False, wrong=("sw2, commits acknowledged, and there: wanted 1000, seen 1 not there",)
        ),
    )
    assert result_rows([good])[1][-1] == "none" and result_rows([good, bad])[1][-1] == "SOME"
    text = render_page([good, bad], MACHINE, "2026-11-28")
    assert "1 not there" in text and "Data lost" in text
    assert "Data lost" not in render_page([good], MACHINE, "2026-11-28")


def test_the_results_page_counts_drills_that_never_recovered() -> None:
    row = result_rows([RESULT, replace(RESULT, seed=2, whole_s=None), replace(RESULT, seed=3, whole_s=11.0)])[1]
    assert "10.0 / 11.0 s, 1 never" in row and "2.1 / 2.1 s" in row


def test_the_parameter_schema_lists_every_fault() -> None:
    assert set(get_args(Params.model_fields["drill_fault"].annotation)) == set(FAULTS)


def test_a_drill_fails_if_the_cluster_does_not_recover() -> None:
    assert all(row.ok for row in result_checks(RESULT))
    bad = [row for row in result_checks(replace(RESULT, whole_s=None, wrong=("sw2: no answer",))) if not row.ok]
    assert [row.seen for row in bad] == ["no: sw2: no answer"]


@pytest.mark.parametrize(("fault", "members", "passes"), [("kill", 2, True), ("kill", 3, False), ("switch", 2, False)])
def test_a_long_write_pause_fails_a_drill_only_if_the_cluster_keeps_quorum(fault, members, passes):
    assert all(row.ok for row in result_checks(replace(RESULT, fault=fault, gap_s=15.5), members)) == passes


def test_a_drill_fails_if_the_fault_was_not_injected() -> None:
    bad = [row for row in result_checks(replace(RESULT, not_done="no iptables: sh: not found")) if not row.ok]
    assert [(row.name, row.seen) for row in bad] == [("fault injected", "no iptables: sh: not found")]


def test_a_drill_fails_if_consul_lacks_a_server() -> None:
    bad = [row for row in result_checks(replace(RESULT, unhealed="voters: sw2, sw3")) if not row.ok]
    assert [row.seen for row in bad] == ["voters: sw2, sw3"]


def test_drills_run_only_on_labs() -> None:
    book: Any = SimpleNamespace(
        params=SimpleNamespace(provider="softlayer", cluster="shop"), cluster=SimpleNamespace(name="shop")
    )
    with raises(Code.DRILL_NEEDS_LAB) as caught:
        DrillLab(book, random.Random(1))
    assert "provider: softlayer" in str(caught.value) and "swarmbook drill params/lab.yaml" in str(caught.value)


def test_the_results_page_matches_the_recorded_drills() -> None:
    data = json.loads((ROOT / "docs" / "drills.json").read_text())
    results = [Result(**{**one, "wrong": tuple(one["wrong"])}) for one in data["drills"]]
    assert (ROOT / "docs" / "failure-behaviour.md").read_text() == render_page(results, data["machine"], data["date"])
    assert {one.fault for one in results} <= set(FAULTS) and all(one.kept for one in results)
    missing = {fault.description for name, fault in FAULTS.items() if name not in {one.fault for one in results}}
    assert all(f"- {what}. Not yet" in render_page(results, data["machine"], data["date"]) for what in missing)
    assert asdict(results[0]) == {**data["drills"][0], "wrong": tuple(data["drills"][0]["wrong"])}


def test_a_drill_waits_for_its_fault_as_long_as_wait_timeout_allows(monkeypatch):
    monkeypatch.setattr("swarmbook.phases.drill.lab.wait_for", lambda *_, timeout_s, **__: timeout_s)
    lab = SimpleNamespace(book=SimpleNamespace(params=Params(wait_timeout=600)), nodes=["sw1"])
    assert DrillLab.until(lab, "the commit is set aside", lambda: (False, "")) == 600


def test_a_stale_read_fails_a_drill_unless_the_settings_ask_for_stale_reads():
    stale = replace(RESULT, stale=1)
    assert [row.seen for row in result_checks(stale) if not row.ok] == ["1 of 500 reads"]
    assert all(row.ok for row in result_checks(stale, allows_stale_reads=True))
