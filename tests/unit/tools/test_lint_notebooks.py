"""The notebook linter, tested with a valid notebook and with one mistake at a time."""

import importlib.util
import json
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import nbformat
import pytest

from swarmbook.model.phases import PHASES
from swarmbook.params import phase_params

HEADER = (
    "# Overlay\n\n**What it does**: x. **What it can break**: x. **How to undo it**: x. **How long it takes**: x.\n"
)
Edit = Callable[[dict[str, Any]], object]


@pytest.fixture(scope="module")
def linter(root: Path) -> Any:
    spec = importlib.util.spec_from_file_location("lint_notebooks", root / "tools" / "lint_notebooks.py")
    assert spec and spec.loader
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    return module


def valid_notebook(linter: Any, phase: str = "06") -> dict[str, Any]:
    new = nbformat.v4
    steps = []
    for step in PHASES[phase].steps:
        steps.append(
            new.new_markdown_cell(
                "## Make it\n\nBy hand:\n\n```sh\n# no heading\n## none either\ndocker network create x\n```\n"
            )
        )
        steps.append(new.new_code_cell(f"{step.function}(book)"))
    cells = [
        new.new_markdown_cell(HEADER),
        new.new_code_cell(
            "\n".join([linter.PARAMETERS_LABEL, *map(linter.parameter_line, phase_params(phase))]),
            metadata={"tags": ["parameters"], "jupyter": {"source_hidden": True}},
        ),
        new.new_code_cell(
            "from swarmbook.notebook import open_book\n\nbook = open_book('06', globals())\n\nx = 1",
            metadata={"tags": ["bootstrap"]},
        ),
        *steps,
        new.new_markdown_cell(
            "## Conclusion\n\nDone.\n\nNext: [07](07_bootstrap_galera.ipynb#top), [docs](https://example.org/x)\n"
        ),
    ]
    return json.loads(nbformat.writes(new.new_notebook(cells=cells)))  # type: ignore[no-any-return]


def write(tmp_path: Path, data: dict[str, Any], name: str = "06_create_overlay.ipynb") -> Path:
    (tmp_path / "07_bootstrap_galera.ipynb").touch()
    path = tmp_path / name
    path.write_text(json.dumps(data))
    return path


@pytest.mark.parametrize("phase", PHASES)
def test_a_valid_notebook_passes(linter: Any, tmp_path: Path, phase: str) -> None:
    assert linter.lint(write(tmp_path, valid_notebook(linter, phase), PHASES[phase].file)) == []


def source(index: int, text: str) -> Edit:
    return lambda nb: nb["cells"][index].__setitem__("source", text)


def replace(index: int, old: str, new: str) -> Edit:
    def edit(nb: dict[str, Any]) -> None:
        text = "".join(nb["cells"][index]["source"])
        assert old in text
        nb["cells"][index]["source"] = text.replace(old, new)

    return edit


