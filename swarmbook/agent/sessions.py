"""Classify a server's sessions by their state and their metadata locks. Pure."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

#: The account of the agent and of state transfers.
OWN_USER = "mysql"
LOCKS_QUERY = (
    "SELECT 'lock', THREAD_ID, LOCK_MODE FROM information_schema.METADATA_LOCK_INFO WHERE LOCK_TYPE <> 'User lock';"
)
_TABLE_LOCKS = frozenset({"MDL_SHARED_READ_ONLY", "MDL_SHARED_NO_WRITE", "MDL_SHARED_NO_READ_WRITE"})
_SCHEMA_LOCKS = frozenset({"MDL_BACKUP_ALTER_COPY", "MDL_SHARED_UPGRADABLE", "MDL_EXCLUSIVE"})
_WRITE_LOCKS = frozenset({"MDL_SHARED_WRITE", "MDL_SHARED_NO_READ_WRITE", "MDL_BACKUP_COMMIT"})
_ROW_CHANGE_LOCKS = frozenset({"MDL_SHARED_READ", "MDL_SHARED_WRITE"})
#: A schema change holds this lock on its database while it waits for a table.
_DATABASE_LOCK = "MDL_INTENTION_EXCLUSIVE"
_SCHEMA_CHANGE_WAITS = ("Waiting to execute in isolation", "Waiting for table metadata lock")
_FLUSH_WAIT = "Waiting for table flush"
#: The state of an applier that waits for earlier transactions to commit.
_COMMIT_ORDER_STATE = "Waiting for certification"
#: The states of a client that does the same: with a transaction, under LOCK TABLES, and with a schema change.
_QUEUE_STATES = (_COMMIT_ORDER_STATE, "Freeing items", "Waiting to execute in isolation")
_COMMITTING = re.compile(r"commit|query end|binlog|certification|flow control|isolation| DDL|free space", re.I)
#: A statement that waits for its first lock has no state that shows whether it reads or writes.
_READ = re.compile(r"([\s(]|/\*[^!][^*]*\*/)*(SELECT|SHOW|WITH|LOCK|FLUSH|BACKUP)\b", re.I)
_LOCK_REQUEST = re.compile(r"(\s|/\*[^!][^*]*\*/)*(FLUSH|BACKUP)\b", re.I)
_LOCK_TABLES = re.compile(r"(\s|/\*[^!][^*]*\*/)*LOCK\b", re.I)


@dataclass(frozen=True)
class Session:
    """A row of SHOW PROCESSLIST. The statement is never published, because its values may be secret.

    Args:
        statement: Empty while the session is idle.
        locks: The modes of the metadata locks that it holds.
        is_remote: Whether it is a client that connected over TCP. A replica is not a client.
    """

    id: int
    user: str
    seconds: int = 0
    state: str = ""
    statement: str = ""
    locks: frozenset[str] = frozenset()
    is_remote: bool = False
    is_killed: bool = False

    def __str__(self) -> str:
        return f"session {self.id} of {self.user}"

    @property
    def is_applier(self) -> bool:
        return self.user == "system user"

    @property
    def is_client(self) -> bool:
        return not self.is_applier and self.user != OWN_USER

    @property
    def waits_for_lock(self) -> bool:
        # The server reports this state also when an applier is waiting for a session that ran LOCK TABLES.
        if self.is_applier and self.state == "Waiting to execute in isolation":
            return True
        return self.state.startswith("Waiting for") and self.state.endswith((" lock", " flush"))

    @property
    def changes_schema(self) -> bool:
        if self.waits_for_lock or not self.statement:
            return False
        # LOCK TABLES ... WRITE also takes the backup lock for DDL, and keeps it between its statements.
        plain_ddl = "MDL_BACKUP_DDL" in self.locks and (self.is_applier or not self.locks & _TABLE_LOCKS)
        return plain_ddl or bool(self.locks & _SCHEMA_LOCKS)

    @property
    def holds_backup_stage(self) -> bool:
        return any(lock.startswith("MDL_BACKUP_WAIT_") for lock in self.locks)

    @property
    def holds_global_lock(self) -> bool:
        return self.holds_backup_stage or any(lock.startswith("MDL_BACKUP_FTWRL") for lock in self.locks)

    @property
    def waits_for_global_lock(self) -> bool:
        """Whether this session waits for the global lock, or queues behind a request for it."""
        return self.state == "Waiting for backup lock"

    @property
    def requests_global_lock(self) -> bool:
        return self.holds_global_lock or bool(_LOCK_REQUEST.match(self.statement))

    @property
    def blocks_appliers(self) -> bool:
        """Whether this client holds a lock that replicated changes must wait for. They abort all other lock holders."""
        locks_tables = bool(self.locks & _TABLE_LOCKS) and not self.changes_schema
        return self.is_client and (locks_tables or self.holds_global_lock)

    @property
    def runs_schema_change(self) -> bool:
        """Like ``changes_schema``, but false while a client's change waits for its turn or for another lock."""
        # CREATE TABLE ... SELECT is replicated as a transaction, and keeps its locks while it waits for its turn.
        return self.changes_schema and self.state not in (*_SCHEMA_CHANGE_WAITS, *_QUEUE_STATES)

    @property
    def holds_database_lock(self) -> bool:
        """Whether this session has begun a schema change. LOCK TABLES ... WRITE takes the same lock."""
        return _DATABASE_LOCK in self.locks and not _LOCK_TABLES.match(self.statement)

    @property
    def is_waiting_change(self) -> bool:
        """Whether this is an applier or a client's schema change that waits for a lock."""
        if self.is_applier:
            return self.waits_for_lock
        return self.holds_database_lock and self.state in (*_SCHEMA_CHANGE_WAITS, _FLUSH_WAIT)

    @property
    def applies_rows(self) -> bool:
        """Whether this is an applier that is working on a transaction."""
        waits = self.waits_for_lock or self.state == _COMMIT_ORDER_STATE
        return self.is_applier and bool(self.locks & _ROW_CHANGE_LOCKS) and not waits

    @property
    def holds_locks_in_queue(self) -> bool:
        """Whether this session holds table locks while it waits for earlier changes, and cannot be aborted."""
        if self.is_applier:
            return self.state == _COMMIT_ORDER_STATE and bool(self.locks & _ROW_CHANGE_LOCKS)
        return self.is_killed and self.state in _QUEUE_STATES and bool(self.locks & (_ROW_CHANGE_LOCKS | _TABLE_LOCKS))

    @property
    def keeps_locks(self) -> bool:
        """Whether an applier may have to wait for this session: for an explicit lock, a schema change or a rollback."""
        rolls_back = bool(self.locks) and (self.is_killed or "rollback" in self.state.lower())
        # BACKUP LOCK takes this mode, and keeps it when the session's statement is aborted.
        holds_backup_lock = "MDL_SHARED_HIGH_PRIO" in self.locks
        return self.blocks_appliers or self.runs_schema_change or rolls_back or holds_backup_lock

    @property
    def may_be_writing(self) -> bool:
        """Whether this client has been running a statement for a second or more that may be a write."""
        return self.is_client and self.seconds > 0 and bool(self.statement) and not _READ.match(self.statement)

    @property
    def is_writing(self) -> bool:
        """Whether the server's state confirms that this client's slow statement is a write."""
        return self.waits_to_commit or (self.may_be_writing and bool(self.locks & _WRITE_LOCKS))

    @property
    def waits_to_commit(self) -> bool:
        committing = bool(_COMMITTING.search(self.state)) or self.statement.upper() == "COMMIT"
        return self.may_be_writing and not self.changes_schema and (self.waits_for_lock or committing)


