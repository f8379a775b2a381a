"""Build non-unique indexes on one member at a time, while the cluster accepts writes."""

import contextlib
import math
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

from swarmbook.agent.drift import INDEX_BUILD_LOCK
from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.wait import wait_for
from swarmbook.components.galera.agents import ask_agent, find_writer
from swarmbook.components.sql.definitions import plain_indexes
from swarmbook.components.sql.schema import SchemaObject, definition_of, table_type
from swarmbook.components.sql.server import Server, SqlFailed
from swarmbook.components.sql.statements import quote
from swarmbook.components.sql.target import Target

ONLINE_OPTIONS = "ALGORITHM=NOCOPY, LOCK=NONE"
#: The name of a table that does not exist.
_PAUSE_TABLE = "swarmbook.pause_for_index"
#: A lock wait timeout, a deadlock, and an interruption by a replicated transaction.
_TEMPORARY_ERRORS = (1205, 1213, 1317)
#: Seconds between two attempts. An attempt can hold up the table's writes for one second.
_RETRY_PAUSE_S = 3.0


@dataclass(frozen=True)
class IndexBuild:
    """A table, and the definitions of its new indexes by name."""

    table: SchemaObject
    indexes: Mapping[str, str]

    @classmethod
    def from_entry(cls, entry: Mapping[str, Any]) -> IndexBuild:
        return cls(SchemaObject(*entry["table"]), entry["indexes"])

    @property
    def entry(self) -> dict[str, Any]:
        """The fields for the journal."""
        return {"table": [self.table.database, self.table.name], "indexes": self.indexes}

    @property
    def statement(self) -> str:
        clauses = [f"ADD KEY IF NOT EXISTS {quote(name)} {definition}" for name, definition in self.indexes.items()]
        return f"ALTER TABLE {self.table.quoted} {', '.join(clauses)}"

    def is_built(self, member: Server) -> bool:
        member.reset_session()
        if not table_type(member, self.table):
            return False
        return self.indexes.items() <= plain_indexes(definition_of(member, self.table).sql).items()

    def has_started(self, target: Target) -> bool:
        """Tell whether any member has the indexes, or is still building them."""
        target.require_capacity(0)
        for node in target.agents:
            with target.connect(node) as member:
                if member.value("SELECT IS_USED_LOCK(%s)", INDEX_BUILD_LOCK) or self.is_built(member):
                    return True
        return False


def _status(member: Server, name: str) -> str:
    return str(member.rows("SHOW GLOBAL STATUS LIKE %s", name)[0][1])


def _wait_until_synced(target: Target, node: str, member: Server) -> None:
    shortest_queue = math.inf

    def progress() -> str:
        nonlocal shortest_queue
        queue = int(_status(member, "wsrep_local_recv_queue"))
        if queue >= shortest_queue:
            return ""
        shortest_queue = queue
        return f"{queue} transactions to apply"

    def is_synced() -> tuple[bool, str]:
        state = _status(member, "wsrep_local_state_comment")
        if state != "Synced":
            return False, state
        # Galera also reports Synced for a reader that has suspended its flow control.
        agent = ask_agent(target.book.params, target.book.fleet[node])
        problem = agent.impairment if agent else "its agent does not respond"
        return not problem, problem

    wait_for(
        f"{node} has caught up",
        is_synced,
        timeout_s=target.book.params.wait_timeout,
        where=node,
        code=Code.MEMBERS_NOT_SYNCED,
        progress=progress,
    )


