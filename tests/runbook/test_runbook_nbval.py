"""Under nbval, a notebook uses the parameter file that SWARMBOOK_PARAMS names."""

import json
import os
import subprocess
import sys
from pathlib import Path

import nbformat
import pytest

from swarmbook.model.phases import PHASES

NOTEBOOK = Path("notebooks", PHASES["08"].file)
ROOT = Path(__file__).parents[2]
REPORT = """import json, pathlib
pathlib.Path(book.cluster.root, "seen.json").write_text(json.dumps([book.params.cluster, book.interactive]))"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "cluster"),
    [
        (["pytest", "--nbval-lax", str(NOTEBOOK)], "shop"),
        (["papermill", str(NOTEBOOK), "out.ipynb"], "lab"),
    ],
)
def test_the_environment_selects_the_cluster_for_nbval_but_not_for_papermill(
    tmp_path: Path, command: list[str], cluster: str
) -> None:
    (tmp_path / "notebooks").mkdir()
    (tmp_path / "params").mkdir()
    (tmp_path / "params" / "mine.yaml").write_text("cluster: shop\n")
    notebook = nbformat.read(ROOT / NOTEBOOK, 4)
    opening = [cell for cell in notebook.cells if cell.id in ("08-parameters", "08-open")]
    notebook.cells = [*opening, nbformat.v4.new_code_cell(REPORT)]
    nbformat.write(notebook, tmp_path / NOTEBOOK)
    variables = {"SWARMBOOK_HOME": str(tmp_path), "SWARMBOOK_PARAMS": "params/mine.yaml", "SWARMBOOK_BOARD": "off"}
    subprocess.run([sys.executable, "-m", *command], cwd=tmp_path, env=os.environ | variables, check=True)
    assert json.loads((tmp_path / "seen.json").read_text()) == [cluster, False]
