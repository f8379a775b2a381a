"""Select the statements of a file that is loaded directly into the cluster, without the stock client. No I/O.

The patterns here only skip or refuse statements. The rehearsal finds out what the other statements change.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace

from swarmbook.components.sql.rewrite import ID_VARIABLES
from swarmbook.components.sql.schema import OLD_END_OF_TIME
from swarmbook.components.sql.splitting import UnclearScript
from swarmbook.components.sql.statements import DEFINER, STRING, TABLE, Statement, assignments, names_in, substitute
from swarmbook.components.sql.transactions import Transactions, begins_or_commits, previous_result_in
from swarmbook.phases.migrate.load import LoadStatement

#: Replaces a skipped statement that ends a transaction.
IMPLICIT_COMMIT = "COMMIT"
_TRANSACTION_SETTING = r"SET (\w+ )?TRANSACTION\b"
#: The isolation level only decides when a session sees the changes of other sessions.
_ISOLATION_LEVEL = rf"{_TRANSACTION_SETTING} ISOLATION LEVEL (READ (UN)?COMMITTED|REPEATABLE READ|SERIALIZABLE)$"
#: Percona Server's dumps end with these statements, which only concern RocksDB.
_PERCONA_TRAILER = re.compile(rb"/\*!50112 (PREPARE s FROM @disable_bulk_load|EXECUTE s|DEALLOCATE PREPARE s) \*/")
_DEFINITIONS = (
    r"(CREATE|ALTER|DROP) (OR REPLACE )?(TABLE|SEQUENCE)|ALTER DATABASE|CREATE (\w+ )?INDEX|(RENAME|ANALYZE) TABLE"
    r"|DROP (VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT|PACKAGE|INDEX)|TRUNCATE"
)
_NO_OPERATION = Statement(b"DO 0")
_QUERIES = r"(SELECT|DO)\b"
_SET = r"SET\b(?! STATEMENT)"
#: A longer INSERT is rehearsed without its rows, which would fill the memory.
_MAX_REHEARSED_BYTES = 1 << 12


def _is_skipped(statement: Statement) -> bool:
    return begins_or_commits(statement) or bool(
        statement.match(_ISOLATION_LEVEL) or _PERCONA_TRAILER.match(statement.data)
    )


def _is_supported(statement: Statement) -> bool:
    # ALTER EVENT could start an imported event.
    if statement.match(rf"{_TRANSACTION_SETTING}|ALTER ({DEFINER}\s*)?EVENT\b"):
        return False
    return bool(
        statement.changes_rows or statement.match(f"{_SET}|{_QUERIES}|{_DEFINITIONS}") or statement.stored_object
    )


def _cluster_settings(statement: Statement) -> Statement | None:
    settings = assignments(statement)
    # A rebuilt statement would lose its version comments.
    if not any(variable in (*ID_VARIABLES, "autocommit") for variable, _ in settings):
        return statement
    kept = []
    for variable, text in settings:
        if variable in ID_VARIABLES:
            value = text.partition("=")[2]
            kept.append(f"@swarmbook_{variable} = {'1' if 'default' in value.lower() else value}")
        elif variable != "autocommit":
            kept.append(text)
    return statement.with_text(f"SET {', '.join(kept)}") if kept else None


def with_transactions(statements: Iterable[LoadStatement]) -> Iterator[LoadStatement]:
    """Mark the statements that the file leaves uncommitted, and add an empty statement that commits them."""
    transactions = Transactions()
    for entry in statements:
        was_open = transactions.is_open
        if transactions.follow(entry.statement) and was_open:
            yield replace(entry, statement=_NO_OPERATION)
        yield replace(entry, commits=not transactions.is_open)
    # Only queries can be uncommitted here. Their changes to a sequence must still reach the other members.
    yield LoadStatement("", _NO_OPERATION)


def direct_statements(statements: Iterable[LoadStatement]) -> Iterator[LoadStatement]:
    """Leave out the statements that control transactions, and adapt the session's settings to a cluster."""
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
        previous_result: Describes the first use of a value such as ROW_COUNT(); empty if there is none.
        largest_transaction: The bytes of the statements in the largest transaction.
        has_old_history: Whether it may insert the current rows of a versioned table as MariaDB 10.11 dumps them.
    """

    statements: list[LoadStatement] = field(default_factory=list)
    unsupported: str = ""
    previous_result: str = ""
    largest_transaction: int = 0
    has_old_history: bool = False
    _inserts_history: bool = False
    _transactions: Transactions = field(default_factory=Transactions)
    _transaction_size: int = 0
    _shapes: set[tuple[str, str]] = field(default_factory=set)

    @property
    def ends_in_transaction(self) -> bool:
        """Whether the last row changes are never committed."""
        return self._transactions.has_changes

    def add(self, entry: LoadStatement) -> None:
        """Add the next statement of the file."""
        statement = entry.statement
        if not _PERCONA_TRAILER.match(statement.data):
            self._follow_transaction(entry)
        if _is_skipped(statement):
            return
        self._follow_history(statement)
        if not self.previous_result and (name := previous_result_in(statement)):
            self.previous_result = f"{entry.label} uses {name}"
        if not _is_supported(statement):
            keyword = re.findall(r"\w*", statement.code)[0][:30]
            self.unsupported = self.unsupported or f"{entry.label} begins with {keyword!r}"
        elif example := self._example(entry):
            self.statements += direct_statements([example])

    def _follow_history(self, statement: Statement) -> None:
        if not statement.changes_rows:
            self._inserts_history |= b"system_versioning_insert_history" in statement.data.lower()
        elif self._inserts_history and OLD_END_OF_TIME.encode() in statement.data:
            self.has_old_history = True

    def _follow_transaction(self, entry: LoadStatement) -> None:
        try:
            self._transactions.follow(entry.statement)
        except UnclearScript as error:
            self.unsupported = self.unsupported or str(error)
        self._transaction_size = self._transaction_size + len(entry.statement.data) if self.ends_in_transaction else 0
        self.largest_transaction = max(self.largest_transaction, self._transaction_size)

    def _example(self, entry: LoadStatement) -> LoadStatement | None:
        statement = entry.statement
        sets_user_variable = statement.match(r"SET @\w") and "@@" not in statement.code
        if insert := statement.match(rf"((?:INSERT|REPLACE) (?:IGNORE |DELAYED )*INTO {TABLE})\s*(\(|VALUES?\b)"):
            shape = insert[1]
            if b"select" in statement.data.lower() and statement.has_word("SELECT"):
                # Each query may read other tables.
                shape += str(sorted({name for name in names_in(statement.text) if not name[:1].isdigit()}))
            elif len(statement.data) > _MAX_REHEARSED_BYTES:
                entry = replace(entry, statement=statement.with_text(f"{shape} VALUES ()"))
        elif statement.changes_rows or statement.match(_QUERIES) or sets_user_variable:
            shape = substitute(rf"{STRING}|\b\d+\b", "0", statement.code)
        else:
            return entry
        if (entry.database, shape) in self._shapes:
            return None
        self._shapes.add((entry.database, shape))
        return entry
