"""Runs the scheduled events on the writer.

Galera stores an event's status only on the member that received the statement. The others store SLAVESIDE_DISABLED, for
an enabled and for a disabled event alike. The writer therefore records each status in a replicated table, and the next
writer restores it from there.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from swarmbook.agent.client import Client, ServerError

#: The table of recorded statuses. It is in the schema `mysql`, because the schema `swarmbook` is not replicated to a
#: standby.
_TABLE = "mysql.swarmbook_events"
_CREATE_TABLE = (
    f"CREATE TABLE IF NOT EXISTS {_TABLE} (db VARBINARY(192), name VARBINARY(192), modified BIGINT NOT NULL, "
    "status VARCHAR(8) NOT NULL, PRIMARY KEY (db, name)) ENGINE=InnoDB CHARACTER SET ascii;"
)
_LOCAL_QUERY = "SELECT HEX(db), HEX(name), UNIX_TIMESTAMP(modified), status FROM mysql.event;"
_RECORDED_QUERY = f"SELECT HEX(db), HEX(name), modified, status FROM {_TABLE};"  # noqa: S608 - a constant
_UNKNOWN_STATUS = "SLAVESIDE_DISABLED"
_quote_identifier = "CONCAT('`', REPLACE({}, '`', '``'), '`')".format
_DEFINER_HOST = "SUBSTRING_INDEX(definer, '@', -1)"
_DEFINER_USER = f"LEFT(definer, CHAR_LENGTH(definer) - CHAR_LENGTH({_DEFINER_HOST}) - 1)"
#: ALTER EVENT overwrites the definer, the modification time and the character set with those of the session, and the
#: event's database collation with the database's current one.
_RESTORE_SQL = (
    "SELECT CONCAT('ALTER DEFINER = ', {user}, IF({host} = '', '', CONCAT('@', {quoted_host})), ' EVENT ', {db}, '.', {name}, ' {verb}'), "
    "character_set_client, collation_connection, db_collation INTO @statement, @charset, @collation, @db_collation "
    "FROM mysql.event WHERE {where}; "
    "SET timestamp = {modified}, character_set_client = @charset, collation_connection = @collation; "
    "EXECUTE IMMEDIATE @statement; UPDATE mysql.event SET db_collation = @db_collation WHERE {where}; "
    "SET timestamp = DEFAULT, @statement = 'DO 0', NAMES utf8mb4;"
)


@dataclass(frozen=True)
class Event:
    """One version of an event.

    Args:
        db: Its schema, in hexadecimal.
        name: Its name, in hexadecimal.
        modified: The time of its last CREATE or ALTER statement, which is the same on all members.
    """

    db: str
    name: str
    modified: int


#: ENABLED, DISABLED or SLAVESIDE_DISABLED, by event.
Statuses = dict[Event, str]


def statuses_to_restore(local: Statuses, recorded: Statuses) -> Statuses:
    """Return the statuses that a new writer must set, skipping events that changed after they were recorded."""
    return {event: status for event, status in recorded.items() if local.get(event, status) != status}


def record_statements(local: Statuses, recorded: Statuses) -> list[str]:
    """Return the SQL statements that update the table of recorded statuses to match the writer's statuses."""
    stale = [f"DELETE FROM {_TABLE} WHERE {_key(event)};" for event in recorded if event not in local]  # noqa: S608 - hexadecimal
    return stale + [
        f"REPLACE INTO {_TABLE} VALUES (x'{event.db}', x'{event.name}', {event.modified}, '{status}');"  # noqa: S608
        for event, status in local.items()
        if status not in (_UNKNOWN_STATUS, recorded.get(event))
    ]


def _key(event: Event) -> str:
    return f"HEX(db) = '{event.db}' AND HEX(name) = '{event.name}'"


def _restore_statement(event: Event, status: str) -> str:
    return _RESTORE_SQL.format(
        user=_quote_identifier(_DEFINER_USER),
        host=_DEFINER_HOST,
        quoted_host=_quote_identifier(_DEFINER_HOST),
        db=_quote_identifier("db"),
        name=_quote_identifier("name"),
        verb=status.removesuffix("D"),
        where=f"{_key(event)} AND UNIX_TIMESTAMP(modified) = {event.modified}",
        modified=event.modified,
    )


def _parse_statuses(rows: Iterable[list[str]]) -> Statuses:
    return {Event(db, name, int(modified)): status for db, name, modified, status in rows}


class Events:
    """Manages scheduled events on the writer, over a separate connection."""

    def __init__(self, log: Callable[[str], None]) -> None:
        self._server = Client()
        self._log = log
        self._restored = False

    def _query(self, *statements: str) -> list[list[str]]:
        rows = self._server.query(*statements)
        if errors := [row[0] for row in rows if row[0].startswith("ERROR")]:
            raise ServerError(errors[0])
        return rows

    def _recorded(self) -> Statuses:
        try:
            return _parse_statuses(self._query(_RECORDED_QUERY))
        except ServerError as error:
            if not str(error).startswith("ERROR 1146"):
                raise
        self._query(_CREATE_TABLE)
        return {}

    def sync_statuses(self) -> None:
        """Restore the statuses on the first call in a term, and record any changes on later calls.

        Raises:
            ServerError: The server is unresponsive, or a statement failed.
        """
        if local := _parse_statuses(self._query(_LOCAL_QUERY)):
            recorded = self._recorded()
            if self._restored:
                if statements := record_statements(local, recorded):
                    self._query("BEGIN;", *statements, "COMMIT;")
            else:
                self._restore(statuses_to_restore(local, recorded))
        self._restored = True

    def _restore(self, statuses: Statuses) -> None:
        for event, status in statuses.items():
            # An unresponsive server raises ServerError, so the next call retries. A failed statement is only logged.
            for row in self._server.query(
                "SET NAMES utf8mb4, wsrep_on = OFF, sql_log_bin = OFF;", _restore_statement(event, status)
            ):
                if row[0].startswith("ERROR"):
                    self._log(f"the event {bytes.fromhex(event.name).decode()!r} was not restored: {row[0]}")
        self._server.disconnect()

    def start_scheduler(self) -> None:
        """Start the event scheduler."""
        self._query("SET GLOBAL event_scheduler = ON;")

    def resign(self) -> None:
        """Disconnect when this member loses the writer role. The statuses are restored again in its next term."""
        self._server.close()
        self._restored = False
