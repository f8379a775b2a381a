"""Rendering tables, and reporting failed checks."""

import re

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed
from swarmbook.base.secrets import MASK, register
from swarmbook.model.checks import Check, CheckTable, Table, alike, equal
from swarmbook.testing.errors import raises

GOOD = equal("sw1", "role", "manager", "manager")
BAD = equal("sw2", "nodes", 3, 2)


def test_the_equal_check_compares_values_as_strings() -> None:
    assert equal("a", "n", 3, "3").ok
    assert not equal("a", "n", True, "true").ok
    assert Check("sw2", "nodes", "3", "2", False) == BAD


def test_a_table_renders_as_aligned_text() -> None:
    assert CheckTable([GOOD, BAD]).to_text() == (
        "host  check  expected  actual   result\n"
        "sw1   role   manager   manager  ok\n"
        "sw2   nodes  3         2        FAILED"
    )  # fmt: skip
    assert Table(["only", "head"], []).to_text() == "only  head"


def test_html_is_escaped() -> None:
    page = Table(["a<b"], [["<script>"]])._repr_html_()
    assert "<script>" not in page
    assert "&lt;script&gt;" in page
    assert ">a&lt;b</th>" in page


def test_a_table_converts_to_json_and_a_data_frame() -> None:
    table = CheckTable([GOOD, BAD])
    assert table.to_json()[1] == {"host": "sw2", "name": "nodes", "wanted": "3", "seen": "2", "ok": False}
    assert Table(["a", "b"], [[1, "x"]]).to_json() == [{"a": "1", "b": "x"}]
    assert list(table.frame.columns) == ["host", "check", "wanted", "seen", "result"]
    assert list(table.frame["result"]) == ["ok", "FAILED"]


def test_every_rendering_masks_secrets() -> None:
    register("s3cr3t-value")
    table = CheckTable([equal("sw1", "s3cr3t-value", "s3cr3t-value", "not s3cr3t-value")])
    with pytest.raises(CheckFailed) as caught:
        table.raise_for_failures("next")
    for shown in (
        table.to_text(),
        table.to_html(),
        str(table.to_json()),
        repr(table),
        table.frame.to_string(),
        str(caught.value),
    ):
        assert MASK in shown
        assert "s3cr3t-value" not in shown


def test_passed_checks_raise_no_error() -> None:
    table = CheckTable([GOOD])
    assert table.failed == []
    table.raise_for_failures("next")


def test_the_error_lists_the_failed_checks_and_the_next_command() -> None:
    with raises(Code.CHECK_FAILED, "2 of 3") as caught:
        CheckTable([GOOD, BAD, equal("sw2", "leaders", 1, 0)]).raise_for_failures("swarmbook run PARAMS --from 03")
    error = caught.value
    assert (error.exit_code, error.where, error.next) == (1, "sw2", "swarmbook run PARAMS --from 03")
    assert re.findall(r"sw2: (\w+)\D+(\d)\D+(\d)", error.seen) == [("nodes", "3", "2"), ("leaders", "1", "0")]


def test_a_single_failed_check_is_reported_without_a_count() -> None:
    with raises(Code.CHECK_FAILED) as caught:
        CheckTable([BAD]).raise_for_failures("next")
    assert not re.search(r"\d", caught.value.what)


def test_a_wide_table_is_rendered_as_blocks() -> None:
    table = Table(["node", "id", "private"], [["sw1", "a1", "10.0.0.1"], ["sw2", "", "10.0.0.2"]])
    assert table.to_text(60) == table.to_text()
    assert table.to_text(12) == "sw1\n  id       a1\n  private  10.0.0.1\nsw2\n  private  10.0.0.2"


def test_distinct_values_of_many_hosts_are_merged_into_one_row() -> None:
    """Without merging, the addresses of fifteen hosts would need fifteen rows."""
    found = [equal(f"sw{n}", "address", f"10.0.0.{n}", f"10.0.0.{n}") for n in range(1, 16)]
    ((hosts, check),) = alike([*found[8:], *found[:8]])
    assert hosts == "sw1 to sw15" and not re.search(r"\d", check.wanted)
    assert check.seen.startswith("sw1: 10.0.0.1, sw2: 10.0.0.2, ") and check.seen.endswith("sw15: 10.0.0.15")
    assert len(alike(found[:3])) == 3, "a few hosts keep one row each"


def test_a_host_that_fails_a_check_is_not_merged_with_passing_hosts() -> None:
    found = [Check(f"sw{n}", "free disk", "2 GiB or more", f"{n} GiB", n > 1) for n in range(1, 7)]
    (first, bad), (rest, fine) = alike(found)
    assert (first, bad.seen) == ("sw1", "1 GiB")
    assert (rest, fine.wanted) == ("sw2 to sw6", "2 GiB or more") and "sw6: 6 GiB" in fine.seen
