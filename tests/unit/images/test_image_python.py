"""The code in our images runs on Debian 12's Python, with only the standard library and the files of its image."""

import subprocess
import sys
import textwrap
import tomllib
from pathlib import Path

import pytest

import swarmbook
from swarmbook.images import _context
from tests.skips import require_linux, require_python

PACKAGE = Path(swarmbook.__file__).parent

IMPORT_AND_DOCTEST = """
    import doctest, importlib, pathlib

    attempted = 0
    for file in sorted(pathlib.Path().rglob("*.py")):
        module = importlib.import_module(".".join(file.with_suffix("").parts).removesuffix(".__init__"))
        # The examples of probes use sh without importing it.
        names = {"sh": importlib.import_module("swarmbook.ssh.commands").sh} if file.parent.name == "ssh" else {}
        result = doctest.testmod(module, extraglobs=names, optionflags=doctest.ELLIPSIS)
        assert not result.failed, file
        attempted += result.attempted
    assert attempted
"""
CALLS = {
    "agent": """
        import dataclasses, json
        from swarmbook.agent import election, startup
        from swarmbook.agent.positions import DatadirCondition, DatadirState, Position

        me = election.MemberId("2", "sw-2")
        row = election.ElectionRow(4, election.MemberId("1", "sw-1"))
        observation = election.Observation(me, primary=True, synced=True, view=(me,), row=row, row_is_current=True)
        waiting = election.decide(observation, election.ElectionState(), now=0)
        claim = election.decide(observation, waiting.memory, now=60)
        assert (waiting.action, claim.action, claim.new_writer) == ("nothing", "claim", me)
        print(waiting, claim, f"{claim.action}")

        def report(name, seqno):
            data = DatadirState(DatadirCondition.SOUND, Position("11111111-2222-3333-4444-555555555555", seqno))
            return startup.Report(name, startup.State.WAITING, f"ticket-{name}", ("a", "b"), data)

        for own, peer in ((5, 5), (6, 5), (5, 6)):
            decision = startup.decide(report("a", own), [report("b", peer)], startup.StartupOrders())
            print(json.dumps(dataclasses.asdict(decision)))
    """,
    "scheduler": """
        import json
        from swarmbook.base.codes import Code
        from swarmbook.base.errors import UsageError
        from swarmbook.base.text import format_size
        from swarmbook.components.backup.metrics import BackupMetric
        from swarmbook.model import pitr, snapshots
        from swarmbook.ssh.commands import sh

        print(snapshots._parse_time("2026-11-28T15:03:07.123456789+01:00").isoformat())
        for text in ("2026-11-28 15:03:07", "2026-11-28T23:59:59.9-03:30", "7-7-812", "latest"):
            target = pitr.parse_target(text)
            print(target, pitr.plan_restore(target, [], [], "lab/galera", index_of=bytes))
        for member in (*Code, *BackupMetric, *pitr.Obstacle):
            assert str(member) == f"{member}" == json.loads(json.dumps(member)) == member.value
        print(UsageError("the dump is invalid", next="dump again", code=Code.DUMP_INVALID))
        print(format_size(123_456_789), sh("cat @{file}", file="a b"))
    """,
}


@pytest.fixture(scope="module")
def python() -> str:
    require_linux()
    return require_python("python3.11")


def install(folder: Path) -> None:
    for name, content in _context("galera").items():
        if name.startswith("swarmbook/"):
            file = folder / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)


def run(python: str, folder: Path, code: str) -> subprocess.CompletedProcess[str]:
    """Run code that can import only the standard library and the files in the folder."""
    command = [python, "-EsS", "-W", "error", "-c", textwrap.dedent(code)]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def test_the_image_holds_exactly_the_files_that_are_listed_for_python_3_11(tmp_path: Path) -> None:
    versions = tomllib.loads((PACKAGE / "older_pythons.toml").read_text())["per-file-target-version"]
    listed = {file for pattern, version in versions.items() if version == "py311" for file in PACKAGE.glob(pattern)}
    install(tmp_path)
    assert {PACKAGE.parent / file.relative_to(tmp_path) for file in tmp_path.rglob("*.py")} == listed


def test_every_module_imports_and_passes_its_doctests(python: str, tmp_path: Path) -> None:
    install(tmp_path)
    result = run(python, tmp_path, IMPORT_AND_DOCTEST)
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize("program", CALLS)
def test_calls_give_the_same_results_as_on_the_control_host(python: str, program: str, tmp_path: Path) -> None:
    install(tmp_path)
    in_image = run(python, tmp_path, CALLS[program])
    assert in_image.returncode == 0, in_image.stderr
    assert in_image.stdout == run(sys.executable, tmp_path, CALLS[program]).stdout


@pytest.mark.parametrize(
    ("code", "error"),
    [
        ("lazy import json", "SyntaxError"),
        ("try: pass\nexcept OSError, ValueError: pass", "SyntaxError"),
        ("def first[T](items: list[T]) -> T: ...", "SyntaxError"),
        ("class Node:\n    parent: Node", "NameError"),
        ("from itertools import batched", "ImportError"),
        ("import yaml", "ModuleNotFoundError"),
        ("import swarmbook.base.terminal", "ModuleNotFoundError"),
    ],
)
def test_code_that_an_image_cannot_run_is_detected(python: str, code: str, error: str, tmp_path: Path) -> None:
    install(tmp_path)
    (tmp_path / "swarmbook" / "agent" / "added.py").write_text(code)
    assert error in run(python, tmp_path, IMPORT_AND_DOCTEST).stderr
