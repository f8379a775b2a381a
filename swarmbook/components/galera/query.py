"""Run a user's SQL statement on members, as root through the server's Unix socket."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

import pandas
import pymysql

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.external_errors import translate_errors
from swarmbook.base.secrets import Secret, mask
from swarmbook.book.book import Book
from swarmbook.components.galera.agents import find_writer
from swarmbook.components.galera.members import member_name, running_containers_probe, service_name
from swarmbook.components.galera.root_session import root_cursor
from swarmbook.net.sql import Content, Recording
from swarmbook.ssh.hosts import ChangeRefused, Host

_READ_ONLY_TRANSACTION = 1792


def query(
    book: Book,
    statement: str,
    args: Sequence[Any] | Mapping[str, Any] | None,
    member: str,
    *,
    read_only: bool,
    unknown_effect: bool = False,
) -> pandas.DataFrame:
    """Run a statement; see :meth:`swarmbook.book.book.Book.sql`."""
    run = partial(_query_member, book, statement=statement, args=args, unknown_effect=unknown_effect)
    nodes = {member_name(book.params, node): node for node in book.params.members()}
    if member == "all":
        frames = book.fleet.each(lambda host: run(host, read_only=True), nodes.values())
        for name, node in nodes.items():
            frames[node].insert(0, "member", name, allow_duplicates=True)
        return pandas.concat(frames.values(), ignore_index=True)
    node = find_writer(book, skip_unreachable=True)[0] if member == "writer" else nodes.get(member, member)
    if node not in nodes.values():
        raise UsageError(
            f"there is no member {member}",
            wanted=f"writer, all, or one of {', '.join(nodes.values())}",
            next="swarmbook status PARAMS",
            code=Code.NODE_UNKNOWN,
        )
    return run(book.fleet[node], read_only=read_only)


def _query_member(
    book: Book, host: Host, statement: str, args: Any, *, read_only: bool, unknown_effect: bool = False
) -> pandas.DataFrame:
    service = service_name(book.params, host.name)
    containers = host.ask(running_containers_probe(service), quiet=True)
    if not containers:
        raise WorldError(
            f"the member on {host.name} is not running",
            where=host.name,
            next="swarmbook status PARAMS",
            code=Code.MEMBER_DOWN,
        )
    timeout_s = book.params.wait_timeout
    with (
        translate_errors(
            f"the statement failed on {service}",
            where=host.name,
            next="correct the statement, or: swarmbook status PARAMS",
        ),
        root_cursor(host, containers[0], timeout_s, Content.USER_DATA) as cursor,
    ):
        cursor.execute("SHOW STATUS LIKE 'wsrep_ready'")
        cursor.execute("SET SESSION wsrep_sync_wait = %s", (int(cursor.fetchall()[0][1] == "ON"),))
        # Root ignores read_only, so make the session itself read-only on a member that must not accept writes.
        cursor.execute("SELECT @@read_only NOT IN ('0', 'OFF')")
        if cursor.fetchall()[0][0] or read_only:
            cursor.execute("SET SESSION TRANSACTION READ ONLY")
        try:
            text = cursor.mogrify(statement, _plain_arguments(args))
        except (TypeError, ValueError, LookupError, pymysql.ProgrammingError) as error:
            raise UsageError(
                "the arguments do not match the statement's placeholders",
                seen=mask(str(error)),
                next="write %s or %(name)s for each argument, and %% for a percent sign",
            ) from None
        template = "" if args is None else statement
        cursor.connection.recording = Recording(
            book.transcript, host.name, Content.WRITTEN, template=template, unknown_effect=unknown_effect
        )
        try:
            cursor.execute(text)
            result = _read_result(cursor)
            while cursor.nextset():  # a procedure can fail after its first result
                pass
        except pymysql.Error as error:
            if error.args[0] == _READ_ONLY_TRANSACTION:
                raise ChangeRefused(
                    f"{service} is read-only here. "
                    "A statement can write only on the writer, and not while planning, verifying or observing."
                ) from None
            raise
        return result


def _read_result(cursor: Any) -> pandas.DataFrame:
    if cursor.description is None:
        return pandas.DataFrame({"rows_affected": [cursor.rowcount]})
    rows = list(cursor.fetchall())
    frame = pandas.DataFrame(rows, columns=[column[0] for column in cursor.description])
    for position, values in enumerate(zip(*rows)):
        # pandas stores integers beside a NULL as floats, which changes their text and rounds large ones.
        if None in values and any(isinstance(value, int) for value in values):
            frame.isetitem(position, pandas.Series(values, dtype=object).to_numpy())
    return frame


def _plain_arguments(args: Any) -> Any:
    """Convert arguments to Python's own types. The driver would send a value of any other type as its text."""
    if isinstance(args, Mapping):
        return {name: _plain_arguments(value) for name, value in args.items()}
    if isinstance(args, (list, tuple, set, frozenset)) or getattr(args, "ndim", 0) > 0:
        return [_plain_arguments(value) for value in args]
    return _plain_value(args)


def _plain_value(value: Any) -> Any:
    if isinstance(value, Secret):
        return value.reveal()
    if pandas.api.types.is_scalar(value) and pandas.isna(value):
        return None
    numpy_kind = value.dtype.kind if hasattr(value, "dtype") else ""
    if numpy_kind == "M" or isinstance(value, pandas.Timestamp):
        return pandas.Timestamp(value).to_pydatetime()
    if numpy_kind == "m" or isinstance(value, pandas.Timedelta):
        return pandas.Timedelta(value).to_pytimedelta()
    return value.item() if numpy_kind else value
