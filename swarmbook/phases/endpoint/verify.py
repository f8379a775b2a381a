"""Test the endpoint on every node, as an application connects."""

import contextlib
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from swarmbook.agent.system_databases import VERIFY_SCHEMA
from swarmbook.base.errors import OutOfOrder, WaitTimeout, WorldError
from swarmbook.base.external_errors import is_external
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.galera.agents import AgentStatus, ask_agents, writer_among
from swarmbook.components.galera.members import (
    ROLES,
    endpoint_name,
    endpoint_service,
    find_container,
    member_name,
)
from swarmbook.components.galera.sql import connect
from swarmbook.model.checks import CheckTable, equal, skipped
from swarmbook.params import Params
from swarmbook.phases.endpoint.selection import skip_reason
from swarmbook.ssh.commands import lines, sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, address, line

#: Seconds to retry reading a busy agent's status.
_AGENT_RETRY_S = 10.0
#: Seconds to wait until the endpoint routes to a new writer.
_WRITER_RETRY_S = 30.0


@dataclass(frozen=True)
class _Backend:
    """The member that answered a connection through the endpoint."""

    member: str
    read_only: bool
    tls_version: str


def resolve_names_probe(params: Params) -> Probe[Mapping[str, tuple[str, ...]]]:
    """Build a probe that resolves the endpoint's hostnames inside a container on a node."""
    service = endpoint_service(params, "writer")
    lookups = (
        sh("getent ahostsv4 @{name} | sed @{prefix}", name=endpoint_name(params, role), prefix=f"s/^/{role} /")
        for role in ROLES
    )
    script = sh(
        """@!{container_lookup}
[ -z "$c" ] || docker exec "$c" sh -c @{lookups} | cut -d' ' -f1,2 | sort -u | as names""",
        container_lookup=find_container(service),
        lookups=lines(*lookups),
    )

    def read(facts: Facts) -> Mapping[str, tuple[str, ...]]:
        pairs = [entry.split() for entry in facts.get("names", ()) if entry]
        return {role: tuple(address(text) for name, text in pairs if name == role) for role in ROLES}

    return Probe(script, read)


def _identify_backend(cursor: Any) -> _Backend:
    cursor.execute("SELECT @@wsrep_node_name, @@read_only")
    member, read_only = cursor.fetchone()
    cursor.execute("SHOW SESSION STATUS LIKE 'Ssl_version'")
    return _Backend(line(str(member)), bool(int(read_only)), line(str(cursor.fetchone()[1])))


def _fresh_agent_statuses(book: Book) -> Mapping[str, AgentStatus]:
    """Query the agents, and retry while a Synced member is not reported as a reader.

    On a busy machine, an agent's last check can be over a second old. The agent then stops reporting its member as a
    reader.
    """
    agents: dict[str, AgentStatus] = {}

    def poll() -> tuple[bool, str]:
        agents.update(ask_agents(book))
        stale = [node for node, agent in agents.items() if agent.state == "Synced" and not agent.reader]
        return not stale, ", ".join(stale)

    # Ignore a timeout, because the result table reports any member that is not a reader.
    with contextlib.suppress(WaitTimeout):
        wait_for(
            "the agent of each Synced member reports a current status",
            poll,
            timeout_s=scaled(_AGENT_RETRY_S, book.params.wait_timeout),
        )
    return agents


@look(traces=f"the database {VERIFY_SCHEMA}, which held one test row")
def prove(book: Book) -> CheckTable:
    """Test the writer and reader endpoints from a container on each node.

    Resolves and connects to both names, writes through the writer, and reads through the reader.
    """
    if reason := skip_reason(book):
        return skipped("endpoint", reason)
    params = book.params
    agents = _fresh_agent_statuses(book)
    names = book.fleet.each(lambda host: host.ask(resolve_names_probe(params)), book.ready())
    if follows := next((agent.follows for agent in agents.values() if agent.follows), ""):
        return _standby_checks(book, agents, names, follows)
    writer, agents, results = _round_trip_to_elected_writer(book)
    rows = []
    count = len(names)
    for node, (writer_backend, reader_backend, row) in results.items():
        for role in ROLES:
            resolved = len(names[node][role])
            rows.append(
                equal(
                    node,
                    f"DNS lookup of {endpoint_name(params, role)} in a container",
                    f"{count} addresses",
                    f"{resolved} addresses",
                )
            )
        rows += [
            equal(
                node,
                f"target of {endpoint_name(params, 'writer')}",
                f"{writer}, open",
                _describe_backend(writer_backend),
            ),
            equal(
                node,
                f"target of {endpoint_name(params, 'reader')}",
                "a member that is Synced",
                _describe_reader(reader_backend, params, agents),
            ),
            equal(
                node,
                "test row, read through the reader endpoint",
                "present",
                "present" if row else "missing",
            ),
            equal(
                node,
                "TLS to both endpoints, host names verified",
                "TLSv1.3, TLSv1.3",
                f"{writer_backend.tls_version}, {reader_backend.tls_version}",
            ),
        ]
    for node, agent in agents.items():
        member = member_name(params, node)
        rows.append(
            equal(
                node,
                f"{member} accepts writes",
                "yes" if member == writer else "no",
                "no" if agent.read_only else "yes",
            )
        )
    return CheckTable(rows)


