"""People see display titles, while JSON output and run records keep the IDs."""

from dataclasses import replace
from pathlib import Path

import nbformat
import pytest
from nbformat import v4

from swarmbook.base.errors import CheckFailed
from swarmbook.book.step import Step, look
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.model.notebooks import UserNotebook
from swarmbook.model.phases import PHASES
from swarmbook.model.record import Record
from swarmbook.model.registry import plan_title, step_id, step_title
from swarmbook.model.released_checks import PLACEHOLDER, Section, id_of, title_of, titles, with_released_ids
from swarmbook.model.released_steps import IDS_BY_TITLE, PLAN_TITLES_BY_ID
from swarmbook.model.results import NotebookRecord, StepRecord, read_check
from swarmbook.phases.overlay.verify import _describe_ping
from swarmbook.phases.planner import steps_of
from swarmbook.record.diff import compare
from swarmbook.record.notebooks import mark_caveats, recorded_steps, step_titles
from swarmbook.record.report import report_html


def built_in(*checks: Check) -> list[Check]:
    """Return checks as a built-in step returns them."""

    def verify() -> list[Check]:
        return list(checks)

    verify.__module__ = "swarmbook.phases.example"
    return with_released_ids(verify)()


[WALL] = built_in(Check("sw1", "firewall", "active", "present", False))
OWN = [
    Check("web1", "under load", "shut", "shut", True),
    Check("web1", "service nginx", "there", "not there", False),
    Check("web1", "firewall", "active", "present", False),
]


@pytest.mark.parametrize("section", ["check", "value"])
def test_every_title_yields_its_released_id(section: Section) -> None:
    for id, title in titles()[section].items():
        assert id_of(section, PLACEHOLDER.sub(r"<\1>", title)) == PLACEHOLDER.sub(r"<\1>", id)


@pytest.mark.parametrize(
    ("title", "value", "stored"),
    [
        ("firewall", "none", ("wall", "none")),
        ("replication source", "none", ("follows", "no one")),
        ("firewall", "present", ("wall", "there")),
        ("database shop", "missing", ("database shop", "missing")),
        ("definition of service web", "different", ("service web", "another")),
        ("cluster state uuid", "the same on all members", ("cluster state uuid", "one for all")),
        ("definitions", "the same on all members", ("definitions", "the same on all members")),
        ("role of galera-sw1", "reader, writable", ("galera-sw1 is", "reader, open")),
        ("source of the initial data", "its existing data, 5.7 s", ("got its data by", "its own data, 5.7 s")),
        ("recovered cluster accepts writes", "yes", ("accepts writes", "yes")),
        ("unreplicated tables", "there", ("unreplicated tables", "there")),
    ],
)
def test_a_built_in_check_stores_its_released_ids(title: str, value: str, stored: tuple[str, str]) -> None:
    [check] = built_in(*built_in(equal("sw1", title, value, value)))
    assert (check.name, check.seen) == stored and check.wanted == check.seen
    assert read_check(check.to_record()).displayed() == (title, value, value)


def test_a_users_checks_are_stored_and_displayed_as_written() -> None:
    class Own(Step[None, None]):
        def verify(self, wanted: None, seen: None) -> list[Check]:
            return OWN

    written = [(check.name, check.wanted, check.seen) for check in OWN]
    for checks in (Own.verify(None, None, None), look()(lambda book: OWN).work(None)):
        stored = [read_check(check.to_record()) for check in checks]
        assert [(check.name, check.wanted, check.seen) for check in stored] == written
        assert [check.displayed() for check in stored] == written


def test_an_older_record_gets_titles_only_for_built_in_steps() -> None:
    data = {"host": "sw1", "name": "wall", "wanted": "stands", "seen": "not there", "ok": False}
    assert read_check(data).displayed() == ("firewall", "active", "missing")
    assert read_check(data, in_built_in_step=False).displayed() == ("wall", "stands", "not there")


def test_a_users_heading_is_displayed_as_written(tmp_path: Path) -> None:
    headings = ["Cancel", "Take a backup", "Preflight"]
    nb = v4.new_notebook()
    for heading in headings:
        nb.cells += [v4.new_markdown_cell(f"## {heading}"), v4.new_code_cell(f"print({heading!r})")]
    nbformat.write(nb, tmp_path / "own.ipynb")
    mark_caveats(nb.cells, UserNotebook(str(tmp_path / "own.ipynb")))
    for cell in nb.cells:
        cell.metadata["papermill"] = {"status": "completed"}
    steps = [StepRecord.from_json(step.to_json()) for step in recorded_steps(nb, "own", "")]
    assert [step.heading for step in steps] == headings
    assert [step.title for step in steps] == ["Cancel", "Take one", "Preflight"]


@pytest.mark.parametrize(
    ("full_size", "oversized", "stored"),
    [(True, False, "passes, does not"), (True, True, "passes, passes"), (False, False, "does not, does not")],
)
def test_the_overlay_check_keeps_its_released_values(full_size: bool, oversized: bool, stored: str) -> None:
    assert id_of("value", f"{_describe_ping(full_size)}, {_describe_ping(oversized)}") == stored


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
    assert (plan_title("wall", "03"), plan_title("wall", "40")) == ("firewall", "wall")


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
    assert table.to_text().split() == "host check expected actual result sw1 firewall active present FAILED".split()  # noqa: SIM905
    assert all(f">{word}<" in table.to_html() for word in ("expected", "actual", "firewall", "active", "present"))
    assert table.to_json() == [{"host": "sw1", "name": "wall", "wanted": "stands", "seen": "there", "ok": False}]
    assert table.columns == ["host", "check", "wanted", "seen", "result"]
    assert table.rows == [["sw1", "wall", "stands", "there", "FAILED"]]
    with pytest.raises(CheckFailed, match="sw1: firewall: expected active, actual present"):
        table.raise_for_failures("swarmbook status PARAMS")


def test_the_diff_and_the_report_show_titles_instead_of_ids(tmp_path: Path) -> None:
    def run(second: Check) -> Record:
        step = StepRecord("03", "build_swarm", "Put up the walls", "completed", checked=(WALL, second))
        return Record(tmp_path, chapters=(NotebookRecord("03", "build_swarm", "completed", steps=(step,)),))

    before, after = run(replace(WALL, seen="stands", ok=True)), run(WALL)
    comparison = compare(before, after)
    [data] = comparison.to_json()["differences"]
    assert (data["step"], data["name"]) == ("Put up the walls", "wall (2)")
    assert data["after"] == "there (FAILED, wanted stands)"
    for text in (comparison.to_text(), report_html(after, before=before)):
        assert "Configure the firewall" in text and "firewall (2)" in text and "Put up the walls" not in text
        assert "present (FAILED, expected active)" in text


def test_values_in_a_merged_row_use_the_display_wording() -> None:
    table = CheckTable(built_in(*(Check(f"n{n}", "clock", "close", f"at most {n} s apart", True) for n in range(5))))
    assert ", ".join(f"n{n}: at most {n} s apart" for n in range(5)) in table.to_html()
