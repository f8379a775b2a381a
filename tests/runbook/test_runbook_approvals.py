"""An approval covers the project's files and the steps' values, and the record says what ran."""

import json
import os
import py_compile
import shlex
import shutil
import subprocess
import sys
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import Mock

import nbformat
import pytest
from click.testing import CliRunner

import swarmbook
from swarmbook.api.selection import plan_to_apply
from swarmbook.base.codes import Code
from swarmbook.cli import main
from swarmbook.model.plan import read_plan
from swarmbook.record.approval_file import Limits, parse_expiry
from swarmbook.record.approvals import sign_approval
from swarmbook.record.reader import read_record
from swarmbook.record.runs import list_run_folders
from swarmbook.record.signing import SigningKey
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

ROOT = Path(__file__).parents[2]
APPROVE = "approve plan.json --yes --signing-key ../anna"
APPLY = "run --plan plan.json --signing-key ../olga"
PAST = datetime(2020, 1, 1, tzinfo=UTC)
STEP = """
import os
from swarmbook import Change, Step, open_book
book = open_book("job.ipynb", globals())
import helper
class Install(Step):
    observe = verify = lambda *_: []
    plan = lambda *_: [Change.custom("here", "write the settings")]
    def want(self, book, seen):
        return {"workers": os.environ["WORKERS"], "tags": set("abcdef"), "token": book.secret("token").reveal()}
    def apply(self, book, wanted, seen, changes):
        open("applied", "w").close()
Install()(book)
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / "ops").mkdir()
    monkeypatch.chdir(tmp_path / "ops")
    monkeypatch.delenv("SWARMBOOK_HOME", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    notebook("import helper")
    write("helper.py", "LIMIT = 1\n")
    return tmp_path / "ops"


@pytest.fixture
def team(project):
    lines = []
    for name in ("olga", "anna"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"../{name}"], check=True)
        lines.append(f"{name} {Path(f'../{name}.pub').read_text()}")
    write("required_approvers", "".join(lines))


def write(name, text="1\n"):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)


def notebook(*sources, name="job.ipynb", parameters=""):
    cells = [nbformat.v4.new_code_cell(parameters, metadata={"tags": ["parameters"]})]
    cells += map(nbformat.v4.new_code_cell, sources)
    write(name, nbformat.writes(nbformat.v4.new_notebook(cells=cells)))


def cli(line, code=0):
    result = CliRunner().invoke(main, shlex.split(line))
    assert result.exit_code == code, result.output
    return result.output


def accepted(plan):
    return plan_to_apply(plan, params=None, named=(), digest=None)[1] == plan


@pytest.mark.parametrize("name", ["helper.py", "bin/tidy", "sql/fix.sql", "app.conf", "data/in.csv", "logs/parse.py"])
def test_a_changed_or_removed_file_is_named(name):
    write(name)
    plan = swarmbook.plan("job.ipynb")
    write(name, "2\n")
    with raises(Code.USAGE, name):
        accepted(plan)
    Path(name).unlink()
    with raises(Code.USAGE, name):
        accepted(plan)


@pytest.mark.parametrize("name", ["pandas.py", "yaml/__init__.py", "outputs/x.pyc", "sql/2.sql", "linked/new.py"])
def test_new_code_is_named(name):
    write("sql/1.sql")
    write("../shared/old.py")
    Path("linked").symlink_to("../shared")
    Path("up").symlink_to("..")
    Path("loop").symlink_to("loop")
    plan = swarmbook.plan("job.ipynb")
    assert plan.files.digests.keys() == {"job.ipynb", "helper.py", "sql/1.sql", "linked/old.py"}
    write(name)
    with raises(Code.USAGE, name):
        accepted(plan)


def test_outputs_line_ends_and_saving_the_notebook_do_not_void_a_plan():
    write("job.log")
    write("outputs/sales.csv")
    plan = swarmbook.plan("job.ipynb")
    plan.save("plan.json")
    for name in ("job.log", "outputs/sales.csv", "env/pyvenv.cfg", "env/x.py", ".ipynb_checkpoints/helper.py"):
        write(name, "2\n")
    write("helper.py", "LIMIT = 1\r\n")
    assert swarmbook.plan("job.ipynb").digest == plan.digest

    write("result.csv")
    saved = nbformat.read("job.ipynb", 4)
    saved.cells[1].update(execution_count=7, outputs=[nbformat.v4.new_output("stream", text="7")])
    saved.cells = [nbformat.v4.new_markdown_cell("Notes"), *saved.cells, nbformat.v4.new_code_cell()]
    nbformat.write(saved, "job.ipynb")
    assert accepted(plan)


def test_a_plan_does_not_hash_a_secret_file_with_quotes_in_its_name():
    write("""Bob's "token".txt""", "confidential")
    notebook("pass", parameters="token = " + repr("""file:Bob's "token".txt"""))
    assert not any("token" in name for name in swarmbook.plan("job.ipynb").files.digests)