def _round_trip_to_elected_writer(
    book: Book,
) -> tuple[str, Mapping[str, AgentStatus], Mapping[str, tuple[_Backend, _Backend, bool]]]:
    """Return the elected writer, the agents' statuses and the round trip's results. Retry if the writer has changed."""
    attempts: list[tuple[str, Mapping[str, AgentStatus], Mapping[str, tuple[_Backend, _Backend, bool]]]] = []

    def poll() -> tuple[bool, str]:
        results = _round_trip(book)
        agents = _fresh_agent_statuses(book)
        writer = member_name(book.params, node) if (node := writer_among(book.params, agents)) else "none"
        attempts.append((writer, agents, results))
        others = sorted({writer_backend.member for writer_backend, _, _ in results.values()} - {writer})
        return not others, f"the elected writer is {writer}, but the endpoint connects to {', '.join(others)}"

    with contextlib.suppress(WaitTimeout):  # Ignore a timeout, because the result table reports the mismatch.
        wait_for(
            "the endpoint connects to the writer", poll, timeout_s=scaled(_WRITER_RETRY_S, book.params.wait_timeout)
        )
    return attempts[-1]


def _standby_checks(
    book: Book, agents: Mapping[str, AgentStatus], names: Mapping[str, Mapping[str, tuple[str, ...]]], follows: str
) -> CheckTable:
    """Check that a standby serves readers and that no member accepts writes."""
    params = book.params
    count = len(names)
    rows = []

    def read(host: Host) -> _Backend:
        with connect(book, host.name, endpoint="reader") as connection, connection.cursor() as cursor:
            return _identify_backend(cursor)

    for node, reader_backend in book.fleet.each(read, book.ready()).items():
        resolved = len(names[node]["reader"])
        rows += [
            equal(
                node,
                f"DNS lookup of {endpoint_name(params, 'reader')} in a container",
                f"{count} addresses",
                f"{resolved} addresses",
            ),
            equal(
                node,
                f"target of {endpoint_name(params, 'reader')}",
                "a member that is Synced",
                _describe_reader(reader_backend, params, agents),
            ),
            equal(node, "TLS, host name verified", "TLSv1.3", reader_backend.tls_version),
        ]
    for node, agent in agents.items():
        rows.append(
            equal(
                node,
                f"accepts writes while replicating from {follows}",
                "no",
                "no" if agent.read_only else "yes",
            )
        )
    return CheckTable(rows)


def _round_trip(book: Book) -> Mapping[str, tuple[_Backend, _Backend, bool]]:
    """Write a row through the writer endpoint, and read it through the reader endpoint on every node.

    HAProxy closes sessions just after it starts, and when their member loses its role. Like any application, this test
    therefore retries until ``wait_timeout``.
    """

    def attempt() -> tuple[bool, Mapping[str, tuple[_Backend, _Backend, bool]] | str]:
        try:
            return True, _try_round_trip(book, f"{time.time_ns():020d}")
        except OutOfOrder:
            raise
        except WorldError as error:
            return False, error.seen or error.what

    result = wait_for(
        "a transaction passes through the endpoint",
        attempt,
        timeout_s=book.params.wait_timeout,
        where=endpoint_name(book.params, "writer"),
        next="swarmbook status PARAMS; swarmbook logs PARAMS",
        first_s=0.2,
    )
    assert not isinstance(result, str)
    return result


def _try_round_trip(book: Book, run: str) -> Mapping[str, tuple[_Backend, _Backend, bool]]:
    with contextlib.ExitStack() as stack:
        connection = stack.enter_context(connect(book, book.ready()[0], endpoint="writer"))
        cursor = stack.enter_context(connection.cursor())
        cursor.execute(f"CREATE DATABASE IF NOT EXISTS {VERIFY_SCHEMA}")
        cursor.execute(f"CREATE TABLE IF NOT EXISTS {VERIFY_SCHEMA}.through (run CHAR(20) PRIMARY KEY) ENGINE=InnoDB")
        try:
            cursor.execute(f"INSERT INTO {VERIFY_SCHEMA}.through VALUES (%s)", (run,))  # noqa: S608
            connection.commit()
            return book.fleet.each(lambda host: _test_node(book, host, run), book.ready())
        finally:
            try:
                connection.rollback()
                cursor.execute(f"DROP DATABASE IF EXISTS {VERIFY_SCHEMA}")
            except Exception as error:
                # The session was closed, so the schema cannot be dropped now. The next attempt or notebook 08 drops it.
                if not is_external(error):
                    raise


def _test_node(book: Book, host: Host, run: str) -> tuple[_Backend, _Backend, bool]:
    with connect(book, host.name, endpoint="writer") as connection, connection.cursor() as cursor:
        writer_backend = _identify_backend(cursor)
    with connect(book, host.name, endpoint="reader") as connection, connection.cursor() as cursor:
        reader_backend = _identify_backend(cursor)
        cursor.execute("SET SESSION wsrep_sync_wait = 1")  # Make the next read wait for all earlier commits.
        cursor.execute(f"SELECT COUNT(*) FROM {VERIFY_SCHEMA}.through WHERE run = %s", (run,))  # noqa: S608
        return writer_backend, reader_backend, int(cursor.fetchone()[0]) == 1


def _describe_backend(backend: _Backend) -> str:
    return f"{backend.member}, {'fenced' if backend.read_only else 'open'}"


def _describe_reader(backend: _Backend, params: Params, agents: Mapping[str, Any]) -> str:
    synced = {member_name(params, node) for node, agent in agents.items() if agent.reader}
    return "a member that is Synced" if backend.member in synced else backend.member
