"""The commands in the operating notebooks work as written. test_walkthrough.py covers notebooks 00 to 09."""

import json
import os
import re
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from swarmbook.model.phases import PHASES
from swarmbook.model.results import LEFT_OUT_PREFIX
from swarmbook.record.reader import read_record

from .conftest import Done, Lab
from .kernel import Result, opened

ROOT = Path(__file__).parents[2]
NODES = ["sw1", "sw2", "sw3"]

pytestmark = pytest.mark.long


@dataclass(frozen=True)
class ShellBlock:
    """A shell code block in a notebook that does a step's work by hand, or otherwise changes the cluster."""

    notebook: str
    cell: str
    script: str


def shell_blocks() -> list[ShellBlock]:
    found = []
    for path in sorted((ROOT / "notebooks").glob("*.ipynb")):
        for cell in json.loads(path.read_text())["cells"]:
            if cell["cell_type"] != "markdown":
                continue
            for script in re.findall(r"```sh\n(.*?)```", "".join(cell["source"]), re.DOTALL):
                found.append(ShellBlock(path.stem[:2], cell["id"], script))
    return found


SHELL_BLOCKS = shell_blocks()
#: The optional notebooks that have been run on this lab.
RAN: set[str] = set()


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    lab = make_lab(NODES)
    lab.file()
    return lab


def run_script(lab: Lab, script: str) -> Done:
    """Run a script in the project directory and the virtual environment, with this lab's name and file substituted."""
    for words in ("clusters/lab", "backups/lab", "swarmbook-lab", "swarmbook.cluster=lab"):
        script = script.replace(words, words[: -len("lab")] + lab.name)
    script = script.replace(" PARAMS", f" {lab.file()}")
    env = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    return lab.call(["bash", "-e", "-o", "pipefail", "-c", script], env=env)


def run_inspection_cells(lab: Lab, phase: str) -> list[Result]:
    """Open a notebook and run its inspection cells, but none of its steps."""
    results = []
    with opened(lab, PHASES[phase].file) as notebook:
        for cell in notebook.cells:
            tags = set(cell["metadata"].get("tags", ()))
            if tags & {"parameters", "bootstrap"}:
                result = notebook.run(cell["id"]).passed()
                results += [result] if "inspect" in tags else []
    return results


# test_standby.py runs the cell of notebook 28, which needs a standby.
@pytest.mark.parametrize("phase", ["20", "21", "22", "23", "24", "25", "26", "27", "29", "30", "91"])
def test_each_inspection_cell_prints_a_result(lab: Lab, phase: str) -> None:
    lab.ensure_built()
    for number in {"20": ["20"], "24": ["20", "24"]}.get(phase, []):
        # A default run omits these notebooks. Run each only once, because nothing in this file undoes its work.
        if number not in RAN:
            lab.book("run", "--only", number).expect(0)
            RAN.add(number)
    if phase in ("26", "27") and not (lab.home / "backups").exists():
        lab.book("backup", "--verify").expect(0)
    results = run_inspection_cells(lab, phase)
    assert results
    for result in results:
        assert "No result:" not in result.text and "# exit code" not in result.text, result.text
        assert re.search(r"^[^#\n]", result.text, re.MULTILINE), f"the cell printed nothing:\n{result.text}"


def test_losing_a_node_is_recorded_and_leaves_the_cluster_whole(lab: Lab) -> None:
    lab.ensure_built()
    with opened(lab, PHASES["08"].file) as notebook:
        for cell in ("08-parameters", "08-open", "08-stop"):
            notebook.run(cell).passed()
        notebook.run("08-try-break").passed(" 2\n", " Primary")
        notebook.run("08-stop").failed("out-of-order")
        notebook.run("08-start").passed()
        assert notebook.run("08-start").passed().steps[-1]["changes"] == []
    made = [
        (change.host, change.action) for step in read_record(lab.last_interactive_run).steps for change in step.made
    ]
    assert made == [("sw3", "fault"), ("sw3", "end-fault")]
    result = lab.book("verify", "--json").expect(0).json
    assert not any(step.get("warning", "").startswith(LEFT_OUT_PREFIX) for step in result["chapters"][-1]["steps"])
    assert not any("systemctl stop" in command.text for command in read_record(Path(result["folder"])).commands)


def test_the_break_it_exercise_is_detected_and_repaired(lab: Lab) -> None:
    lab.ensure_built()
    with opened(lab, PHASES["08"].file) as notebook:
        for cell in ("08-parameters", "08-open", "08-stop"):
            notebook.run(cell).passed()
    output = lab.book("verify").output
    assert "sw3: engine: expected running, actual stopped" in output and "swarmbook explain engine-stopped" in output, (
        output
    )
    rows = {row["node"]: row for row in lab.book("status", "--json").json}
    assert rows["sw3"]["engine"] != "active"
    # The status also has the member's role, if an earlier test has run notebook 20.
    assert all(rows[node]["galera"].startswith("Synced, Primary") for node in ("sw1", "sw2")), rows
    lab.book("run").expect(0)
    lab.book("verify").expect(0)
