"""Validate a run's RO-Crate with `rocrate-validator`: `make check-crate`.

The file name keeps these tests out of `make test`. They need the validator's own environment, and the JSON-LD contexts in the folder
that CRATE_CONTEXTS names.
"""

import json
import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmbook.record.signing import SigningKey
from swarmbook.state.cluster import Cluster
from tests.unit.record.test_crate import command_blocks

Recorded = Callable[..., Path]
HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
#: Read at import time, before fixtures change the environment. A relative path starts at the repository root.
CONTEXTS = ROOT / os.environ.get("CRATE_CONTEXTS", ".crate-contexts")
#: Validator recommendations that no run can meet, because they require URLs or the operator's organisation.
UNKNOWN = {"SHOULD have a url", "SHOULD be an absolute URI", "`publisher`", "affiliation"}


@pytest.fixture
def environment() -> dict[str, str]:
    """An environment in which `rocrate-validator` is on PATH and works offline."""
    programs = ROOT / ".venv-crate" / "bin"
    assert (programs / "rocrate-validator").exists(), "the validator is not installed: make check-crate"
    assert CONTEXTS.is_dir(), f"{CONTEXTS} does not exist: set CRATE_CONTEXTS"
    path = f"{programs}{os.pathsep}{os.environ['PATH']}"
    return {**os.environ, "PATH": path, "PYTHONPATH": str(HERE), "CRATE_CONTEXTS": str(CONTEXTS)}


@pytest.mark.parametrize("status", ["completed", "failed"])
def test_the_validator_accepts_a_run(
    cluster: Cluster, recorded: Recorded, environment: dict[str, str], tmp_path: Path, status: str
) -> None:
    folder = recorded(cluster, "2026-11-23T15-00-00Z", status=status, signing=SigningKey(cluster))
    command = ["rocrate-validator", "--no-interactive", "validate", "-p", "process-run-crate-0.5"]
    options = ["--no-cache", "-l", "recommended", "-f", "json", "-o", str(tmp_path / "found.json"), str(folder)]
    done = subprocess.run([*command, *options], env=environment, capture_output=True, text=True, timeout=300)
    assert (tmp_path / "found.json").exists(), done.stdout + done.stderr
    found = json.loads((tmp_path / "found.json").read_text())
    assert found["statistics"]["total_passed_checks"] > 40, found["statistics"]
    wrong = [
        (issue["severity"], issue["message"], issue.get("violatingEntity"))
        for issue in found["issues"]
        if issue["severity"] != "RECOMMENDED" or not any(words in issue["message"] for words in UNKNOWN)
    ]
    assert not wrong, wrong


def test_the_documented_command_validates_a_run(
    cluster: Cluster, recorded: Recorded, environment: dict[str, str]
) -> None:
    folder = recorded(cluster, signing=SigningKey(cluster))
    (block,) = (block for block in command_blocks(ROOT) if "rocrate-validator" in block)
    done = subprocess.run(
        ["bash", "-c", block], cwd=folder, env=environment, capture_output=True, text=True, timeout=300
    )
    assert done.returncode == 0 and "is a valid process-run-crate" in done.stdout, done.stdout + done.stderr
