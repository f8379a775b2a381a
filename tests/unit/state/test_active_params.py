"""Interactive notebooks use one parameter file, and changes in their own cell take precedence."""

import json
from pathlib import Path
from typing import Any

import pytest

from swarmbook import notebook
from swarmbook.base.codes import Code
from swarmbook.params import Params, phase_params
from swarmbook.state.active_params import PARAMS_VARIABLE, active_params, set_active_params
from swarmbook.testing.errors import raises


@pytest.fixture
def root(home: Path) -> Path:
    (home / "notebooks").mkdir()
    (home / "params").mkdir()
    (home / "params" / "lab.yaml").write_text("cluster: lab\nmariadb_port: 3306\n")
    (home / "params" / "two.yaml").write_text("cluster: two\nnodes: [db1, db2]\nswarm_managers: 1\n")
    return home


@pytest.fixture
def cell(root: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """Return the variables of notebook 08's parameters cell, as in a kernel that a notebook server has started."""
    monkeypatch.chdir(root / "notebooks")
    monkeypatch.setenv("JPY_SESSION_NAME", "notebooks/08_verify_galera.ipynb")
    monkeypatch.setattr("swarmbook.diagnosis.board.show_board", lambda *_: None)
    shipped = Params()
    return {name: getattr(shipped, name) for name in phase_params("08")}


def test_the_cluster_name_overrides_the_environment_and_the_last_saved_parameter_file(
    root: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab, two = (root / "params" / f"{name}.yaml" for name in ("lab", "two"))
    assert active_params(root, "lab", "lab") == lab
    set_active_params(root, two)
    assert active_params(root, "lab", "lab") == two, "the file that was saved last"
    monkeypatch.setenv(PARAMS_VARIABLE, "params/lab.yaml")
    assert active_params(root, "lab", "lab") == lab
    assert active_params(root, "two", "lab") == two, "another cluster in the cell selects its own file"
    assert active_params(root, "new", "lab") is None
    monkeypatch.delenv(PARAMS_VARIABLE)
    two.unlink()
    assert active_params(root, "lab", "lab") == lab, "the saved file was deleted"


def test_an_interactive_notebook_uses_the_active_parameter_file(
    root: Path, cell: dict[str, Any], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    shown: list[str] = []
    monkeypatch.setattr(notebook, "display", lambda what, **_: shown.append(what["text/plain"]))
    assert notebook.open_book("08", cell).params.mariadb_port == 3306
    assert "params/lab.yaml" in shown.pop()
    text = "## Look\n\n```sh\nswarmbook ssh sw1 'docker ps --filter name=galera_sw1'\n```\n\n```sh\nls\n```\n\n```sh\ncat clusters/lab/nodes\n```"
    (root / "notebooks" / "08_verify_galera.ipynb").write_text(
        json.dumps({"cells": [{"cell_type": "markdown", "source": [text]}]})
    )
    set_active_params(root, root / "params" / "two.yaml")
    book = notebook.open_book("08", {**cell, "wait_timeout": 77})
    assert (book.params.cluster, book.params.nodes, book.params.wait_timeout) == ("two", ["db1", "db2"], 77)
    heading, placeholder, _, *commands = shown.pop().splitlines()
    assert "params/two.yaml" in heading and "wait_timeout = 77" in heading
    assert "PARAMS" in placeholder and "params/two.yaml" in placeholder
    assert commands == [
        "swarmbook ssh db1 'docker ps --filter name=galera_db1'",
        "cat clusters/two/nodes",
    ]
    monkeypatch.setenv(PARAMS_VARIABLE, "params/none.yaml")
    with raises(Code.PARAMETERS_NOT_READ, "none.yaml"):
        notebook.open_book("08", cell)


def test_a_confirmation_is_refused_if_the_cell_and_the_parameter_file_name_different_clusters(
    root: Path, cell: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise a DESTROY that was typed for the lab would destroy whichever cluster is active."""
    monkeypatch.setattr(notebook, "display", lambda *_, **__: None)
    set_active_params(root, root / "params" / "two.yaml")
    shipped = Params()
    word = {name: getattr(shipped, name) for name in phase_params("90")} | {"confirm": "DESTROY"}
    with raises(Code.USAGE, "DESTROY", "params/two.yaml", 'cluster = "two"'):
        notebook.open_book("90", word)
    assert notebook.open_book("90", {**word, "cluster": "two"}).params.confirm == "DESTROY"
    assert notebook.open_book("90", {**word, "confirm": ""}).params.cluster == "two", (
        "without a confirmation, the step prompts"
    )


def test_a_headless_run_ignores_the_active_parameter_file(
    root: Path, cell: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("JPY_SESSION_NAME")
    assert notebook.open_book("08", cell).params.mariadb_port == 0
