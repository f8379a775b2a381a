"""The requests that the control host has sent to each host, by step."""

import contextlib
import threading
import time
from collections.abc import Iterable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass, field, replace

from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import mask
from swarmbook.base.sql_text import mask_account_passwords
from swarmbook.model.change import Change
from swarmbook.model.checks import Check
from swarmbook.model.command import UNKNOWN_EXIT, Command, Excerpt, Via
from swarmbook.model.deployed import Material
from swarmbook.model.ledger import Ledger
from swarmbook.model.plan import change_to_json

__all__ = ["Command", "OtherCluster", "Request", "Transcript", "emphasized", "folded"]

_MAX_OUTPUT_LINES = 20
_MAX_OUTPUT_LENGTH = 1500
_is_folded = ContextVar("is_folded", default=False)
_is_emphasized = ContextVar("is_emphasized", default=False)


@contextlib.contextmanager
def _switched_on(flag: ContextVar[bool]) -> Iterator[None]:
    previous = flag.set(True)
    try:
        yield
    finally:
        flag.reset(previous)


def folded() -> contextlib.AbstractContextManager[None]:
    """Show this thread's requests in the ``with`` block only in the folded list of all requests."""
    return _switched_on(_is_folded)


def emphasized() -> contextlib.AbstractContextManager[None]:
    """Show this thread's requests in the ``with`` block as the step's main commands."""
    return _switched_on(_is_emphasized)


@dataclass
class Request:
    """A request that is being sent. The sender fills in its outcome.

    Args:
        read_only: It changes nothing. Within a step, equal requests become one entry with a count.
        quiet: It is a poll. A read-only poll outside a step serves no check, and is not recorded.
        group: The text of the entry if several read-only requests with this group but different texts are sent.
        error: The output of a failed request.
        unknown_effect: See :class:`Command`.
    """

    host: str
    text: str
    via: Via = Via.SHELL
    read_only: bool = False
    quiet: bool = False
    group: str = ""
    count: int = 1
    exit: int = 0
    error: str = ""
    excerpts: list[Excerpt] = field(default_factory=list)
    unknown_effect: bool = False


def _cleaned(text: str) -> str:
    return mask_account_passwords(mask(sanitize_text(text)))


def _shortened(output: str) -> str:
    # Mask first, because a truncated secret would not be recognized.
    whole = _cleaned(output).strip()
    start = "\n".join(whole.splitlines()[:_MAX_OUTPUT_LINES])[:_MAX_OUTPUT_LENGTH]
    return whole if start == whole else f"{start} ..."


def _cleaned_excerpt(excerpt: Excerpt) -> Excerpt:
    return excerpt._replace(
        text=_cleaned(excerpt.text),
        output=_shortened(excerpt.output),
        note=_cleaned(excerpt.note),
        setup=tuple(map(_cleaned, excerpt.setup)),
    )


def _finished(request: Request, began: float, seconds: float) -> Command:
    last_lines = _cleaned(request.error).strip().splitlines()[-5:] if request.exit else []
    return Command(
        host=request.host,
        text=_cleaned(request.text),
        exit=request.exit,
        seconds=round(seconds, 3),
        tail="\n".join(last_lines)[-800:],
        began=began,
        via=request.via,
        read_only=request.read_only,
        count=request.count,
        excerpts=tuple(map(_cleaned_excerpt, request.excerpts)),
        unknown_effect=request.unknown_effect,
    )


@dataclass
class _Poll:
    """Equal read-only requests. The entry gets the last outcome."""

    last: Request
    began: float
    seconds: float = 0.0
    count: int = 0
    differs: bool = False

    def add(self, request: Request, seconds: float) -> None:
        self.differs |= request.text != self.last.text
        self.last = request
        self.seconds += seconds
        self.count += request.count

    def command(self) -> Command:
        text = self.last.group if self.differs else self.last.text
        return _finished(replace(self.last, text=text, count=self.count), self.began, self.seconds)


