"""Steps and checks are stored under their titles, and the IDs of older records are translated when they are read."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import nbformat
import pytest

from swarmbook.base.errors import CheckFailed
from swarmbook.model.checks import Check, CheckTable
from swarmbook.model.ledger import WORDING
from swarmbook.model.old_wording import RunWording, plan_step_title, reword_check
from swarmbook.model.phases import PHASES
from swarmbook.model.record import Record
from swarmbook.model.results import NotebookRecord, StepRecord
from swarmbook.record.diff import compare
from swarmbook.record.notebooks import step_titles
from swarmbook.record.report import report_html

FIREWALL = Check("sw1", "firewall", "active", "present", False)


@pytest.mark.parametrize(
    ("stored", "expected"),
    [
        (("wall", "there"), ("firewall", "present")),
        (("follows", "no one"), ("replication source", "none")),
        (("service web", "another"), ("definition of service web", "different")),
        (("galera-sw1 is", "reader, open"), ("role of galera-sw1", "reader, writable")),
        (("galera-writer leads to", "sw1, open"), ("target of galera-writer", "sw1, open")),
        (("got its data by", "its own data, 5.7 s"), ("source of the initial data", "its existing data, 5.7 s")),
        (("for the nodes, 10.0.0.0/8 alone", "yes"), ("ports restricted to the nodes, 10.0.0.0/8", "yes")),
        (("{x} is", "yes"), ("role of {x}", "yes")),
        (("my own disk is", "there"), ("my own disk is", "there")),
    ],
)
def test_a_check_that_was_stored_without_titles_is_translated(
    stored: tuple[str, str], expected: tuple[str, str]
) -> None:
    name, value = stored
    check = reword_check({"name": name, "wanted": value, "seen": value})
    assert (check["name"], check["seen"]) == expected and check["wanted"] == check["seen"]


@pytest.mark.parametrize(
    ("header", "number", "title", "expected"),
    [
        ({}, "28", "Take over", ("Promote the standby", "recovered cluster accepts writes")),
        ({}, "28", "A cell of one's own", ("Custom cell", "accepts writes")),
        ({}, "40", "Mine", ("Mine", "accepts writes")),
        ({"wording": WORDING}, "28", "Take over", ("Take over", "accepts writes")),
    ],
)
def test_only_the_built_in_checks_of_an_older_ledger_are_translated(
    header: dict[str, Any], number: str, title: str, expected: tuple[str, str]
) -> None:
    events = [
        {"event": "run", **header},
        {"event": "step", "number": number, "title": title},
        {"event": "check", "name": "accepts writes", "wanted": "yes", "seen": "yes"},
    ]
    _, step, check = RunWording(events).events()
    assert (step["title"], check["name"]) == expected


def test_a_stored_plan_displays_titles_only_for_built_in_steps() -> None:
    assert (plan_step_title("wall", "03"), plan_step_title("wall", "40")) == ("firewall", "wall")


@pytest.mark.parametrize("number", PHASES)
def test_the_registry_matches_the_notebook_headings(root: Path, number: str) -> None:
    notebook = nbformat.read(root / "notebooks" / PHASES[number].file, as_version=4)
    assert list(filter(None, step_titles(notebook))) == [entry.title for entry in PHASES[number].steps]


def test_a_table_has_the_same_words_for_people_and_programs() -> None:
    table = CheckTable([FIREWALL])
    assert " ".join(table.to_text().split()) == "host check expected actual result sw1 firewall active present FAILED"
    assert all(f">{word}<" in table.to_html() for word in ("expected", "actual", "firewall", "active", "present"))
    assert table.to_json() == [{"host": "sw1", "name": "firewall", "wanted": "active", "seen": "present", "ok": False}]
    assert table.rows == [["sw1", "firewall", "active", "present", "FAILED"]]
    with pytest.raises(CheckFailed, match="sw1: firewall: expected active, actual present"):
        table.raise_for_failures("swarmbook status PARAMS")


def test_a_diff_has_the_same_words_as_json_as_text_and_in_the_report(tmp_path: Path) -> None:
    def run(second: Check) -> Record:
        step = StepRecord("03", "build_swarm", "Configure the firewall", "completed", checked=(FIREWALL, second))
        return Record(tmp_path, chapters=(NotebookRecord("03", "build_swarm", "completed", steps=(step,)),))

    before = run(replace(FIREWALL, seen="active", ok=True))
    after = run(FIREWALL)
    comparison = compare(before, after)
    for text in (str(comparison.to_json()), comparison.to_text(), report_html(after, before=before)):
        assert "Configure the firewall" in text and "firewall (2)" in text
        assert "present (FAILED, expected active)" in text


def test_a_merged_row_lists_the_value_of_each_host() -> None:
    table = CheckTable(Check(f"n{n}", "clock", "close", f"at most {n} s apart", True) for n in range(5))
    assert ", ".join(f"n{n}: at most {n} s apart" for n in range(5)) in table.to_html()
