"""A job that cannot start notifies ``on_failure``."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from swarmbook.cli import main
from swarmbook.state.cluster import Cluster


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
    Path("job.ipynb").write_text('{"cells": [], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}')
    with Cluster("shop").lock("another command"):
        result = CliRunner().invoke(main, "run job.ipynb -p cluster=shop -p on_failure=./hook")
    assert "LockHeld" in result.output and [call["exit_code"] for call in calls()] == [result.exit_code]