@contextlib.contextmanager
def _replication_paused(target: Target, node: str) -> Iterator[None]:
    """Desync a reader, and stop it from applying transactions. Each of them could abort the build.

    Galera does both for the duration of a statement with wsrep_OSU_method=RSU. The build itself cannot be that
    statement, because only this member would log it. Instead, a statement waits for a lock, and then fails.
    If the run is killed, the lock is released and the member resumes.
    """
    with ThreadPoolExecutor(1) as pool, target.connect(node) as pauser, target.connect(node) as holder:
        holder.rows("SET wsrep_on = OFF")
        holder.rows(f"BACKUP LOCK {_PAUSE_TABLE}")
        # With DISALLOW_LOCAL_GTID, the stock server allows RSU only in a session that is not logged.
        pauser.rows("SET sql_log_bin = OFF")
        pauser.rows("SET wsrep_OSU_method = RSU, lock_wait_timeout = %s", target.book.params.backup_timeout)
        session = pauser.value("SELECT CONNECTION_ID()")
        statement = pool.submit(pauser.rows, f"RENAME TABLE {_PAUSE_TABLE} TO {_PAUSE_TABLE}_2")

        def is_paused() -> tuple[bool, str]:
            if statement.done():
                statement.result()
            state = holder.value("SELECT STATE FROM information_schema.PROCESSLIST WHERE ID = %s", session)
            return state == "Waiting for table metadata lock", state

        try:
            wait_for(f"{node} has paused", is_paused, timeout_s=target.book.params.wait_timeout, where=node)
            yield
        finally:
            holder.rows("BACKUP UNLOCK")
        statement.exception()


def _build_locally(target: Target, node: str, member: Server, build: IndexBuild) -> None:
    def attempt() -> tuple[bool, str]:
        try:
            member.rows(f"{build.statement}, {ONLINE_OPTIONS}")
        except SqlFailed as error:
            if error.number not in _TEMPORARY_ERRORS:
                raise
            time.sleep(_RETRY_PAUSE_S)
            return False, f"a transaction is using {build.table}: {error.seen}"
        return True, ""

    with doing(node, f"indexing {build.table}"):
        wait_for(f"the index of {build.table} is built", attempt, timeout_s=target.book.params.wait_timeout, where=node)


def _require_every_member(members: Mapping[str, Server]) -> None:
    """Refuse if the member of a skipped node is still running, because its own index build would stop all writes."""
    size = max(int(_status(member, "wsrep_cluster_size")) for member in members.values())
    if size > len(members):
        raise WorldError(
            "an index cannot be built online, because a node that was skipped still has a running member",
            wanted=f"a connection to each of the cluster's {size} members",
            seen=f"only {', '.join(members)}",
            next="repair that node's SSH server, or switch the node off; then repeat the command",
            code=Code.HOST_UNREACHABLE,
        )


def build_indexes(target: Target, build: IndexBuild) -> None:
    """Build the indexes on the members that lack them. Then log the statement, for standbys and restores."""
    with contextlib.ExitStack() as stack:
        members = {node: stack.enter_context(target.connect(node)) for node in target.agents}
        _require_every_member(members)
        for node, member in members.items():
            # The first query waits for earlier statements, which may have created the table.
            member.rows("SELECT 1 FROM swarmbook.journal LIMIT 1")
            member.rows("DO GET_LOCK(%s, %s)", INDEX_BUILD_LOCK, target.book.params.backup_timeout)
            if build.is_built(member):
                continue
            member.rows("SET wsrep_on = OFF, sql_log_bin = OFF, lock_wait_timeout = 1")
            # Pause a reader only while all other members are Synced, so that one of them can take over.
            for other in members:
                _wait_until_synced(target, other, members[other])
            writer, agents = find_writer(target.book)
            is_reader = node != writer and agents[writer].term
            with _replication_paused(target, node) if is_reader else contextlib.nullcontext():
                _build_locally(target, node, member, build)
            _wait_until_synced(target, node, member)
        # A member without the indexes would build them for the replicated statement, and stop all writes meanwhile.
        if lacking := [node for node, member in members.items() if not build.is_built(member)]:
            raise WorldError(
                "an index is missing",
                where=", ".join(lacking),
                seen=f"{build.table} lacks the expected index on {', '.join(lacking)}",
                next="repeat the command",
                code=Code.MEMBERS_DIFFER,
            )
    target.server.reset_session()
    target.server.rows(build.statement)
