"""Cells that a user adds to a built-in notebook. A local sshd stands in for the node."""

import getpass
import json
import os
import subprocess
import sys
from pathlib import Path

import nbformat
import pytest
from jupyter_client.manager import start_new_kernel

import swarmbook
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.results import SentRequest
from swarmbook.record.reader import read_record
from swarmbook.record.runs import list_run_folders
from swarmbook.ssh.keys import generate_key
from swarmbook.state.cluster import Cluster
from tests.unit.sshd import Server

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
NOTEBOOK = "notebooks/08_verify_galera.ipynb"


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for folder in ("notebooks", "params", "sshd", "node"):
        (tmp_path / folder).mkdir()
    (tmp_path / "params/shop.yaml").write_text("cluster: shop\nnodes: [sw1]\nswarm_managers: 1\n")
    monkeypatch.chdir(tmp_path)
    for name, value in {"SWARMBOOK_HOME": tmp_path, "PYTHONPATH": ROOT, "HOME": tmp_path}.items():
        monkeypatch.setenv(name, str(value))
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine.sock")
    server = Server(tmp_path / "sshd", SetEnv=f"DOCKER_HOST=unix://{tmp_path}/no-engine.sock")
    cluster = Cluster("shop")
    generate_key(cluster.key_file, "test")
    server.authorized.write_text(cluster.key_file.with_suffix(".pub").read_text())
    node = Node(
        name="sw1",
        id="1",
        private_address="127.0.0.1",
        public_address="127.0.0.1",
        ssh=Endpoint("127.0.0.1", server.port),
        host_key=server.key,
        disk="",
        user=getpass.getuser(),
    )
    cluster.save_nodes([node], "lab")
    yield tmp_path
    server.stop()


def touch(name):
    return f"touch {Path('node', name).absolute()}"


def run_call(name):
    return f"book.run({touch(name)!r}, root=False)"


def add_cells(*sources, tags=()):
    """Write notebook 08 with these cells, and without the cells that need a database. Return their numbers."""
    notebook = nbformat.read(ROOT / NOTEBOOK, 4)
    kept = ("08-head", "08-parameters", "08-open", "08-break", "08-stop", "08-start")
    notebook.cells = [cell for cell in notebook.cells if cell.id in kept]
    notebook.cells += [nbformat.v4.new_code_cell(source, metadata={"tags": list(tags)}) for source in sources]
    nbformat.write(notebook, NOTEBOOK)
    return list(range(len(kept) + 1, len(notebook.cells) + 1))


def cli(line, code=0):
    done = subprocess.run([sys.executable, "-m", "swarmbook", *line.split()], capture_output=True, text=True, input="")
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


@pytest.fixture
def verify(monkeypatch):
    """Run a verification that collects no logs after a failure, because they would be this computer's."""
    monkeypatch.setattr("swarmbook.api.session.log_collector", lambda *_: None)
    return lambda: swarmbook.verify("params/shop.yaml", only="08", quiet=True)


def last_record():
    return read_record(list_run_folders(Path("runs/shop"))[-1])


def last_error_code():
    return json.loads((last_record().folder / "summary.json").read_text())["chapters"][0]["error"]["code"]


def files_on_node():
    return sorted(path.name for path in Path("node").iterdir())


@pytest.mark.parametrize("tags", [(), ("bootstrap", "explore")])
def test_a_command_is_counted_and_listed_by_the_plan_the_run_the_report_and_the_history(tags):
    (number,) = add_cells(run_call("a"), tags=tags)
    plan = json.loads(cli("plan params/shop.yaml --only 08 --json --check", code=1))
    ((step, reason),) = [(step["step"], step["unknown"]) for step in plan["steps"]]
    assert step == f"cell {number}" and touch("a") in reason
    assert "nothing to change" not in cli("plan params/shop.yaml --only 08")
    assert not files_on_node()

    output = cli("run params/shop.yaml --only 08")
    assert files_on_node() == ["a"]
    assert touch("a") in output and "0 changes" not in output
    record = last_record()
    assert [step.requests for step in record.steps] == [(SentRequest("sw1", touch("a"), 1),)]
    summary = json.loads((record.folder / "summary.json").read_text())
    assert (summary["changes"], summary["unknown_requests"], summary["unknown_effects"]) == (0, 1, True)
    first_screen = (record.folder / "report.html").read_text().partition('id="difference"')[0].replace("<wbr>", "")
    assert touch("a") in first_screen and "0 changes" not in first_screen
    (entry,) = json.loads(cli("history --json"))
    assert (entry["integrity"], entry["requests"]) == ("verified", 1) and touch("a") in entry["changed"]
    executed = nbformat.read(record.folder / Path(NOTEBOOK).name, 4)
    parameters = [cell for cell in executed.cells if "parameters" in "".join(cell.metadata.tags)]
    assert [cell.metadata.jupyter.source_hidden for cell in parameters] == [True, True]


