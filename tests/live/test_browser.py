"""Run the notebooks in JupyterLab with a real browser, and replay the read-only ones with nbval."""

import html
import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from swarmbook.model.phases import PHASES
from swarmbook.params import phase_params

from .browser import Notebook, browser_page, jupyter_server, read, skip_reason
from .conftest import COMMAND_S, ROOT, Lab, until

pytestmark = [pytest.mark.long, pytest.mark.skipif(bool(skip_reason()), reason=skip_reason() or "-")]
#: These notebooks run in a separate test, because they are slow and the restore needs a typed confirmation.
SLOW = ("26", "27", "28", "30")
#: These notebooks need a repository server or a backup, so test_production.py runs them.
PRODUCTION = ("11", "12", "13")
NOTEBOOKS = [
    phase.file
    for phase in sorted(PHASES.values(), key=lambda phase: phase.number)
    if not phase.undoes and phase.number not in (*SLOW, *PRODUCTION)
]
#: The last notebook of a first run. The notebooks for operating the cluster come after it.
LAST = PHASES["08"].file
#: The README shows some of these screenshots.
SCREENSHOTS = ROOT / "test-results" / "screenshots"
#: Each cell's duration and longest time without output. These depend on the machine, so they are not asserted.
SIGNS_OF_LIFE = ROOT / "test-results" / "signs-of-life.jsonl"


#: The tags that every HTML sanitizer allows.
SAFE_TAGS = {
    "p",
    "table",
    "thead",
    "tbody",
    "tr",
    "th",
    "td",
    "details",
    "summary",
    "pre",
    "img",
    "b",
    "i",
    "span",
    "abbr",
}


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    """A lab whose parameters are written into the notebooks' parameter cells, as a user would do."""
    lab = make_lab(["b1", "b2"], swarm_managers=1, with_endpoint=True)
    (dump := lab.home / "dump.sql").write_text("CREATE TABLE imported (id INT PRIMARY KEY);")
    for name in NOTEBOOKS:
        set_parameters(lab, name, migrate_dump=str(dump), alter_sql="ALTER TABLE imported ADD note TEXT")
    SCREENSHOTS.mkdir(parents=True, exist_ok=True)
    SIGNS_OF_LIFE.unlink(missing_ok=True)
    return lab


def literal(value: object) -> str:
    """Return a value as Python code, with the double quotes that the notebooks use."""
    return repr(value) if isinstance(value, bool) else json.dumps(value)


def set_parameters(lab: Lab, name: str, **values: str) -> None:
    params = lab.params | values
    path = lab.home / "notebooks" / name
    data = json.loads(path.read_text())
    cell = next(cell for cell in data["cells"] if "parameters" in cell["metadata"].get("tags", []))
    lines = "".join(cell["source"]).splitlines()
    for key in phase_params(name[:2]):
        if key in params:
            lines = [
                re.sub(r"= .*?  #", f"= {literal(params[key])}  #", line) if line.startswith(f"{key}:") else line
                for line in lines
            ]
    cell["source"] = "\n".join(lines)
    path.write_text(json.dumps(data, indent=1))


@pytest.fixture(scope="module")
def address(lab: Lab) -> Iterator[str]:
    lab.book("ls")  # any command marks the lab for cleanup
    with jupyter_server(lab.home, lab.env) as address:
        yield address


@pytest.fixture(scope="module")
def page() -> Iterator[Any]:
    with browser_page() as page:
        yield page


def output_text(notebook: dict[str, Any]) -> str:
    """Return all text outputs of a notebook."""
    parts = []
    for cell in notebook["cells"]:
        if "inspect" in cell["metadata"].get("tags", ()):
            # Skip inspection cells. They show logs and other programs' output, which test_notebook_commands.py checks.
            continue
        for output in cell.get("outputs", []):
            parts += ["".join(output.get("text", ""))] + [
                "".join(text) for kind, text in output.get("data", {}).items() if kind == "text/plain"
            ]
            parts += ["\n".join(output.get("traceback", []))]
    return "\n".join(parts)


