"""Lock a source's accounts and disable its events. Unlike read_only, both survive a restart."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.sql.schema import SchemaObject, definition_of
from swarmbook.components.sql.server import Server, SqlFailed
from swarmbook.components.sql.statements import quote
from swarmbook.phases.migrate.source import SESSION, Source, addresses_of, connect

_UNLOCKED_ACCOUNTS = """SELECT CONCAT(User, '@', Host) FROM mysql.global_priv
WHERE IFNULL(JSON_EXTRACT(Priv, '$.is_role'), '') <> 'true' AND IFNULL(JSON_EXTRACT(Priv, '$.account_locked'), '') <> 'true'"""
#: The server's own scripts log in with these accounts, from the server's machine.
_LOCAL_ADMINISTRATORS = ("root@localhost", "mysql@localhost", "debian-sys-maint@localhost")
_CLIENT_SESSIONS = """SELECT ID, USER, HOST, DB FROM information_schema.PROCESSLIST
WHERE ID <> CONNECTION_ID() AND USER NOT IN ('system user', 'event_scheduler') AND COMMAND NOT IN ('Daemon', 'Binlog Dump')"""
_EVENTS = "SELECT EVENT_SCHEMA, EVENT_NAME FROM information_schema.EVENTS WHERE STATUS = %s AND EVENT_SCHEMA IN %s"
_EVENT_DEFINER = "SELECT DEFINER FROM information_schema.EVENTS WHERE EVENT_SCHEMA = %s AND EVENT_NAME = %s"
_UNKNOWN_SESSION = 1094
_UNKNOWN_ACCOUNT = 1141


@dataclass(frozen=True)
class Fence:
    """What a cutover changes on one server of the source, so that it can be restored. The journal stores it.

    Args:
        accounts: The accounts to lock, as ``user@host``.
        events: The database and name of each event to disable.
        scheduler: The earlier value of event_scheduler.
        read_only: The earlier value of read_only.
    """

    accounts: list[str] = field(default_factory=list)
    events: list[list[str]] = field(default_factory=list)
    scheduler: str = "OFF"
    read_only: str = "OFF"

    @property
    def names(self) -> list[str]:
        return [*self.accounts, *(".".join(event) for event in self.events)]


def source_writable_error(where: str, seen: str) -> WorldError:
    """Build the error for a source whose writes cannot be stopped."""
    return WorldError(
        "the source cannot be made read-only; the application still uses it",
        where=where,
        seen=seen,
        next="stop these writes, and give the application an account of its own; then repeat the command",
        code=Code.SOURCE_WRITABLE,
    )


def kept_accounts(server: Server) -> list[str]:
    """List the accounts that stay unlocked: the migration's login, and the local administrators."""
    kept = (server.value("SELECT CURRENT_USER()"), *_LOCAL_ADMINISTRATORS)
    return sorted(account for (account,) in server.rows(_UNLOCKED_ACCOUNTS) if account in kept)


def events_with_status(server: Server, databases: Sequence[str], status: str) -> list[list[str]]:
    """List the database and name of the events that have a status."""
    return sorted(map(list, server.rows(_EVENTS, status, databases)))


def _is_loaded(server: Server, account: str) -> bool:
    """Tell whether the server knows an account. With skip_name_resolve, it ignores those that have a host name."""
    try:
        server.rows(f"SHOW GRANTS FOR {_quote_account(account)}")
    except SqlFailed as error:
        if error.number != _UNKNOWN_ACCOUNT:
            raise
        return False
    return True


def plan_fence(source: Source, earlier: Fence | None = None) -> Fence:
    """List what can still write on a server, and add what an ``earlier``, interrupted cutover has disabled."""
    earlier = earlier or Fence(scheduler=source.variables["event_scheduler"], read_only=source.variables["read_only"])
    unlocked = {account for (account,) in source.server.rows(_UNLOCKED_ACCOUNTS)} - set(kept_accounts(source.server))
    accounts = [account for account in unlocked if _is_loaded(source.server, account)]
    events = events_with_status(source.server, source.databases, "ENABLED")
    return Fence(
        accounts=sorted({*accounts, *earlier.accounts}),
        events=sorted(events + [event for event in earlier.events if event not in events]),
        scheduler=earlier.scheduler,
        read_only=earlier.read_only,
    )