class Transcript:
    """A thread-safe collection of requests. Each is also written to the run's ledger, if there is one.

    A change is written when it ends. A step's read-only requests are written before the next change or check.
    """

    def __init__(self) -> None:
        self._commands: list[Command] = []
        self._polls: dict[tuple[str, str, int], _Poll] = {}
        #: The last exit code of each of these polls, by host and text.
        self._last_exits: dict[tuple[str, str], int] = {}
        self._open_steps = 0
        self._lock = threading.RLock()
        self._ledger = Ledger.of_this_process()

    def set_ledger(self, ledger: Ledger | None) -> None:
        """Also write subsequent entries to a ledger, or stop doing so if the ledger is None.

        Interactive notebooks use this method, because no run has given them a ledger.
        """
        self._ledger = ledger

    @contextlib.contextmanager
    def step(self) -> Iterator[None]:
        """Within the ``with`` block, also record polls."""
        with self._lock:
            self._open_steps += 1
        try:
            yield
        finally:
            with self._lock:
                self._open_steps -= 1
                self._write_polls()

    @property
    def in_step(self) -> bool:
        """Whether a step is running."""
        return self._open_steps > 0

    @contextlib.contextmanager
    def sending(self, request: Request) -> Iterator[Request]:
        """Record a request after the ``with`` block. If the block fails without an exit code, its outcome is unknown."""
        started = time.monotonic()
        try:
            yield request
        except BaseException:
            request.exit = request.exit or UNKNOWN_EXIT
            raise
        finally:
            self.add(request, time.monotonic() - started)

    def record(self, host: str, text: str, exit: int, seconds: float, output: str = "", *, shown: bool = True) -> None:
        """Add a command that may have changed something, with secrets masked. A ``shown`` command must be typeable."""
        self.add(Request(host, text, exit=exit, error=output, excerpts=[Excerpt(text)] if shown else []), seconds)

    def add(self, request: Request, seconds: float) -> None:
        """Add a request that has just ended, with secrets masked."""
        began = time.time() - seconds
        if _is_folded.get():
            request = replace(request, excerpts=[])
        elif _is_emphasized.get():
            request = replace(request, excerpts=[excerpt._replace(is_emphasized=True) for excerpt in request.excerpts])
        with self._lock:
            if request.read_only and self._open_steps:
                self._add_poll(request, began, seconds)
            elif not (request.read_only and request.quiet):
                self._write_polls()
                self._write([_finished(request, began, seconds)])

    def _add_poll(self, request: Request, began: float, seconds: float) -> None:
        query = (request.host, request.group or request.text)
        key = (*query, request.exit)
        poll = self._polls.setdefault(key, _Poll(request, began))
        if self._last_exits.get(query, request.exit) != request.exit:
            # Move the entry after the query's other outcomes. Readers sort the entries by their start.
            poll.began = began
            self._polls[key] = self._polls.pop(key)
        self._last_exits[query] = request.exit
        poll.add(request, seconds)

    def _write_polls(self) -> None:
        with self._lock:
            polls = list(self._polls.values())
            self._polls.clear()
            self._last_exits.clear()
            self._write([poll.command() for poll in polls])

    def _write(self, commands: list[Command]) -> None:
        self._commands += commands
        if self._ledger is not None:
            self._ledger.extend(("command", _ledger_row(command)) for command in commands)

    def record_checks(self, checks: Iterable[Check]) -> None:
        """Write a step's checks to the ledger. The transcript itself does not keep them."""
        self._write_polls()
        if self._ledger is not None:
            self._ledger.extend(("check", check.to_json()) for check in checks)

    def record_plan(self, step: str, changes: Iterable[tuple[Change, str]]) -> None:
        """Write a step's planned changes to the ledger, each with a description for readers without swarmbook."""
        self._write_polls()
        if self._ledger is not None:
            rows = [{**change_to_json(change), "detail": description} for change, description in changes]
            self._ledger.append("plan", step=step, changes=rows)

    @property
    def has_ledger(self) -> bool:
        """Whether entries are also written to a ledger."""
        return self._ledger is not None

    def record_materials(self, materials: Iterable[Material]) -> None:
        """Write the deployed software that a step found to the ledger."""
        if self._ledger is not None:
            self._ledger.extend(("material", material.to_json()) for material in materials)

    def position(self) -> int:
        """Return the position of the next command, for :meth:`since`."""
        with self._lock:
            self._write_polls()
            return len(self._commands)

    def since(self, position: int) -> tuple[Command, ...]:
        """Return the commands that were recorded at or after a :meth:`position`."""
        with self._lock:
            self._write_polls()
            return tuple(self._commands[position:])

    def work_since(self, position: int, began: float) -> list[tuple[str, float, float]]:
        """Return the host, start time and end time of each command that was recorded at or after ``position``.

        The times are in seconds since ``began``, which is on the monotonic clock.
        """
        origin = time.time() - (time.monotonic() - began)
        starts = ((command, command.began - origin) for command in self.since(position))
        return [(command.host, max(start, 0.0), start + command.seconds) for command, start in starts]


class OtherCluster(Transcript):
    """Passes the requests to another cluster on to a transcript, with hosts such as ``CLUSTER/sw1``."""

    def __init__(self, transcript: Transcript, cluster: str) -> None:
        super().__init__()
        self._transcript = transcript
        self._cluster = cluster

    def add(self, request: Request, seconds: float) -> None:
        self._transcript.add(replace(request, host=f"{self._cluster}/{request.host}"), seconds)


def _ledger_row(command: Command) -> dict[str, object]:
    row = {name: getattr(command, name) for name in ("host", "text", "exit", "seconds", "tail")}
    # A change is written when it ends, so a reader can compute its start.
    if command.read_only:
        row["began"] = round(command.began, 3)
    return row | command.details()