def test_editing_a_parameter_cell_takes_effect(lab: Lab, address: str, page: Any) -> None:
    notebook = Notebook(page, address, lab.home, NOTEBOOKS[0])
    before = output_text(notebook.run_all())
    assert "b2" in before and "b3" not in before
    notebook.replace_in_cell("nodes: list[str]", '["b1", "b2"]', '["b1", "b2", "b3"]')
    assert "b3" in output_text(notebook.run_all())
    notebook.replace_in_cell("nodes: list[str]", '"b3"]', '"B 3"]')
    wrong = output_text(notebook.run_all())
    assert "ParameterError" in wrong and "nodes" in wrong and "fix:" in wrong and "Traceback" not in wrong
    notebook.replace_in_cell("nodes: list[str]", ', "B 3"]', "]")
    assert "b3" not in output_text(notebook.run_all())


@pytest.mark.parametrize("name", NOTEBOOKS)
def test_every_notebook_runs_to_its_end_in_jupyterlab(lab: Lab, address: str, page: Any, name: str) -> None:
    if name[:2] > "20" and not lab.runs:
        lab.ensure_built()
    notebook = Notebook(page, address, lab.home, name)
    notebook.listen()
    saved = notebook.run_all()
    errors = [
        output
        for cell in saved["cells"]
        for output in cell.get("outputs", [])
        if output["output_type"] == "error" or output.get("name") == "stderr"
    ]
    assert not errors, output_text(saved)[-3000:]
    assert "FAILED" not in output_text(saved)
    notebook.screenshot(SCREENSHOTS, end=name != NOTEBOOKS[0])
    activity = notebook.cell_activity()
    without_progress = [
        cell for cell, reported in activity.items() if reported["seconds"] > 5 and not reported["signs"]
    ]
    assert not without_progress, f"these slow cells showed no progress: {without_progress}"
    with SIGNS_OF_LIFE.open("a") as file:
        file.writelines(
            json.dumps({"notebook": name, "cell": cell, **reported}) + "\n" for cell, reported in activity.items()
        )


def try_scroll_to(locator: Any) -> bool:
    """Try to scroll to an element. This can fail, because the element is replaced every second."""
    from playwright.sync_api import Error

    try:
        locator.scroll_into_view_if_needed(timeout=5000)
    except Error:
        return False
    return True


def test_the_status_board_shows_an_engine_failure_and_its_recovery(lab: Lab, address: str, page: Any) -> None:
    """The board in notebook 08 updates while a node's engine is stopped and started."""
    notebook = Notebook(page, address, lab.home, LAST)
    notebook.run_all()
    page.get_by_text("book = open_book(").first.scroll_into_view_if_needed()
    board = page.locator(f'img[alt^="Cluster {lab.name}: "]').first
    until(lambda: try_scroll_to(board), why="the board is not shown")
    until(lambda: board.get_attribute("alt").count("✔") == 10, why="the board did not turn green")
    notebook.screenshot_window(SCREENSHOTS / "board.png")
    b2 = lab.machine("b2")
    b2.sh("systemctl stop docker docker.socket")
    until(lambda: "engine ✘ inactive" in board.get_attribute("alt"), why="the board did not turn red")
    notebook.screenshot_window(SCREENSHOTS / "board-broken.png")
    b2.sh("systemctl start docker")
    until(lambda: board.get_attribute("alt").count("✔") == 10, why="the board did not turn green again")
    # The writer may have changed. Save the current outputs, because the replay tests compare with them.
    assert "FAILED" not in output_text(notebook.run_all())


