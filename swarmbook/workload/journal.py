"""A writer's journal: a local file of the commits that were sent and acknowledged.

The journal is independent of the cluster, so it can be compared with the database after a fault. Each transfer is
recorded before its COMMIT is sent, so an unknown outcome is detected even if this process is killed.
"""

import hashlib
import json
import os
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from swarmbook.base.errors import WorldError
from swarmbook.workload.accounts import Transfer

#: Each line stores the hash of the previous line. The first line stores this value instead.
INITIAL_HASH = "0" * 64
_BEGUN = "begun"
_ACKNOWLEDGED = "acknowledged"
_UNDONE = "undone"
_UNKNOWN = "unknown"
_END = "end"


def journal_path(folder: Path, writer: int) -> Path:
    """Return the file of a writer's journal."""
    return folder / f"writer-{writer}.jsonl"


@dataclass(frozen=True)
class Journal:
    """The contents of one writer's journal.

    Args:
        begun: The transfers whose COMMIT was sent, by number. A retry with other values adds another entry.
        acknowledged: The numbers of the transfers that the database acknowledged.
        undone: The numbers of the transfers that are known not to have committed.
        ended: Whether the writer closed the journal, which it does not if it is killed.
    """

    writer: int
    begun: Mapping[int, tuple[Transfer, ...]] = field(default_factory=dict)
    acknowledged: frozenset[int] = frozenset()
    undone: frozenset[int] = frozenset()
    ended: bool = True

    @property
    def unknown(self) -> frozenset[int]:
        """The numbers of the transfers whose outcome is unknown."""
        return frozenset(self.begun) - self.acknowledged - self.undone


class JournalWriter:
    """Writes a new journal file. Each line is passed to the kernel before the call returns."""

    def __init__(self, path: Path, writer: int) -> None:
        self._file = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_EXCL, 0o644)
        self._previous_hash = INITIAL_HASH
        self._writer = writer

    def record_begin(self, number: int, transfer: Transfer) -> None:
        """Record that a transfer's COMMIT is about to be sent."""
        self._append(_BEGUN, number=number, **asdict(transfer))

    def record_acknowledged(self, number: int, at: float, seconds: float) -> None:
        """Record an acknowledged transfer, with its time since the start and its latency including any retry."""
        self._append(_ACKNOWLEDGED, number=number, at=round(at, 6), seconds=round(seconds, 6))

    def record_rollback(self, number: int, why: str) -> None:
        """Record that a transfer failed and is known not to have committed."""
        self._append(_UNDONE, number=number, why=why[:300])

    def record_unknown(self, number: int, why: str) -> None:
        """Record that a transfer's outcome is unknown."""
        self._append(_UNKNOWN, number=number, why=why[:300])

    def close(self) -> None:
        """Record the end of the journal, and sync it to disk."""
        self._append(_END)
        os.fsync(self._file)
        os.close(self._file)

    def _append(self, kind: str, **fields: Any) -> None:
        line = _encode_line({**fields, "what": kind, "writer": self._writer, "before": self._previous_hash})
        view = memoryview(line + b"\n")
        while view:
            view = view[os.write(self._file, view) :]
        self._previous_hash = hashlib.sha256(line).hexdigest()


def _encode_line(data: Mapping[str, Any]) -> bytes:
    return json.dumps(data, sort_keys=True, separators=(",", ":")).encode()


def parse_journal(data: bytes, where: str) -> Journal:
    """Parse a journal and verify its hash chain. An incomplete last line is ignored.

    Raises:
        WorldError: A line was modified, removed or added. The error names the file ``where``.
    """
    lines = data.split(b"\n")[:-1]
    previous_hash = INITIAL_HASH
    writer = 0
    ended = False
    begun: dict[int, list[Transfer]] = defaultdict(list)
    by_kind: dict[str, set[int]] = defaultdict(set)
    for line_number, line in enumerate(lines, 1):
        try:
            event = json.loads(line)
            if _encode_line(event) != line or event["before"] != previous_hash or ended:
                raise ValueError("the line was modified, or does not follow the previous line")
            kind = str(event["what"])
            writer = int(event["writer"])
            if kind == _BEGUN:
                begun[int(event["number"])].append(Transfer(event["source"], event["target"], event["amount"]))
            elif kind != _END:
                by_kind[kind].add(int(event["number"]))
            ended = kind == _END
        except (ValueError, KeyError, TypeError, RecursionError) as error:
            raise WorldError(
                "a writer's journal is corrupt, so its commits cannot be verified",
                where=f"{where}, line {line_number}",
                wanted="unmodified lines, each with the hash of the previous line",
                seen=str(error),
                next="swarmbook use PARAMS",
            ) from None
        previous_hash = hashlib.sha256(line).hexdigest()
    return Journal(
        writer=writer,
        begun={number: tuple(attempts) for number, attempts in begun.items()},
        acknowledged=frozenset(by_kind[_ACKNOWLEDGED]),
        undone=frozenset(by_kind[_UNDONE]),
        ended=ended,
    )


def read_journals(folder: Path) -> list[Journal]:
    """Read all journals in a folder, or raise WorldError if one is corrupt."""
    return [parse_journal(path.read_bytes(), str(path)) for path in sorted(folder.glob("writer-*.jsonl"))]
