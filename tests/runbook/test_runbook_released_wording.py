"""The records that release 0.6.0 wrote with IDs are read, compared and audited together with today's records."""

import json
import re
import shutil
import subprocess
import sys
from functools import partial
from pathlib import Path

import nbformat
import pytest
import yaml
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from swarmbook.model.plan import read_plan
from swarmbook.record.diff import ChangeKind, compare_folders
from swarmbook.record.reader import read_record, read_unbroken
from swarmbook.record.report import report_html
from swarmbook.render.changes import plan_table

from .test_runbook_released_approvals import ROOT, cli

pytestmark = [pytest.mark.slow, pytest.mark.needs("ssh-keygen")]

RELEASE = "a168ddad"
TABLES = yaml.safe_load((ROOT / "swarmbook" / "model" / "old_wording.yaml").read_text())
HEADINGS = list(TABLES["step"].values())
# The release stored IDs only for the checks of a function in one of its own packages.
STEP = """\
def checks(book):
    return [Check("sw1", name, value, value, True) for name, value in {checks!r}]

checks.__module__ = {module!r}
look(hosts=1)(checks)(book)
"""
PLAN = """\
from pathlib import Path
from swarmbook.model.change import Action, Change
from swarmbook.model.plan import Plan, PlannedStep
from swarmbook.phases.firewalls import configure_firewall

change = Change("sw1", Action.INSTALL, names=["nftables"])
plan = Plan("lab", {}, {}, (PlannedStep("03", configure_firewall.name, (change,)),))
plan.save(Path("plan.json"))
print(plan.digest)
"""


def filled(template):
    return re.sub(r"\{[\w.]+\}", "7", template)


#: A check for every title and for every value that the release replaced with an ID.
CHECKS = [(filled(title), "yes") for title in TABLES["check"].values()] + [
    (filled(TABLES["only_in"].get(value, ["size"])[0]), filled(value)) for value in TABLES["value"].values()
]


@pytest.fixture
def release(tmp_path, monkeypatch):
    """The release's source. The current directory is an empty project."""
    archive = subprocess.run(["git", "archive", RELEASE, "swarmbook"], cwd=ROOT, capture_output=True)
    if archive.returncode:
        pytest.skip("the git history is missing; use a full clone, or run: git fetch --unshallow")
    subprocess.run(["tar", "-x"], cwd=tmp_path, input=archive.stdout, check=True)
    for name in ("notebooks", "params"):
        (tmp_path / "ops" / name).mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "ops")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "../olga"], check=True)
    Path("../signers").write_text(f"olga {Path('../olga.pub').read_text()}")
    Path("params/lab.yaml").write_text("cluster: lab\n")
    return tmp_path


def write_notebook(path, phase, headings, step):
    cells = [
        new_code_cell('cluster: str = "lab"', metadata={"tags": ["parameters"]}),
        new_code_cell(f"from swarmbook import Check, look, open_book\nbook = open_book({phase!r}, globals())"),
    ]
    for heading, source in zip(headings, [step, *["pass"] * len(headings)]):
        cells += [new_markdown_cell(f"## {heading}"), new_code_cell(source)]
    kernel = {"name": "python3", "language": "python", "display_name": "Python 3"}
    nbformat.write(new_notebook(cells=cells, metadata={"kernelspec": kernel}), path)


def run_with_both(release, arguments):
    for source in (release, ROOT):
        cli(source, f"run {arguments} --signing-key ../olga")
    return sorted(path.parent for path in Path("runs").glob("*/*/ledger.jsonl") if not path.parent.is_symlink())


def stored(run, event, key):
    events = map(json.loads, (run / "ledger.jsonl").read_text().splitlines())
    return {line.get(key) for line in events if line["event"] == event}


def assert_titles(record, headings, checks):
    assert [step.title for step in record.steps] == headings
    assert [(check.name, check.seen) for _, check in record.checks] == checks


def test_a_built_in_notebook_has_the_same_titles_in_both_wordings(release):
    step = STEP.format(checks=CHECKS, module="swarmbook.phases.example")
    write_notebook("notebooks/00_start_here.ipynb", "00", HEADINGS, step)
    old, new = run_with_both(release, "params/lab.yaml --only 00")

    assert stored(old, "step", "title") == set(TABLES["step"]) and "wall" in stored(old, "check", "name")
    assert stored(new, "step", "title") == set(HEADINGS) and stored(new, "check", "titles") == {None}
    assert stored(new, "check", "name") == {name for name, _ in CHECKS}
    assert stored(new, "check", "seen") == {value for _, value in CHECKS}
    for run in (old, new):
        assert_titles(read_record(run), HEADINGS, CHECKS)
        assert_titles(read_unbroken(run), HEADINGS, CHECKS)

    comparison = compare_folders(old, new)
    assert [difference for difference in comparison.differences if difference.kind == "check"] == []
    assert comparison.counts["check"][ChangeKind.SAME] == len(CHECKS)
    assert f"{len(CHECKS)} same, 0 changed" in report_html(read_record(new), before=read_record(old))
    page = report_html(read_record(old))
    assert "Configure the firewall" in page and "Put up the walls" not in page

    current = partial(cli, ROOT)
    audited = json.loads(current("audit runs/lab --allowed-signers ../signers --json"))["runs"]
    assert [(run["ok"], run["signature"].startswith("by olga")) for run in audited] == [(True, True)] * 2
    assert [run["checks"] for run in json.loads(current("history --json"))] == [len(CHECKS)] * 2

    for run in (old, new):
        damaged = Path(shutil.copytree(run, release / "damaged" / run.name))
        (damaged / "ledger.jsonl").unlink()
        assert_titles(read_record(damaged), HEADINGS, CHECKS)


def test_a_users_text_is_read_as_written_even_if_it_equals_an_id(release):
    headings = ["Cancel", "Take a backup", "Preflight"]
    checks = [("wall", "stands"), ("under load", "shut"), ("firewall", "present")]
    write_notebook("notebooks/40_mine.ipynb", "40", headings, STEP.format(checks=checks, module="mine"))
    old, new = run_with_both(release, "params/lab.yaml --only 40")

    assert stored(old, "step", "title") == {"Cancel", "Take one", "Preflight"}
    assert stored(new, "step", "title") == set(headings)
    for run in (old, new):
        assert_titles(read_record(run), headings, checks)
    assert compare_folders(old, new).counts["check"][ChangeKind.SAME] == len(checks)


def test_a_released_plan_keeps_its_digest_and_is_displayed_with_titles(release):
    done = subprocess.run([sys.executable, "-c", PLAN], cwd=release, capture_output=True, text=True, check=True)
    plan = read_plan(release / "plan.json")
    assert (plan.steps[0].step, plan.digest) == ("wall", done.stdout.strip())
    assert plan_table(plan).rows[0][:2] == ["03", "firewall"]