def test_notebook_07_draws_the_startup_of_each_member(lab: Lab) -> None:
    cells = read(lab.home / "notebooks" / PHASES["07"].file)["cells"]
    reported = re.search(
        r'alt="Member states[^"]*"',
        "".join("".join(out.get("data", {}).get("text/html", "")) for cell in cells for out in cell.get("outputs", [])),
    )
    assert reported is not None
    b1, b2 = html.unescape(reported[0]).split("; ")
    assert re.search("b1: .* Synced from .* starting from .* Synced from", b1), "the bootstrap member starts twice"
    assert re.fullmatch('b2: starting from [^,]*, Synced from [^,]*"', b2), "the other member needs no state transfer"


def test_the_last_notebook_shows_the_synced_members(lab: Lab) -> None:
    text = output_text(read(lab.home / "notebooks" / LAST))
    assert "Synced" in text and "b1" in text and "b2" in text
    lab.book("status").expect(0, "Synced, Primary")


def test_the_notebooks_open_in_jupyter_notebook_7(lab: Lab, address: str, page: Any) -> None:
    page.goto(address.format(f"notebooks/notebooks/{NOTEBOOKS[0]}"))
    page.locator(".jp-Notebook .jp-Cell").first.wait_for()
    page.get_by_text("local Docker Engine").first.wait_for()


@pytest.mark.parametrize("number", ["00", "05", "08"])
def test_a_read_only_notebook_that_was_saved_with_its_output_passes_under_nbval(lab: Lab, number: str) -> None:
    done = replay(lab, number)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "passed" in done.stdout and "skipped" not in done.stdout


def test_a_replay_detects_a_changed_cluster(lab: Lab) -> None:
    lab.machine("b2").sh(
        "docker service scale nothing=1 2>/dev/null; docker ps -qf name=galera_b2 | xargs docker stop -t 20 && systemctl stop docker docker.socket"
    )
    done = replay(lab, "08")
    assert done.returncode == 1 and "b2" in done.stdout, done.stdout
    lab.book("run").expect(0)


def test_an_executed_notebook_renders_without_being_trusted(lab: Lab, address: str, page: Any) -> None:
    """The outputs use only plain HTML, which JupyterLab and other notebook viewers show in untrusted notebooks."""
    lab.book("run").expect(0)
    run = lab.runs[-1]
    for file in run.glob("*.ipynb"):
        outputs = [output for cell in json.loads(file.read_text())["cells"] for output in cell.get("outputs", [])]
        pages = ["".join(output.get("data", {}).get("text/html", "")) for output in outputs]
        assert all("text/plain" in output["data"] for output in outputs if "data" in output), file.name
        assert {tag for page in pages for tag in re.findall(r"<([a-z0-9]+)", page)} <= SAFE_TAGS, file.name
    page.goto(address.format(f"lab/tree/runs/{lab.name}/{run.name}/{LAST}") + "&reset")
    page.locator('[title*="not trusted"]').first.wait_for()
    pictures = page.locator(".jp-OutputArea-output img")
    until(
        lambda: pictures.evaluate_all(
            "them => them.length > 1 && them.every(one => one.complete && one.naturalWidth > 400)"
        ),
    )
    assert pictures.last.get_attribute("alt").startswith("Timeline of this run: this computer ")
    assert page.locator(".jp-OutputArea-output table").count() >= 2


def test_the_form_validates_and_saves_parameters(
    lab: Lab, address: str, page: Any, request: pytest.FixtureRequest
) -> None:
    file = lab.home / "params" / f"{lab.name}.yaml"
    # The notebooks of later tests would read this file, which does not describe the lab.
    request.addfinalizer(file.unlink)
    file.write_text(f"cluster: {lab.name}  # the reader's\nnodes: [b1, b2]\nswarm_managers: 1\n")
    notebook = Notebook(page, address, lab.home, NOTEBOOKS[0])
    notebook.run_all()
    field = page.locator(".widget-text", has_text="swarm_managers").locator("input").first
    field.scroll_into_view_if_needed()
    field.fill("2")
    page.get_by_text("2 managers: Raft requires a majority").first.wait_for()
    save = page.get_by_role("button", name="Save", exact=True).last
    assert save.is_disabled()
    field.fill("1")
    page.locator(".widget-text", has_text="mariadb_port").locator("input").first.fill("3307")
    save.click()
    until(lambda: "mariadb_port: 3307" in file.read_text())
    assert (
        file.read_text()
        == f"cluster: {lab.name}  # the reader's\nnodes: [b1, b2]\nswarm_managers: 1\nmariadb_port: 3307\n"
    )
    notebook.screenshot_window(SCREENSHOTS / "form.png")


