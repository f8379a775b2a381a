"""Drive JupyterLab, as started by ``make book``, with Debian's headless Chromium."""

import contextlib
import json
import os
import secrets
import shutil
import socket
import subprocess
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

from .conftest import BOUND_S, ROOT, until

JUPYTER = ROOT / ".venv-book" / "bin" / "jupyter"
#: The browser's viewport: as wide as a desktop window, and high enough for a useful screenshot.
SIZE = {"width": 1440, "height": 1100}
#: A browser script that polls ten times a second for the running cell, which is the first with the prompt [*]. For each
#: cell, it records how often the output changes, and the longest time without a change.
_LISTEN = """() => {
  const heard = window.swarmbookHeard = {};
  clearInterval(window.swarmbookTimer);
  let running = null, since = 0, watcher = null;
  const still = () => { if (running) heard[running.key].silent = Math.max(heard[running.key].silent, performance.now() - since); since = performance.now(); };
  window.swarmbookTimer = setInterval(() => {
    const cells = [...document.querySelectorAll('.jp-Notebook .jp-CodeCell')];
    const at = cells.findIndex(cell => cell.querySelector('.jp-InputPrompt')?.textContent.includes('*'));
    if (running && running.cell === cells[at]) { heard[running.key].seconds = (performance.now() - running.began) / 1000; return; }
    still(); watcher?.disconnect(); running = null;
    if (at < 0) return;
    const key = cells[at].querySelector('.cm-content').innerText.trim().split('\\n').pop();
    running = { key, cell: cells[at], began: performance.now() };
    heard[key] = { silent: 0, seconds: 0, signs: 0 };
    since = performance.now();
    watcher = new MutationObserver(() => { heard[key].signs += 1; still(); });
    watcher.observe(cells[at].querySelector('.jp-Cell-outputWrapper') ?? cells[at], { subtree: true, childList: true, characterData: true });
  }, 100);
}"""


def skip_reason() -> str:
    """Return the reason why the browser tests cannot run here, or an empty string if they can."""
    if not JUPYTER.exists():
        return "no JupyterLab (make .venv-book/.ready)"
    if chromium() is None:
        return "no Chromium (apt-get install chromium)"
    return ""


def chromium() -> str | None:
    """Return the path of the browser, if one is installed."""
    return shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")


def _write_settings(home: Path, port: int) -> None:
    """Write the user's Jupyter settings, because ``make book`` takes no options."""
    quiet = home / ".jupyter/lab/user-settings/@jupyterlab/apputils-extension/notification.jupyterlab-settings"
    files = {
        home / ".jupyter/jupyter_server_config.json": {"ServerApp": {"port": port, "open_browser": False}},
        home / ".jupyter/jupyter_lab_config.json": {
            "LabApp": {"check_for_updates_class": "jupyterlab.NeverCheckForUpdate"}
        },
        # The notification would cover elements that the tests click.
        quiet: {"fetchNews": "false", "checkForUpdates": False},
    }
    for file, settings in files.items():
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(json.dumps(settings))


@contextlib.contextmanager
def jupyter_server(home: Path, env: Mapping[str, str]) -> Iterator[str]:
    """Run ``make book`` for ``home`` on a free loopback port. Yield a URL template that includes the token."""
    with contextlib.closing(socket.create_server(("127.0.0.1", 0))) as listener:
        port = listener.getsockname()[1]
    token = secrets.token_hex(16)
    _write_settings(home, port)
    if not (home / "docs").exists():
        shutil.copytree(ROOT / "docs", home / "docs")
    log = home / "jupyter.log"
    with log.open("wb") as sink:
        process = subprocess.Popen(
            ["make", "-C", str(ROOT), "book"],
            env={**env, "SWARMBOOK_HOME": str(home), "JUPYTER_TOKEN": token, "HOME": str(home)},
            stdin=subprocess.DEVNULL,
            stdout=sink,
            stderr=sink,
        )
    try:
        until(
            lambda: "is running at" in log.read_text(errors="replace") or process.poll() is not None,
            why="JupyterLab did not start",
        )
        assert process.poll() is None, log.read_text(errors="replace")
        yield f"http://127.0.0.1:{port}/{{}}?token={token}"
    finally:
        process.terminate()  # make forwards the signal, and JupyterLab stops its kernels
        process.wait(BOUND_S)


@contextlib.contextmanager
def browser_page() -> Iterator[Any]:
    """Yield a page in a new browser."""
    from playwright.sync_api import sync_playwright

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=chromium(), args=["--no-sandbox"] if os.geteuid() == 0 else []
        )
        page = browser.new_page(viewport=SIZE)
        page.set_default_timeout(BOUND_S * 1000)
        try:
            yield page
        finally:
            browser.close()


