"""Find statements in the archive, so that a restore can stop just before a mistake."""

import re
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime

from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import mask
from swarmbook.base.text import truncate
from swarmbook.components.backup.binlog import Reader, Statement
from swarmbook.components.backup.relay_log import read_segment
from swarmbook.components.backup.restic import Restic
from swarmbook.model.archive import Segment, missing_spans, superseded_segments
from swarmbook.model.pitr import RecoveryTarget

_MAX_STATEMENT_CHARS = 300
#: Matches passwords so that they can be hidden. The binary log holds the passwords of account statements in plain text.
_PASSWORD_PATTERN = re.compile(
    r"^(.*?\b(?:GRANT|USER)\b.*?\bIDENTIFIED\b|\s*SET PASSWORD\b|.*?\bSERVER\b.*?\bOPTIONS\b).*", re.I
)


@dataclass(frozen=True)
class ArchivedStatement:
    """A statement in the archive.

    Args:
        gtid: The GTID of its transaction.
        started: When it started.
        statement: The start of its text, without passwords.
        before: The restore target that stops just before its transaction.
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
    skipped = set(superseded_segments(pieces))
    searched = list[Segment]()
    for segment in reversed(pieces):
        if most <= 0 or (since and segment.time < since):
            return
        if segment.span and segment not in skipped:
            new = missing_spans(
                (each for each in searched if each.history == segment.history), segment.span[0] - 1, segment.span[1]
            )
            matches = _search(restic, segment, spans=new, text=_normalize(text), most=most, since=since) if new else []
            searched.append(segment)
            most -= len(matches)
            yield from matches


def _search(
    restic: Restic, segment: Segment, spans: Sequence[tuple[int, int]], text: str, most: int, since: datetime | None
) -> list[ArchivedStatement]:
    matches: deque[Statement] = deque(maxlen=most)

    def consider(statement: Statement) -> None:
        in_range = any(first <= statement.number <= last for first, last in spans) and not (
            since and statement.started < since
        )
        if in_range and text in _normalize(statement.text):
            matches.append(statement)

    read_segment(restic, segment, Reader(segment.source, on_statement=consider))
    return [
        ArchivedStatement(
            f"{segment.source}-{statement.number}",
            statement.started,
            truncate(
                sanitize_text(
                    mask(_PASSWORD_PATTERN.sub(r"\1 ...", " ".join(statement.text.split())[: 4 * _MAX_STATEMENT_CHARS]))
                ),
                _MAX_STATEMENT_CHARS,
            ),
            str(RecoveryTarget(None, segment.source, statement.number - 1, segment.history[:8])),
        )
        for statement in reversed(matches)
    ]


def _normalize(text: str) -> str:
    return " ".join(text.replace("`", "").casefold().split())
