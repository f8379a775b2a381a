"""Reading the notebooks without a cluster: ``make book`` serves the project, and the notebooks' links open."""

import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from swarmbook.model.phases import PHASES
from swarmbook.record.report import write_report

from .browser import Notebook, browser_page, jupyter_server, skip_reason
from .conftest import ROOT, SOON_S, environment, until

pytestmark = [pytest.mark.long, pytest.mark.skipif(bool(skip_reason()), reason=skip_reason() or "-")]
FIRST = PHASES["00"].file
RUN = "runs/lab/2026-11-25T09-00-00Z"


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A project that contains one run."""
    home = tmp_path_factory.mktemp("reading")
    for name in ("notebooks", "params"):
        shutil.copytree(ROOT / name, home / name, ignore=shutil.ignore_patterns(".ipynb_checkpoints"))
    shutil.copytree(ROOT / "tests/unit/kept/run-format-2", home / RUN)
    return home


@pytest.fixture(scope="module")
def address(home: Path) -> Iterator[str]:
    with jupyter_server(home, environment(home)) as address:
        yield address


@pytest.fixture
def page() -> Iterator[Any]:
    with browser_page() as page:
        yield page


def test_jupyterlab_opens_at_the_first_notebook(home: Path, address: str, page: Any) -> None:
    page.goto(address.format(""))
    page.locator(".jp-Notebook .jp-Cell").first.wait_for()
    assert page.url.partition("?")[0].endswith(f"/lab/tree/notebooks/{FIRST}")


@pytest.mark.parametrize(
    ("link", "title"), [("limits.md", "Limits and known problems"), ("troubleshooting.md", "Troubleshooting")]
)
def test_links_in_a_notebook_open_the_documentation_pages(
    home: Path, address: str, page: Any, link: str, title: str
) -> None:
    Notebook(page, address, home, FIRST)
    page.locator(f'.jp-RenderedMarkdown a[href*="{link}"]').first.click()
    page.locator(".jp-MarkdownViewer h1", has_text=title).wait_for()


def test_parameter_files_and_run_reports_open_in_the_browser(address: str, page: Any) -> None:
    page.goto(address.format("lab/tree/params/lab.yaml") + "&reset")
    page.locator(".cm-content", has_text="cluster").first.wait_for()
    page.goto(address.format(f"lab/tree/{RUN}/report.html") + "&reset")
    page.frame_locator(".jp-HTMLViewer iframe").locator("h1", has_text="Run of lab").wait_for()


def test_a_records_notebook_opens_read_only(address: str, page: Any) -> None:
    page.goto(address.format(f"lab/tree/{RUN}/03_build_swarm.ipynb") + "&reset")
    page.get_by_text("notebook is read-only").wait_for()


def test_no_link_in_a_report_leads_to_an_error(home: Path, address: str, page: Any) -> None:
    write_report(home / RUN, out=home / "report.html")
    page.goto(address.format("lab/tree/report.html") + "&reset")
    frame = page.frame_locator(".jp-HTMLViewer iframe")
    assert frame.locator("main a").first.evaluate("link => getComputedStyle(link).pointerEvents") == "none"


def test_the_terminal_starts_in_the_project_and_finds_swarmbook(home: Path, address: str, page: Any) -> None:
    """The terminal must start in the project directory, although the file browser starts in notebooks/."""
    Notebook(page, address, home, FIRST)
    page.locator('[data-command="launcher:create"], jp-button[title*="New Launcher"]').first.click()
    page.locator('.jp-LauncherCard[title*="terminal"]').first.click()
    page.locator(".jp-Terminal .xterm-screen").wait_for()
    page.locator(".jp-Terminal").click()
    file = home / "said.txt"
    page.keyboard.type(f"{{ pwd; swarmbook --help; }} > {file}.tmp 2>&1; mv {file}.tmp {file}\n")
    output = until(
        lambda: file.exists() and file.read_text(), timeout=SOON_S, why="the terminal did not run the command"
    )
    assert output.startswith(f"{home}\n") and "Usage: swarmbook" in output, output


def test_links_open_in_jupyter_notebook_7(address: str, page: Any) -> None:
    page.goto(address.format(f"notebooks/notebooks/{FIRST}"))
    with page.expect_popup() as opened:
        page.locator('.jp-RenderedMarkdown a[href*="limits.md"]').first.click()
    opened.value.get_by_text("Limits and known problems").first.wait_for()
