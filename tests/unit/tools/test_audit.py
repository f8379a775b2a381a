"""tools/audit.py parses the output of pip-audit, and does not treat missing data as success."""

import importlib.util
import json
import sys
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any

import pytest

#: Entries from pip-audit 2.10. UNKNOWN comes from an index other than PyPI. The others are shortened PyPI results.
UNKNOWN = {"name": "arrow", "skip_reason": "Dependency not found on PyPI and could not be audited: arrow (1.4.0)"}
CLEAN = {"name": "click", "version": "8.3.1", "vulns": []}
VULNERABLE = {
    "name": "paramiko",
    "version": "3.3.0",
    "vulns": [
        {"id": "PYSEC-2023-1", "fix_versions": ["3.4.0"], "aliases": ["CVE-2023-48795"], "description": "Terrapin"}
    ],
}


@pytest.fixture
def tool(root: Path, monkeypatch: pytest.MonkeyPatch) -> ModuleType:
    spec = importlib.util.spec_from_file_location("audit_tool", root / "tools" / "audit.py")
    assert spec and spec.loader
    module = importlib.util.module_from_spec(spec)
    monkeypatch.setitem(sys.modules, "audit_tool", module)
    spec.loader.exec_module(module)
    return module


def mock_pip_audit(
    monkeypatch: pytest.MonkeyPatch, tool: ModuleType, *reports: list[dict[str, Any]] | str
) -> list[list[str]]:
    """Make successive pip-audit calls return `reports`, and return the list that records the calls."""
    calls: list[list[str]] = []

    def run(command: list[str], **_: Any) -> Any:
        report = reports[len(calls)]
        calls.append(command)
        if isinstance(report, str):
            return SimpleNamespace(stdout="", stderr=report, returncode=1)
        return SimpleNamespace(stdout=json.dumps({"dependencies": report, "fixes": []}), stderr="", returncode=0)

    monkeypatch.setattr(tool.subprocess, "run", run)
    return calls


@pytest.mark.parametrize(
    ("reports", "code", "words"),
    [
        ([[CLEAN], [CLEAN], [CLEAN]], 0, "book.txt"),
        ([[CLEAN], [CLEAN, VULNERABLE], [CLEAN]], 1, "paramiko 3.3.0: PYSEC-2023-1 CVE-2023-48795"),
        ([[CLEAN], [VULNERABLE], [UNKNOWN]], 1, "arrow: Dependency not found"),
        ([[CLEAN], [UNKNOWN], [CLEAN]], 3, "arrow: Dependency not found"),
        ([[UNKNOWN]], 3, "Dependency not found"),
        (["ConnectionError: Failed to resolve 'pypi.org'"], 3, "Failed to resolve"),
        ([[CLEAN], "ConnectionError: reset"], 3, "ConnectionError: reset"),
    ],
)
def test_the_exit_code_reflects_the_findings(
    tool: ModuleType,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    reports: Any,
    code: int,
    words: str,
) -> None:
    calls = mock_pip_audit(monkeypatch, tool, *reports)
    assert tool.main([]) == code
    assert len(calls) == len(reports)
    output = capsys.readouterr().out
    assert words in output and ("3.4.0" in output) == (code == 1), "a vulnerability is listed with its fixed version"


def test_a_vulnerability_is_accepted_by_any_of_its_names(tool: ModuleType, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tool, "ACCEPTED_VULNERABILITIES", {"CVE-2023-48795": "the cipher is not used"})
    assert tool.read_report({"dependencies": [VULNERABLE]}).vulnerable == ()


def test_the_if_reachable_option_tolerates_missing_data_but_not_vulnerabilities(
    tool: ModuleType, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    mock_pip_audit(monkeypatch, tool, [UNKNOWN])
    assert tool.main(["--if-reachable"]) == 0
    assert "Dependency not found" in capsys.readouterr().out
    mock_pip_audit(monkeypatch, tool, [CLEAN], [VULNERABLE], [CLEAN])
    assert tool.main(["--if-reachable"]) == 1