def require_unused_kept_accounts(source: Source) -> None:
    """Refuse a cutover if the application seems to use an account that stays unlocked."""
    for _, user, host, database in source.server.rows(_CLIENT_SESSIONS):
        is_local = host.rpartition(":")[0] in ("", "localhost", "127.0.0.1", "::1")
        is_kept = user == source.address.user or (is_local and f"{user}@localhost" in _LOCAL_ADMINISTRATORS)
        if is_kept and database in source.databases:
            seen = f"{user} has a session in {database} from {host}, and its account would stay unlocked"
            raise source_writable_error(str(source.address), seen)


def _quote_account(account: str) -> str:
    user, _, host = account.rpartition("@")
    return f"{quote(user)}@{quote(host)}" if host else quote(user)


@contextlib.contextmanager
def _unlogged(source: Source) -> Iterator[Server]:
    """Keep statements from reaching the cluster, which has accounts and events of the same names."""
    variables = ["sql_log_bin", "wsrep_on"] if source.is_galera else ["sql_log_bin"]
    for variable in variables:
        source.server.rows(f"SET SESSION {variable} = OFF")
    yield source.server
    for variable in variables:
        source.server.rows(f"SET SESSION {variable} = ON")


def _set_events(server: Server, events: list[list[str]], verb: str) -> None:
    for database, name in events:
        if definer := server.value(_EVENT_DEFINER, database, name):
            event = SchemaObject(database, name, "EVENT")
            # ALTER EVENT stores the session's account and character set.
            server.rows(definition_of(server, event).session)
            server.rows(f"ALTER DEFINER = {_quote_account(definer)} EVENT {event.quoted} {verb}")
            server.rows(f"{SESSION}, NAMES utf8mb4")


def _set_accounts(server: Server, accounts: list[str], verb: str) -> None:
    if accounts:
        server.rows(f"ALTER USER IF EXISTS {', '.join(map(_quote_account, accounts))} ACCOUNT {verb}")


def stop_events(source: Source, fence: Fence) -> None:
    """Stop the event scheduler, and disable the events."""
    if source.variables["event_scheduler"] == "ON":
        source.server.rows("SET GLOBAL event_scheduler = OFF")
    with _unlogged(source) as server:
        _set_events(server, fence.events, "DISABLE")


def events_not_disabled(server: Server, databases: Sequence[str]) -> list[list[str]]:
    """List the events that a cluster may run. Only one member stores an event's status, and the writer can change."""
    enabled = events_with_status(server, databases, "ENABLED")
    return sorted(enabled + events_with_status(server, databases, "SLAVESIDE_DISABLED"))


def disable_events(server: Server, events: list[list[str]]) -> None:
    """Disable events, and keep their definers. This changes the session's SQL mode and time zone."""
    _set_events(server, events, "DISABLE")


def stop_clients(source: Source, fence: Fence, timeout_s: float) -> None:
    """Set read_only, lock the accounts, and end all other sessions. A routine's definer may ignore read_only."""
    with _unlogged(source) as server:
        _set_accounts(server, fence.accounts, "LOCK")
    server.rows("SET GLOBAL read_only = ON")
    sessions = {row[0] for row in server.rows(_CLIENT_SESSIONS)}
    for session in sessions:
        try:
            server.rows("KILL CONNECTION %s", session)
        except SqlFailed as error:
            if error.number != _UNKNOWN_SESSION:
                raise

    def have_ended() -> tuple[bool, str]:
        users = sorted(row[1] for row in server.rows(_CLIENT_SESSIONS) if row[0] in sessions)
        return not users, f"sessions of {', '.join(users)}"

    wait_for(
        "the source's sessions have ended",
        have_ended,
        timeout_s=timeout_s,
        where=str(source.address),
        code=Code.SOURCE_WRITABLE,
    )


def _lift_fence(source: Source, fence: Fence) -> None:
    """Restore a server's accounts, events and settings."""
    source.server.rows("SET GLOBAL read_only = %s", fence.read_only)
    with _unlogged(source) as server:
        _set_accounts(server, fence.accounts, "UNLOCK")
        _set_events(server, fence.events, "ENABLE")
    if fence.scheduler == "ON":
        server.rows("SET GLOBAL event_scheduler = ON")


def lift_fences(book: Book, fences: Mapping[str, Fence]) -> None:
    """Undo a cutover on every server that responds. Raise the last error, if there was any."""
    failure = None
    for address in addresses_of(book):
        if fence := fences.get(str(address)):
            try:
                with connect(book, address) as member:
                    _lift_fence(member, fence)
            except WorldError as error:
                failure = error
    if failure:
        raise failure
