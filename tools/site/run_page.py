"""Generate the page that describes the site's runs and explains how to audit them."""

import re
import shutil
from collections.abc import Sequence
from pathlib import Path

from swarmbook.base.text import format_count
from swarmbook.model.phases import PHASES
from swarmbook.model.rundir import home
from swarmbook.record.audit import audit
from swarmbook.record.page import format_duration, format_utc
from swarmbook.record.reader import read_record

#: Matches a report's link to the report of the previous or the resumed run.
_EARLIER_REPORT_LINK = re.compile(r'href="\.\./([\w-]+)/report\.html"')
_PLACEHOLDER_REPORT = """<!doctype html>
<html lang="en"><meta charset="utf-8"><title>An earlier run</title>
<p>This site does not include that run. <a href="../../../run.html">See the runs that it shows.</a></p></html>
"""
_PAGE_WITHOUT_RUNS = """# A real run

This site was built without a run, so the notebooks are shown without results.
To include results, build a lab cluster and then rebuild the site:

```sh
make run
make docs
```
"""


def site_path(run: Path) -> str:
    """Return a run's path in the site, which is the same as in the project directory."""
    return f"runs/{run.parent.name}/{run.name}"


def run_page(runs: Sequence[Path]) -> str:
    """Render the page as Markdown."""
    if not runs:
        return _PAGE_WITHOUT_RUNS
    parts = [
        "# A real run",
        "The notebook output on this site comes from the runs below.\n"
        "Each run's record passed an audit when the site was built.",
    ]
    parts += [_describe_run(run) for run in runs]
    parts.append(
        "## Check it yourself\n\n"
        "Download and unpack a run, then check that it is unchanged with `swarmbook audit FOLDER`.\n"
        "You can also [verify a run without swarmbook](docs/records.md#verify-a-run-without-swarmbook)."
    )
    return "\n\n".join(parts) + "\n"


def _describe_run(run: Path) -> str:
    record, report, location = read_record(run), audit(run, home()), site_path(run)
    nodes = record.parameters.get("nodes")
    rows = {
        "notebooks": ", ".join(
            f"[{c.number}](notebooks/{PHASES[c.number].file})" if c.number in PHASES else c.number
            for c in record.reached
        ),
        "cluster": f"{record.cluster}, {format_count(len(nodes), 'node')}"
        if isinstance(nodes, list)
        else record.cluster,
        "result": f"{record.status} in {format_duration(record.seconds)}",
        "recorded": f"{format_count(len(record.commands), 'command')}, {format_count(len(record.checks), 'check')}, {format_count(report.files, 'file')}",
        "signed by": "{0}<br>`{2}`".format(*report.signature.partition(", as ")[0].removeprefix("by ").partition(", ")),
        "files": f'<a href="{location}/report.html">report</a>, <a href="{location}.zip">run directory</a> (zip)',
    }
    return f"## Run of {format_utc(record.began)}\n\n| | |\n|---|---|\n" + "\n".join(
        f"| {key} | {value} |" for key, value in rows.items()
    )


def copy_runs(runs: Sequence[Path], site: Path) -> None:
    """Copy the run folders into the built site, for browsing and as zip downloads."""
    for run in runs:
        target = site / site_path(run)
        shutil.copytree(run, target)
        shutil.make_archive(str(target), "zip", run.parent, run.name)
    # A report may link to a run that the site omits. Reports are signed and cannot be edited, so add a placeholder.
    for report in [report for run in runs for report in (site / site_path(run)).glob("report.html")]:
        for name in _EARLIER_REPORT_LINK.findall(report.read_text("utf-8")):
            if not (earlier := report.parent.with_name(name)).exists():
                earlier.mkdir()
                (earlier / "report.html").write_text(_PLACEHOLDER_REPORT, "utf-8")
