"""Draw docs/timeline.svg and docs/states.svg from a run's record.

Usage: python tools/pictures.py runs/CLUSTER/STAMP
"""

import base64
import json
import re
import sys
from dataclasses import replace
from pathlib import Path

from swarmbook.model.record import Record
from swarmbook.record.reader import read_record
from swarmbook.render.drawing import timeline, with_control_host

DOCS = Path(__file__).resolve().parents[1] / "docs"


def draw_timeline(record: Record) -> str:
    """Draw each host's commands over the time of a run."""
    began = min(command.began for command in record.commands)
    steps = [(step.began - began, step.began - began + step.seconds) for step in record.steps if step.began >= began]
    work = list(replace(record, began=began).work())
    return timeline(with_control_host(steps, work), f"Timeline of a run with {len(work)} commands")


def main(run: Path) -> int:
    """Write both pictures."""
    (DOCS / "timeline.svg").write_text(draw_timeline(read_record(run)) + "\n", encoding="utf-8")
    cells = json.loads(next(run.glob("07_*.ipynb")).read_text(encoding="utf-8"))["cells"]
    pages = [
        "".join(output.get("data", {}).get("text/html", "")) for cell in cells for output in cell.get("outputs", [])
    ]
    pictures = [
        base64.b64decode(match[1]).decode()
        for page in pages
        if (match := re.match('<img alt="Member states[^>]* src="data:image/svg.xml;base64,([^"]*)"', page))
    ]
    if not pictures:
        print(f"{run}: no member joined in this run")
        return 1
    (DOCS / "states.svg").write_text(pictures[0] + "\n", encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
