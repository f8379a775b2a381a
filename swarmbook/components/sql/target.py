"""The cluster as the target of a migration or a schema change: its writer, its free space and its journal."""

import contextlib
import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WaitTimeout, WorldError
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.agents import AgentStatus, ask_agents, find_writer
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.root_session import socket_command
from swarmbook.components.sql.server import Server, connect_through_pipe
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, number

#: Seconds to wait for a member that is not Synced. A busy member may only have been late with its status.
_SYNCED_TIMEOUT_S = 20.0
_JOURNAL = """CREATE TABLE swarmbook.journal (id VARCHAR(80) CHARACTER SET ascii PRIMARY KEY, entry JSON NOT NULL,
  changed TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP) ENGINE=InnoDB"""
_JOURNAL_EXISTS_QUERY = (
    "SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'swarmbook' AND TABLE_NAME = 'journal'"
)
_DATABASE_OWNERS_QUERY = """SELECT User FROM mysql.db WHERE Host = '%%' AND %s LIKE Db
  AND 'N' NOT IN (Select_priv, Insert_priv, Trigger_priv, Execute_priv) ORDER BY User"""


@dataclass(frozen=True)
class Target:
    """A root session on the writer, the writer's node, and the status of all members."""

    book: Book
    node: str
    agents: Mapping[str, AgentStatus]
    server: Server
    lower_case_names: bool = False

    @property
    def agent(self) -> AgentStatus:
        return self.agents[self.node]

    def journal(self) -> dict[str, Any]:
        """Return the progress of all imports, migrations and schema changes, by ID.

        The journal is stored in the database, so a restore also restores the journal.
        """
        rows = (
            self.server.rows("SELECT id, entry FROM swarmbook.journal")
            if self.server.value(_JOURNAL_EXISTS_QUERY)
            else []
        )
        return {id: json.loads(entry) for id, entry in rows}

    def write_journal_entry(self, id: str, **entry: object) -> None:
        """Replace an entry of the journal."""
        if not self.server.value(_JOURNAL_EXISTS_QUERY):
            self.server.rows("CREATE DATABASE IF NOT EXISTS swarmbook")
            self.server.rows(_JOURNAL)
        self.server.rows("REPLACE INTO swarmbook.journal (id, entry) VALUES (%s, %s)", id, json.dumps(entry))

    def delete_journal_entry(self, id: str) -> None:
        """Delete an entry that :meth:`journal` has returned."""
        self.server.rows("DELETE FROM swarmbook.journal WHERE id = %s", id)

    def connect(self, node: str, timeout_s: float = 0) -> contextlib.AbstractContextManager[Server]:
        """Open another root session on a member."""
        return _connect(self.book, node, self.agents[node], timeout_s or self.book.params.backup_timeout)

    def stored_name(self, name: str) -> str:
        """Return the name under which the server stores a database or a table."""
        return name.lower() if self.lower_case_names else name

    def definer(self, database: str, old: str = "") -> str:
        """Choose a definer among the database's owners. Prefer the old definer's name, then the application's user."""
        owners = [str(user) for (user,) in self.server.rows(_DATABASE_OWNERS_QUERY, database)]
        for user in (old, self.book.params.mariadb_user, *owners):
            if user in owners:
                return user
        raise UsageError(
            f"no account can own the views, triggers, routines and events of {database}; nothing was changed",
            where="mariadb_grants",
            next=f"add {database} to mariadb_databases and 'ALL ON {database} TO USER' to mariadb_grants; "
            "then: swarmbook run PARAMS --only 07",
            code=Code.MIGRATION_REFUSED,
        )

    def require_writable(self) -> None:
        """Refuse to change a cluster that replicates from another server."""
        if self.agent.follows:
            raise UsageError(
                f"the cluster is read-only, because it replicates from {self.agent.follows}; nothing was changed",
                where=self.node,
                next="make the change on the source, or finish the migration or takeover first",
                code=Code.NO_WRITER,
            )

    def _unsynced_nodes(self) -> list[str]:
        params = self.book.params
        late = {node for node, agent in self.agents.items() if not agent.reader}

        def caught_up() -> tuple[bool, str]:
            for node, agent in ask_agents(self.book, require_all=False).items():
                if agent.reader and node in late and agent.container == self.agents[node].container:
                    late.remove(node)
            return not late, ", ".join(sorted(late))

        if late:
            with contextlib.suppress(WaitTimeout):
                wait_for("all members are Synced", caught_up, timeout_s=scaled(_SYNCED_TIMEOUT_S, params.wait_timeout))
        return [node for node in params.members() if node in late or node not in self.agents]

    def require_capacity(self, size: int) -> None:
        """Require that all members are Synced, and have room for ``size`` bytes of tables and their binary logs."""
        params = self.book.params
        if absent := self._unsynced_nodes():
            raise WorldError(
                "a member is not Synced; nothing was changed",
                where=", ".join(absent),
                next="swarmbook status PARAMS",
                code=Code.MEMBERS_NOT_SYNCED,
            )
        probe = _free_space_probe(data_folder(params))
        free = self.book.fleet.each(lambda host: host.ask(probe, quiet=True), params.members())
        required = required_space(size, params.mariadb_binlog_days)
        if short := [node for node in free if free[node] < required]:
            raise WorldError(
                "there is not enough disk space; nothing was changed",
                where=", ".join(short),
                wanted=f"{required / 1e6:,.0f} MB free on each member",
                seen="; ".join(f"{node}: {free[node] / 1e6:,.0f} MB" for node in short),
                next=f"free some space, or enlarge the disk: swarmbook ssh {short[0]} df -h",
                code=Code.NO_ROOM_FOR_TABLES,
            )


def _free_space_probe(folder: str) -> Probe[int]:
    script = sh("df --output=avail -B1 @{folder} | tail -n 1 | as free", folder=folder)
    return Probe(script, lambda facts: number("".join(facts["free"]).strip()))


def required_space(size: int, binlog_days: int) -> int:
    """Estimate the bytes that a member needs for new tables of this size, with a margin."""
    return int(size * (2.3 if binlog_days else 1.3)) + (100 << 20)


@contextlib.contextmanager
def _connect(book: Book, node: str, agent: AgentStatus, timeout_s: float) -> Iterator[Server]:
    command = socket_command(agent.container)
    with connect_through_pipe(book.fleet[node], command, f"the member on {node}", timeout_s, is_member=True) as server:
        server.rows("SET SESSION wsrep_sync_wait = 1")
        yield server


@contextlib.contextmanager
def open_target(book: Book) -> Iterator[Target]:
    """Connect to the writer, or to the first Synced member if no writer is elected."""
    node, agents = find_writer(book)
    with _connect(book, node, agents[node], book.params.backup_timeout) as server:
        lower_case_names = bool(server.value("SELECT @@lower_case_table_names"))
        yield Target(book, node, agents, server, lower_case_names=lower_case_names)
