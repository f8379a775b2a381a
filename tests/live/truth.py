"""Compare a run's record with the tracer's independent trace, and report every false claim."""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

import nbformat

from swarmbook.model.ledger import FILE, BrokenChain, Chain, read_chain
from swarmbook.record.notebooks import mark_added_cells, step_titles
from swarmbook.record.reader import read_record
from swarmbook.record.report import report_html

#: Matches the first line of a traced cell, and captures the cell's name in the trace.
CALL = re.compile(r'__import__\("fire_tracer"\)\.begin\("([^"]+)"\)\n')
NOT_BEGUN = ("pending", "not-run")


@dataclass(frozen=True)
class Line:
    """One line of the trace: an event, the cell, the kernel's PID and the time.

    The event (``word``) is ``begin`` or ``end``. For a paused cell, it is ``at-begin``, ``at-inside`` or ``at-end``.
    """

    word: str
    place: str
    pid: int
    time: float


class Trace:
    """The file that the tracer writes."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def lines(self) -> list[Line]:
        if not self.path.exists():
            return []
        complete_lines = self.path.read_text().rpartition("\n")[0]
        return [
            Line(word, place, int(pid), float(time))
            for word, place, pid, time in (line.split() for line in complete_lines.splitlines())
        ]

    def find(self, word: str, place: str) -> Line | None:
        return next((line for line in self.lines() if (line.word, line.place) == (word, place)), None)

    def places(self, word: str) -> set[str]:
        return {line.place for line in self.lines() if line.word == word}


def leftovers(folder: Path) -> list[str]:
    """Return the temporary files that interrupted saves left behind."""
    return sorted(path.name for path in folder.rglob(".*") if path.is_file())


def false_claims(folder: Path, trace: Trace, sources: Mapping[str, Path], exit_code: int, output: str) -> list[str]:
    """Return the claims in a run's folder and terminal output that the trace contradicts.

    ``sources`` are the notebooks that the run was given, by number.
    """
    begun, ended = trace.places("begin"), trace.places("end")
    steps = {(number, title): place for number, path in sources.items() for title, place in _steps(path)}
    cells = {number: set(steps_of(path)) for number, path in sources.items()}

    def missing(number: str) -> list[str]:
        return sorted(cells.get(number, set()) - ended)

    found: list[str] = []
    for path in sorted(folder.glob("*.ipynb")):
        found += _check_notebook(path, begun, ended, missing)
    found += _check_summary(folder / "summary.json", steps, ended, missing, exit_code)
    found += _check_ledger(folder / FILE, steps, ended, missing, exit_code)
    found += _check_report(folder, exit_code)
    found += [
        f"the terminal: ✔ for {number} {title}"
        for (number, title), place in steps.items()
        if place not in ended and _has_check_mark(output, number, title)
    ]
    if "How to connect" in output and exit_code != 0:
        found.append("the terminal: says how to reach what was not finished")
    return found


def _check_report(folder: Path, exit_code: int) -> Iterator[str]:
    """Check the verdict of the run's own report, and of a report generated now."""
    pages = {"report.html": (folder / "report.html").read_text("utf-8")} if (folder / "report.html").exists() else {}
    try:
        pages["the report made now"] = report_html(read_record(folder))
    except Exception as error:
        yield f"no report can be made: {error!r:.200}"
    for name, page in pages.items():
        verdict = re.search(r'<div class="verdict (\w+)"><b>(.*?)</b>', page)
        claims_success = verdict and (verdict[1] == "good" or "Completed with a warning" in verdict[2])
        if verdict is None or claims_success != (exit_code == 0):
            yield f"{name}: its verdict is {verdict and verdict[2]}, and the exit code {exit_code}"


def _has_check_mark(output: str, number: str, title: str) -> bool:
    head = title if len(title) <= 38 else title[:37].rstrip()
    return any(
        line.startswith(f"{number} ") and f"  {head}" in line and line.rstrip().endswith(("✔", "done"))
        for line in output.splitlines()
    )


