"""Show a step's progress in a notebook."""

import contextlib
import threading
import time
from pathlib import Path
from types import TracebackType
from typing import Any

lazy from IPython.display import display

from swarmbook.base import activity
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import mask
from swarmbook.base.text import truncate
from swarmbook.model.rundir import RunFolder
from swarmbook.render.widgets import is_interactive_kernel, running_shell

_MAX_LENGTH = 150


class Progress:
    """A thread-safe line in a notebook cell that shows the progress of a wait.

    Nothing is shown outside a notebook.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._handle: Any = None
        self._shown: str | None = None

    def __enter__(self) -> Progress:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Keep the last line after an error. After a success, clear it, because the step's table replaces it."""
        if error is None and self._handle is not None:
            self._handle.update({"text/plain": ""}, raw=True)

    def show(self, text: str) -> None:
        """Replace the line's text."""
        with self._lock:
            if text == self._shown:
                return
            self._shown = text
            if running_shell() is not None:
                data = {"text/plain": mask(sanitize_text(text))}
                if self._handle is None:
                    self._handle = display(data, raw=True, display_id=True)
                else:
                    self._handle.update(data, raw=True)


class ActivityLine:
    """A line below a cell that shows a step's elapsed time and current activity.

    The line is updated every ``every_s`` seconds, and disappears when the step ends.

    The line appears only in interactive notebooks, because it would make saved notebooks differ between runs. A
    headless run writes the line to a file in the run's folder instead, and the terminal displays it from there.
    """

    def __init__(self, every_s: float = 1.0) -> None:
        self._every_s = every_s
        self._stopped = threading.Event()
        self._thread: threading.Thread | None = None
        self._progress = Progress()
        self._run: RunFolder | None = None

    def __enter__(self) -> ActivityLine:
        self._run = RunFolder.of_this_process()
        if self._run is not None:
            self._thread = threading.Thread(target=self._write, args=(self._run.activity_file,), daemon=True)
            self._thread.start()
        elif is_interactive_kernel():
            self._thread = threading.Thread(target=self._display, args=(time.monotonic(),), daemon=True)
            # Create the output immediately, so that the cell has the same number of outputs however long the step
            # takes.
            self._progress.show("")
            self._thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._stopped.set()
        if self._thread is not None:
            self._thread.join()
            self._progress.show("")
        if self._run is not None:
            self._run.activity_file.unlink(missing_ok=True)

    def _write(self, path: Path) -> None:
        while not self._stopped.wait(self._every_s):
            # Ignore a missing folder or a full disk here, because the step itself reports those errors.
            with contextlib.suppress(OSError):
                path.write_text(current_activity(), encoding="utf-8")

    def _display(self, began: float) -> None:
        while not self._stopped.wait(self._every_s):
            self._progress.show(progress_line(time.monotonic() - began))


def progress_line(seconds: float) -> str:
    """Describe the elapsed time and the current activity in one line."""
    return f"{seconds:.0f} s · {current_activity()}"


def current_activity() -> str:
    """Describe the current activity in one line."""
    activities = [mask(f"{where}: {what}" if where else what) for where, what in activity.now()]
    text = "; ".join(" ".join(words.split()) for words in activities) or "working"
    # Mask before truncating, because a truncated secret would not be recognized.
    return truncate(text, _MAX_LENGTH)
