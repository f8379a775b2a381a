"""Plain notebooks in real kernels: papermill's options, secrets, output files, batches and schedules."""

import hashlib
import json
import os
import shlex
import signal
import subprocess
import sys
from pathlib import Path

import nbformat
import pytest

import swarmbook
from swarmbook.base.wait import wait_for
from swarmbook.record.runs import list_run_folders

pytestmark = [pytest.mark.slow, pytest.mark.needs("ssh-keygen")]

PASSWORD = 'sample "value" 8841'
IMPORTS = "import os, time\nfrom pathlib import Path\nout = Path(os.environ.get('SWARMBOOK_OUTPUT_DIR', '.'))"
#: A cell that ends only once two runs are inside it.
MEET = "Path(f'{account}.here').touch()\nwhile len(list(Path().glob('*.here'))) < 2: time.sleep(0.02)"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, value in {"SWARMBOOK_HOME": tmp_path, "PYTHONPATH": Path(__file__).parents[2], "HOME": tmp_path}.items():
        monkeypatch.setenv(name, str(value))


def tagged(source, tag):
    return nbformat.v4.new_code_cell(source, metadata={"tags": [tag]})


def write(parameters, *sources):
    cells = [nbformat.v4.new_code_cell(source) if isinstance(source, str) else source for source in (IMPORTS, *sources)]
    metadata = {"kernelspec": {"name": "python3", "display_name": "Python 3", "language": "python"}}
    nbformat.write(
        nbformat.v4.new_notebook(cells=[tagged(parameters, "parameters"), *cells], metadata=metadata), "job.ipynb"
    )


def start(line):
    command = [sys.executable, "-m", "swarmbook", *shlex.split(line)]
    return subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )


def finish(process, code=0):
    out, err = process.communicate()
    assert process.returncode == code, out + err
    return out, err


def cli(line, code=0):
    return finish(start(line), code)


def verified_runs():
    assert set(swarmbook.history().integrity) == {"verified"}
    return list_run_folders(Path("runs/job"))


def test_papermills_command_line_selects_the_kernel_the_directory_and_the_output(monkeypatch):
    argv = [sys.executable, "-m", "ipykernel_launcher", "-f", "{connection_file}"]
    spec = {"argv": argv, "display_name": "mine", "language": "python", "env": {"STAGE": "test"}}
    Path("kernels/python3").mkdir(parents=True)
    Path("kernels/python3/kernel.json").write_text(json.dumps(spec))
    monkeypatch.setenv("JUPYTER_PATH", os.getcwd())
    write("month = ''", "print(month + 1, os.environ.get('STAGE'), Path.cwd().name, end='')")
    out, err = cli("run job.ipynb out/{month}.ipynb -p month 11 -k python3 --cwd kernels --log-output")
    (run,) = verified_runs()
    assert err == "12 test kernels\n" and f"{run}/report.html" in out
    assert Path("out/11.ipynb").read_bytes() == (run / "job.ipynb").read_bytes()

    out, err = cli("run job.ipynb - -p month 11")
    assert nbformat.reads(out, 4).cells[-1].outputs[0].text.startswith("12 None") and "-k python3" in err


def test_values_and_secrets_survive_a_plan_and_a_resume_and_no_secret_is_recorded(monkeypatch):
    monkeypatch.setenv("PW", PASSWORD)
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "key"], check=True)
    write(
        "password = weights = query = None",
        "print(password); (out / 'leak.txt').write_text(password); (out / 'link').symlink_to('leak.txt')",
        "(out / 'a #1.txt').write_text(repr((password[::-1], weights, query)))",
    )
    query = "x" * 5000
    cli(
        f"plan job.ipynb --secret password=env:PW -y 'weights: {{z: 1, a: 2}}' -r query {query} --out plan.json --signing-key key"
    )
    shown = cli("run --plan plan.json --log-output")
    shown += cli(f"run --resume {verified_runs()[0]}")
    first, resumed = verified_runs()
    for run in (first, resumed):
        assert os.listdir(run / "outputs") == ["a #1.txt"]
        assert (run / "outputs/a #1.txt").read_text() == repr((PASSWORD[::-1], {"z": 1, "a": 2}, query))
        assert 'href="outputs/a%20%231.txt"' in (run / "report.html").read_text()
    stored = [path.read_text() for path in (Path("plan.json"), *Path("runs").rglob("*")) if path.is_file()]
    assert not any(" 8841" in text and "sample" in text for text in (*stored, *shown))
    assert [path.read_text() for path in Path("clusters").rglob("leak.txt")] == [PASSWORD] * 2
    (resumed / "outputs/a #1.txt").write_text("edited")
    assert swarmbook.history().integrity.tolist() == ["verified", "ALTERED"]


