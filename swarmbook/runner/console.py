"""A run's terminal output."""

import contextlib
import io
import os
import shutil
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, TextIO

lazy from tqdm import tqdm

from swarmbook.base.hints import insert_params_file, insert_program
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import mask
from swarmbook.base.text import format_count, truncate
from swarmbook.model import states
from swarmbook.model.results import count_changes
lazy from swarmbook.model.results import NotebookRecord, RunResult, StepRecord

_TITLE_WIDTH = 38
_ACTIVITY_WIDTH = 110
PROGRESS_INTERVAL_S = 15.0


class Console:
    """Prints a line per finished step, a progress bar on a terminal, and a final table.

    Args:
        stream: The output stream; standard output by default.
        tty: Whether the stream is a terminal; detected by default.
    """

    def __init__(self, stream: TextIO | None = None, *, tty: bool | None = None, quiet: bool = False) -> None:
        self.stream: TextIO = stream if stream is not None else sys.stdout
        self.tty = bool(getattr(self.stream, "isatty", lambda: False)()) if tty is None else tty
        self.quiet = quiet
        self._bar: Any = None
        self._label_width = 0
        self._last_output = time.monotonic()
        unicode = self._can_encode("✔✘…─")
        self.ok_mark, self.failure_mark, self.ellipsis, self.rule_character = (
            ("✔", "✘", "…", "─") if unicode else ("ok", "FAILED", "...", "-")
        )

    def _can_encode(self, text: str) -> bool:
        try:
            text.encode(getattr(self.stream, "encoding", None) or "utf-8")
        except UnicodeError, LookupError:
            return False
        return True

    # -- run events, in order ---

    def run_started(self, chapters: Sequence[tuple[str, str]], steps: int) -> None:
        self._label_width = max((len(f"{number} {name}") for number, name in chapters), default=0)
        self._last_output = time.monotonic()
        if self.tty and not self.quiet and steps:
            form = "{desc}|{bar}| {n_fmt}/{total_fmt} steps {elapsed} {postfix}"
            self._bar = tqdm(total=steps, file=self.stream, leave=False, dynamic_ncols=True, bar_format=form)

    def step_started(self, number: str, name: str, title: str) -> None:
        self._last_output = time.monotonic()
        if self._bar is not None:
            self._bar.set_description_str(f"{number} {truncate(title or name, 30, self.ellipsis)} ")

    def step_waiting(self, title: str, seconds: float, activity: Callable[[], str] = str) -> None:
        """Show that a step is still running.

        On a terminal, update the progress bar; otherwise print a line periodically.

        ``activity`` returns the current activity, and is called only when the activity is shown.
        """
        if self._bar is not None:
            self._bar.set_postfix_str(truncate(sanitize_text(activity()), _ACTIVITY_WIDTH, self.ellipsis), refresh=True)
        elif not self.tty and time.monotonic() - self._last_output >= PROGRESS_INTERVAL_S:
            doing = sanitize_text(activity())
            self.line(
                f"{self.ellipsis} still running: {title} ({seconds:.0f} s)"
                + (f": {truncate(doing, _ACTIVITY_WIDTH, self.ellipsis)}" if doing else "")
            )

    def step_finished(self, step: StepRecord) -> None:
        seconds = f"{step.seconds:.1f} s".rjust(8)
        mark = self._status_mark(step.status, [step])
        if mark == self.ok_mark and not step.has_passed_check:
            mark = step.untested_label if step.untested else "done"
        title = truncate(step.heading, _TITLE_WIDTH, self.ellipsis)
        acted = step.hosts or step.changes or step.checks or step.unknown_effects or step.requests
        columns = [
            f"{step.number} {step.chapter}".ljust(self._label_width),
            title.ljust(_TITLE_WIDTH),
            (format_count(step.hosts, "host") if step.hosts else "").rjust(8),
            (count_changes([step]) if acted else "").rjust(11),
            seconds,
            f" {mark}",
        ]
        if self.tty and shutil.get_terminal_size().columns < sum(map(len, columns)) + 2 * len(columns):
            columns = [seconds, f"{step.number} {title}", mark]
        self.line("  ".join(columns))
        for request in step.requests:
            self.line(f"  sent: {request}")
        if step.warning:
            self.line(f"  warning: {step.warning}")
        if self._bar is not None:
            self._bar.update(1)

    def notebook_failed(self, chapter: NotebookRecord, notebook: Path) -> None:
        """Print the error that stopped the run, and the path of the saved notebook."""
        error = chapter.error or {}
        self._close_bar()
        missed = sum(1 for step in chapter.steps if step.status == states.NOT_RUN)
        head = f"{self.failure_mark} {chapter.number} {chapter.name}: {chapter.status}"
        if missed:
            head += f"; {format_count(missed, 'step')} did not run"
        self.line("", even_if_quiet=True)
        self.line(head, even_if_quiet=True)
        self.line(f"{error.get('ename', 'Error')}: {error.get('evalue') or '(no message)'}", even_if_quiet=True)
        if chapter.notebook:
            self.line(f"  saved: {notebook}", even_if_quiet=True)

    def run_finished(self, result: RunResult) -> None:
        self._close_bar()
        rows = [("phase", "seconds", "changes", "result")]
        for chapter in result.chapters:
            ran = chapter.status != states.NOT_RUN
            seconds = f"{chapter.seconds:.1f}" if ran else ""
            changes = count_changes(chapter.steps, noun=False) if ran else ""
            rows.append(
                (
                    f"{chapter.number} {chapter.name}",
                    seconds,
                    changes,
                    f"{self._status_mark(chapter.status, chapter.steps)} {chapter.proof}".rstrip(),
                )
            )
        rows.append(
            (
                "total",
                f"{result.seconds:.1f}",
                count_changes(result.steps, noun=False),
                self._status_mark(result.status, result.steps),
            )
        )
        widths = [max(map(len, column)) for column in zip(*rows)]
        lines = [
            f"{name:<{widths[0]}}  {seconds:>{widths[1]}}  {changes:>{widths[2]}}  {status}".rstrip()
            for name, seconds, changes, status in rows
        ]
        ruler = self.rule_character * (sum(widths) + 6)
        for text in ("", lines[0], ruler, *lines[1:-1], ruler, lines[-1]):
            self.line(text)

    def note(self, text: str) -> None:
        """Print a message that belongs to no step, even in quiet mode."""
        self.line(text, even_if_quiet=True)

    # -- output ---

    def line(self, text: str, *, even_if_quiet: bool = False) -> None:
        """Write whole lines, above the progress bar if there is one."""
        if self.quiet and not even_if_quiet:
            return
        self._last_output = time.monotonic()
        encoding = getattr(self.stream, "encoding", None) or "utf-8"
        text = insert_program(insert_params_file(text))
        text = mask(sanitize_text(text)).encode(encoding, "replace").decode(encoding)
        try:
            if self._bar is not None:
                self._bar.write(text, file=self.stream)
            else:
                self.stream.write(text + "\n")
            self.stream.flush()
        except OSError:
            # The reader closed the pipe (| head), or the log's disk is full. The run continues and is still recorded.
            self._bar = None
            self.quiet = True
            self.tty = False
            with contextlib.suppress(OSError, ValueError):
                # Redirect the stream to /dev/null. Otherwise flushing its buffer at exit would fail again, and change
                # the exit code.
                devnull = os.open(os.devnull, os.O_WRONLY)
                os.dup2(devnull, self.stream.fileno())
                os.close(devnull)
            self.stream = io.StringIO()

    def _status_mark(self, status: str, steps: Iterable[StepRecord]) -> str:
        if status == states.COMPLETED:
            return "warning" if any(step.warning for step in steps) else self.ok_mark
        if status == states.NOT_RUN:
            return "not run"
        return self.failure_mark if status == states.FAILED else f"{self.failure_mark} {status}"

    def _close_bar(self) -> None:
        if self._bar is not None:
            self._bar.close()
            self._bar = None