MISTAKES: dict[str, tuple[Edit, str]] = {
    "old format": (lambda nb: nb.update(nbformat_minor=4), "nbformat 4.4, expected 4.5"),
    "no id": (lambda nb: nb["cells"][1].pop("id"), "cell 2: missing or invalid cell id"),
    "a duplicate id": (lambda nb: nb["cells"][2].update(id=nb["cells"][1]["id"]), "cell 3: duplicate id"),
    "outputs": (lambda nb: nb["cells"][4].update(outputs=[{"output_type": "stream", "name": "stdout", "text": "x"}]), "cell 5: contains outputs"),
    "an execution count": (lambda nb: nb["cells"][4].update(execution_count=3), "cell 5: contains outputs or an execution count"),
    "a run's metadata": (lambda nb: nb["metadata"].update(papermill={}), "papermill metadata"),
    "a cell's execution metadata": (lambda nb: nb["cells"][4]["metadata"].update(papermill={}), "cell 5: contains execution metadata"),
    "no title": (replace(0, "# Overlay", "Overlay"), "cell 1: 0 H1"),
    "two titles": (replace(0, "# Overlay", "# A\n# B"), "cell 1: 2 H1"),
    "no undo": (replace(0, "How to undo it", "Undo"), "is missing “How to undo it”"),
    "code first": (lambda nb: nb["cells"].pop(0), "cell 1: the first cell must be markdown"),
    "no parameters": (lambda nb: nb["cells"][1]["metadata"].update(tags=[]), "0 cells tagged `parameters`"),
    "parameters not collapsed": (lambda nb: nb["cells"][1]["metadata"].pop("jupyter"), "cell 2: the parameters cell must be collapsed"),
    "parameters twice": (lambda nb: nb["cells"][4]["metadata"].update(tags=["parameters"]), "cell 5: 2 cells tagged `parameters`"),
    "no label": (replace(1, "# Parameters", "# Values"), "cell 2: the parameters cell must start with"),
    "a parameter missing": (replace(1, "\ncluster: str", "\n# cluster: str"), "cell 2: missing: cluster: str = \"lab\"  # name of the cluster"),
    "an unknown parameter": (replace(1, "overlay_mtu: int = 0", "x: int = 1  # y\noverlay_mtu: int = 0"), "cell 2: x is not a parameter of phase 06"),
    "a wrong default": (replace(1, "overlay_mtu: int = 0", "overlay_mtu: int = 1400"), "expected: overlay_mtu: int = 0  # MTU of the overlay"),
    "a wrong type": (replace(1, "overlay_mtu: int", "overlay_mtu: str"), "expected: overlay_mtu: int = 0"),
    "a wrong help text": (replace(1, "# MTU", "# the MTU"), "expected: overlay_mtu: int = 0  # MTU"),
    "no type": (replace(1, "overlay_mtu: int =", "overlay_mtu ="), "expected `name: type = default  # help`"),
    "not Python": (source(1, "cluster ="), "cell 2: the parameters cell is not valid Python"),
    "logic": (replace(1, "overlay_mtu: int = 0", "overlay_mtu: int = 0 if cluster else 1"), "differs from the schema"),
    "a wrong order": (
        lambda nb: source(1, "\n".join(reversed("".join(nb["cells"][1]["source"]).split("\n"))))(nb), "cell 2: not in the schema's order: cluster, nodes"),
    "no bootstrap": (lambda nb: nb["cells"].pop(2), "cell 4: the code cell after the parameters must open the book"),
    "a def": (source(4, "def x():\n    pass"), "cell 5: functions and classes belong in the library"),
    "a shell": (source(4, "!docker ps"), "cell 5: runs a shell command or a magic: !docker ps"),
    "a magic": (source(4, "x\n  %time y"), "cell 5: runs a shell command or a magic: %time y"),
    "a long step": (source(4, "a\nb\nc\nd"), "cell 5: 4 lines, expected at most 3"),
    "an empty step": (source(4, ""), "cell 5: is empty"),
    "a step without a heading": (source(3, "Make it"), "cell 5: a step needs a markdown cell with exactly one H2"),
    "a step with two headings": (replace(3, "## Make it", "## A\n## B"), "cell 5: a step needs a markdown cell with exactly one H2"),
    "two steps under one heading": (lambda nb: nb["cells"].insert(5, {**nb["cells"][4], "id": "other"}), "cell 6: a step needs"),
    "no conclusion": (replace(-1, "## Conclusion", "## End"), "cell 10: the last cell must be markdown with “## Conclusion”"),
    "no next": (replace(-1, "Next:", "After:"), "cell 10: the conclusion has no link"),
    "a dead link": (replace(-1, "07_bootstrap_galera", "09_gone"), "cell 10: broken link: 09_gone.ipynb#top"),
    "a misspelled name": (replace(-1, "## Conclusion", "## Conclusion\n\nMariadb runs."), "cell 10: Mariadb should be spelled MariaDB"),
    "an import that shadows a parameter": (source(2, "from swarmbook.phases import overlay, nodes"), "cell 3: imports nodes, which shadows a parameter of this notebook"),
    "a wrong step": (source(4, "overlay.check_overlay(book)"), "its steps are overlay.check_overlay(book), overlay.anchor_overlay(book), overlay.check_overlay(book); swarmbook.model.phases has overlay.create_overlay(book), overlay.anchor_overlay(book), overlay.check_overlay(book)"),
    "an explore cell as a step": (lambda nb: nb["cells"][8]["metadata"].update(tags=["explore"]), "cell 9: an `explore` cell needs the tag `bootstrap`"),
    "an explore cell among the steps": (lambda nb: nb["cells"][4]["metadata"].update(tags=["bootstrap", "explore"]), "cell 5: `explore` cells belong after the last step"),
    "an explore cell that can fail a run": (lambda nb: nb["cells"][8]["metadata"].update(tags=["bootstrap", "explore"]), "cell 9: an `explore` cell must end with a call"),
    "no cells": (lambda nb: nb.update(cells=[]), "empty"),
}  # fmt: skip


