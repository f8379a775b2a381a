"""Finds statements in the archive, so that a restore can stop just before a mistake."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime

from swarmbook.base.sanitize import plain
from swarmbook.base.secrets import mask
from swarmbook.base.text import cut
from swarmbook.components.backup.binlog import Reader, Statement
from swarmbook.components.backup.fetch import read_segment
from swarmbook.components.backup.restic import Restic
from swarmbook.model.archive import Segment, lacking, superseded
from swarmbook.model.pitr import RecoveryTarget

_SHOWN = 300
#: The binary log holds the passwords of account statements in plain text.
_PASSWORD = re.compile(
    r"^(.*?\b(?:GRANT|USER)\b.*?\bIDENTIFIED\b|\s*SET PASSWORD\b|.*?\bSERVER\b.*?\bOPTIONS\b).*", re.I
)


@dataclass(frozen=True)
class ArchivedStatement:
    """A statement in the archive.

    Args:
        gtid: The GTID of its transaction.
        started: When it started.
        statement: The start of its text, without passwords.
        before: The target that restores everything before its transaction.
    """

    gtid: str
    started: datetime
    statement: str
    before: str


def find_statements(
    restic: Restic, pieces: Sequence[Segment], text: str, most: int, since: datetime | None = None
) -> Iterator[ArchivedStatement]:
    """Find the statements that contain a text, newest first. Case, backticks and the amount of whitespace are ignored.

    Args:
        restic: The repository.
        pieces: The segments of one owner, oldest first.
        text: The text to find.
        most: Stop after this many statements.
        since: Skip statements that started before this time.

    Raises:
        WorldError: A segment is damaged.
    """
    skipped, searched = set(superseded(pieces)), list[Segment]()
    for piece in reversed(pieces):
        if most <= 0 or (since and piece.time < since):
            return
        if piece.span and piece not in skipped:
            new = lacking(
                (each for each in searched if each.history == piece.history), piece.span[0] - 1, piece.span[1]
            )
            found = _search(restic, piece, new, _normal(text), most, since) if new else []
            searched.append(piece)
            most -= len(found)
            yield from found


def _search(
    restic: Restic, piece: Segment, spans: Sequence[tuple[int, int]], text: str, most: int, since: datetime | None
) -> list[ArchivedStatement]:
    found: deque[Statement] = deque(maxlen=most)

    def consider(one: Statement) -> None:
        wanted = any(first <= one.number <= last for first, last in spans) and not (since and one.started < since)
        if wanted and text in _normal(one.text):
            found.append(one)

    read_segment(restic, piece, Reader(piece.source, on_statement=consider))
    return [
        ArchivedStatement(
            f"{piece.source}-{one.number}",
            one.started,
            cut(plain(mask(_PASSWORD.sub(r"\1 ...", " ".join(one.text.split())[: 4 * _SHOWN]))), _SHOWN),
            str(RecoveryTarget(None, piece.source, one.number - 1, piece.history[:8])),
        )
        for one in reversed(found)
    ]


def _normal(text: str) -> str:
    return " ".join(text.replace("`", "").casefold().split())