def test_a_plan_shows_mentioned_code_but_no_secrets_or_data():
    subprocess.run(["git", "init", "-q"], check=True)
    write(".gitignore", "cache/\nlocal.py\n")
    for name in ("token.txt", ".env", "sales.csv", "cache/a.json", "local.py", "unrelated.py"):
        write(name, f"# confidential {name}")
    write("tidy.sh", "python local.py sales.csv")
    notebook("!sh tidy.sh", parameters="token = 'file:token.txt'")
    plan = swarmbook.plan("job.ipynb")
    assert b"confidential" not in plan.canonical()
    assert plan.files.sources == {"tidy.sh": ["python local.py sales.csv"]}
    assert {"sales.csv", "local.py", "unrelated.py"} <= plan.files.digests.keys()
    assert not {"token.txt", ".env", "cache/a.json"} & plan.files.digests.keys()
    with raises(Code.USAGE, "tidy.sh"):
        accepted(replace(plan, files=replace(plan.files, sources={"tidy.sh": ["true"]})))


@pytest.mark.parametrize("name", ["local/fix.sql", "local/tidy", "local/tidy.sh", "helper.py"])
def test_code_that_git_ignores_is_not_shown_and_may_be_absent_but_not_edited(name):
    subprocess.run(["git", "init", "-q"], check=True)
    write(".gitignore", "local/\nhelper.py\n")
    write(name, "#!/bin/sh\n# confidential")
    os.chmod(name, 0o700)
    notebook("import helper", f"!cat {name}")
    plan = swarmbook.plan("job.ipynb")
    assert b"confidential" not in plan.canonical()
    write(name, "#!/bin/bash")
    with raises(Code.USAGE, name):
        accepted(plan)
    Path(name).unlink()
    write("local/backup.sql", "-- MariaDB dump 10.19")
    assert accepted(plan)


def test_an_sql_file_that_only_speaks_of_a_dump_is_shown():
    write("fix.sql", "-- take a dump first\nDROP TABLE orders;")
    notebook("open('fix.sql')")
    assert list(swarmbook.plan("job.ipynb").files.sources) == ["fix.sql"]


@pytest.mark.slow
def test_the_record_copies_neither_installed_packages_nor_modules_that_git_ignores():
    subprocess.run(["git", "init", "-q"], check=True)
    write(".gitignore", "helper.py\n")
    write("vendor/extra-1.0.dist-info/RECORD", "extra/__init__.py,,\n")
    write("vendor/extra/__init__.py")
    write("vendor/extra_own.py")
    notebook("import sys; sys.path.append('vendor'); import extra, extra_own, helper")
    run = swarmbook.run("job.ipynb")
    assert [path for path, _ in run.record.modules] == ["vendor/extra_own.py", "helper.py"]
    assert [path.name for path in run.folder.rglob("*.py")] == ["extra_own.py"]


@pytest.mark.slow
@pytest.mark.parametrize(("edited", "exit_code"), [("tidy.sh", 1), ("unrelated.sh", 0)])
def test_the_audit_finds_a_script_that_was_edited_during_the_run(team, monkeypatch, edited, exit_code):
    write("tidy.sh", "true")
    write("unrelated.sh", "true")
    monkeypatch.setenv("EDITED", edited)
    notebook("!echo date > $EDITED", "!sh tidy.sh")
    cli("plan job.ipynb --out plan.json")
    cli(APPROVE)
    cli(APPLY)
    assert read_record(list_run_folders(Path("runs/job"))[0]).edited_files == (edited,)
    (report,) = json.loads(cli("audit runs/job --json", exit_code))["runs"]
    assert report["code"] == (Code.APPROVED_ANOTHER_PLAN if exit_code else "")


def test_large_data_is_listed_as_not_covered():
    for name in ("load.py", "index.json", "huge.bin", *(f"{number}.png" for number in range(1001))):
        write(f"data/{name}")
    os.truncate("data/huge.bin", 3 << 30)
    shown = cli("plan job.ipynb --out plan.json")
    assert "data/**/*.png" in shown and "data/huge.bin" in shown
    plan = read_plan(Path("plan.json"))
    assert len(plan.files.digests) == 5
    os.truncate("data/huge.bin", 1)
    with raises(Code.USAGE, "data/huge.bin"):
        accepted(plan)


