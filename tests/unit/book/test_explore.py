"""The notebooks' exploration cells, and the links from one notebook to the next."""

import json
import re
import subprocess
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.errors import HostUnreachable
from swarmbook.base.secrets import register
from swarmbook.book.book import Book
from swarmbook.model.phases import PHASES
from swarmbook.params import Params
from swarmbook.phases import explore
from swarmbook.record.notebooks import read_notebook, step_titles
from swarmbook.ssh.channel import Output
from tests.unit.doubles import Fleet

BUILD = [f"0{number}" for number in range(1, 9)]


@pytest.fixture
def shown(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    texts: list[str] = []
    monkeypatch.setattr(explore, "display", lambda data, raw: texts.append(data["text/plain"]))
    return texts


def book_with(run: Any, phase: str = "07", **params: Any) -> Book:
    book = Book(phase, Params(**params))
    book._fleet = Fleet({name: SimpleNamespace(name=name, run=run) for name in book.params.nodes})  # type: ignore[assignment,misc]
    return book


def cell(root: Path, id: str) -> str:
    return str(
        next(cell.source for cell in read_notebook(root / "notebooks" / PHASES[id[:2]].file).cells if cell.id == id)
    )


def test_the_links_to_the_next_notebook_form_a_single_sequence(root: Path) -> None:
    path = ["00"]
    while path[-1] != "09" and len(path) < len(PHASES):
        path.append(re.findall(r"\*\*Next:\*\*.*?\]\((\d\d)_", cell(root, f"{path[-1]}-end"))[0])
    assert path == ["00", *BUILD, "11", "09"]


@pytest.mark.parametrize("number", BUILD)
def test_exploration_cells_are_not_steps_and_survive_an_unreachable_node(
    root: Path, number: str, shown: list[str]
) -> None:
    def run(command: str, **_: Any) -> Output:
        subprocess.run(["sh", "-n", "-c", command], check=True)
        raise HostUnreachable("sw1 does not respond")

    notebook = read_notebook(root / "notebooks" / PHASES[number].file)
    assert sum(map(bool, step_titles(notebook))) == len(PHASES[number].steps)
    for each in notebook.cells:
        if "explore" in each.metadata.get("tags", ()):
            book = book_with(run, number)
            book.checks_only = book.leaves_out_changes = True
            exec(each.source, {"book": book, "explore": explore})
            expected = explore._HEADLESS_NOTICE if "-try" in each.id else "No result: "
            assert shown.pop().startswith(expected)
    assert not any("inspect" in cell.metadata.get("tags", ()) for cell in notebook.cells)


def test_the_daemon_json_cell_omits_settings_that_may_hold_secrets(
    root: Path, tmp_path: Path, shown: list[str]
) -> None:
    settings = {"dns": ["10.0.0.1"], "labels": ["dc=a"], "log-opts": {"max-size": "10m", "splunk-token": "hidden"}}
    file = tmp_path / "daemon.json"
    file.write_text(json.dumps({**settings, "proxies": {"http-proxy": "hidden"}, "tlsverify": True}, indent=2))

    def run(command: str, **_: Any) -> Output:
        command = command.replace("/etc/docker/daemon.json", str(file))
        return Output(0, subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True).stdout, "")

    exec(cell(root, "03-config"), {"book": book_with(run, "03"), "explore": explore})
    assert all(part in shown[0] for part in ("10.0.0.1", "dc=a", "10m", "tlsverify")) and "hidden" not in shown[0]


def test_a_command_runs_on_the_chosen_node_and_its_output_is_masked(shown: list[str]) -> None:
    register("correct-horse-battery")
    book = book_with(lambda command, **_: Output(3, f"{command} correct-horse-battery\x1b]0;x\x07", "warning"))
    book.interactive = True
    explore.shell(book, "uptime", "sw2")
    explore.shell(book, "uptime", "sw9")
    assert shown[0].startswith("# on sw2\nuptime ") and shown[0].endswith("warning\n# exit code 3")
    assert "horse" not in shown[0] and "\x1b" not in shown[0]
    assert "explain node-unknown" in shown[1]


@pytest.mark.parametrize("number", [number for number in PHASES if number not in BUILD])
def test_inspection_cells_are_valid_and_run_only_interactively(
    root: Path, number: str, shown: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    commands: list[str] = []

    def run(command: str, **_: Any) -> Output:
        subprocess.run(["sh", "-n", "-c", command], check=True)
        commands.append(command)
        raise HostUnreachable("sw1 does not respond")

    book = book_with(run, number)
    for name in book.params.nodes:
        monkeypatch.setattr(book.fleet[name], "ask", lambda probe, **_: run(probe.script), raising=False)
    cells = read_notebook(root / "notebooks" / PHASES[number].file).cells
    sources = [each.source for each in cells if "inspect" in each.metadata.get("tags", ())]
    monkeypatch.setattr(
        explore, "subprocess", SimpleNamespace(**vars(subprocess) | {"Popen": lambda argv, **_: run(argv[-1])})
    )
    for book.interactive in (False, True):
        for source in sources:
            commands.clear()
            exec(source, {"book": book, "explore": explore})
            assert bool(commands) == book.interactive, source


def test_a_terminal_command_is_adapted_to_the_cluster_and_its_output_is_masked(shown: list[str]) -> None:
    register("correct-horse-battery")
    book = book_with(None, "00", cluster="shop", nodes=["db1", "db2", "db3"])
    book.interactive, book.file = True, Path("my shop.yaml")
    explore.terminal(book, 'echo "$PARAMS,$CLUSTER,$NODE"; pwd; echo correct-horse-battery >&2; exit 3')
    names, folder, secret, status = shown[-1].splitlines()
    assert (names, Path(folder)) == ("my shop.yaml,shop,db1", book.cluster.root)
    assert "horse" not in secret and status.endswith("3")


def test_a_terminal_command_is_stopped_after_the_timeout(shown: list[str]) -> None:
    book = Book("00", Params().model_copy(update={"wait_timeout": 0}))
    book.interactive = True
    explore.terminal(book, "sleep 600 | cat")
    assert shown[-1].startswith("No result: ")
