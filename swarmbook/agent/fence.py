"""Fence the local server: set read_only and kill the client sessions."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator

from swarmbook.agent.client import LOCK_TIMEOUT_S, QUERY_TIMEOUT_S, Client, ServerError
from swarmbook.agent.log import log
from swarmbook.agent.sessions import LOCKS_QUERY, Session, parse_sessions

#: The sessions that fencing must kill, including those still logging in. Server threads and accounts that may write
#: despite read_only are excluded.
_CLIENT_SESSIONS = (
    "SELECT 'id', ID FROM information_schema.PROCESSLIST WHERE USER NOT IN ('root', 'mysql', 'system user', 'event_scheduler') "
    "AND COMMAND <> 'Daemon' AND CONCAT('''', USER, '''@''%''') NOT IN "
    "(SELECT GRANTEE FROM information_schema.USER_PRIVILEGES WHERE PRIVILEGE_TYPE IN ('READ_ONLY ADMIN', 'READ ONLY ADMIN'))"
)

#: Client sessions that are queued behind the fence's request for the global read lock. They can cause a deadlock that
#: lasts until LOCK_TIMEOUT_S: the request waits for a running statement, which waits for a queued session's row lock.
#: Committing sessions are not killed, because their clients could not know the outcome.
_BLOCKED_SESSIONS = f"{_CLIENT_SESSIONS} AND STATE = 'Waiting for backup lock' AND INFO NOT LIKE 'COMMIT%'"
#: Seconds between attempts to kill the _BLOCKED_SESSIONS while the fence waits for its lock.
KILL_INTERVAL_S = 0.1

#: Selects the other sessions that hold a lock which conflicts with the fence, oldest statement first.
_LOCK_HOLDERS = (
    "SELECT DISTINCT 'holder', p.ID, p.USER, p.TIME FROM information_schema.METADATA_LOCK_INFO m "
    "JOIN information_schema.PROCESSLIST p ON p.ID = m.THREAD_ID "
    "WHERE p.USER <> 'system user' AND p.ID <> CONNECTION_ID() AND m.LOCK_MODE RLIKE '^{mode}' ORDER BY p.TIME DESC;"
)


class FenceBlocked(ServerError):
    """A session that the fence does not kill holds a conflicting lock. The server is still writable."""


def read_lock_holders(server: Client) -> list[Session]:
    """Return the sessions that stop all commits on this server, with the global read lock or BACKUP STAGE."""
    rows = server.query(_LOCK_HOLDERS.format(mode="MDL_BACKUP_(FTWRL|WAIT_)"))
    return [Session(id=int(row[1]), user=row[2]) for row in rows if row[0] == "holder"]


def _describe_blocker(server: Client) -> str:
    # Leave the session's statement out of the description, because its values may be secret.
    rows = (each for each in server.query(_LOCK_HOLDERS.format(mode="MDL_BACKUP_")) if each[0] == "holder")
    return next((f"session {id} of {user}, for {seconds} s" for _, id, user, seconds in rows), "an unknown session")


def fence(server: Client, *, kill: bool) -> None:
    """Set read_only. With ``kill``, first wait for running commits, and then kill all client sessions.

    The global read lock is held until all sessions are killed. Otherwise a session could fail once on read_only and
    again when it is killed, and a client that retries only once would give up.
    """
    for attempt in range(3):
        with _kill_blockers() if kill else contextlib.nullcontext():
            errors = _statement_errors(server, "FLUSH TABLES WITH READ LOCK;") if kill else []
            if not _timed_out(errors):
                errors += _statement_errors(server, "SET GLOBAL read_only = 1;")
        if kill:
            _kill_sessions(server, _CLIENT_SESSIONS)
            server.query("UNLOCK TABLES;")
        if not errors:
            return
        log(f"cannot set read_only (attempt {attempt + 1}): {errors[0]}")
    raise FenceBlocked(_describe_blocker(server)) if _timed_out(errors) else ServerError(errors[0])


def end_lock_holders(server: Client) -> None:
    """End the sessions whose locks would block the writes of a reader that becomes the writer."""
    for session in parse_sessions(server.query("SHOW PROCESSLIST;", LOCKS_QUERY)):
        if session.blocks_appliers:
            server.query(f"KILL {session.id};")
            log(f"ended {session}, because its lock would block the new writer")


def _statement_errors(server: Client, statement: str) -> list[str]:
    rows = server.query(statement, timeout_s=LOCK_TIMEOUT_S + QUERY_TIMEOUT_S)
    return [each[0] for each in rows if each[0].startswith("ERROR")]


def _timed_out(errors: list[str]) -> bool:
    return any(each.startswith("ERROR 1205") for each in errors)


def _kill_sessions(server: Client, selection: str) -> None:
    ids = [each[1] for each in server.query(f"{selection};") if each[0] == "id"]
    if ids:
        server.query(*(f"KILL {int(each)};" for each in ids))


@contextlib.contextmanager
def _kill_blockers() -> Iterator[None]:
    """Keep killing the sessions that could block the read lock, from a thread with its own connection."""
    finished = threading.Event()
    client = Client()

    def kill_until_finished() -> None:
        with contextlib.suppress(ServerError):
            while not finished.wait(KILL_INTERVAL_S):
                _kill_sessions(client, _BLOCKED_SESSIONS)
        client.disconnect()

    thread = threading.Thread(target=kill_until_finished, daemon=True)
    thread.start()
    try:
        yield
    finally:
        finished.set()
        thread.join()
