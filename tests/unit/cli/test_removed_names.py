"""`init --upgrade` names each notebook that uses a removed name, with its replacement."""

import json
import pkgutil
from collections.abc import Callable
from pathlib import Path

import nbformat
import pytest
from click.testing import CliRunner

from swarmbook.cli import main
from swarmbook.cli.removed_names import REPLACEMENTS, find_removed_names


def write_notebook(path: Path, *sources: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(source) for source in sources]), path)


@pytest.mark.parametrize("replacement", sorted(set(REPLACEMENTS.values())))
def test_every_replacement_exists(replacement: str) -> None:
    assert pkgutil.resolve_name(f"swarmbook.{replacement}")


@pytest.mark.parametrize(
    "sources",
    [
        ("import os", "from swarmbook.phases.engine import configure"),
        ("from swarmbook.phases import engine", "engine.configure(book)"),
        ("from swarmbook.phases import engine as docker", "%%time\ndocker.configure.plan(1, 2)"),
        ("import swarmbook.phases.engine", "swarmbook.phases.engine.configure(book)", "invalid ("),
        ("!ls\nimport swarmbook.phases.engine as engine", "engine.configure(book)", "engine.configure(book)"),
    ],
)
def test_a_removed_name_is_found_under_every_form_of_import(tmp_path: Path, sources: tuple[str, ...]) -> None:
    write_notebook(tmp_path / "jobs" / "mine.ipynb", *sources)
    assert [str(use) for use in find_removed_names(tmp_path)] == [
        "jobs/mine.ipynb, cell 2: swarmbook.phases.engine.configure was removed; use swarmbook.swarm.configure_engines"
    ]


def test_other_packages_records_backups_and_damaged_notebooks_are_not_reported(tmp_path: Path) -> None:
    write_notebook(tmp_path / "mine.ipynb", "from mine.phases import engine, use", "engine.configure()  # phases.use")
    for folder in ("runs/lab/1", ".swarmbook-backup/0.1.0", "notebooks/.ipynb_checkpoints"):
        write_notebook(tmp_path / folder / "old.ipynb", "from swarmbook.phases import use")
    (tmp_path / "damaged.ipynb").write_text("{")
    assert find_removed_names(tmp_path) == []


@pytest.mark.slow
def test_an_upgrade_names_the_removed_names_of_edited_notebooks_only(old_project: Callable[[str], Path]) -> None:
    project = old_project("2463755")
    edited = project / "notebooks" / "03_build_swarm.ipynb"
    notebook = nbformat.read(edited, 4)
    notebook.cells.append(nbformat.v4.new_code_cell("print(42)"))
    nbformat.write(notebook, edited)
    command = ["init", str(project), "--upgrade"]

    done = CliRunner().invoke(main, command)
    assert done.exit_code == 0
    assert "swarmbook.phases.walls.build was removed; use swarmbook.swarm.configure_firewall" in done.output

    uses = json.loads(CliRunner().invoke(main, [*command, "--json"]).output)["removed_names"]
    assert {use["path"] for use in uses} == {"notebooks/03_build_swarm.ipynb"}
    assert {"swarmbook.phases.walls", "swarmbook.phases.engine.configure"} <= {use["name"] for use in uses}
