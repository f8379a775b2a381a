"""The page about the runs that the site shows: what they did, and how a reader can hold them against their records."""

from __future__ import annotations

import re
import shutil
from collections.abc import Sequence
from pathlib import Path

from swarmbook.base.text import many
from swarmbook.model.phases import PHASES
from swarmbook.model.rundir import home
from swarmbook.record.audit import audit
from swarmbook.record.page import span, utc
from swarmbook.record.reader import read_record

#: A report's link to that of the run before it, or of the one that it resumes.
_EARLIER = re.compile(r'href="\.\./([\w-]+)/report\.html"')
_NOT_SHOWN = """<!doctype html>
<html lang="en"><meta charset="utf-8"><title>An earlier run</title>
<p>This site does not include that run. <a href="../../../run.html">See the runs that it shows.</a></p></html>
"""
_NONE = """# A real run

This site was built without a run, so the notebooks are shown without results.
To include results, build a lab cluster and then rebuild the site:

```sh
make run
make docs
```
"""


def place(run: Path) -> str:
    """Return where a run lies in the site: as in the book's folder."""
    return f"runs/{run.parent.name}/{run.name}"


def run_page(runs: Sequence[Path]) -> str:
    """Return the page as Markdown.

    Args:
        runs: The runs' folders.
    """
    if not runs:
        return _NONE
    parts = [
        "# A real run",
        "The notebook output on this site comes from the runs below.\n"
        "Each run's record passed an audit when the site was built.",
    ]
    parts += [_told(run) for run in runs]
    parts.append(
        "## Check it yourself\n\n"
        "Download and unpack a run, then check that it is unchanged with `swarmbook audit FOLDER`.\n"
        "You can also [verify a run without swarmbook](docs/verifying.md)."
    )
    return "\n\n".join(parts) + "\n"


def _told(run: Path) -> str:
    record, report, at = read_record(run), audit(run, home()), place(run)
    nodes = record.parameters.get("nodes")
    rows = {
        "notebooks": ", ".join(
            f"[{c.number}](notebooks/{PHASES[c.number].file})" if c.number in PHASES else c.number
            for c in record.reached
        ),
        "cluster": f"{record.cluster}, {many(len(nodes), 'node')}" if isinstance(nodes, list) else record.cluster,
        "result": f"{record.status} in {span(record.seconds)}",
        "recorded": f"{many(len(record.commands), 'command')}, {many(len(record.checks), 'check')}, {many(report.files, 'file')}",
        "signed by": "{0}<br>`{2}`".format(*report.signature.partition(", as ")[0].removeprefix("by ").partition(", ")),
        "files": f'<a href="{at}/report.html">report</a>, <a href="{at}.zip">run directory</a> (zip)',
    }
    return f"## Run of {utc(record.began)}\n\n| | |\n|---|---|\n" + "\n".join(
        f"| {key} | {value} |" for key, value in rows.items()
    )


def copy(runs: Sequence[Path], site: Path) -> None:
    """Put the runs' folders into the site, to be looked at and to be taken along.

    Args:
        runs: The runs' folders.
        site: The built site.
    """
    for run in runs:
        there = site / place(run)
        shutil.copytree(run, there)
        shutil.make_archive(str(there), "zip", run.parent, run.name)
    # A report is part of its record and stays as it is, so its links get a page to lead to.
    for report in [report for run in runs for report in (site / place(run)).glob("report.html")]:
        for name in _EARLIER.findall(report.read_text("utf-8")):
            if not (earlier := report.parent.with_name(name)).exists():
                earlier.mkdir()
                (earlier / "report.html").write_text(_NOT_SHOWN, "utf-8")