def _steps(path: Path) -> Iterator[tuple[str, str]]:
    nb = nbformat.read(path, as_version=4)
    # A traced cell differs from the shipped one, so the run makes it a step.
    mark_added_cells(nb.cells, path, checks_only=False)
    for cell, title in zip(nb.cells, step_titles(nb)):
        if title and (place := CALL.match(cell.source)):
            yield title, place[1]


def steps_of(path: Path) -> Iterator[str]:
    """Yield the name that each of a notebook's traced cells has in the trace."""
    for cell in nbformat.read(path, as_version=4).cells:
        if place := CALL.match(cell.source):
            yield place[1]


def _check_notebook(path: Path, begun: set[str], ended: set[str], missing: Callable[[str], list[str]]) -> Iterator[str]:
    name = path.name
    try:
        nb = nbformat.reads(path.read_text("utf-8"), as_version=4)
        nbformat.validate(nb)
    except Exception as error:
        yield f"{name}: not readable: {error!r:.200}"
        return
    incomplete_status = ""
    for index, cell in enumerate(nb.cells):
        status = cell.metadata.papermill.status
        if incomplete_status and status == "completed":
            yield f"{name}: cell {index} is completed, behind one that is {incomplete_status}"
        if status not in ("completed", *NOT_BEGUN) or (status in NOT_BEGUN and not incomplete_status):
            incomplete_status = incomplete_status or status
        if place := CALL.match(cell.source):
            if status == "completed" and place[1] not in ended:
                yield f"{name}: cell {place[1]} is completed and did not end"
            if status in NOT_BEGUN and place[1] in begun:
                yield f"{name}: cell {place[1]} is {status} and began"
    if nb.metadata.papermill.status == "completed" and (left := missing(name[:2])):
        yield f"{name}: is completed, and {', '.join(left)} did not end"


def _check_summary(
    path: Path,
    steps: Mapping[tuple[str, str], str],
    ended: set[str],
    missing: Callable[[str], list[str]],
    exit_code: int,
) -> Iterator[str]:
    if not path.exists():
        return
    try:
        summary = json.loads(path.read_text("utf-8"))
    except ValueError as error:
        yield f"summary.json: not readable: {error}"
        return
    for chapter in summary["chapters"]:
        if chapter["status"] == "completed" and (left := missing(chapter["number"])):
            yield f"summary.json: {chapter['number']} is completed, and {', '.join(left)} did not end"
        for step in chapter["steps"]:
            if step["status"] == "completed" and steps[step["number"], step["title"]] not in ended:
                yield f"summary.json: the step {step['number']} {step['title']} is completed and did not end"
    if summary["status"] == "completed" and any(chapter["status"] != "completed" for chapter in summary["chapters"]):
        yield "summary.json: completed, and a chapter is not"
    if summary["exit_code"] is not None and summary["exit_code"] != exit_code:
        yield f"summary.json: exit code {summary['exit_code']}, and it was {exit_code}"
    if exit_code == 0 and summary["status"] != "completed":
        yield f"the exit code is 0 and summary.json says {summary['status']}"


def _check_ledger(
    path: Path,
    steps: Mapping[tuple[str, str], str],
    ended: set[str],
    missing: Callable[[str], list[str]],
    exit_code: int,
) -> Iterator[str]:
    try:
        chain: Chain = read_chain(path.read_bytes())
    except FileNotFoundError:
        yield "ledger: is not there"
        return
    except BrokenChain as error:
        yield f"ledger: {error}"
        return
    for event in chain.events:
        if event.get("status") != "completed":
            continue
        if event["event"] == "step" and steps[event["number"], event["title"]] not in ended:
            yield f"ledger: the step {event['number']} {event['title']} is completed and did not end"
        if event["event"] == "chapter" and (left := missing(event["number"])):
            yield f"ledger: {event['number']} is completed, and {', '.join(left)} did not end"
    if chain.end is not None and chain.end["exit_code"] != exit_code:
        yield f"ledger: its end says exit code {chain.end['exit_code']}, and it was {exit_code}"
    if exit_code == 0 and (chain.end or {}).get("status") != "completed":
        yield "the exit code is 0 and the ledger has no such end"
