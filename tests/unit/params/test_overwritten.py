"""The analysis of overwritten parameters agrees with the execution of papermill's parameterized notebook."""

import nbformat
import pytest
from papermill.parameterize import parameterize_notebook

from swarmbook.model.notebooks import UserNotebook
from swarmbook.params.overwritten import overwritten_parameters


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
    ],
)
def test_a_parameter_is_overwritten_if_its_value_is_never_seen(home, sources):
    notebook = write_notebook(home, [*sources, "seen.append(region)"])
    namespace = {"seen": []}
    for cell in parameterize_notebook(notebook, {"region": "south"}).cells:
        exec(cell.source, namespace)
    assert bool(overwritten_parameters(UserNotebook("job.ipynb"), ["region"])) == ("south" not in namespace["seen"])


def test_an_assignment_in_another_language_is_found(home):
    write_notebook(home, ["# the region", 'region <- "north"\nyear <- as.integer(year)'], language="R")
    assert overwritten_parameters(UserNotebook("job.ipynb"), ["region", "year"]) == {"region": 2}
