"""The analysis of overwritten parameters agrees with the execution of papermill's parameterized notebook."""

import nbformat
import pytest
from click.testing import CliRunner
from papermill.parameterize import parameterize_notebook

from swarmbook.cli import main
from swarmbook.model.notebooks import UserNotebook
from swarmbook.params.overwritten import overwritten_parameters
from swarmbook.record.reader import read_record


def write_notebook(home, sources, language="python"):
    """Write a notebook. A cell that starts with @ has the tag parameters."""
    cells = []
    for source in sources:
        tags = ["parameters"] if source.startswith("@") else []
        cells.append(nbformat.v4.new_code_cell(source.removeprefix("@"), metadata={"tags": tags}))
    metadata = {"kernelspec": {"name": "python3", "display_name": "", "language": language}, "papermill": {}}
    notebook = nbformat.v4.new_notebook(cells=cells, metadata=metadata)
    nbformat.write(notebook, home / "job.ipynb")
    return notebook


@pytest.mark.parametrize(
    "sources",
    [
        ["region = 'north'"],
        ["@region = 'north'"],
        ["region = 'north'", "@other = 1"],
        ["@other = 1", "@region: str = 'north'"],
        ["@region = 'north'", "title = 'by region'", "region, other = 'west', 1"],
        ["def load(region): return region", "region = 'north'"],
        ["def load(): seen.append(region)", "load()", "region = 'north'"],
        ["region = globals().get('region', 'north')"],
        ["try: region\nexcept NameError: region = 'north'"],
        ["region = region.strip()"],
        ["region += ''", "region: str"],
        ["if False: region = 'north'"],
        ["try: from no_settings import region\nexcept ImportError: region = 'north'"],
        ["try: from no_settings import region\nexcept ImportError: pass"],
        ["try: region = 'north'\nexcept ValueError: raise"],
        ["from os import sep as region"],
        ["if seen: region = 'north'\nelse: region = 'west'"],
        ["if 'region' not in dir(): region = 'north'"],
        ["with memoryview(b''):\n    region = 'north'\n    seen.append(region)"],
    ],
)
def test_a_parameter_is_overwritten_if_its_value_is_never_seen(home, sources):
    notebook = write_notebook(home, [*sources, "seen.append(region)"])
    namespace = {"seen": []}
    for cell in parameterize_notebook(notebook, {"region": "south"}).cells:
        exec(cell.source, namespace)
    assert bool(overwritten_parameters(UserNotebook("job.ipynb"), ["region"])) == ("south" not in namespace["seen"])


@pytest.mark.parametrize(
    ("source", "is_overwritten"),
    [
        ("%%time\nregion = 'north'", True),
        ("%%capture output\n!ls\nregion = 'north'", True),
        ("%time region = 'north'", True),
        ("%%time\nprint(region)\nregion = 'north'", False),
        ("%%timeit\nregion = 'north'", False),
        ("%%bash\nregion=north", False),
    ],
)
def test_an_assignment_inside_a_magic_is_found(home, source, is_overwritten):
    write_notebook(home, [source, "print(region)"])
    assert bool(overwritten_parameters(UserNotebook("job.ipynb"), ["region"])) == is_overwritten


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first_cell", "name", "unused"), [("@region = 'north'", "colour", {"colour": "south"}), ("size = 1", "region", {})]
)
def test_the_record_warns_about_an_unused_name_and_a_missing_tag(home, monkeypatch, first_cell, name, unused):
    monkeypatch.chdir(home)
    write_notebook(home, [first_cell, "print(region)"])
    assert CliRunner().invoke(main, ["run", "job.ipynb", "-y", f"{name}: south"]).exit_code == 0
    (folder,) = home.glob("runs/job/2*")
    record = read_record(folder)
    assert record.unused_parameters == unused and (name in record.parameters) != bool(unused)
    assert sum(bool(step.warning) for step in record.steps) == 1
    assert 'class="verdict warn"' in (folder / "report.html").read_text()


def test_an_assignment_in_another_language_is_found(home):
    write_notebook(home, ["# the region", 'region <- "north"\nyear <- as.integer(year)'], language="R")
    assert overwritten_parameters(UserNotebook("job.ipynb"), ["region", "year"]) == {"region": 2}