def test_settings_stay_pinned_beside_many_files_of_their_type(monkeypatch):
    monkeypatch.setattr("swarmbook.model.project_files.MAX_DATA_FILES", 3)
    for name in ("app.json", "conf/db.json", "data/1.json", "data/2.json", "data/3.json"):
        write(name)
    files = swarmbook.plan("job.ipynb").files
    assert list(files.gaps) == ["data/**/*.json"]
    assert {"app.json", "conf/db.json"} <= files.digests.keys()


def test_the_files_in_another_working_directory_are_pinned():
    write("../sibling/helper.py")
    cli("plan job.ipynb --cwd ../sibling --out plan.json")
    write("../sibling/helper.py", "2\n")
    with raises(Code.USAGE, "../sibling/helper.py"):
        accepted(read_plan(Path("plan.json")))


@pytest.mark.slow
def test_a_step_does_not_apply_another_value(monkeypatch):
    notebook(STEP, parameters="token: 'Secret' = 'generate'")
    monkeypatch.setenv("WORKERS", "8")
    plan = swarmbook.plan("job.ipynb")
    monkeypatch.setenv("WORKERS", "0")
    assert [failure.code for failure in swarmbook.run(plan=plan).record.failures] == [Code.PLAN_MISMATCH]
    assert not Path("applied").exists()
    monkeypatch.setenv("WORKERS", "8")
    assert swarmbook.run(plan=plan).ok
    assert Path("applied").exists()


@pytest.mark.slow
def test_the_record_holds_what_the_kernel_ran_even_if_it_dies():
    write("helper.py", "LIMIT = 0\n")
    py_compile.compile("helper.py", invalidation_mode=py_compile.PycInvalidationMode.UNCHECKED_HASH)
    write("helper.py", "LIMIT = 1\n")
    write("notebooks/helper.py", "LIMIT = 2\n")
    write("common.py")
    write("../site/extra-1.0.dist-info/METADATA", "Name: extra\nVersion: 1.0\n")
    first = "import helper, os, sys; assert helper.LIMIT == 1; sys.path.append('../site')"
    notebook(first, "%run common.py", "os.remove('common.py'); os._exit(1)", name="notebooks/job.ipynb")
    run = swarmbook.run("notebooks/job.ipynb")
    assert run.record.status == "kernel-died"
    copies = {path.name: path.read_text() for path in run.folder.glob("modules/*")}
    assert copies == {"helper.py": "LIMIT = 1\n", "common.py": "1\n"}
    assert [path for path, _ in run.record.modules] == ["helper.py", "common.py"]
    assert sys.executable in run.record.versions["kernel of job"]
    assert "pkg:pypi/extra@1.0" in (run.folder / "sbom/kernel-job.cdx.json").read_text()


@pytest.mark.slow
def test_the_audit_finds_a_module_that_was_edited_during_the_run(team):
    notebook("!echo LIMIT = 2 > helper.py", "import helper")
    cli("plan job.ipynb --out plan.json")
    cli(APPROVE)
    cli(APPLY)
    (report,) = json.loads(cli("audit runs/job --json", 1))["runs"]
    assert report["code"] == Code.APPROVED_ANOTHER_PLAN and "helper.py" in report["finding"]


@pytest.mark.slow
def test_the_approver_sees_the_changes_since_the_last_approved_run(team):
    notebook("!sh tidy.sh")
    for name in ("tidy.sh", "app.conf", "same.conf"):
        write(name, "true\n")
    cli("plan job.ipynb --out plan.json")
    cli(APPROVE)
    cli(f"{APPLY} --runs ../store")
    record = read_record(list_run_folders(Path("../store/job"))[0])
    assert record.facts["signer"] == "olga"
    assert [step.cell for step in record.steps] == read_plan(Path("plan.json")).reviews["job.ipynb"].unknown_cells
    for name in ("tidy.sh", "app.conf"):
        write(name, "false\n")
    cli("plan job.ipynb --out plan.json")
    shown = cli(APPROVE)
    assert "\n-true\n+false\n" in shown and "app.conf" in shown and "same.conf" not in shown