def test_a_tagged_error_continues_a_data_file_is_not_masked_and_a_reference_as_text_is_named():
    Path("sales.csv").write_text("north,1200")
    write(
        "source = api_token = ''",
        tagged("int('x')", "raises-exception"),
        "print(Path('sales.csv').read_text())",
        "%nope",
    )
    out, err = cli(f"run job.ipynb -p source={Path('sales.csv').absolute().as_uri()} -p api_token=env:TOKEN --json", 3)
    steps = json.loads(out)["chapters"][0]["steps"]
    assert [step["status"] for step in steps] == ["completed", "failed", "completed", "failed"]
    assert "--secret api_token=" in err.splitlines()[0]
    assert "north,1200" in (verified_runs()[0] / "job.html").read_text()


def test_two_commands_run_one_notebook_at_the_same_time():
    write("account = ''", MEET)
    for process in [start(f"run job.ipynb -p account={name} --cell-timeout 300 --runs store") for name in "ab"]:
        finish(process)
    assert len(verified_runs()) == 2
    assert len(list(Path("store").glob("job/*/manifest.json.sig"))) == 2


def test_a_batch_runs_in_parallel_and_continues_after_failures():
    write("account = ''\nparts = 1", MEET, "if parts < 0: os._exit(1)", "(out / account).write_text(str(6 // parts))")
    Path("inputs.csv").write_text("Account;Parts\r\n007;2\r\n008;0\r\n009;-1\r\n", "utf-8-sig")
    Path("last.yaml").write_text("account: last")
    store = Path("store").absolute().as_uri()
    out, _ = cli(f"batch job.ipynb inputs.csv last.yaml --cell-timeout 300 -p runs_store={store} --json", 3)
    entries = json.loads(out)
    assert [(entry["input"], entry["exit_code"]) for entry in entries] == [
        ("inputs.csv:2", 0),
        ("inputs.csv:3", 3),
        ("inputs.csv:4", 3),
        ("last.yaml", 0),
    ]
    assert "ZeroDivisionError" in entries[1]["error"]
    assert {path.name: path.read_text() for path in Path("store").glob("job/*/outputs/*")} == {"007": "3", "last": "6"}
    assert [run.name in Path("runs/job/index.html").read_text() for run in verified_runs()] == [True] * 4


def test_a_batch_runs_a_runbook():
    opening = "from swarmbook import Check, look, open_book\nbook = open_book('job.ipynb', globals())"
    write("level: int = 1", opening, "look()(lambda book: [Check('here', 'level', 1, level, level == 1)])(book)")
    Path("inputs.csv").write_text("level\n2\n1\n")
    out, _ = cli("batch job.ipynb inputs.csv --jobs 2 --json", 1)
    assert [entry["exit_code"] for entry in json.loads(out)] == [1, 0]
    assert len(verified_runs()) == 2


def test_an_interrupted_batch_signs_its_records_and_starts_no_more_runs():
    write("account = ''", "Path(f'{account}.here').touch(); time.sleep(600)")
    Path("inputs.csv").write_text("account\na\nb\nc\n")
    process = start("batch job.ipynb inputs.csv --json")
    try:
        wait_for("two runs have started", lambda: (len(list(Path().glob("*.here"))) == 2, None), timeout_s=300)
    finally:
        process.send_signal(signal.SIGINT)
    out, _ = finish(process, 130)
    assert [entry["folder"] is not None for entry in json.loads(out)] == [True, True, False]
    assert len(verified_runs()) == 2


def test_a_scheduled_notebook_runs_with_its_values():
    write("label = count = None", "(out / 'values').write_text(repr((label, count)))")
    Path("values.yaml").write_text("count: 3")
    line, _ = cli("schedule job.ipynb -p label '5% of $HOME' -f values.yaml --cron")
    command = line.split(maxsplit=5)[5].replace("\\%", "%")  # as cron does
    subprocess.run(["sh", "-c", command], cwd="/", check=True, capture_output=True)
    assert (verified_runs()[0] / "outputs/values").read_text() == "('5% of $HOME', 3)"


def test_a_batch_names_a_record_that_it_could_not_sign():
    write("account = ''")
    Path("inputs.csv").write_text("account\n007\n")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "a passphrase", "-f", "locked"], check=True)
    _, err = cli("batch job.ipynb inputs.csv --signing-key locked")
    (run,) = list_run_folders(Path("runs/job"))
    assert run.name in err


def test_a_schedule_keeps_the_signing_key_from_the_environment(monkeypatch):
    write("")
    monkeypatch.setenv("SWARMBOOK_SIGNING_KEY", "/keys/olga")
    out, _ = cli("schedule job.ipynb --cron")
    assert "--signing-key /keys/olga" in out


def steps_of(run):
    return json.loads((run / "summary.json").read_text())["chapters"][0]["steps"]


def test_a_failed_script_fails_its_own_cell():
    Path("load.py").write_text("raise ValueError('no input')")
    write("n = 1", "%run load.py", "print(2)")
    cli("run job.ipynb", 3)
    (run,) = verified_runs()
    assert [step["status"] for step in steps_of(run)][-2:] == ["failed", "completed"]
    assert json.loads((run / "summary.json").read_text())["chapters"][0]["error"]["evalue"].endswith("Cell 3")


