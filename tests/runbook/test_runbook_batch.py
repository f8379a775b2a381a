"""The `batch` command on small notebooks: a failure does not stop other clusters, and Ctrl-C stops all of them."""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import nbformat
import pytest
from click.testing import CliRunner
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from swarmbook.cli import main
from swarmbook.record.audit import audit
from swarmbook.record.reader import read_record
from swarmbook.record.resume import read_run_to_resume

WORK = """
import pathlib, time
if cluster == "bad":
    raise RuntimeError("this one is broken")
if cluster.startswith("slow"):
    pathlib.Path(cluster).touch()
    time.sleep(600)
"""


@pytest.fixture
def home(tmp_path: Path) -> Path:
    (tmp_path / "notebooks").mkdir()
    for name, work in (("05_verify_swarm", WORK), ("08_verify_galera", "1")):
        parameters = new_code_cell('cluster = "lab"', metadata={"tags": ["parameters"]})
        cells = [new_markdown_cell(f"# {name}"), parameters, new_markdown_cell("## Work"), new_code_cell(work)]
        nbformat.write(new_notebook(cells=cells), tmp_path / "notebooks" / f"{name}.ipynb")
    return tmp_path


def batch(home: Path, *names: str, jobs: int) -> subprocess.Popen[str]:
    for name in names:
        (home / f"{name}.yaml").write_text(f"cluster: {name}\n")
    return subprocess.Popen(
        [sys.executable, "-m", "swarmbook", "batch", *(f"{name}.yaml" for name in names), "--what", "verify", "--json", "--jobs", str(jobs)],
        cwd=home,
        env={**os.environ, "SWARMBOOK_HOME": str(home), "GIT_CONFIG_GLOBAL": "/dev/null"},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )  # fmt: skip


@pytest.mark.slow
def test_a_failed_cluster_does_not_stop_the_others(home: Path) -> None:
    out, err = (process := batch(home, "bad", "good", jobs=1)).communicate(timeout=600)
    assert process.returncode == 3, err  # the exit code of an unexpected error
    bad, good = json.loads(out)
    assert (bad["cluster"], bad["status"], good["cluster"], good["status"]) == ("bad", "failed", "good", "completed")
    assert "this one is broken" in bad["result"]["chapters"][0]["error"]["evalue"]
    for result in (bad["result"], good["result"]):  # each cluster gets its own run record
        assert audit(Path(result["folder"]), home).run == Path(result["folder"]).name
    assert "bad: started" in err and "good: completed" in err


@pytest.mark.slow
def test_ctrl_c_interrupts_all_clusters_and_seals_their_records(home: Path, until: Callable[..., Any]) -> None:
    process = batch(home, "slow-a", "slow-b", "late", jobs=2)
    until(lambda: (home / "slow-a").exists() and (home / "slow-b").exists())
    process.send_signal(signal.SIGINT)
    out, err = process.communicate(timeout=600)
    assert process.returncode == 130, err
    found = json.loads(out)
    assert [one["status"] for one in found] == ["interrupted", "interrupted", "not-run"]
    for one in found[:2]:
        assert one["result"]["status"] == "interrupted"
        assert audit(Path(one["result"]["folder"]), home).status == "interrupted"
    assert not (home / "runs" / "late").exists()


@pytest.mark.slow
def test_a_value_that_the_notebook_overwrites_is_not_recorded_as_used(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    cells = [new_code_cell('region = "north"'), new_code_cell('open("used", "w").write(f"{region} {year}")')]
    nbformat.write(new_notebook(cells=cells), "sales.ipynb")
    Path("inputs.csv").write_text("region,year\nsouth,2026\n")
    result = CliRunner().invoke(main, ["batch", "sales.ipynb", "inputs.csv"])
    assert (result.exit_code, Path("used").read_text()) == (0, "north 2026")
    assert "south" not in result.output and "'parameters'" in result.output
    (run,) = Path("runs/sales").glob("2*")
    record = read_record(run)
    assert (record.parameters["year"], record.unused_parameters) == (2026, {"region": "south"})
    assert "region" not in record.parameters and "south" not in (run / "ro-crate-metadata.json").read_text()
    assert [bool(step.warning) for step in record.steps] == [True, False]
    assert 'class="verdict warn"' in (run / "report.html").read_text()
    assert read_run_to_resume(run).parameters["region"] == "south"
