"""Generate the index pages of runs and clusters."""

import json
from pathlib import Path

from swarmbook.base.files import write_atomic
from swarmbook.base.locks import locked_folder
from swarmbook.base.markup import tag
from swarmbook.base.secrets import mask
from swarmbook.base.text import format_count, truncate
from swarmbook.model import states
from swarmbook.model.results import NotebookRecord, count_changes, unknown_effects_flag
from swarmbook.record.chain import attribution, read_header
from swarmbook.record.page import html_page, result_badge, status_badge, status_style, table
from swarmbook.record.reader import SUMMARY
from swarmbook.record.runs import list_run_folders

_COLUMNS = ("run (UTC)", "notebooks", "operator", "reason", "result", "seconds", "changes", "failed checks")
_MAX_REASON_LENGTH = 200


def index_html(parent: Path) -> str:
    """Render the history of the runs in a cluster's runs directory, newest first."""
    rows = [_run_row(folder) for folder in reversed(list_run_folders(parent))]
    title = f"Runs of {parent.name}"
    head = tag("h1", title), tag("p", f"{format_count(len(rows), 'run')}, newest first.")
    return mask(html_page(title, tag("main", *head, table(_COLUMNS, rows, (5, 6, 7)))))


def _overview_html(root: Path) -> str:
    """Render the latest run of each cluster."""
    rows = []
    for parent in sorted(path for path in root.glob("[!.]*/")):
        if runs := list_run_folders(parent):
            kind, (run, *cells) = _run_row(runs[-1], f"{parent.name}/")
            rows.append((kind, [tag("a", parent.name, href=f"{parent.name}/index.html"), run, *cells]))
    head = tag("h1", "Runs"), tag("p", "The latest run of each notebook or cluster.")
    return mask(html_page("Runs", tag("main", *head, table(("name", *_COLUMNS), rows, (6, 7, 8)))))


def write_index(parent: Path) -> Path:
    """Write ``index.html`` in a cluster's runs directory."""
    path = parent / "index.html"
    write_atomic(path, index_html(parent))
    return path


def write_overview(root: Path) -> None:
    """Write ``index.html`` in the directory that contains all clusters' runs."""
    write_atomic(root / "index.html", _overview_html(root))


def update_indexes(parent: Path) -> None:
    """Write the index of a cluster's runs directory, and the overview above it."""
    with locked_folder(parent.parent):  # otherwise a concurrent run could replace the pages with older ones
        write_index(parent)
        write_overview(parent.parent)


def _run_row(folder: Path, prefix: str = "") -> tuple[str, list[object]]:
    """Render one run from its summary, because reading a thousand full records would be too slow."""
    try:
        summary = json.loads((folder / SUMMARY).read_text("utf-8"))
        recorded = [NotebookRecord.from_json(data) for data in summary["chapters"]]
        chapters = [chapter for chapter in recorded if chapter.reached]
        status = str(summary["status"])
        seconds = float(summary["seconds"])
        changes = int(summary["changes"])
    except OSError, ValueError, LookupError, TypeError, AttributeError:
        summary = {}
        chapters = []
        status = states.RUNNING
        seconds = 0.0
        changes = 0
    # The summaries of releases up to 0.4.0 lack the operator. A store's index is built without the ledgers.
    started_by = summary if "operator" in summary else attribution(read_header(folder))
    steps = [step for chapter in chapters for step in chapter.steps]
    failed = sum(step.failed for step in steps)
    page = f"{folder.name}/report.html" if (folder / "report.html").exists() else f"{folder.name}/"
    cells: list[object] = [
        tag("a", folder.name, href=prefix + page),
        " ".join(chapter.number for chapter in chapters) or "nothing recorded",
        str(started_by["operator"]),
        truncate(str(started_by.get("reason", "")), _MAX_REASON_LENGTH),
        status_badge(status, steps),
        f"{seconds:,.1f}",
        count_changes(steps, noun=False) if unknown_effects_flag(steps) else f"{changes:,}",
        result_badge(False, str(failed)) if failed else "0",
    ]
    return ("bad" if status_style(status)[0] == "bad" else ""), cells
