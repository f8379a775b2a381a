"""Building a record from ledger events, and assigning the events to steps."""

import json
from collections.abc import Callable, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any

import nbformat
import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.book.result import StepResult
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.model.ledger import Ledger, read_chain
from swarmbook.model.record import Link, Record
from swarmbook.model.transcript import Command
from swarmbook.record.reader import from_chain, read_record, read_unbroken
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

Recorded = Callable[..., Path]
Event = tuple[str, Mapping[str, Any]]
PASSED = asdict(equal("sw1", "mounted", "yes", "yes"))
RUN: Event = (
    "run",
    {
        "format": 1,
        "run": "r",
        "cluster": "c",
        "chapters": [{"number": "02", "name": "a"}, {"number": "03", "name": "b"}],
    },
)


def step(title: str, status: str = "running", number: str = "02", **counts: Any) -> Event:
    return "step", {"number": number, "chapter": "a", "title": title, "status": status, **counts}


def command(text: str) -> Event:
    return "command", {"host": "sw1", "text": text, "exit": 0, "seconds": 0.5, "tail": ""}


def record(folder: Path, *events: Event) -> Record:
    Ledger(folder).extend([RUN, *events])
    return from_chain(folder, read_chain((folder / "ledger.jsonl").read_bytes()))


def test_events_between_the_start_and_end_of_a_step_are_assigned_to_that_step(tmp_path: Path) -> None:
    plan = {"step": "disk", "changes": [{"host": "sw1", "action": "wipe-disk", "things": ["/dev/vdb"], "detail": "wiped", "word": "DESTROY"}]}  # fmt: skip
    found = record(
        tmp_path,
        ("chapter", {"number": "02", "name": "a", "status": "running"}),
        command("before any step"),
        step("One"),
        command("one"),
        ("plan", plan),
        ("check", PASSED),
        step("One", "completed", changes=1, checks=1, hosts=3, seconds=2.0),
        command("between"),
        step("Two"),
        command("two"),
        ("check", {**PASSED, "ok": False, "seen": "no"}),
        step("Two", "failed", checks=1, failed=1),
        ("failure", {"number": "02", "what": "CheckFailed", "detail": "d", "code": "check-failed", "lines": ["l"]}),
        ("chapter", {"number": "02", "name": "a", "status": "failed", "seconds": 3.0, "proof": "drifted"}),
    )
    one, two = found.steps
    assert (one.title, one.status, one.hosts, one.changes, one.checks, one.seconds) == ("One", "completed", 3, 1, 1, 2)
    assert [c.text for c in one.commands] == ["one"] and one.checked == (equal("sw1", "mounted", "yes", "yes"),)
    assert [(c.host, c.action, c.sentence, c.word) for c in one.planned] == [("sw1", "wipe-disk", "wiped", "DESTROY")]
    assert [c.text for c in two.commands] == ["two"] and [c.seen for c in two.checked] == ["no"] and not two.planned
    assert [c.text for c in found.commands] == ["before any step", "one", "between", "two"]
    assert [(s.title, c.seen) for s, c in found.checks] == [("One", "yes"), ("Two", "no")]
    assert [(c.number, c.status, c.seconds, c.proof) for c in found.chapters] == [
        ("02", "failed", 3.0, "drifted"),
        ("03", "not-run", 0.0, ""),
    ]
    assert [c.number for c in found.reached] == ["02"] and (found.changes, found.failed) == (1, 1)
    (failure,) = found.failures
    assert failure.text() == "CheckFailed: d\nl" and failure.code == "check-failed"
    assert (found.run, found.cluster, found.status, found.exit_code) == ("r", "c", "running", None)


def test_steps_with_the_same_title_stay_separate(tmp_path: Path) -> None:
    found = record(
        tmp_path,
        step("Same"),
        ("check", PASSED),
        step("Same", "completed", checks=1),
        step("Same"),
        command("again"),
        step("Same", "completed"),
    )
    assert [(len(s.checked), len(s.commands), s.checks) for s in found.steps] == [(1, 0, 1), (0, 1, 0)]


def test_the_checks_of_a_killed_step_are_still_read(tmp_path: Path) -> None:
    found = record(
        tmp_path, step("Killed"), ("check", {**PASSED, "ok": False}), step("Next", number="03"), ("check", PASSED)
    )
    assert [(s.title, s.status, len(s.checked)) for s in found.steps] == [
        ("Killed", "running", 1),
        ("Next", "running", 1),
    ]
    assert found.failed == 1, "a killed step wrote no counts, so they come from its checks"
    assert [len(c.steps) for c in found.chapters] == [1, 1]


def test_a_check_outside_any_step_is_ignored(tmp_path: Path) -> None:
    assert record(tmp_path, ("check", PASSED), step("One"), step("One", "completed"), ("check", PASSED)).checks == ()


def test_the_plan_and_its_approvals_are_read(tmp_path: Path) -> None:
    found = record(
        tmp_path,
        ("plan", {"digest": "sha256:abc", "changes": 7, "partial": True, "file": "plan.json"}),
        ("approval", {"word": Word.ORDER, "by": "ana@desk", "how": "typed", "what": ["sw1: a machine"], "digest": "x"}),
    )
    assert found.plan is not None and (found.plan.digest, found.plan.changes, found.plan.partial) == (
        "sha256:abc",
        7,
        True,
    )
    (approval,) = found.approvals
    assert (approval.word, approval.by, approval.how, approval.what) == (
        "ORDER",
        "ana@desk",
        "typed",
        ("sw1: a machine",),
    )


