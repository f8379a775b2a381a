"""A missing optional program skips a test, unless skips are forbidden. Other failures stay failures."""

import subprocess
import sys
from unittest.mock import Mock
from xml.etree import ElementTree

import pytest

from tests import skips

SAMPLE = """
import subprocess, pytest

@pytest.fixture
def repository():
    subprocess.run(["restic"])

def test_fixture(repository): pass

def test_call(): subprocess.run(["zsh"])

@pytest.mark.needs("age")
def test_marker(): pass

def test_unlisted_program(): subprocess.run(["misspelled"])
"""


@pytest.mark.slow
@pytest.mark.parametrize(("forbidden", "skipped"), [("0", 3), ("1", 0)])
def test_only_optional_programs_cause_skips(root, tmp_path, forbidden, skipped):
    (tmp_path / "test_sample.py").write_text(SAMPLE)
    environment = {
        "PATH": str(tmp_path),
        "PYTHONPATH": str(root),
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "SWARMBOOK_NO_SKIPS": forbidden,
    }
    command = [sys.executable, "-m", "pytest", "-p", "tests.skips", "--junitxml=results.xml"]
    result = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
    counts = ElementTree.parse(tmp_path / "results.xml").find("testsuite").attrib
    assert int(counts["skipped"]) == skipped
    assert int(counts["failures"]) + int(counts["errors"]) == 4 - skipped
    assert "tools/needs.sh restic" in result.stdout


def test_the_linux_only_paths_exist():
    assert [path for path in skips.LINUX_ONLY if not path.exists()] == []


@pytest.mark.parametrize(
    ("system", "file", "marked", "skipped"),
    [
        ("darwin", "agent/test_commands.py", False, True),
        ("darwin", "base/test_files.py", True, True),
        ("darwin", "base/test_files.py", False, False),
        ("linux", "agent/test_commands.py", True, False),
    ],
)
def test_linux_only_tests_are_skipped_on_other_systems(root, monkeypatch, system, file, marked, skipped):
    item = Mock(path=root / "tests/unit" / file, get_closest_marker=lambda _: marked, iter_markers=lambda _: [])
    skip = Mock()
    monkeypatch.setattr(skips, "sys", Mock(platform=system))
    monkeypatch.setattr(skips, "pytest", Mock(skip=skip))
    next(skips.pytest_runtest_setup(item))
    assert skip.called is skipped
