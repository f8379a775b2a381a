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
    """One box of commands in a notebook; ``instead`` of a step, or only to look."""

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
                    f"{path.name}, {cell['id']}: nothing says whether this box is to look, or instead of the step:\n{match[1]}"
                )
                found.append(Box(path.stem[:2], cell["id"], kinds[-1].lower() != "to look", match[1]))
                before = match.end()
    return found


BOXES = boxes()
#: Notebooks that this lab has been given besides those of a run.
RAN: set[str] = set()


def box(cell: str) -> Box:
    """The first box of a cell that changes something; the one for other machines than the lab's is typed in test_disks.py."""
    return next(box for box in BOXES if box.cell == cell and box.instead)


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    lab = make_lab(NODES)
    lab.file()
    return lab


def typed(lab: Lab, script: str) -> Done:
    """Typed in the book's folder, with the environment active; only the lab's name is another one."""
    for words in ("clusters/lab", "backups/lab", "swarmbook-lab", "swarmbook.cluster=lab"):
        script = script.replace(words, words[: -len("lab")] + lab.name)
    env = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    return lab.call(["bash", "-e", "-o", "pipefail", "-c", script], env=env)


@pytest.mark.parametrize(
    "look",
    [
        pytest.param(box, id=box.cell)
        for box in BOXES
        # What shows a replica is typed in test_standby.py, where there is one.
        if not box.instead and box.notebook > "09" and box.notebook != "28"
    ],
)
def test_what_looks_works(lab: Lab, look: Box) -> None:
    lab.need()
    for number in {"20": ["20"], "24": ["20", "24"]}.get(look.notebook, []):
        # No run ends with these, unless the parameters say so; nothing that is typed here takes them away.
        if number not in RAN:
            lab.book("run", "--only", number).expect(0)
            RAN.add(number)
    if look.notebook in ("26", "27") and not (lab.home / "backups").exists():
        lab.book("backup", "--verify").expect(0)
    done = typed(lab, look.script)
    done.expect(0)
    assert done.out.strip(), f"it shows nothing:{done}"


def test_break_it_and_see(lab: Lab) -> None:
    lab.need()
    typed(lab, box("08-break").script).expect(0)
    said = lab.book("verify").said
    assert "sw3: engine: expected running, actual stopped" in said and "swarmbook explain engine-stopped" in said, said
    rows = {row["node"]: row for row in lab.book("status", "--json").json}
    assert rows["sw3"]["engine"] != "active"
    # After it, a member's part at the endpoint: there is one if the boxes of 20 were run before this.
    assert all(rows[node]["galera"].startswith("Synced, Primary") for node in ("sw1", "sw2")), rows
    lab.book("run").expect(0)
    lab.book("verify").expect(0)