def test_a_widgets_error_and_a_short_password_in_the_source_get_warnings():
    pytest.importorskip("ipywidgets")
    write("n = 1", "import ipywidgets\nipywidgets.interact(lambda n: n / 0, n=3)", "url = 'mysql://ann:tulip@db'", "n")
    cli("run job.ipynb")
    (run,) = verified_runs()
    widget, password, other = (step.get("warning", "") for step in steps_of(run)[-3:])
    assert "ZeroDivisionError" in widget and password and "tulip" not in password and not other


def test_a_plan_and_a_record_with_non_finite_values_are_valid_json():
    write("limit = 1.0\nsteps = []", "(out / 'used').write_text(repr([limit, steps]))")
    cli("plan job.ipynb -p limit nan -y 'steps: [-.inf]' --out plan.json")
    digest = hashlib.sha256(Path("plan.json").read_bytes()).hexdigest()
    cli(f"run --plan plan.json --approve sha256:{digest}")
    (run,) = verified_runs()
    assert (run / "outputs/used").read_text() == "[nan, [-inf]]"
    documents = [path.read_text() for pattern in ("*.json", "*.ipynb") for path in run.glob(pattern)]
    for document in [*documents, *(run / "ledger.jsonl").read_text().splitlines()]:
        json.loads(document, parse_constant=pytest.fail)


def test_a_secret_that_begins_like_the_notebooks_name_does_not_corrupt_the_record(monkeypatch):
    monkeypatch.setenv("TOKEN", "monthly_sales_report-9xQ")
    write("token = ''", "print(token)")
    Path("job.ipynb").rename("monthly_sales_report.ipynb")
    cli("run monthly_sales_report.ipynb --secret token=env:TOKEN")
    assert list(swarmbook.history().integrity) == ["verified"]


def test_a_recognized_secret_reaches_the_notebook_but_not_the_record():
    write("db_password = ''\nurl = ''", "Path('seen').write_text(db_password + url)\nprint(db_password, url)", "1 / 0")
    values = "-p db_password=Tulip-8841 -p url=mysql://app:Rose%2F7730@db/app"
    cli(f"run job.ipynb {values}", 3)
    assert Path("seen").read_text() == "Tulip-8841mysql://app:Rose%2F7730@db/app"
    (run,) = verified_runs()
    recorded = b"".join(path.read_bytes() for path in run.rglob("*") if path.is_file())
    assert b"Tulip-8841" not in recorded and b"Rose%2F7730" not in recorded and b"mysql://app:" in recorded
    for command in (
        f"run --resume {run}",
        f"plan job.ipynb {values} --out plan.json",
        f"schedule job.ipynb {values} --cron",
        "run job.ipynb -p db_password=abc",
        "run job.ipynb -p db_password 88417730",
    ):
        assert "--secret db_password=" in cli(command, 2)[1]
    assert verified_runs() == [run] and not Path("plan.json").exists()


def test_a_password_in_the_source_reaches_the_notebook_but_not_the_record():
    Path("helper.py").write_text("API_TOKEN = 'Daisy-5512'")
    write(
        "db_password = 'Tulip-8841'",
        "import helper\nurl = 'mysql://app:Rose%2F7730@db'\nsql = \"CREATE USER ann IDENTIFIED BY 'ir#is'\"",
        "Path('seen').write_text(db_password + url + sql)\nprint(db_password, url, helper.API_TOKEN)",
        "dict(password='Poppy-3306')[db_password]",
    )
    cli("plan job.ipynb --out plan.json")
    digest = hashlib.sha256(Path("plan.json").read_bytes()).hexdigest()
    cli(f"run --plan plan.json --approve sha256:{digest}", 3)
    assert Path("seen").read_text() == "Tulip-8841mysql://app:Rose%2F7730@dbCREATE USER ann IDENTIFIED BY 'ir#is'"
    (run,) = verified_runs()
    passwords = ("Tulip-8841", "Rose%2F7730", "ir#is", "Poppy-3306", "Daisy-5512")
    texts = {path.name: path.read_text() for path in run.rglob("*") if path.is_file()}
    assert [(name, password) for name, text in texts.items() for password in passwords if password in text] == []
    assert "mysql://app:********@db" in texts["job.ipynb"] and "API_TOKEN" in texts["helper.py"]


def test_a_batch_does_not_collect_zombie_processes():
    count = "sum(child.status() == 'zombie' for child in psutil.Process().parent().children())"
    write("row = 0", f"import psutil\nPath('zombies').write_text(str({count}))")
    Path("inputs.csv").write_text("row\n1\n2\n3\n4\n")
    cli("batch job.ipynb inputs.csv --jobs 1")
    assert int(Path("zombies").read_text()) <= 1  # the previous kernel may have just exited
