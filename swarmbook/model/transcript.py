"""The commands that ran on each host, by step."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterable
from dataclasses import dataclass, field

from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import mask
from swarmbook.model.change import Change
from swarmbook.model.checks import Check
from swarmbook.model.deployed import Material
from swarmbook.model.ledger import Ledger
from swarmbook.model.plan import change_to_json


@dataclass(frozen=True)
class Command:
    """One command on one host. All text is already masked.

    Args:
        host: A node's name, or ``here``.
        tail: The end of its output, if it failed.
        began: Its start as Unix time; 0 if unknown. It is ignored when commands are compared.
    """

    host: str
    text: str
    exit: int
    seconds: float
    tail: str = ""
    began: float = field(default=0.0, compare=False)


class Transcript:
    """A thread-safe collection of executed commands.

    Each command is also written to the run's ledger, if there is one.
    """

    def __init__(self) -> None:
        self._commands: list[Command] = []
        self._ended: list[float] = []
        self._lock = threading.Lock()
        self._ledger = Ledger.of_this_process()

    def set_ledger(self, ledger: Ledger | None) -> None:
        """Also write subsequent entries to a ledger, or stop doing so if the ledger is None.

        Interactive notebooks use this method, because no run has given them a ledger.
        """
        self._ledger = ledger

    def record(self, host: str, text: str, exit: int, seconds: float, output: str = "") -> None:
        """Add a command to the transcript, with secrets masked."""
        tail = mask("\n".join(sanitize_text(output).strip().splitlines()[-5:]))[-800:] if exit else ""
        command = Command(
            host=host,
            text=mask(sanitize_text(text)),
            exit=exit,
            seconds=round(seconds, 3),
            tail=tail,
            began=time.time() - seconds,
        )
        with self._lock:
            self._commands.append(command)
            self._ended.append(time.monotonic())
        if self._ledger is not None:
            # Omit `began`, because a reader can compute it from the event's time and the command's duration.
            row = {name: value for name, value in vars(command).items() if name != "began"}
            self._ledger.append("command", **row)

    def record_checks(self, checks: Iterable[Check]) -> None:
        """Write a step's checks to the ledger. The transcript itself does not keep them."""
        if self._ledger is not None:
            self._ledger.extend(("check", check.to_json()) for check in checks)

    def record_plan(self, step: str, changes: Iterable[tuple[Change, str]]) -> None:
        """Write a step's planned changes to the ledger, each with a description for readers without swarmbook."""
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
            return len(self._commands)

    def since(self, position: int) -> tuple[Command, ...]:
        """Return the commands that were recorded at or after a :meth:`position`."""
        with self._lock:
            return tuple(self._commands[position:])

    def work_since(self, position: int, began: float) -> list[tuple[str, float, float]]:
        """Return the host, start time and end time of each command that was recorded at or after ``position``.

        The times are in seconds since ``began``, which is on the monotonic clock.
        """
        with self._lock:
            pairs = list(zip(self._commands, self._ended))[position:]
        return [(command.host, max(ended - command.seconds - began, 0.0), ended - began) for command, ended in pairs]