def parse_sessions(rows: Sequence[list[str]]) -> list[Session]:
    """Parse the rows of SHOW PROCESSLIST and of :data:`LOCKS_QUERY`."""
    locks = defaultdict(set)
    for row in rows:
        if row[0] == "lock":
            locks[row[1]].add(row[2])
    sessions = []
    for row in rows:
        if len(row) < 8 or not row[0].isdecimal():
            continue
        id, user, host, _, command, seconds, state, statement = row[:8]
        session = Session(
            id=int(id),
            user=user,
            seconds=int(seconds) if seconds.isdecimal() else 0,
            state=state,
            statement="" if statement == "NULL" else statement.replace("\\n", " "),
            locks=frozenset(locks[id]),
            is_remote=":" in host and command != "Binlog Dump",
            is_killed=command == "Killed",
        )
        sessions.append(session)
    return sessions


def global_lock_waiters(sessions: Sequence[Session]) -> list[Session]:
    """Return the sessions that wait for the global lock while nobody holds it.

    One of them requests the lock, and the others are writes that queue behind that request.
    """
    if any(session.holds_global_lock and not session.waits_for_lock for session in sessions):
        return []
    others = (session for session in sessions if not session.is_applier)
    return [session for session in others if session.waits_for_global_lock or session.holds_global_lock]


def is_deadlocked(sessions: Sequence[Session]) -> bool:
    """Tell whether a replicated change waits for a metadata lock that only a later change can hold.

    The later change cannot commit, and release its locks, until the earlier one has finished. A waiting change aborts
    every other holder of the lock, except those that ``keeps_locks`` describes.
    """
    later = [session for session in sessions if session.holds_locks_in_queue]
    others = [session for session in sessions if session not in later]
    if not later or any(session.keeps_locks or session.applies_rows for session in others):
        return False
    return any(session.is_waiting_change for session in others)


def schema_change_blockers(sessions: Sequence[Session]) -> list[Session]:
    """Return the clients that may block another client's schema change, which aborts all other sessions in its way."""
    if any(session.runs_schema_change for session in sessions):
        return []
    clients = [session for session in sessions if session.is_client]
    waits = {session.state for session in sessions if not session.is_applier and session.holds_database_lock}
    if _FLUSH_WAIT in waits:
        # After ANALYZE TABLE, the change waits until every session has closed the table. Those behind it never do.
        return [session for session in clients if session.state == _COMMIT_ORDER_STATE]
    if waits.isdisjoint(_SCHEMA_CHANGE_WAITS):
        return []
    return [session for session in clients if session.blocks_appliers and not session.holds_global_lock]


def blocking_session(sessions: Iterable[Session]) -> str:
    """Describe the session that holds up commits, or return an empty string if none does."""
    oldest_first = sorted(sessions, key=lambda session: -session.seconds)
    locked = any(session.waits_for_lock for session in oldest_first)
    causes = (
        *(f"{session} holds a lock" for session in oldest_first if locked and session.blocks_appliers),
        *(f"{session} requests the global read lock" for session in global_lock_waiters(oldest_first)),
        *(f"{session} changes the schema" for session in oldest_first if session.changes_schema),
    )
    return causes[0] if causes else ""
