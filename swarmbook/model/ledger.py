"""A run's ledger: one line per event, each with the hash of the previous line.

The runner and every kernel append to the ledger, each from several threads. A line is written to the operating system
before :meth:`Ledger.append` returns, so a killed process loses at most the line that it was writing. Frequent events,
such as commands, checks and steps, are synced to disk at most once a second. All other events are synced immediately. A
crash of the computer can lose the unsynced events.

A torn (unfinished) line is left in place. The next append starts a new line, which reports the torn line and holds its
hash.
"""

import contextlib
import fcntl
import hashlib
import json
import math
import os
import re
import threading
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.files import sync_data
from swarmbook.base.secrets import mask, mask_data
from swarmbook.base.text import shell_quoted
from swarmbook.model.formats import Format
from swarmbook.model.rundir import RunFolder

FILE = "ledger.jsonl"
#: The format of the ledger and the manifest. Since format 2, a run records the previous run and the deployed software.
RUN_FORMAT = Format("the run", 2)
FORMAT = RUN_FORMAT.newest
#: The wording of steps and checks, which the first line names. Wording 2 is the text that users see. A ledger without
#: this key has the IDs of ``old_wording.yaml``. Hashes and signatures do not depend on the wording.
WORDING = 2
#: The value that the first line stores as the hash of the previous line.
INITIAL_HASH = "0" * 64
EVENTS = frozenset(
    ("run", "plan", "approval", "chapter", "step", "command", "check", "material", "failure", "interruption", "end")
)
TORN = "torn line"

_FREQUENT_EVENTS = frozenset(("command", "check", "step", "material"))
_SYNC_INTERVAL_S = 1.0
_MAX_TEXT_LENGTH = 4000  # longer strings keep only their beginning and end
_TRUNCATION_MARK = re.compile(r"\.\.\. \d+ characters left out \.\.\.")


def encode_event(data: Mapping[str, Any]) -> bytes:
    """Encode an event in the canonical form of a ledger line."""
    return json.dumps(data, sort_keys=True, separators=(",", ":"), default=str).encode()


def _hash(raw: bytes) -> str:
    return hashlib.sha256(raw).hexdigest()


def is_truncated(value: Any) -> bool:
    """Tell whether a value from a ledger contains a truncated string."""
    return bool(_TRUNCATION_MARK.search(json.dumps(value, default=str)))


