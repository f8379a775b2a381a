"""Keep track of the parts of an SQL file that do not run. This module does no I/O."""

import re
from dataclasses import dataclass, field

from swarmbook.base.text import format_count
from swarmbook.components.sql.statements import Statement, substitute
from swarmbook.model.checks import Check

DOWN_SECTION = "down section"
AFTER_EXIT = "statements after EXIT"
OTHER_VERSIONS = "statements for other server versions"
#: A dump has table locks and settings around every table. Sections can hold anything, so they are all listed.
_MAX_LISTED_RANGES = 8
#: The client's other terminators, and the beginnings of statements. The lookarounds exclude privileges and clauses.
_NEXT_STATEMENT = re.compile(
    r"\\g\s*\S|\n\s*(USE|SOURCE)\s+\S+$"
    r"|(?<!\bON\s)(?<!\bOR\s)(?<!\bKEY\s)\b(INSERT|REPLACE|UPDATE|DELETE)\s+(?!ON\b|HISTORY\s*(,|ON\b))[\w`]"
    r"|\b(TRUNCATE\s+[\w`]+|CALL|RENAME\s+TABLE|LOAD\s+(DATA|XML)"
    r"|(CREATE|ALTER|DROP)\s+(OR|DEFINER|ALGORITHM|IGNORE|ONLINE|DATABASE|SCHEMA|(TEMPORARY\s+)?TABLE"
    r"|((UNIQUE|FULLTEXT|SPATIAL)\s+)?INDEX|VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT|SEQUENCE))"
    r"(?!\w|\s*(,|ON\b))",
    re.I,
)


@dataclass
class SkippedPart:
    """The skipped statements of one kind.

    Args:
        lines: The first and the last line of each range of statements.
    """

    count: int = 0
    lines: list[tuple[int, int]] = field(default_factory=list)


@dataclass
class Skipped:
    """The skipped statements of a file, by kind."""

    parts: dict[str, SkippedPart] = field(default_factory=dict)

    def add(self, kind: str, statement: Statement, *, extends_range: bool = False) -> None:
        """Record a statement. With ``extends_range``, nothing has run since the previous statement of this kind."""
        part = self.parts.setdefault(kind, SkippedPart())
        part.count += 1
        first = statement.line
        last = first + statement.data.rstrip().count(b"\n")
        if part.lines and (extends_range or first <= part.lines[-1][1] + 1):
            first, _ = part.lines.pop()
        part.lines.append((first, last))

    def describe(self) -> str:
        """Name all parts in one line; empty if nothing is skipped."""
        return ", ".join(f"{kind} ({self._describe_part(kind)})" for kind in sorted(self.parts))

    def notes(self) -> list[Check]:
        """Return a note for each part, for the run's output and report."""
        return [
            Check("cluster", f"skipped: {kind}", "-", self._describe_part(kind), ok=True) for kind in sorted(self.parts)
        ]

    def _describe_part(self, kind: str) -> str:
        part = self.parts[kind]
        listed = part.lines if kind == DOWN_SECTION else part.lines[:_MAX_LISTED_RANGES]
        ranges = ", ".join(str(first) if first == last else f"{first}-{last}" for first, last in listed)
        if len(listed) < len(part.lines):
            ranges += f", and more up to {part.lines[-1][1]}"
        noun = "line" if ranges.isdigit() else "lines"
        return f"{format_count(part.count, 'statement')} on {noun} {ranges}"


def hides_a_statement(statement: Statement) -> bool:
    """Tell whether another statement seems to follow without a delimiter, and would be skipped with this one.

    Example:
        >>> hides_a_statement(Statement(b"FLUSH PRIVILEGES DELETE FROM t"))
        True
        >>> hides_a_statement(Statement(b"SHOW CREATE TABLE t"))
        False
    """
    code = Statement.of(substitute(statement.quoted, "``", statement.text, statement.quoted)).code
    is_show = bool(statement.match("SHOW|DESC"))
    # SHOW CREATE TABLE and DESCRIBE DELETE name a statement in their second word.
    own_words = re.findall(r"^\w*\s*\w*" if is_show else r"^\w*", code)[0]
    if not statement.changes_rows and re.search(r"\n\s*SET\s+(?!USER\b)", code, re.I):
        return True
    return bool(_NEXT_STATEMENT.search(code, len(own_words)))