@pytest.mark.parametrize("tags", [(), ("bootstrap", "explore")])
def test_verify_leaves_out_each_cell_that_would_change_something_and_continues(tags):
    *left_out, _ = add_cells(
        f"result = {run_call('a')}\nopen('node/rest-of-the-cell', 'w')",
        "result.stdout",
        f"try:\n    {run_call('b')}\nexcept Exception:\n    pass",
        f"!{touch('c')}",
        f"%%bash\n{touch('d')}",
        f"open_book('params/shop.yaml').run({touch('e')!r}, root=False)",
        f"from swarmbook import sh\nbook.fleet['sw1'].run(sh({touch('f')!r}), root=False)",
        "book.sql('SET GLOBAL read_only = 1')",
        f"book.over(['sw1']).run({touch('g')!r}, root=False)",
        "book.over(['sw1']).sql('SET GLOBAL read_only = 1')",
        f"explore.show(book, {touch('h')!r})",
        f"explore.show_member(book, {touch('i')!r})",
        f"explore.table(book, lambda book: {run_call('j')})",
        "open('last', 'w').write(book.run('echo read', root=False, read_only=True).stdout[0])",
        tags=tags,
    )
    result = json.loads(cli("verify params/shop.yaml --only 08 --json"))
    assert not files_on_node() and Path("last").read_text() == "read"
    assert [step["cell"] for step in result["chapters"][0]["steps"] if step.get("warning")] == left_out
    assert "unknown_requests" not in result
    assert [step.cell for step in last_record().steps if step.warning] == left_out
    (entry,) = json.loads(cli("history --json"))
    assert (entry["integrity"], entry["warnings"]) == ("verified", len(left_out))


@pytest.mark.parametrize("book", ["book", "book.over(['sw1'])"])
def test_verify_runs_a_users_check_and_does_not_apply_a_users_step(verify, book):
    add_cells(
        "from swarmbook import Check, ensure, look\n@look()\ndef mine(book):\n"
        f"    return [Check('sw1', 'echo', 'a', {book}.run('echo a', root=False).stdout[0], True)]\nmine(book)",
        f"ensure({book}, 'file', check='false', fix={touch('a')!r}, root=False)",
    )
    assert verify().exit_code == 1
    check, step = last_record().steps
    assert [item.seen for item in check.checked] == ["a"] and check.requests == (SentRequest("sw1", "echo a", 1),)
    assert step.failed and not files_on_node()


def test_a_users_command_in_an_exploration_cell_is_counted():
    add_cells(
        f"explore.show(book, {touch('a')!r})",
        "explore.show_member(book, 'touch b')",
        "explore.show(book, 'true', read_only=True)",
        tags=("bootstrap", "explore"),
    )
    assert len(json.loads(cli("plan params/shop.yaml --only 08 --json --check", code=1))["steps"]) == 2
    cli("run params/shop.yaml --only 08")
    (entry,) = json.loads(cli("history --json"))
    assert entry["requests"] == 2 and touch("a") in entry["changed"] and "touch b" in entry["changed"]


def test_an_interactive_record_lists_a_command():
    add_cells()
    cells = [cell.source for cell in nbformat.read(NOTEBOOK, 4).cells if cell.id in ("08-parameters", "08-open")]
    variables = {"JPY_SESSION_NAME": str(Path(NOTEBOOK).absolute()), "SWARMBOOK_PARAMS": "params/shop.yaml"}
    manager, client = start_new_kernel(env={**os.environ, **variables, "SWARMBOOK_BOARD": "off"})
    try:
        for source in (*cells, run_call("a"), "print(1)", run_call("b")):
            assert client.execute_interactive(source, timeout=120)["content"]["status"] == "ok"
    finally:
        client.stop_channels()
        manager.shutdown_kernel()
    assert [[request.text for request in step.requests] for step in last_record().steps] == [
        [touch("a")],
        [],
        [touch("b")],
    ]


def test_verify_still_fails_at_a_mistake_in_a_cell(verify):
    add_cells("undefined_name")
    assert not verify().ok
    assert [failure.what for failure in last_record().failures] == ["NameError"]


def test_verify_fails_if_it_cannot_open_the_book(verify):
    add_cells("galera.check_members(book)")
    notebook = nbformat.read(NOTEBOOK, 4)
    next(cell for cell in notebook.cells if cell.id == "08-open").source += f"\n!{touch('a')}"
    nbformat.write(notebook, NOTEBOOK)
    assert verify().exit_code == 2
    assert last_error_code() == "notebook-invalid"
    assert not files_on_node() and last_record().failures


@pytest.mark.parametrize(
    "sources",
    [
        ["%%time\n!touch node/a\ngalera.check_members(book)"],
        ["book.run('false', root=False)\ngalera.check_members(book)  # don't skip"],
        ["from swarmbook.phases import history as timeline\n!touch node/a", "timeline.course(book)"],
    ],
)
def test_verify_fails_if_it_cannot_run_one_of_the_notebooks_steps(verify, sources):
    add_cells(*sources)
    assert verify().exit_code == 2
    assert last_error_code() == "notebook-invalid"
    assert not files_on_node()


def test_a_command_that_only_reads_is_neither_counted_nor_left_out():
    add_cells("book.run('echo read', root=False, read_only=True)")
    cli("plan params/shop.yaml --only 08 --check")
    for command in ("run", "verify"):
        cli(f"{command} params/shop.yaml --only 08")
        record = last_record()
        assert [(step.warning, step.requests, step.unknown_effects) for step in record.steps] == [("", (), False)]
        assert [(sent.text, sent.read_only) for sent in record.commands] == [("echo read", True)]


def test_an_added_cell_is_not_reported_as_the_step_of_the_heading_above_it():
    add_cells(run_call("a"))
    cli("run params/shop.yaml --only 08")
    assert last_record().steps[-1].heading == 'Custom cell under "Lose a node"'
