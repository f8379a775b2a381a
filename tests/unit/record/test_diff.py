"""Comparing two runs."""

import json
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmbook.base.errors import UsageError
from swarmbook.cli import main
from swarmbook.model.checks import Check
from swarmbook.model.ledger import FILE
from swarmbook.record.diff import ChangeKind
from swarmbook.record.diff import compare_folders as compare
from swarmbook.record.reader import read_record
from swarmbook.record.report import report_html
from swarmbook.state.cluster import Cluster

Recorded = Callable[..., Path]
PASSED = Check("sw1", "mounted", "yes", "yes", True)


def test_equal_runs_have_no_differences(cluster: Cluster, recorded: Recorded) -> None:
    found = compare(recorded(cluster, "a"), recorded(cluster, "b"))
    assert (found.differences, found.exit_code) == ((), 0)
    assert found.to_text() == (
        "parameters: 2 same, 0 changed, 0 new, 0 gone\nchecks: 4 same, 0 changed, 0 fixed, 0 broke, 0 new, 0 gone"
    )


def test_differences_in_parameters_and_checks_are_listed(cluster: Cluster, recorded: Recorded) -> None:
    a = recorded(
        cluster,
        "a",
        checks=[PASSED, Check("sw2", "size", "3", "3", True), PASSED],
        parameters={"x": 1, "y": [1], "gone": "g"},
    )
    b = recorded(
        cluster,
        "b",
        checks=[PASSED, Check("sw2", "size", "3", "2", False), Check("sw3", "size", "3", "3", True)],
        parameters={"x": 1, "y": [2], "z": None},
    )
    found = compare(a, b)
    assert found.exit_code == 1
    assert found.counts == {
        "parameter": {"same": 1, "changed": 1, "new": 1, "gone": 1},
        "check": {"same": 2, "changed": 0, "fixed": 0, "broke": 2, "new": 2, "gone": 2},
    }
    first = [
        (d.state, d.chapter, d.step, d.host, d.name, d.before, d.after)
        for d in found.differences
        if d.chapter.startswith("02")
    ]
    step = ("02 post_provision", "Step 0")
    assert first == [
        ("broke", *step, "sw2", "size", "3", "2 (FAILED, expected 3)"),
        ("new", *step, "sw3", "size", "", "3"),
        ("gone", *step, "sw1", "mounted (2)", "yes", ""),
    ]
    assert [(d.state, d.name, d.before, d.after) for d in found.differences if d.kind == "parameter"] == [
        ("changed", "y", "[1]", "[2]"),
        ("new", "z", "", "null"),
        ("gone", "gone", '"g"', ""),
    ]
    text = found.to_text().splitlines()
    assert text[0].split() == ["state", "where", "name", "a", "b"]
    assert (
        "02 post_provision / Step 0 / sw2" in found.to_text()
        and text[-1] == "checks: 2 same, 0 changed, 0 fixed, 2 broke, 2 new, 2 gone"
    )
    mirrored = compare(b, a)
    assert {(d.name, d.before, d.after) for d in found.differences} == {
        (d.name, d.after, d.before) for d in mirrored.differences
    }


CHECKS = st.lists(
    st.builds(
        Check,
        st.sampled_from(["a", "b"]),
        st.sampled_from(["x", "y"]),
        st.just("1"),
        st.sampled_from(["1", "2"]),
        st.booleans(),
    ),
    max_size=5,
)


@pytest.mark.slow
@settings(max_examples=15)  # few examples, because each one writes and signs two runs
@given(CHECKS, CHECKS)
def test_the_diff_counts_every_check_of_both_runs(
    tmp_path_factory: pytest.TempPathFactory, recorded: Recorded, old: list[Check], new: list[Check]
) -> None:
    root = tmp_path_factory.mktemp("home")
    found = compare(recorded(Cluster("c", root), "a", checks=old), recorded(Cluster("c", root), "b", checks=new))
    counts = found.counts["check"]
    both = sum(counts[state] for state in (ChangeKind.SAME, ChangeKind.CHANGED, ChangeKind.FIXED, ChangeKind.BROKE))
    assert both + counts[ChangeKind.GONE] == 2 * len(old)
    assert both + counts[ChangeKind.NEW] == 2 * len(new)
    assert sum(counts.values()) - counts[ChangeKind.SAME] == len(found.differences)
    assert found.exit_code == int(by_name(old) != by_name(new))


def by_name(checks: list[Check]) -> dict[tuple[str, str], list[Check]]:
    """Group the checks as the comparison does: order matters only among checks with the same host and name."""
    found: dict[tuple[str, str], list[Check]] = {}
    for check in checks:
        found.setdefault((check.host, check.name), []).append(check)
    return found


@pytest.mark.parametrize(
    ("old", "new", "state"),
    [
        (PASSED, PASSED, ChangeKind.SAME),
        (PASSED, replace(PASSED, seen="no", ok=False), ChangeKind.BROKE),
        (replace(PASSED, seen="no", ok=False), PASSED, ChangeKind.FIXED),
        (replace(PASSED, wanted="2", seen="2"), replace(PASSED, wanted="3", seen="3"), ChangeKind.CHANGED),
        (replace(PASSED, ok=False, seen="1"), replace(PASSED, ok=False, seen="2"), ChangeKind.CHANGED),
        (None, PASSED, ChangeKind.NEW),
        (PASSED, None, ChangeKind.GONE),
    ],
)
def test_a_check_is_counted_under_exactly_one_kind_of_change(
    cluster: Cluster, recorded: Recorded, old: Check | None, new: Check | None, state: ChangeKind
) -> None:
    a = recorded(cluster, "a", checks=[old] if old else [])
    b = recorded(cluster, "b", checks=[new] if new else [])
    found = compare(a, b)
    assert {name: number for name, number in found.counts["check"].items() if number} == {state: 2}
    assert [d.state for d in found.differences] == ([] if state is ChangeKind.SAME else [state, state])
    assert {d["state"] for d in found.to_json()["differences"]} <= {state.value}
    page = report_html(read_record(b), before=read_record(a))
    assert f"1 {state}" not in page and f"2 {state}" in page, "the report uses the same words and numbers"


def test_a_report_compares_only_notebooks_that_both_runs_reached(cluster: Cluster, recorded: Recorded) -> None:
    a, b = recorded(cluster, "a", status="failed"), recorded(cluster, "b")
    assert compare(a, b).counts["check"][ChangeKind.NEW] == 2
    assert "2 same, 0 changed, 0 fixed, 0 broke, 0 new, 0 gone" in report_html(read_record(b), before=read_record(a))


def test_the_diff_command_sets_its_exit_code_and_refuses_invalid_runs(
    cluster: Cluster, recorded: Recorded, home: Path
) -> None:
    a, b = recorded(cluster, "a"), recorded(cluster, "b", checks=[PASSED])
    cli = CliRunner()
    assert cli.invoke(main, ["diff", str(a), str(a)]).exit_code == 0
    done = cli.invoke(main, ["diff", str(a), str(b), "--json"])
    assert done.exit_code == 1 and json.loads(done.output)["counts"]["check"]["gone"] == 2
    done = cli.invoke(main, ["diff", str(a), str(home)])
    assert done.exit_code == 2 and "ledger.jsonl" in done.output
    (b / FILE).write_bytes((b / FILE).read_bytes().replace(b"mounted", b"counted"))
    with pytest.raises(UsageError, match="swarmbook audit"):
        compare(a, b)