def _mask_and_truncate(value: Any) -> Any:
    """Mask and truncate strings. Masking comes first, because a truncated secret would not be recognized."""
    if isinstance(value, str):
        text = mask(value)
        if len(text) > _MAX_TEXT_LENGTH:
            text = f"{text[: _MAX_TEXT_LENGTH * 3 // 4]}\n... {len(text) - _MAX_TEXT_LENGTH} characters left out ...\n{text[-_MAX_TEXT_LENGTH // 4 :]}"
        return text
    if isinstance(value, Mapping):
        return {str(key): _mask_and_truncate(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_mask_and_truncate(item) for item in value]
    is_json = value is None or isinstance(value, int) or (isinstance(value, float) and math.isfinite(value))
    return value if is_json else _mask_and_truncate(str(value))


def exact_parts(value: Any) -> list[str]:
    """Encode a value as JSON, in parts that a ledger neither shortens nor reorders.

    The result is empty if a ledger stores the value itself exactly, and it cannot be mistaken for a truncated one.
    """
    text = json.dumps(mask_data(value), default=str)
    if text == json.dumps(_mask_and_truncate(value), sort_keys=True) and not is_truncated(value):
        return []
    return [text[start : start + _MAX_TEXT_LENGTH] for start in range(0, len(text), _MAX_TEXT_LENGTH)]


class Ledger:
    """Appends to the ledger of a run's folder; safe from several threads and processes at once."""

    def __init__(self, folder: Path) -> None:
        self.path = folder / FILE
        self._lock = threading.RLock()
        self._cached_end = (-1, 0, INITIAL_HASH)  # the file size, the next sequence number and the last line's hash
        self._synced = 0.0

    @classmethod
    def of_this_process(cls) -> Ledger | None:
        """Return the ledger of the run that started this process, if one did."""
        folder = RunFolder.of_this_process()
        return cls(folder.path) if folder is not None else None

    @property
    def head(self) -> str:
        """The hash of the last line that this object wrote, or ``INITIAL_HASH`` if it has written none."""
        return self._cached_end[2]

    def exclusive(self) -> contextlib.AbstractContextManager[object]:
        """Within the ``with`` block, make other threads wait before they append through this object."""
        return self._lock

    def append(self, event: str, **fields: Any) -> None:
        """Add one event; everything in it is masked."""
        self.extend([(event, fields)])

    def extend(self, events: Iterable[tuple[str, Mapping[str, Any]]]) -> None:
        """Add several events, without any other writer's events in between."""
        cleaned = [(event, _mask_and_truncate(fields)) for event, fields in events]
        if not cleaned:
            return
        try:
            with self._lock:
                self._write(cleaned)
        except OSError as error:
            raise WorldError(
                "the run's ledger could not be written",
                where=str(self.path),
                seen=error.strerror or repr(error),
                next=f"df -h {shell_quoted(self.path.parent)}",
            ) from error

    def _write(self, events: list[tuple[str, dict[str, Any]]]) -> None:
        file = os.open(self.path, os.O_RDWR | os.O_APPEND | os.O_CREAT, 0o644)
        try:
            # This lock is taken for every event. It costs 3 microseconds, and locked_file costs 200.
            fcntl.flock(file, fcntl.LOCK_EX)
            size = os.fstat(file).st_size
            number, previous_hash, torn = (
                (*self._cached_end[1:], False) if size == self._cached_end[0] else _read_chain_end(file, size)
            )
            if torn:
                events = [
                    ("failure", {"what": TORN, "detail": "a process was stopped while it wrote this line"}),
                    *events,
                ]
            data = bytearray(b"\n" if torn and os.pread(file, 1, size - 1) != b"\n" else b"")
            for event, fields in events:
                now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
                line = encode_event({**fields, "seq": number, "time": now, "event": event, "prev": previous_hash})
                data += line + b"\n"
                number = number + 1
                previous_hash = _hash(line)
            self._cached_end = (-1, 0, INITIAL_HASH)
            view = memoryview(bytes(data))
            while view:
                view = view[os.write(file, view) :]
            self._cached_end = (size + len(data), number, previous_hash)
            fcntl.flock(file, fcntl.LOCK_UN)
            if time.monotonic() - self._synced > _SYNC_INTERVAL_S or not all(
                event in _FREQUENT_EVENTS for event, _ in events
            ):
                sync_data(file)
                self._synced = time.monotonic()
        finally:
            os.close(file)


def _read_chain_end(file: int, size: int) -> tuple[int, str, bool]:
    """Read the file's end, and return the next sequence number, the previous hash, and whether the end is torn."""
    block = 1 << 13
    while True:
        offset = max(0, size - block)
        data = os.pread(file, size - offset, offset)
        lines = data.split(b"\n")
        last = len(lines) - 2  # the text after the last newline is empty or a torn line
        # Skip the block's first line unless the block starts the file, because that line may be incomplete.
        while last >= (1 if offset else 0):
            number = _sequence_number(lines[last])
            if number is not None:
                rest = b"\n".join(lines[last + 1 :])
                return (
                    (number + 1, _hash(rest.removesuffix(b"\n")), True)
                    if rest
                    else (number + 1, _hash(lines[last]), False)
                )
            last -= 1
        if offset == 0:
            return (0, _hash(data.removesuffix(b"\n")), True) if data else (0, INITIAL_HASH, False)
        block *= 8


def _sequence_number(line: bytes) -> int | None:
    try:
        number = json.loads(line)["seq"]
    except ValueError, KeyError, TypeError, RecursionError:
        return None
    return number if isinstance(number, int) else None


# -- reading ---------------------------------------------------------------------------------------------------------


class BrokenChain(ValueError):
    """A ledger line is inconsistent with the preceding lines."""


@dataclass(frozen=True)
class Chain:
    """A ledger whose hash chain has been verified.

    Args:
        head: The hash of the last line.
        torn: The numbers of the unfinished lines.
    """

    events: tuple[dict[str, Any], ...]
    lines: int
    head: str
    torn: tuple[int, ...] = ()

    @property
    def run(self) -> dict[str, Any]:
        """The first event."""
        return self.events[0] if self.events and self.events[0]["event"] == "run" else {}

    @property
    def end(self) -> dict[str, Any] | None:
        """The ``end`` event, or None if the run did not finish."""
        return self.events[-1] if self.events and self.events[-1]["event"] == "end" else None

    def up_to(self, head: str) -> Chain | None:
        """Return the chain up to the line whose hash is ``head``, or None if no line has that hash.

        Anyone who can write to the file can extend the chain, so a trusted hash proves nothing about the lines after
        it.
        """
        if head == self.head:
            return self
        for number, event in enumerate(self.events, 1):
            if head == _hash(encode_event(event)):
                return Chain(self.events[:number], number, head)
        return None


def read_chain(data: bytes) -> Chain:
    """Parse a ledger, and verify its hash chain.

    Example:
        >>> chain = read_chain(Path("tests/unit/kept/run-format-1/ledger.jsonl").read_bytes())
        >>> chain.events[0]["event"]
        'run'

    Raises:
        BrokenChain: The error names the first inconsistent line.
    """
    lines = data.split(b"\n")
    unfinished = lines.pop()
    if unfinished:
        lines.append(unfinished)
    events: list[dict[str, Any]] = []
    torn: list[int] = []
    previous_hash = INITIAL_HASH
    index = 0
    reported = b'"what":"torn line"' in data
    while index < len(lines):
        skipped = _count_torn_lines(lines, index, len(events)) if reported else 0
        if not skipped:
            try:
                events.append(_parse_event(lines[index], index + 1, len(events), previous_hash))
            except BrokenChain:
                if not (unfinished and index == len(lines) - 1):
                    raise
                skipped = 1  # the last line is incomplete, because its write was interrupted
        raw = b"\n".join(lines[index : index + max(1, skipped)])
        torn += range(index + 1, index + 1 + skipped)
        previous_hash = _hash(raw)
        index = index + max(1, skipped)
    return Chain(tuple(events), len(lines), previous_hash, tuple(torn))


def read_run(folder: Path) -> Chain:
    """Read and verify the ledger in a run's folder.

    Raises:
        UsageError: The folder is not a run, its hash chain is broken, or a newer swarmbook wrote it.
    """
    path = folder / FILE
    try:
        data = path.read_bytes()
        RUN_FORMAT.require(format_of(data), str(path))
        chain = read_chain(data)
    except OSError as error:
        raise UsageError(
            "this is not a run directory",
            where=str(folder),
            wanted=f"a directory that contains {FILE}",
            seen=error.strerror,
        ) from None
    except BrokenChain as error:
        raise UsageError(
            "the ledger's hash chain is broken",
            where=str(path),
            seen=str(error),
            next=f"swarmbook audit {shell_quoted(folder)}",
        ) from None
    if not chain.run:
        raise UsageError(
            "the ledger does not identify its run", where=str(path), next=f"swarmbook audit {shell_quoted(folder)}"
        )
    if not _matches_manifest(folder, chain):
        raise UsageError(
            "the ledger was truncated or modified after the run was sealed",
            where=str(path),
            next=f"swarmbook audit {shell_quoted(folder)}",
        )
    return chain


def format_of(data: bytes) -> object:
    """Return the format version in a ledger's first line, or None if there is none.

    This validates nothing else: a newer format may have unknown events, and :func:`read_chain` reports damaged lines.
    """
    try:
        run = json.loads(data.partition(b"\n")[0])
        return run["format"] if run["event"] == "run" else None
    except ValueError, KeyError, TypeError, RecursionError:
        return None


def _matches_manifest(folder: Path, chain: Chain) -> bool:
    """Tell whether the manifest records the hash of this ledger's last line. True if there is no manifest."""
    try:
        sealed = json.loads((folder / "manifest.json").read_bytes())
        return bool(sealed["ledger"]["head"] == chain.head)
    except FileNotFoundError:
        return True
    except OSError, ValueError, KeyError, TypeError:
        return False


def _count_torn_lines(lines: list[bytes], index: int, number: int) -> int:
    """Count the lines from ``index`` on that a later event reports as torn."""
    # The event that reports a torn line may itself be torn, so look several lines ahead.
    for later in reversed(range(index + 1, min(index + 9, len(lines)))):
        if b'"what":"torn line"' in lines[later]:
            raw = b"\n".join(lines[index:later])
            try:
                event = json.loads(lines[later])
            except ValueError:
                continue
            expected = {"event": "failure", "what": TORN, "seq": number, "prev": _hash(raw)}
            if isinstance(event, dict) and all(event.get(key) == value for key, value in expected.items()):
                return later - index
    return 0


def _parse_event(raw: bytes, line: int, number: int, previous_hash: str) -> dict[str, Any]:
    try:
        event = json.loads(raw)
        valid = (
            isinstance(event, dict)
            and encode_event(event) == raw
            and event["event"] in EVENTS
            and isinstance(event["time"], str)
        )
    except ValueError, KeyError, TypeError, RecursionError:
        valid = False
    if not valid:
        raise BrokenChain(f"line {line} was changed: it is not in the format that swarmbook writes")
    if event.get("seq") != number:
        raise BrokenChain(
            f"line {line} is out of order, or earlier lines are missing: found event {event.get('seq')}, expected event {number}"
        )
    if event.get("prev") != previous_hash:
        raise BrokenChain(
            f"line {max(1, line - 1)} was changed: its hash does not match the hash recorded in line {line}"
        )
    return dict(event)