def test_backup_restore_and_drill_notebooks_run_in_the_browser(lab: Lab, address: str, page: Any) -> None:
    lab.ensure_built()
    for number in SLOW:
        set_parameters(lab, PHASES[number].file)

    def run_notebook(number: str, *before: tuple[str, str, str]) -> str:
        notebook = Notebook(page, address, lab.home, PHASES[number].file)
        for change in before:
            notebook.replace_in_cell(*change)
        text = output_text(notebook.run_all())
        notebook.screenshot(SCREENSHOTS, end=True)
        return text

    def run_without_errors(number: str, *before: tuple[str, str, str]) -> None:
        text = run_notebook(number, *before)
        assert "Error" not in text and "FAILED" not in text, text[-3000:]

    run_without_errors("26")
    backup_alone = ("restore_snapshot: str", 'restore_snapshot: str = ""', 'restore_snapshot: str = "latest"')
    refused = run_notebook("27", backup_alone)
    assert "ConfirmationMissing" in refused and "galera-data" in refused, refused[-3000:]
    run_without_errors("27", ("confirm: str", 'confirm: str = ""', 'confirm: str = "RESTORE"'))
    run_without_errors("07")
    run_without_errors("08")
    run_without_errors("30")
    alone = run_notebook("28")
    assert "UsageError" in alone and "standby_of" in alone and "Traceback" not in alone, (
        "notebook 28 needs a second cluster"
    )


def test_destroy_requires_the_typed_confirmation(lab: Lab, address: str, page: Any) -> None:
    name = PHASES["90"].file
    set_parameters(lab, name)
    notebook = Notebook(page, address, lab.home, name)
    refused = output_text(notebook.run_all())
    assert "ConfirmationMissing" in refused
    field = page.locator('input[placeholder="type DESTROY"]').first
    field.scroll_into_view_if_needed()
    button = page.get_by_role("button", name="Destroy", exact=True)
    field.fill("destroy")
    assert button.is_disabled()
    field.press("Control+a")
    page.keyboard.type("DESTROY")
    # Wait until the kernel has enabled the button, because Tab would skip a disabled button.
    until(button.is_enabled, why="the confirmation did not enable the button")
    notebook.screenshot_window(SCREENSHOTS / "confirm.png")
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    page.get_by_text("confirmed. Run the cell again").first.wait_for()
    assert lab.book("status").expect(0, "Synced, Primary"), "nothing must be destroyed yet"
    page.locator(".jp-CodeCell .cm-content", has_text="destroy.destroy(book)").first.click()
    page.keyboard.press("Shift+Enter")
    until(
        lambda: (
            lab.machine("b1").try_sh("ls /etc/swarmbook")[0] != 0
            and lab.machine("b2").try_sh("ls /etc/swarmbook")[0] != 0
        ),
        why=lambda: "\n".join(page.locator(".jp-OutputArea-output").all_inner_texts()),
    )


def replay(lab: Lab, number: str) -> subprocess.CompletedProcess[str]:
    (path,) = (lab.home / "notebooks").glob(f"{number}_*.ipynb")
    options = ["-q", "-p", "no:cacheprovider", "-c", "/dev/null", "--rootdir", str(lab.home), "--nbval-lax"]
    command = [sys.executable, "-m", "pytest", *options, str(path)]
    return subprocess.run(
        command, cwd=lab.home, env=lab.env, capture_output=True, text=True, timeout=COMMAND_S, check=False
    )
