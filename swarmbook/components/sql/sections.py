"""Leave out the section of a migration file that undoes the migration. This module does no I/O.

Skipping an ordinary statement loses data, and so does running a down section. A comment therefore opens a section only
if it is unmistakable, and a comment that merely resembles a heading is refused.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from enum import Enum, auto

from swarmbook.components.sql.skipped import DOWN_SECTION, OTHER_VERSIONS, Skipped
from swarmbook.components.sql.splitting import UnclearScript
from swarmbook.components.sql.statements import Statement

_TOOL_MARKERS = (
    r"--\s*migrate:(up|down)(?:\s+\w+:\w+)*",  # dbmate
    r"--\s*\+goose\s+(up|down)",
    r"--\s*\+migrate\s+(up|down)(?:\s+notransaction)?",  # sql-migrate
    r"(?:--|#)[\s-]*!(up|down)s\W*",  # Play
    r"--\s*//\s*@(undo)",  # MyBatis and dbdeploy
)
#: The word alone, in any frame of punctuation. node-pg-migrate adds "migration".
_PLAIN_HEADING = re.compile(r"\W*(up|down)(?: migration)?[^\w;]*")
_NEAR_MARKER = re.compile(
    r"(?:(?:.*--)?\W*(?:migrate:|\+goose\s+|\+migrate\s+)|\W*!|.*!(?=\w+s\b)|\W*//.*@)(up|down|undo)s?\b"
)
_LABEL = r"[\W\d_]*(?:migrat\w+\W+)?(up|down|undo|roll ?back|revert)(?:grade)?(?![a-z0-9]|_[a-z0-9])"
_NEAR_HEADING = re.compile(rf"{_LABEL}(?:\W+(?:migration|script|section|sql)s?)?(?:\s*[:(].*|\s+-+\s.*|(?:_|[^\w;])*)")
#: Ends a section where files are joined.
END_OF_FILE = "-- swarmbook: end of file"
_ONE_COMMENT = re.compile(r"/\*.*?\*/|(?:--|#)[^\n]*", re.S)
_ANY_DIRECTION = re.compile(rb"up|down|undo|roll ?back|revert", re.I)
_COMMENT_LINE = re.compile(rb"\n[ \t]*(?:--|#)")
#: The statements that may precede the heading "Up". After any other statement, the word is more likely a label.
_PREAMBLE = r"(SET|USE|BEGIN|START TRANSACTION|CREATE (DATABASE|SCHEMA))\b"


class _Form(Enum):
    TOOL_MARKER = auto()
    PLAIN_HEADING = auto()
    #: It resembles a marker or a heading.
    DOUBTFUL = auto()
    #: It begins with a heading's word, which matters only after a handwritten up heading.
    SENTENCE = auto()


@dataclass(frozen=True)
class _Heading:
    line: int
    text: str
    word: str
    form: _Form

    @property
    def is_up(self) -> bool:
        return self.word == "up"


def _certain_heading(line: int, comment: str) -> _Heading | None:
    for pattern in _TOOL_MARKERS:
        if marker := re.fullmatch(pattern, comment):
            return _Heading(line, comment, marker[1], _Form.TOOL_MARKER)
    if heading := _PLAIN_HEADING.fullmatch(comment):
        return _Heading(line, comment, heading[1], _Form.PLAIN_HEADING)
    return None


def _doubtful_headings(first_line: int, comment: str) -> Iterator[_Heading]:
    for line, text in enumerate(comment.split("\n"), first_line):
        if heading := _NEAR_MARKER.match(text) or _NEAR_HEADING.fullmatch(text):
            yield _Heading(line, text, heading[1], _Form.DOUBTFUL)
        elif heading := re.match(_LABEL, text):
            yield _Heading(line, text, heading[1], _Form.SENTENCE)


def _headings(statement: Statement, *, is_first: bool) -> Iterator[_Heading]:
    """Yield the comments before a statement that may open a section."""
    if not _ANY_DIRECTION.search(statement.comments):
        return
    comments = statement.comments.decode(errors="replace").lower()
    first_line = statement.line - comments.count("\n")
    line = first_line
    counted = 0
    for comment in _ONE_COMMENT.finditer(comments):
        line += comments.count("\n", counted, comment.start())
        counted = comment.start()
        text = comment[0].strip()
        # A comment on the line of the previous statement describes that statement.
        has_own_line = is_first or line > first_line
        if has_own_line and (heading := _certain_heading(line, text)):
            yield heading
        else:
            yield from _doubtful_headings(line, text)


def _headings_within(statement: Statement) -> Iterator[_Heading]:
    """Yield the markers and plain headings inside a statement. They suggest that a delimiter is missing."""
    text = statement.text
    for token in re.finditer(rf"{statement.quoted}|({_ONE_COMMENT.pattern})", text, re.S):
        if token[1] and (heading := _certain_heading(statement.line, token[1].strip().lower())):
            yield replace(heading, line=statement.line + text.count("\n", 0, token.start()))


@dataclass
class _Sections:
    """Follows the headings of a file.

    Args:
        current: The heading of the current section.
        doubtful: A comment that may have ended the current section.
        mentions_up: Some comment has resembled the heading of an up section.
        has_content: A statement outside the preamble has run.
    """

    current: _Heading | None = None
    doubtful: _Heading | None = None
    mentions_up: bool = False
    has_content: bool = False

    @property
    def is_down(self) -> bool:
        return self.current is not None and not self.current.is_up

    def follow(self, heading: _Heading) -> None:
        if heading.form is _Form.SENTENCE:
            self._follow_sentence(heading)
            return
        if self._opens_section(heading):
            self.current = heading
            self.doubtful = None
        elif heading.is_up == self.is_down and not self._is_disabled_sql(heading):
            self.doubtful = self.doubtful or heading
        self.mentions_up |= heading.is_up

    def would_change(self, heading: _Heading) -> bool:
        """Tell whether a heading would begin or end a down section."""
        return self._opens_section(heading) and heading.is_up == self.is_down

    def _follow_sentence(self, heading: _Heading) -> None:
        has_markers = self.current is not None and self.current.form is _Form.TOOL_MARKER
        if self.mentions_up and not has_markers and heading.is_up == self.is_down and not _holds_sql(heading):
            self.doubtful = self.doubtful or heading

    def _opens_section(self, heading: _Heading) -> bool:
        if heading.form is not _Form.PLAIN_HEADING:
            return heading.form is _Form.TOOL_MARKER
        if self.current is None:
            return heading.is_up and not self.has_content
        # A migration tool takes a plain heading between its markers for an ordinary comment.
        return self.current.form is _Form.PLAIN_HEADING

    def _is_disabled_sql(self, heading: _Heading) -> bool:
        """Recognize a comment such as "Rollback: DROP TABLE t;", which holds its statements itself."""
        if _NEAR_MARKER.match(heading.text) or (self.mentions_up and heading.word in ("up", "down")):
            return False
        return _holds_sql(heading)


def _holds_sql(heading: _Heading) -> bool:
    return heading.text.rstrip(" \t\r*/").endswith(";")


def _unclear_heading_error(heading: _Heading) -> UnclearScript:
    direction = "up" if heading.is_up else "down"
    return UnclearScript(
        heading.line,
        f"has a comment that may or may not open the {direction} section of a migration",
        f"if it does, replace it with -- migrate:{direction}; otherwise, begin the comment with another word",
    )


def _require_delimiter(statement: Statement, sections: _Sections) -> None:
    """Refuse a statement that runs into the next section or file."""
    if not _COMMENT_LINE.search(statement.data):
        return
    lines = [heading.line for heading in _headings_within(statement) if sections.would_change(heading)]
    before, is_end, _ = statement.data.partition(f"\n{END_OF_FILE}".encode())
    if is_end:
        lines.append(statement.line + before.count(b"\n") + 1)
    if lines:
        raise UnclearScript(min(lines), "ends a section inside a statement", "add the delimiter before that line")


def _record_other_versions(statement: Statement, skipped: Skipped) -> None:
    """Record the statements in version comments that MariaDB ignores, such as those for MySQL 5.7."""
    if b"/*" not in statement.comments:
        return
    comments = statement.comments.decode(errors="replace")
    for comment in _ONE_COMMENT.finditer(comments):
        # The sandbox line of mariadb-dump has the version 999999.
        if re.match(r"/\*M?!(?!999999)", comment[0]):
            line = statement.line - comments.count("\n", comment.start())
            skipped.add(OTHER_VERSIONS, Statement(comment[0].encode(), line=line))


def up_section(statements: Iterable[Statement], skipped: Skipped) -> Iterator[Statement]:
    """Yield the statements that have code and are outside any down section. Record the others in ``skipped``.

    Raises:
        UnclearScript: Whether a statement runs depends on a comment such as "Rollback" or "Down: drop the index",
            or a section ends inside a statement.
    """
    sections = _Sections()
    was_skipping = False
    for number, statement in enumerate(statements):
        _record_other_versions(statement, skipped)
        _, is_new_file, comments = statement.comments.rpartition(f"{END_OF_FILE}\n".encode())
        if is_new_file:
            sections = _Sections()
            was_skipping = False
        own = replace(statement, comments=comments) if is_new_file else statement
        for heading in _headings(own, is_first=number == 0 or bool(is_new_file)):
            sections.follow(heading)
        _require_delimiter(statement, sections)
        if not statement.code:
            continue
        if sections.doubtful:
            raise _unclear_heading_error(sections.doubtful)
        if sections.is_down:
            skipped.add(DOWN_SECTION, statement, extends_range=was_skipping)
        else:
            sections.has_content = sections.has_content or not statement.match(_PREAMBLE)
            yield statement
        was_skipping = sections.is_down
