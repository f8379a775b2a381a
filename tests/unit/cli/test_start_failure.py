"""A job that cannot start notifies ``on_failure``."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from swarmbook.cli import main
from swarmbook.state.cluster import Cluster

EMPTY_NOTEBOOK = '{"cells": [], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}'


@pytest.fixture(autouse=True)
def project(home, monkeypatch):
    monkeypatch.chdir(home)
    monkeypatch.setattr("swarmbook.cli.prestart_server", lambda preload: None)
    Path("hook").write_text("#!/bin/sh\ntr -d '\\n' >> calls; echo >> calls\n")
    Path("hook").chmod(0o700)
    Path("calls").touch()
    Path("shop.yaml").write_text("cluster: shop\non_failure: ./hook\nwait_timeout: x\n")


def calls():
    return [json.loads(line) for line in Path("calls").read_text().splitlines() if line]


@pytest.mark.parametrize(
    ("command", "count"), [("run", 2), ("backup", 2), ("verify", 2), ("archive", 1), ("verify --on-change", 1)]
)
def test_an_invalid_parameter_is_reported(command, count):
    for _ in range(2):
        assert CliRunner().invoke(main, f"{command} shop.yaml").exit_code == 2
    assert [(call["cluster"], call["status"], call["exit_code"]) for call in calls()] == [("shop", "failed", 2)] * count


def test_a_lock_is_reported():
    Path("job.ipynb").write_text(EMPTY_NOTEBOOK)
    with Cluster("shop").lock("another command"):
        result = CliRunner().invoke(main, "run job.ipynb -p cluster=shop -p on_failure=./hook")
    assert "LockHeld" in result.output and [call["exit_code"] for call in calls()] == [result.exit_code]


def test_a_batch_that_cannot_start_reports_each_cluster():
    Path("blog.yaml").write_text("cluster: blog\non_failure: ./hook\n")
    assert CliRunner().invoke(main, "batch shop.yaml blog.yaml --what plan").exit_code == 2
    assert CliRunner().invoke(main, "batch shop.yaml blog.yaml").exit_code == 2
    assert [(call["cluster"], call["command"]) for call in calls()] == [("shop", "batch"), ("blog", "batch")]


def test_a_notebooks_batch_is_reported_to_a_hook_with_any_name():
    Path("job.ipynb").write_text(EMPTY_NOTEBOOK)
    Path("hook").rename("Bob's hook (1)")
    result = CliRunner().invoke(main, ["batch", "job.ipynb", "missing.csv", "-p", "on_failure=Bob's hook (1)"])
    assert [call["exit_code"] for call in calls()] == [result.exit_code] == [2]


@pytest.mark.slow
@pytest.mark.needs("ssh-keygen")
def test_only_a_trusted_plan_or_run_supplies_the_hook():
    def swarmbook(line):
        return subprocess.run([sys.executable, "-m", "swarmbook", *line.split()], capture_output=True, check=False)

    Path("job.ipynb").write_text(EMPTY_NOTEBOOK)
    assert swarmbook("run job.ipynb -p cluster=shop -p on_failure=./hook").returncode == 0
    assert swarmbook("plan job.ipynb -p cluster=shop -p on_failure=./hook --out plan.json").returncode == 0
    (run,) = Path("runs/shop").glob("2*Z")
    with Cluster("shop").lock("another command"):
        codes = [swarmbook(f"run {option}").returncode for option in ("--plan plan.json", f"--resume {run}")]
    assert [(call["cluster"], call["exit_code"]) for call in calls()] == [("shop", code) for code in codes]

    Path("plan.json.sig").unlink()
    shutil.rmtree("clusters")
    for option in ("--plan plan.json", "--plan plan.json --approve sha256:" + "0" * 64, f"--resume {run}"):
        assert swarmbook(f"run {option}").returncode != 0
    assert len(calls()) == 2
