"""Select the statements of a file that is loaded directly into the cluster, without the stock client. No I/O.

The patterns here only skip or refuse statements. The rehearsal finds out what the other statements change.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace

from swarmbook.components.sql.rewrite import ID_VARIABLES
from swarmbook.components.sql.skipped import TRANSACTION_CONTROL, Skipped, hides_a_statement
from swarmbook.components.sql.statements import STRING, TABLE, Statement, assignments, substitute
from swarmbook.phases.migrate.load import LoadStatement

#: Replaces a skipped statement that ends a transaction. The comment tells it apart from a COMMIT of the file.
IMPLICIT_COMMIT = "COMMIT /* implicit */"
#: One transaction per table can exceed Galera's limit.
_TRANSACTIONS = r"START TRANSACTION|BEGIN( WORK)?$|COMMIT|SET (\w+ )?TRANSACTION\b"
#: Percona Server's dumps end with these statements, which only concern RocksDB.
_PERCONA_TRAILER = re.compile(rb"/\*!50112 (PREPARE s FROM @disable_bulk_load|EXECUTE s|DEALLOCATE PREPARE s) \*/")
_DEFINITIONS = (
    r"(CREATE|ALTER|DROP) (OR REPLACE )?(TABLE|SEQUENCE)|ALTER DATABASE|CREATE (\w+ )?INDEX|(RENAME|ANALYZE) TABLE"
    r"|DROP (VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT|PACKAGE|INDEX)|TRUNCATE"
)
_QUERIES = r"(SELECT|DO)\b"
_SET = r"SET\b(?! STATEMENT)"
#: A longer INSERT is rehearsed without its rows, which would fill the memory.
_MAX_REHEARSED_BYTES = 1 << 12


def _is_skipped(statement: Statement) -> bool:
    return bool(statement.match(_TRANSACTIONS) or _PERCONA_TRAILER.match(statement.data))


def _sets_autocommit(statement: Statement) -> bool:
    return bool(statement.match(_SET)) and "autocommit" in dict(assignments(statement))


def _is_supported(statement: Statement) -> bool:
    return bool(
        statement.changes_rows or statement.match(f"{_SET}|{_QUERIES}|{_DEFINITIONS}") or statement.stored_object
    )


def _cluster_settings(statement: Statement) -> Statement | None:
    kept = []
    for variable, text in assignments(statement):
        if variable in ID_VARIABLES:
            value = text.partition("=")[2]
            kept.append(f"@swarmbook_{variable} = {'1' if 'default' in value.lower() else value}")
        elif variable != "autocommit":
            kept.append(text)
    return statement.with_text(f"SET {', '.join(kept)}") if kept else None


def direct_statements(statements: Iterable[LoadStatement]) -> Iterator[LoadStatement]:
    """Leave out transactions, and adapt the session's settings to a cluster."""
    for entry in statements:
        if _is_skipped(entry.statement):
            continue
        if not entry.statement.match(_SET):
            yield entry
        elif settings := _cluster_settings(entry.statement):
            yield replace(entry, statement=settings)


@dataclass
class Outline:
    """What a direct load of a file would run.

    Args:
        statements: The statements, with only one example of each kind of row change or query.
        unsupported: Describes the first statement that only the stock client can run; empty if there is none.
        skipped: The statements that only the stock client runs.
    """

    statements: list[LoadStatement] = field(default_factory=list)
    unsupported: str = ""
    skipped: Skipped = field(default_factory=Skipped)
    _shapes: set[tuple[str, str]] = field(default_factory=set)

    def add(self, entry: LoadStatement) -> None:
        """Add the next statement of the file."""
        statement = entry.statement
        is_skipped = _is_skipped(statement)
        if is_skipped or _sets_autocommit(statement):
            self._note_skipped(entry)
        if is_skipped:
            return
        if not _is_supported(statement):
            keyword = re.findall(r"\w*", statement.code)[0][:30]
            self.unsupported = self.unsupported or f"{entry.label} begins with {keyword!r}"
        elif example := self._example(entry):
            self.statements += direct_statements([example])

    def _note_skipped(self, entry: LoadStatement) -> None:
        if hides_a_statement(entry.statement):
            self.unsupported = self.unsupported or f"{entry.label} seems to begin two statements without a delimiter"
        elif entry.statement.text != IMPLICIT_COMMIT:
            self.skipped.add(TRANSACTION_CONTROL, entry.statement)

    def _example(self, entry: LoadStatement) -> LoadStatement | None:
        statement = entry.statement
        sets_user_variable = statement.match(r"SET @\w") and "@@" not in statement.code
        if insert := statement.match(rf"((?:INSERT|REPLACE) (?:IGNORE |DELAYED )*INTO {TABLE})\s*(\(|VALUES?\b)"):
            shape = insert[1]
            if len(statement.data) > _MAX_REHEARSED_BYTES and not statement.match(r".*\bSELECT\b"):
                entry = replace(entry, statement=statement.with_text(f"{shape} VALUES ()"))
        elif statement.changes_rows or statement.match(_QUERIES) or sets_user_variable:
            shape = substitute(rf"{STRING}|\b\d+\b", "0", statement.code)
        else:
            return entry
        if (entry.database, shape) in self._shapes:
            return None
        self._shapes.add((entry.database, shape))
        return entry