def _close(dialog: Any) -> None:
    """Close a dialog. The timeout is short, because the dialog may already have closed."""
    from playwright.sync_api import Error

    with contextlib.suppress(Error):
        dialog.locator("button").last.click(timeout=3000)


def read(file: Path) -> dict[str, Any]:
    """Read a notebook, retrying while JupyterLab saves it: a save truncates the file first."""

    def parse() -> dict[str, Any] | None:
        with contextlib.suppress(ValueError):
            found: dict[str, Any] = json.loads(file.read_text())
            return found
        return None

    notebook: dict[str, Any] = until(parse, why=lambda: f"{file} is not a notebook: {file.read_text()[:200]!r}")
    return notebook


class Notebook:
    """A notebook in JupyterLab, operated through its menus and the keyboard.

    ``address`` is the URL template from :func:`jupyter_server`, and ``home`` is the server's root directory.
    """

    def __init__(self, page: Any, address: str, home: Path, name: str) -> None:
        self.page, self.file = page, home / "notebooks" / name
        # Starting a lab machine adds network interfaces, which makes Chromium abort its requests (ERR_NETWORK_CHANGED),
        # such as a save. Close the error dialog, as a user would; the next save succeeds.
        dialog = page.locator(".jp-Dialog", has_text="Failed to fetch")
        page.add_locator_handler(dialog, lambda: _close(dialog), no_wait_after=True)
        page.goto(address.format(f"lab/tree/notebooks/{name}") + "&reset")
        page.locator(".jp-Notebook .jp-Cell").first.wait_for()
        # The status bar shows "Idle" once the kernel is connected.
        page.get_by_text("| Idle").first.wait_for()

    def menu(self, name: str, item: str) -> None:
        """Choose an item from a JupyterLab menu."""
        self.page.locator(".lm-MenuBar-item", has_text=name).first.click()
        self.page.locator(".lm-Menu-item", has_text=item).first.click()

    def replace_in_cell(self, text: str, old: str, new: str) -> None:
        """Replace ``old`` with ``new`` in the cell that contains ``text``. Expand the parameter cell first."""
        if (folded := self.page.locator(".jp-CodeCell .jp-Placeholder-content")).count():
            folded.first.click()
        editor = self.page.locator(".jp-CodeCell .cm-content", has_text=text).first
        source = editor.evaluate(
            "element => element.cmTile?.view?.state?.doc?.toString() ?? element.cmView?.view?.state?.doc?.toString() ?? element.innerText"
        )
        assert old in source, source
        editor.click()
        self.page.keyboard.press("Control+a")
        self.page.keyboard.insert_text(source.replace(old, new))

    def run_all(self) -> dict[str, Any]:
        """Run all cells, wait for the last one, and return the saved notebook."""
        self.menu("Edit", "Clear Outputs of All Cells")
        until(
            lambda: self._saved(lambda cell: not cell["execution_count"]),
            pause=0.5,
            why="the outputs are not cleared",
        )
        self.menu("Run", "Run All Cells")
        until(
            lambda: self._saved(lambda cell: cell["execution_count"]),
            pause=1.0,
            why=f"{self.file.name} did not finish",
        )
        return read(self.file)

    def listen(self) -> None:
        """Start recording the output changes of running cells."""
        self.page.evaluate(_LISTEN)

    def cell_activity(self) -> dict[str, dict[str, float]]:
        """Return each cell's ``seconds``, output changes (``signs``) and longest pause (``silent``, in ms)."""
        found: dict[str, dict[str, float]] = self.page.evaluate("() => window.swarmbookHeard")
        return found

    def _saved(self, predicate: Callable[[dict[str, Any]], object]) -> bool:
        """Save the notebook. Return True if a cell has failed, or if every code cell satisfies the predicate."""
        self.page.keyboard.press("Control+s")
        with contextlib.suppress(ValueError):  # the file is invalid JSON in the middle of a save
            code_cells = [cell for cell in json.loads(self.file.read_text())["cells"] if cell["cell_type"] == "code"]
            failed = any(output["output_type"] == "error" for cell in code_cells for output in cell["outputs"])
            return failed or all(predicate(cell) for cell in code_cells)
        return False

    def screenshot_window(self, path: Path) -> None:
        """Save a screenshot of the window."""
        self.page.screenshot(path=path)

    def screenshot(self, folder: Path, *, end: bool = False) -> Path:
        """Save a screenshot of the notebook's start or end, and return its path."""
        if end:
            self.page.locator(".jp-Notebook .jp-Cell").last.click()
            self.page.keyboard.press("Escape")
            self.page.keyboard.press("Control+End")
        path = folder / f"{self.file.stem}.png"
        self.page.screenshot(path=path)
        return path
