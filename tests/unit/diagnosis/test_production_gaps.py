"""The production checklist at the end of a run, and in its record."""

import json
from unittest.mock import MagicMock

import pytest

from swarmbook.api import checklist
from swarmbook.api.session import Session
from swarmbook.base.errors import WorldError
from swarmbook.diagnosis import production
from swarmbook.diagnosis.production import REQUIREMENTS, Facts, Finding, summarize_gaps
from swarmbook.model.results import RunResult
from swarmbook.params import Params
from swarmbook.runner.run import run_notebooks

REAL = Params().model_copy(update={"provider": "ec2"})
BUILD = ["05", "07", "08"]


def findings(*unmet):
    return [Finding(entry.name, entry.expected, "none", entry.name not in unmet, "") for entry in REQUIREMENTS]


def test_the_worst_gaps_fit_in_five_lines():
    lines = summarize_gaps(
        findings("consul", "repository", "backup", "schedule", "alerts", "heartbeat", "kit", "sizing")
    )
    assert f"8 of {len(REQUIREMENTS)} unmet" in lines[0] and "swarmbook verify PARAMS --production" in lines[0]
    assert [line.split(":")[0].strip() for line in lines[1:]] == ["repository", "alerts", "consul", "kit"]
    assert summarize_gaps(findings()) == []


@pytest.mark.parametrize("name", [entry.name for entry in REQUIREMENTS])
def test_a_single_gap_is_always_named(name):
    assert summarize_gaps(findings(name))[1].startswith(f"  {name}: ")


def test_an_unreachable_repository_is_asked_only_once(monkeypatch):
    contents_of = MagicMock(side_effect=WorldError("restic timed out"))
    monkeypatch.setattr(production, "contents_of", contents_of)
    facts = Facts(MagicMock(), True)
    for _ in range(2):
        with pytest.raises(WorldError):
            _ = facts.backups
    assert contents_of.call_count == 1


@pytest.mark.parametrize(
    ("session", "exit_code", "expected"),
    [
        (Session(REAL, BUILD, "run"), 0, [(True, 15)]),
        (Session(REAL, ["08"], "run"), 0, [(None, 15)]),
        (Session(REAL, BUILD, "run"), 3, []),
        (Session(REAL, ["01"], "run"), 0, []),
        (Session(Params(), BUILD, "run"), 0, []),
        (Session(REAL, ["05", "08"], "verify"), 0, []),
        (Session(Params(), ["05", "08"], "verify", production=True), 1, [(False, 300)]),
    ],
)
def test_the_checklist_follows_a_build_on_real_hosts_or_a_request(monkeypatch, tmp_path, session, exit_code, expected):
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    calls = []

    def assess(facts):
        calls.append((facts.verified, facts.params.backup_timeout))
        return findings("alerts")

    monkeypatch.setattr(checklist, "assess", assess)
    session._record_checklist(
        RunResult(folder=tmp_path, status="completed", exit_code=exit_code, seconds=0, chapters=())
    )
    assert calls == expected
    assert checklist.read_checklist(tmp_path) == (findings("alerts") if expected else [])


def test_the_manifest_covers_the_checklist(monkeypatch, tmp_path):
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    monkeypatch.setattr(checklist, "assess", lambda facts: findings("alerts"))
    session = Session(REAL, BUILD, "run")
    result = run_notebooks([], tmp_path / "run", before_seal=session._record_checklist)
    manifest = json.loads((result.folder / "manifest.json").read_text())
    assert "production.json" in [entry["path"] for entry in manifest["files"]]
    assert result.exit_code == 0


def test_a_failure_of_the_checklist_is_only_a_warning(monkeypatch, tmp_path, capsys):
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    monkeypatch.setattr(checklist, "assess", MagicMock(side_effect=OSError("broken")))
    result = run_notebooks([], tmp_path / "run", before_seal=Session(REAL, BUILD, "run")._record_checklist)
    assert result.exit_code == 0 and (result.folder / "manifest.json").exists()
    assert "could not be checked: broken" in capsys.readouterr().err
