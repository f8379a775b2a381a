"""Write a run's report as one self-contained HTML file."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from swarmbook.base.errors import UsageError
from swarmbook.base.extensions import Extension
from swarmbook.base.files import write_atomic
from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.secrets import mask
from swarmbook.base.text import shell_quoted
from swarmbook.model import states
from swarmbook.model.record import Record
from swarmbook.model.registry import PHASES, Kind
from swarmbook.record import sections
from swarmbook.record.changes_section import changes_section
from swarmbook.record.page import format_utc, html_page
from swarmbook.record.pictures import timeline_rows
from swarmbook.record.reader import read_record
from swarmbook.record.runs import previous_run

#: Draws the run's nodes and their components.
TOPOLOGY: Extension[Callable[[Record], Markup]] = Extension("swarmbook.components.topology:topology")


def report_html(record: Record, *, before: Record | None = None, signature: str = "") -> str:
    """Render the report as one page.

    Args:
        before: The run to compare with.
        signature: A description of the run's signature: empty if it is unsigned, or
            :data:`~swarmbook.record.sections.SIGNATURE_PENDING` if the run is not sealed yet.
    """
    cluster = str(record.parameters.get("cluster") or record.cluster or record.folder.parent.name)
    signature = signature or "unsigned"
    parts: dict[str, tuple[str, Markup]] = {
        "changes": ("Changes", changes_section(record.steps)),
        "results": ("Results", sections.results_section(record)),
        "difference": ("Comparison with the last run", sections.comparison_section(record, before)),
        "approval": ("Plan and approval", sections.approval_section(record)),
        "timeline": ("Timeline", timeline_rows(record)),
        "topology": ("Topology", TOPOLOGY.load()(record) if _shows_complete_cluster(record) else Markup("")),
        "checks": ("Checks", sections.checks_section(record)),
        "steps": ("Steps and commands", sections.steps_section(record)),
        "parameters": ("Parameters", sections.parameters_section(record)),
        "record": ("Record", sections.record_section(record, signature)),
    }
    first = {"checks": parts["checks"]} if record.failed else {}
    parts = {key: (title, part) for key, (title, part) in (first | parts).items() if part}
    links = tag("nav", *(tag("a", title, href=f"#{key}") for key, (title, _) in parts.items()), aria_label="Sections")
    top = tag("h1", f"Run of {cluster}, {format_utc(record.began)}"), sections.summary_section(record, signature)
    body = join_markup((tag("section", tag("h2", title), part, id=key) for key, (title, part) in parts.items()), "\n")
    skip = tag("a", "Skip to the checks", class_="skip", href="#checks")
    page = join_markup((skip, tag("header", *top, links), tag("main", "\n", body, "\n")), "\n")
    return mask(html_page(f"{record.status}: run of {cluster}, {format_utc(record.began)}", page))


def _shows_complete_cluster(record: Record) -> bool:
    """Tell whether the run left a cluster with all components. The diagram has every component of the parameters."""
    last_component = max(phase.number for phase in PHASES.values() if phase.component)
    for chapter in reversed(record.reached):
        if chapter.number not in PHASES or chapter.number < last_component:
            continue
        if PHASES[chapter.number].kind is Kind.TEARDOWN:
            return False
        checked_cluster = chapter.number > last_component and any(step.checks for step in chapter.steps)
        if chapter.status == states.COMPLETED or checked_cluster:
            return True
    return False


def write_report(
    folder: Path,
    *,
    before: Path | None = None,
    signature: str = "",
    out: Path | None = None,
    destination: Path | None = None,
) -> Path:
    """Write ``report.html`` into a run's folder, or to ``out``.

    Args:
        before: The folder of the run to compare with; by default the last run of the same notebooks.
        signature: A description of the run's signature; empty if it is unsigned.
        out: The file to write. Required if the run is already sealed.
        destination: The run's folder, if ``folder`` is only a draft of it.

    Raises:
        UsageError: The folder is not a run's folder, or it is sealed and ``out`` was not given.
    """
    record = read_record(folder)
    if out is None and (record.folder / "manifest.json").exists():
        raise UsageError(
            "this run is sealed: rewriting its report would invalidate the record",
            where=str(record.folder),
            next=f"swarmbook report {shell_quoted(folder)} --out FILE.html",
        )
    earlier_run = read_record(before) if before else previous_run(replace(record, folder=destination or record.folder))
    path = out or record.folder / "report.html"
    write_atomic(path, report_html(record, before=earlier_run, signature=signature))
    return path
