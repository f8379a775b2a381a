"""Run the example DAG with Airflow from PyPI, against an existing cluster."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from .conftest import ROOT, Lab, program

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(["a1"], swarm_managers=1)


def test_airflow_runs_the_dag(lab: Lab, tmp_path: Path) -> None:
    lab.ensure_built()
    shutil.copy(lab.home / lab.file(), lab.home / "params" / "shop.yaml")
    bin_ = tmp_path / "venv" / "bin"
    subprocess.run([sys.executable, "-m", "venv", tmp_path / "venv"], check=True)
    subprocess.run(
        [bin_ / "pip", "install", "-q", "apache-airflow==3.*", "apache-airflow-providers-standard"], check=True
    )
    (tmp_path / "dags").mkdir()
    shutil.copy(ROOT / "docs" / "ci" / "airflow_dag.py", tmp_path / "dags")
    (swarmbook := tmp_path / "bin" / "swarmbook").parent.mkdir()
    swarmbook.write_text(f'#!/bin/sh\nexec {" ".join(program("swarmbook"))} "$@"\n')
    swarmbook.chmod(0o755)
    env = {
        **lab.env,
        "PATH": f"{swarmbook.parent}:{os.environ['PATH']}",
        "AIRFLOW_HOME": str(tmp_path),
        "AIRFLOW__CORE__LOAD_EXAMPLES": "False",
    }

    def airflow(*words: str) -> str:
        done = subprocess.run([bin_ / "airflow", *words], env=env, capture_output=True, text=True, timeout=600)
        assert done.returncode == 0, done.stdout[-4000:] + done.stderr[-4000:]
        return done.stdout + done.stderr

    airflow("db", "migrate")
    output = airflow("dags", "test", "swarmbook")
    assert output.count("new_state=success") == 3, output[-4000:]
    assert (lab.home / "backups" / lab.name / "config").exists()
