"""The dev container definition is consistent with the project. Nothing here builds the container."""

import json
import re
import shlex
import subprocess
from pathlib import Path
from typing import Any

import pytest
from packaging.specifiers import SpecifierSet


@pytest.fixture
def definition(root: Path) -> Any:
    return json.loads((root / ".devcontainer" / "devcontainer.json").read_text())


def test_the_dev_container_uses_a_supported_python(root: Path, definition: Any) -> None:
    (version,) = re.findall(r"python:(3\.\d+)-", definition["image"])
    (required,) = re.findall(r'^requires-python = "(.+)"', (root / "pyproject.toml").read_text(), re.MULTILINE)
    assert version in SpecifierSet(required)


def test_the_dev_container_has_its_installed_python_environment_on_its_path(root: Path, definition: Any) -> None:
    program, *targets = shlex.split(definition["postCreateCommand"])
    recipe = subprocess.run([program, "-nB", *targets], cwd=root, capture_output=True, text=True, check=True).stdout
    (environment,) = re.findall(r"^\$\{containerWorkspaceFolder\}/(\S+?)/bin:", definition["remoteEnv"]["PATH"])
    assert f"tools/install.sh {environment} requirements/book.txt" in recipe


def test_the_dev_container_has_its_own_privileged_engine(definition: Any) -> None:
    """A lab publishes its ports on the loopback address of the host that runs the Docker engine.

    If the dev container used the outer host's engine, it could not reach those ports.
    """
    assert any("/docker-in-docker:" in feature for feature in definition["features"])
    assert definition["privileged"] is True
