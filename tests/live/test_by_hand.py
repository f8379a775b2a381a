"""The commands in the operating notebooks work as written. test_walkthrough.py covers notebooks 00 to 09."""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from .conftest import Done, Lab

ROOT = Path(__file__).parents[2]
NODES = ["sw1", "sw2", "sw3"]

#: In CI, the notebooks themselves run in a browser.
pytestmark = pytest.mark.long


@dataclass(frozen=True)
class Box:
    """A shell code block in a notebook. ``instead`` is true if it replaces a step, and false if it only inspects."""

    notebook: str
    cell: str
    instead: bool
    script: str


def boxes() -> list[Box]:
    found = []
    for path in sorted((ROOT / "notebooks").glob("*.ipynb")):
        for cell in json.loads(path.read_text())["cells"]:
            if cell["cell_type"] != "markdown":
                continue
            before = 0
            for match in re.finditer(r"```sh\n(.*?)```", cell["source"], re.DOTALL):
                words = cell["source"][before : match.start()]
                kinds = re.findall(r"\b([Ii]nstead|[Tt]o look|Break it, and see|To repair)\b", words)
                assert kinds, (
                    f"{path.name}, {cell['id']}: the text does not say whether this block inspects or replaces a step:\n{match[1]}"
                )
                found.append(Box(path.stem[:2], cell["id"], kinds[-1].lower() != "to look", match[1]))
                before = match.end()
    return found


BOXES = boxes()
#: The optional notebooks that have been run on this lab.
RAN: set[str] = set()


def box(cell: str) -> Box:
    """Return a cell's first code block that changes something. test_disks.py runs the block for real machines."""
    return next(box for box in BOXES if box.cell == cell and box.instead)


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    lab = make_lab(NODES)
    lab.file()
    return lab


def run_script(lab: Lab, script: str) -> Done:
    """Run a script in the project directory and the virtual environment, with this lab's name substituted."""
    for words in ("clusters/lab", "backups/lab", "swarmbook-lab", "swarmbook.cluster=lab"):
        script = script.replace(words, words[: -len("lab")] + lab.name)
    env = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    return lab.call(["bash", "-e", "-o", "pipefail", "-c", script], env=env)


@pytest.mark.parametrize(
    "look",
    [
        pytest.param(box, id=box.cell)
        for box in BOXES
        # test_standby.py runs the blocks of notebook 28, which need a standby.
        if not box.instead and box.notebook > "09" and box.notebook != "28"
    ],
)
def test_each_inspection_command_prints_a_result(lab: Lab, look: Box) -> None:
    lab.need()
    for number in {"20": ["20"], "24": ["20", "24"]}.get(look.notebook, []):
        # A default run omits these notebooks. No command here undoes them, so each is run once.
        if number not in RAN:
            lab.book("run", "--only", number).expect(0)
            RAN.add(number)
    if look.notebook in ("26", "27") and not (lab.home / "backups").exists():
        lab.book("backup", "--verify").expect(0)
    done = run_script(lab, look.script)
    done.expect(0)
    assert done.out.strip(), f"the command printed nothing:{done}"


def test_the_break_it_exercise_is_detected_and_repaired(lab: Lab) -> None:
    lab.need()
    run_script(lab, box("08-break").script).expect(0)
    output = lab.book("verify").said
    assert "sw3: engine: expected running, actual stopped" in output and "swarmbook explain engine-stopped" in output, (
        output
    )
    rows = {row["node"]: row for row in lab.book("status", "--json").json}
    assert rows["sw3"]["engine"] != "active"
    # The status also has the member's role, if an earlier test has run notebook 20.
    assert all(rows[node]["galera"].startswith("Synced, Primary") for node in ("sw1", "sw2")), rows
    lab.book("run").expect(0)
    lab.book("verify").expect(0)