@pytest.mark.slow
def test_an_approval_for_one_run_is_refused_the_second_time(team, tmp_path):
    store = tmp_path / "store"
    cli(f"plan job.ipynb -p runs_store=file://{store} --out plan.json")
    cli(f"{APPROVE} --once")
    cli(APPLY)
    assert str(store) in cli(f"{APPLY} --runs ../other", 2)
    witnesses = [Path("clusters"), Path("runs"), store]
    for folder in witnesses:
        folder.rename(tmp_path / f"hidden-{folder.name}")
    for folder in witnesses:
        shutil.copytree(tmp_path / f"hidden-{folder.name}", folder, dirs_exist_ok=True)
        assert "swarmbook explain approval-spent" in cli(APPLY, 2), folder
        shutil.rmtree(folder)

    cli(APPLY)
    cli(f"{APPROVE} --once")
    cli(APPLY)
    shutil.copytree(tmp_path / "hidden-store", store, dirs_exist_ok=True)
    reports = json.loads(cli(f"audit file://{store}/job --json", 1))["runs"]
    assert [report["code"] for report in reports] == ["", Code.APPROVAL_SPENT, ""]


def approve_in_the_past():
    cli("plan job.ipynb --out plan.json")
    file = Path("plan.json")
    return sign_approval(file, read_plan(file), SigningKey(Cluster("job"), "../anna"), Limits(expires=PAST))


def test_an_expired_approval_is_refused_and_its_limit_is_signed(team):
    approval = approve_in_the_past()
    assert "approval-spent" in cli(APPLY, 2)
    text = approval.read_text()
    for edited in (text.replace("2020", "2999", 1), text.partition("\n")[2]):
        approval.write_text(edited)
        assert "approved-another-plan" in cli(APPLY, 2)


@pytest.mark.slow
def test_the_audit_reports_a_run_after_the_expiry(team, monkeypatch):
    approve_in_the_past()
    monkeypatch.setattr("swarmbook.api.signed_approvals._problem", lambda *_, **__: "")
    cli(APPLY)
    assert json.loads(cli("audit runs/job --json", 1))["runs"][0]["code"] == Code.APPROVAL_SPENT


def test_an_expiry_is_a_duration_a_day_or_a_time():
    for text in ("172799s", "2020-01-02", "2020-01-02T23:59:59Z", "2020-01-03 00:59:59+01:00"):
        assert parse_expiry(text, PAST) == datetime(2020, 1, 2, 23, 59, 59, tzinfo=UTC)
    for text in ("", "soon", "0h", "2019-12-31", "99999999999d"):
        with raises(Code.USAGE):
            parse_expiry(text, PAST)


@pytest.mark.parametrize("start", ["reports", "../runner"])
def test_required_approvers_applies_wherever_the_command_starts(team, project, monkeypatch, start):
    notebook("1", name="reports/job.ipynb")
    Path("../runner").mkdir()
    monkeypatch.chdir(start)
    assert "approval-missing" in cli(f"run {project}/reports/job.ipynb", 2)
    monkeypatch.setenv("SWARMBOOK_HOME", str(project.parent / "runner"))
    assert "approval-missing" in cli(f"run {project}/reports/job.ipynb", 2)


@pytest.mark.slow
def test_the_record_has_the_time_at_which_the_approver_signed(team, monkeypatch):
    cli("plan job.ipynb --out plan.json")
    with monkeypatch.context() as patch:
        patch.setattr("swarmbook.record.approvals.datetime", Mock(now=lambda zone: PAST))
        cli(APPROVE)
    (approval,) = Path().glob("plan.json.approval-*")
    text = approval.read_text()
    approval.write_text(text.replace("2020", "2021", 1))
    assert "approved-another-plan" in cli(APPLY, 2)
    approval.write_text(text)
    cli(f"{APPLY} --reason OPS-142")
    (run,) = list_run_folders(Path("runs/job"))
    assert [approval.signed for approval in read_record(run).approvals] == [PAST.isoformat()]
    assert "2020-01-01" in (run / "report.html").read_text() and "2020-01-01" in cli(f"audit {run}")
    index = Path("runs/job/index.html").read_text()
    assert 'data-c="operator">olga<' in index and 'data-c="reason">OPS-142<' in index


@pytest.mark.slow
def test_one_successful_run_uses_an_approval_up_unless_it_allows_repeats(team, tmp_path):
    notebook("import os\nos.environ['READY']")
    store = tmp_path / "store"
    cli(f"plan job.ipynb -p runs_store=file://{store} --out plan.json")
    cli(APPROVE)
    cli(APPLY, 3)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("READY", "yes")
        cli(APPLY)
        cli(f"audit file://{store}/job")
        for witness in ("clusters", "runs"):
            assert "approval-spent" in cli(APPLY, 2)
            shutil.rmtree(witness)
        assert "in the store" in cli(APPLY, 2)
        cli(f"{APPROVE} --repeat")
        cli(APPLY)
        cli(APPLY)