@pytest.mark.parametrize(("edit", "words"), MISTAKES.values(), ids=MISTAKES)
def test_each_notebook_mistake_is_reported(linter: Any, tmp_path: Path, edit: Edit, words: str) -> None:
    data = valid_notebook(linter)
    edit(data)
    reported = "\n".join(map(str, linter.lint(write(tmp_path, data))))
    assert words in reported
    assert "06_create_overlay.ipynb" in reported


def test_a_file_that_is_not_a_known_notebook_is_reported(linter: Any, tmp_path: Path) -> None:
    for text, cause in (
        ("", "JSONDecodeError"),
        ("[]", "TypeError"),
        ("{}", "KeyError"),
        ('{"cells": [1]}', "TypeError"),
        ('{"cells": [{"cell_type": "code"}]}', "KeyError"),
    ):
        path = tmp_path / "06_create_overlay.ipynb"
        path.write_text(text)
        (finding,) = linter.lint(path)
        assert (finding.path, finding.cell) == (path, None) and cause in str(finding)
    (finding,) = linter.lint(write(tmp_path, valid_notebook(linter), "06_overlay.ipynb"))
    assert "phase" in str(finding)


def test_the_exit_code_is_1_if_there_are_findings(
    linter: Any, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    data = valid_notebook(linter)
    assert linter.main([str(write(tmp_path, data))]) == 0
    assert capsys.readouterr().out == ""
    data["cells"][4]["source"] = "!ls"
    assert linter.main([str(write(tmp_path, data))]) == 1
    assert "06_create_overlay.ipynb: cell 5: " in (output := capsys.readouterr().out) and "!ls" in output


def test_the_parameters_option_rewrites_the_parameter_cell_from_the_schema(
    linter: Any, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    data = valid_notebook(linter)
    right = data["cells"][1]["source"]
    data["cells"][1]["source"] = 'cluster: str = "mine"  # an old comment'
    path = write(tmp_path, data)
    assert linter.main([str(path)]) == 1
    assert linter.main(["--parameters", str(path)]) == 0
    data["cells"][1]["source"] = right
    assert json.loads(path.read_text()) == data, "nothing else may change"


def test_misspelled_product_names_are_found(linter: Any) -> None:
    assert linter.misspelt_product_names("mariadb and DOCKER on debian, by PaperMill") == [
        "mariadb",
        "DOCKER",
        "debian",
        "PaperMill",
    ]
    for fine in (
        "Btrfs and Papermill begin a sentence",
        "`mariadb` and docker-proxy, docker.io, debian:trixie",
        "[x](https://mariadb.com/kb/en/)",
        "swarmbook/phases/consul/step.py",
    ):
        assert linter.misspelt_product_names(fine) == [], fine
