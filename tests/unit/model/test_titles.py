"""People see display titles, while JSON output and run records keep the IDs."""

from __future__ import annotations

import ast
from dataclasses import replace
from pathlib import Path

import nbformat
import pytest

from swarmbook.base.errors import CheckFailed
from swarmbook.book.step import Step
from swarmbook.model.checks import Check, CheckTable
from swarmbook.model.phases import PHASES
from swarmbook.model.record import Record
from swarmbook.model.registry import plan_title, step_id, step_title
from swarmbook.model.released_checks import PLACEHOLDER, Section, id_of, title_of, titles
from swarmbook.model.released_steps import IDS_BY_TITLE, PLAN_TITLES_BY_ID
from swarmbook.model.results import NotebookRecord, StepRecord
from swarmbook.phases.planner import steps_of
from swarmbook.record.diff import compare
from swarmbook.record.notebooks import step_titles
from swarmbook.record.report import report_html
from tests.unit.source import nodes_of

WALL = Check("sw1", "wall", "stands", "not there", False)


def id_of_calls(root: Path) -> list[tuple[str, set[str | None]]]:
    """Return the title and the keyword names of each call of ``id_of`` in the package. The title must be a literal."""
    calls = []
    for file in (root / "swarmbook").rglob("*.py"):
        for node in nodes_of(file):
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == "id_of":
                [title] = node.args
                calls.append((ast.literal_eval(title), {keyword.arg for keyword in node.keywords}))
    return calls


def test_the_source_uses_exactly_the_listed_titles(root: Path) -> None:
    listed = {title for section in titles().values() for title in section.values()}
    assert {title for title, _ in id_of_calls(root)} == listed


def test_every_call_fills_the_placeholders_of_its_title(root: Path) -> None:
    for title, keywords in id_of_calls(root):
        assert keywords == {name for name, _ in PLACEHOLDER.findall(title)}, title


@pytest.mark.parametrize("section", ["check", "value"])
def test_every_title_yields_its_released_id(section: Section) -> None:
    for id, title in titles()[section].items():
        fields = {name: f"<{name}>" for name, _ in PLACEHOLDER.findall(title)}
        assert id_of(title, **fields) == PLACEHOLDER.sub(r"<\1>", id)


def test_a_placeholder_accepts_any_text() -> None:
    assert id_of("storage for {path}", path="/my {data}, old") == "under /my {data}, old"


def test_a_custom_check_keeps_words_that_equal_a_title() -> None:
    table = CheckTable([Check("sw1", "firewall", "active", "missing", False)])
    assert table.to_json() == [{"host": "sw1", "name": "firewall", "wanted": "active", "seen": "missing", "ok": False}]


@pytest.mark.parametrize("number", PHASES)
def test_the_registry_matches_the_notebook_headings(root: Path, number: str) -> None:
    entries = PHASES[number].steps
    notebook = nbformat.read(root / "notebooks" / PHASES[number].file, as_version=4)
    assert list(filter(None, step_titles(notebook))) == [step_id(entry.title) for entry in entries]
    lines = {line for cell in notebook.cells for line in cell.source.splitlines()}
    for entry in entries:
        assert f"## {entry.title}" in lines and step_title(step_id(entry.title)) == entry.title


def test_every_released_step_id_belongs_to_a_step() -> None:
    step_names: set[str] = set()
    headings = {"Custom cell"}
    for number, phase in PHASES.items():
        step_names.update(step.name for step in steps_of(number) if isinstance(step, Step))
        headings.update(entry.title for entry in phase.steps)
    assert IDS_BY_TITLE.keys() <= headings
    assert PLAN_TITLES_BY_ID.keys() <= step_names
    assert plan_title("wall") == "firewall"


@pytest.mark.parametrize("section", ["check", "value"])
def test_every_display_title_is_used_and_distinct(section: Section) -> None:
    entries = titles()[section]
    assert len(set(entries.values())) == len(entries)
    for id, title in entries.items():
        assert title_of(section, PLACEHOLDER.sub(r"<\1>", id)) == PLACEHOLDER.sub(r"<\1>", title)


def test_title_lookup_handles_placeholders_and_unknown_ids() -> None:
    assert title_of("check", "for the nodes, 10.0.0.0/8 alone") == "ports restricted to the nodes, 10.0.0.0/8"
    assert title_of("check", "{x} is") == "role of {x}"
    assert title_of("check", "my own disk is") == "my own disk is"
    assert title_of("value", "its own data, 5.7 s") == "its existing data, 5.7 s"


def test_a_reworded_step_heading_keeps_its_released_id() -> None:
    assert step_id("Configure the firewall") == step_id("Put up the walls") == "Put up the walls"
    assert step_id("My own step") == "My own step"


def test_a_table_displays_titles_and_keeps_ids_for_programs() -> None:
    table = CheckTable([WALL])
    assert table.to_text().split() == "host check expected actual result sw1 firewall active missing FAILED".split()  # noqa: SIM905
    assert all(f">{word}<" in table.to_html() for word in ("expected", "actual", "firewall", "active", "missing"))
    assert table.to_json() == [{"host": "sw1", "name": "wall", "wanted": "stands", "seen": "not there", "ok": False}]
    assert table.columns == ["host", "check", "wanted", "seen", "result"]
    assert table.rows == [["sw1", "wall", "stands", "not there", "FAILED"]]
    with pytest.raises(CheckFailed, match="sw1: firewall: expected active, actual missing"):
        table.raise_for_failures("swarmbook status PARAMS")


def test_the_diff_and_the_report_show_titles_instead_of_ids(tmp_path: Path) -> None:
    def run(second: Check) -> Record:
        step = StepRecord("03", "build_swarm", "Put up the walls", "completed", checked=(WALL, second))
        return Record(tmp_path, chapters=(NotebookRecord("03", "build_swarm", "completed", steps=(step,)),))

    before, after = run(replace(WALL, seen="stands", ok=True)), run(WALL)
    comparison = compare(before, after)
    [data] = comparison.to_json()["differences"]
    assert (data["step"], data["name"]) == ("Put up the walls", "wall (2)")
    assert data["after"] == "not there (FAILED, wanted stands)"
    for text in (comparison.to_text(), report_html(after, before=before)):
        assert "Configure the firewall" in text and "firewall (2)" in text and "Put up the walls" not in text
        assert "missing (FAILED, expected active)" in text


def test_values_in_a_merged_row_use_the_display_wording() -> None:
    table = CheckTable(Check(f"n{n}", "clock", "close", f"{n} s apart at most", True) for n in range(5))
    assert ", ".join(f"n{n}: at most {n} s apart" for n in range(5)) in table.to_html()