def test_a_record_includes_its_error_codes_its_note_and_the_run_that_it_resumes(tmp_path: Path) -> None:
    Ledger(tmp_path).append("run", format=1, parent={"run": "p", "status": "failed", "head": "h"}, note="a rehearsal")
    Ledger(tmp_path).extend(
        [step("One"), ("check", {**PASSED, "code": "disk-full"}), ("check", {**PASSED, "code": "of-a-later-swarmbook"})]
    )
    found = read_record(tmp_path)
    assert found.parent == Link("p", "failed", "h") and found.note == "a rehearsal"
    assert [c.code for _, c in found.checks] == [Code.DISK_FULL, Code.CHECK_FAILED]


def test_an_incomplete_ledger_line_is_not_reported_as_a_run_failure(tmp_path: Path) -> None:
    Ledger(tmp_path).extend([RUN, step("One")])
    with (tmp_path / "ledger.jsonl").open("ab") as file:
        file.write(b'{"event":"chec')
    Ledger(tmp_path).append("check", **PASSED)
    found = read_record(tmp_path)
    assert (found.failures, found.broken, len(found.checks)) == ((), "", 1)


def test_unknown_events_are_skipped(tmp_path: Path) -> None:
    (tmp_path / "ledger.jsonl").write_text(
        '{"event": "run", "format": 1, "run": "r"}\n{"event": "dream"}\n[1]\n{"event": 3}\n'
    )
    found = read_record(tmp_path)
    assert found.run == "r" and found.broken.startswith("line 1")


def test_read_unbroken_refuses_a_ledger_with_a_broken_hash_chain(cluster: Cluster, recorded: Recorded) -> None:
    folder = recorded(cluster)
    strict, lenient = read_unbroken(folder), read_record(folder)
    assert strict.checks and [c for _, c in strict.checks] == [c for _, c in lenient.checks]
    assert (strict.head, strict.run) == (lenient.head, "one")
    raw = (folder / "ledger.jsonl").read_bytes()
    (folder / "ledger.jsonl").write_bytes(raw.replace(b"mounted", b"counted", 1))
    assert "line 5" in read_record(folder).broken
    with raises(Code.USAGE, "line 5", "swarmbook audit"):
        read_unbroken(folder)


def test_a_malformed_event_is_a_usage_error(tmp_path: Path) -> None:
    Ledger(tmp_path).extend([("run", {"format": 1, "run": "r", "chapters": [1]})])
    for read in (read_record, read_unbroken):
        with pytest.raises(UsageError) as caught:
            read(tmp_path)
        assert caught.value.next == f"swarmbook audit {tmp_path}" and caught.value.exit_code == 2


RESULT = StepResult(
    (Change("sw1", Action.LABEL, ("a=b",)), Change("sw2", Action.WIPE_DISK, ("/dev/vdb",), Word.DESTROY)),
    CheckTable([equal("sw1", "label", "b", "b"), Check("sw2", "disk", "empty", "data", False, Code.DISK_NOT_EMPTY)]),
    (Command("sw1", "docker node update", 0, 0.5, "", 1e9), Command("sw2", "wipefs", 1, 0.25, "busy", 1e9 + 1)),
    3,
    1.5,
)


def _executed(folder: Path, *bundles: Mapping[str, Any]) -> None:
    new = nbformat.v4
    nb = new.new_notebook(metadata={"papermill": {"parameters": {"nodes": ["sw1"]}}})
    for at, bundle in enumerate(bundles):
        done = {"status": "completed", "start_time": f"2026-11-25T09:00:0{at}+00:00", "duration": 0.9}
        output = new.new_output("display_data", dict(bundle))
        nb.cells += [new.new_markdown_cell(f"## Step {at}"), new.new_code_cell("x", outputs=[output])]
        nb.cells[-1].metadata.papermill = done
    nbformat.write(nb, folder / "02_a.ipynb")


def test_without_a_ledger_the_record_is_read_from_the_notebook(tmp_path: Path) -> None:
    _executed(tmp_path, RESULT._repr_mimebundle_(), {"text/plain": "no step of ours"})
    chapter = {"number": "02", "name": "a", "status": "completed", "seconds": 2.0, "error": None, "steps": []}
    summary = {"status": "completed", "exit_code": 0, "seconds": 2.0, "changes": 2, "chapters": [chapter]}
    (tmp_path / "summary.json").write_text(json.dumps(summary))
    found = read_record(tmp_path)
    first, second = found.steps
    assert (first.title, first.hosts, first.changes, first.checks, first.failed) == ("Step 0", 3, 2, 2, 1)
    assert first.summary.startswith("2 changes: node label a=b (sw1); ") and (second.checks, second.summary) == (0, "")
    assert first.checked == tuple(RESULT.table.checks) and first.commands == RESULT.commands  # type: ignore[attr-defined]
    assert [c.began for c in first.commands] == [1e9, 1e9 + 1] and found.commands == first.commands
    assert [(c.host, c.action, c.word) for c in first.planned] == [
        ("sw1", "label", ""),
        ("sw2", "wipe-disk", "DESTROY"),
    ]
    assert (found.status, found.exit_code, found.seconds, found.parameters) == ("completed", 0, 2.0, {"nodes": ["sw1"]})
    assert found.broken and not found.head and found.began == first.began > 0


def test_the_ledger_takes_precedence_over_the_notebook(tmp_path: Path) -> None:
    _executed(tmp_path, RESULT._repr_mimebundle_(), RESULT._repr_mimebundle_())
    Ledger(tmp_path).extend([RUN, step("Step 0"), ("check", PASSED), step("Step 0", "failed", checks=1, seconds=4.0)])
    first, second = read_record(tmp_path).steps
    assert (first.status, first.checks, first.seconds, len(first.checked)) == ("failed", 1, 4.0, 1)
    assert first.summary, "the summary exists only in the notebook"
    assert (second.title, second.checked, second.commands, second.planned) == ("Step 1", (), (), ())
