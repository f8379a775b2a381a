"""The session in which a script runs, and how a later run rebuilds it to continue the script."""

import contextlib
import hashlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from swarmbook.base.errors import UsageError
from swarmbook.components.sql.server import Server, SqlFailed
from swarmbook.components.sql.statements import Statement, quote
from swarmbook.params import Params
from swarmbook.phases.alter.script import (
    ALLOWED_SETTINGS,
    ScriptStatement,
    default_database,
    errors_without_values,
    reads_session,
    refusal_error,
)

_DEFAULT_SETTINGS = b"SET NAMES utf8mb4, sql_mode = DEFAULT, time_zone = DEFAULT, foreign_key_checks = DEFAULT"
#: These queries return bytes, because the script may have changed character_set_results.
_SETTINGS_QUERY = """SELECT CAST(VARIABLE_VALUE AS BINARY) FROM information_schema.SESSION_VARIABLES
WHERE LOWER(VARIABLE_NAME) IN %s ORDER BY VARIABLE_NAME"""
_VARIABLES_QUERY = """SELECT CAST(VARIABLE_NAME AS BINARY), CAST(VARIABLE_TYPE AS BINARY)
FROM information_schema.USER_VARIABLES WHERE VARIABLE_VALUE IS NOT NULL ORDER BY 1"""
#: The server can neither list nor restore the last values of a session's sequences.
_LAST_SEQUENCE_VALUE = r"LASTVAL|CURRVAL|PREVIOUS\s+VALUE"


def start_session(run: Callable[[bytes], object], params: Params) -> None:
    """Give a session the settings and the default database with which a script begins."""
    run(_DEFAULT_SETTINGS)
    # Nothing can be changed in information_schema, so it stands for "no database".
    run(b"USE information_schema")
    with contextlib.suppress(SqlFailed):  # A script that selects its own database does not need this one.
        run(f"USE {quote(default_database(params))}".encode())


def run_session_statement(run: Callable[[bytes], object], statement: Statement) -> None:
    """Run a statement that is not in the journal. The server refuses it if it writes, so it can be repeated."""
    with errors_without_values():
        if statement.match(r"PREPARE\b"):
            run(statement.data)
            return
        run(b"START TRANSACTION READ ONLY")
        try:
            run(statement.data)
        finally:
            run(b"COMMIT")


def run_session_statements(session: Server, statements: Mapping[int, Statement], *, in_transaction: bool) -> None:
    """Run session statements, given by their number.

    Args:
        in_transaction: They must not end the open transaction. The temporary server has shown that they do not write.
    """
    for number, statement in statements.items():
        try:
            if in_transaction:
                with errors_without_values():
                    session.run(statement.data)
            else:
                run_session_statement(session.run, statement)
        except SqlFailed as error:
            error.seen = f"statement {number}, which belongs to it, failed: {error.seen}"
            raise


def replay(run: Callable[[bytes], object], statements: Mapping[int, Statement]) -> None:
    """Repeat the session statements of an applied statement. They may name objects that no longer exist."""
    for statement in statements.values():
        with contextlib.suppress(SqlFailed):
            run_session_statement(run, statement)


def _variables_digest(session: Server) -> str:
    settings = session.rows(_SETTINGS_QUERY, ALLOWED_SETTINGS)
    variables = session.rows(_VARIABLES_QUERY)
    names = [quote(name.decode()) for name, _ in variables]
    # The catalog shows only the beginning of a long value.
    hashes = [f"CAST(CONCAT(COLLATION(@{name}), MD5(CAST(@{name} AS BINARY))) AS BINARY)" for name in names]
    values = session.rows(f"SELECT {', '.join(hashes)}") if hashes else []
    return hashlib.sha256(repr([settings, variables, values]).encode()).hexdigest()


def session_fields(session: Server) -> dict[str, Any]:
    """Describe a session for the journal, without the values of its variables."""
    return {"variables": _variables_digest(session), "last_insert_id": session.value("SELECT LAST_INSERT_ID()")}


def rebuild_session(
    session: Server, params: Params, applied: Sequence[ScriptStatement], entries: Mapping[str, Mapping[str, Any]]
) -> bool:
    """Bring a new session to its state after the applied statements. Tell whether its variables match the journal.

    Args:
        entries: The journal's entry for each applied statement, by the statement's ID.
    """
    start_session(session.run, params)
    matches = True
    for item in applied:
        replay(session.run, item.preceding)
        entry = entries[item.id]
        if "variables" in entry:
            session.rows("SET last_insert_id = %s", entry["last_insert_id"])
            matches = matches and entry["variables"] == _variables_digest(session)
        replay(session.run, item.following)
    return matches


def continuation_error(number: int, reason: str) -> UsageError:
    """Build the refusal to continue a script. ``number`` is the first statement that has not been applied."""
    return refusal_error(
        f"statement {number}",
        f"the change cannot continue from statement {number}, because {reason}",
        f"put the statements from {number} on in a new file, after the SET statements that they need; "
        "to run all statements, add --again",
    )


def resume_session(
    session: Server,
    params: Params,
    applied: Sequence[ScriptStatement],
    remaining: Sequence[ScriptStatement],
    entries: Mapping[str, Mapping[str, Any]],
) -> None:
    """Rebuild a session, or raise UsageError if the remaining statements could then have another result."""
    matches = rebuild_session(session, params, applied, entries)
    if not applied:
        return
    number = max([applied[-1].number, *applied[-1].following]) + 1
    if not matches:
        raise continuation_error(number, "the earlier statements left variables whose values cannot be reproduced")
    statements = [statement for item in remaining for statement in item.statements if not statement.stored_object]
    if any(statement.has_word(_LAST_SEQUENCE_VALUE) for statement in statements):
        raise continuation_error(number, "the last values of its sequences ended with the earlier session")
    # Releases up to 0.4.0 did not record the session.
    is_unrecorded = any(item.statement.changes_rows and "variables" not in entries[item.id] for item in applied)
    if is_unrecorded and any(reads_session(statement) for statement in statements):
        raise continuation_error(number, "an older release did not record LAST_INSERT_ID() and the variables")
