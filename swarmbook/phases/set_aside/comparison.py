"""Show what a set-aside directory holds that the cluster lacks."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, UsageError, WorldError
from swarmbook.base.text import format_count
from swarmbook.book.book import Book
from swarmbook.book.lease import lock_nodes
from swarmbook.book.step import look
from swarmbook.components.galera.agents import AgentStatus, ask_agents
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.digest_sql import SESSION_SETTINGS
from swarmbook.components.galera.root_session import socket_command
from swarmbook.components.images.delivery import member_image_on
from swarmbook.components.sql.server import Server, connect_through_pipe
from swarmbook.model.checks import Check, CheckTable
from swarmbook.phases.set_aside.copy import remove_copy_command, require_room, server_on_copy, table_files_probe
from swarmbook.phases.set_aside.definitions import DEFINITIONS_FILE, compare_definitions
from swarmbook.phases.set_aside.files import create_folder
from swarmbook.phases.set_aside.listing import Directory, Listing, note, read_listing
from swarmbook.phases.set_aside.logs import Logs, log_files_probe
from swarmbook.phases.set_aside.rows import CLUSTER_ROWS_FILE, DIRECTORY_ROWS_FILE, RowFindings, compare_rows
from swarmbook.phases.set_aside.transactions import LACKING_FILE, UNCONFIRMED_FILE, Verdict, compare_transactions
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import line

_MAX_LISTED = 10
_OUT_OF_SCOPE = (
    "not compared: accounts, grants, the options and values of sequences, and the history of system-versioned tables"
)


def _format_list(items: Sequence[str]) -> str:
    more = [f"and {len(items) - _MAX_LISTED} more"] if len(items) > _MAX_LISTED else []
    return ", ".join([*map(line, items[:_MAX_LISTED]), *more])


def _failure(node: str, name: str, expected: str, actual: str) -> Check:
    return Check(node, name, wanted=expected, seen=actual, ok=False, code=Code.SET_ASIDE_NOT_COMPARED)


def _require_directory(node: str, name: str, listing: Listing) -> Directory:
    directory = listing.find(name)
    if directory is None:
        raise UsageError(
            f"{node} has no directory {name}",
            wanted=", ".join(other.name for other in listing.directories) or "a directory that the command lists",
            next="swarmbook set-aside PARAMS",
        )
    if directory.is_partly_deleted:
        raise UsageError(
            f"{name} is partly deleted, and cannot be compared",
            where=node,
            next=f"swarmbook set-aside PARAMS --delete {node}/{name}",
        )
    return directory


def synced_members(book: Book) -> Mapping[str, AgentStatus]:
    """Return the agents of the Synced members by node, with the writer last."""
    agents: Mapping[str, AgentStatus] = {}
    with contextlib.suppress(OutOfOrder):
        agents = ask_agents(book, require_all=False, skip_unreachable=True)
    synced = [node for node, agent in agents.items() if agent.reader]
    if not synced:
        raise WorldError(
            "no member is Synced, so there is nothing to compare the directory with",
            next="swarmbook status PARAMS",
            code=Code.MEMBER_DOWN,
        )
    return {node: agents[node] for node in sorted(synced, key=lambda node: agents[node].writer)}


@contextlib.contextmanager
def _reading(server: Server) -> Iterator[None]:
    """Prepare a session for the comparison, and record its statements as one entry."""
    with server.connection.in_bulk(f"read the definitions and rows of {server.name}"):
        server.rows(SESSION_SETTINGS)
        server.rows("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        # One server waits to send its rows while the other server sorts.
        server.rows("SET NAMES utf8mb4, net_write_timeout = 31536000")
        yield


@dataclass(frozen=True)
class _Comparison:
    """One comparison of a directory on ``host``, which writes its files to ``folder``."""

    book: Book
    host: Host
    path: str
    members: Mapping[str, AgentStatus]
    image: str
    folder: Path

    def _note(self, name: str, amount: str, file: str) -> Check:
        return note(self.host.name, name, f"{amount}; see {file}" if amount else "none")

    def _logs(self, host: Host, datadir: str) -> Logs:
        return Logs(host, datadir, host.ask(log_files_probe(datadir)), self.image, self.book.params.verify_timeout)

    def check_transactions(self) -> list[Check]:
        node = self.host.name
        own = self._logs(self.host, self.path)
        if not own.files.sizes:
            return [note(node, "transactions that the cluster lacks", "not compared: the directory has no binary logs")]
        datadir = f"{data_folder(self.book.params)}/data"
        candidates = self.book.fleet.each(lambda host: self._logs(host, datadir), self.members).values()
        # A state transfer removes a member's earlier logs, so choose the logs that reach back furthest.
        longest = min(
            (logs for logs in candidates if logs.files.sizes), key=lambda logs: logs.files.created, default=None
        )
        with doing(node, "comparing the binary logs"):
            findings = compare_transactions(own, longest, self.folder)
        counts = {verdict: str(findings.counts[verdict] or "") for verdict in Verdict}
        checks = [
            note(node, "transactions in the directory's logs", str(findings.counts.total())),
            self._note("transactions that the cluster lacks", counts[Verdict.LACKING], LACKING_FILE),
            self._note("transactions before the cluster's logs", counts[Verdict.UNCONFIRMED], UNCONFIRMED_FILE),
        ]
        if findings.incomplete_logs:
            checks.append(_failure(node, "unreadable binary logs", "none", _format_list(findings.incomplete_logs)))
        return checks

    def check_tables(self, listing: Listing, directory: Directory) -> list[Check]:
        try:
            require_room(self.host.name, listing, directory)
            return self._compare_tables()
        except WorldError as error:
            # Return a failed check, so that the findings from the binary logs are still shown.
            if error.code is not Code.SET_ASIDE_NOT_COMPARED:
                raise
            reason = ": ".join(filter(None, [error.what, error.seen]))
            return [_failure(self.host.name, "tables", "all compared", reason)]

    def _compare_tables(self) -> list[Check]:
        member, agent = next(iter(self.members.items()))
        relay = socket_command(agent.container)
        timeout_s = self.book.params.verify_timeout
        with (
            server_on_copy(self.book, self.host, self.path, self.image) as copy,
            connect_through_pipe(
                self.book.fleet[member], relay, f"the member on {member}", timeout_s, is_member=True
            ) as cluster,
            _reading(copy),
            _reading(cluster),
            doing(self.host.name, "comparing the tables"),
        ):
            # A member that lags then waits, and a member that has left the cluster refuses.
            cluster.rows("SET SESSION wsrep_dirty_reads = OFF, wsrep_sync_wait = 1, tx_read_only = ON")
            rows = compare_rows(copy, cluster, self.folder)
            definitions = compare_definitions(copy, cluster, self.folder)
        return [
            *self._row_checks(rows),
            self._note("definitions that differ", _format_list(definitions), DEFINITIONS_FILE),
            note(self.host.name, "other data", _OUT_OF_SCOPE),
        ]

    def _row_checks(self, rows: RowFindings) -> list[Check]:
        node = self.host.name

        def by_table(counts: Mapping[str, int]) -> str:
            return _format_list([f"{count} in {table}" for table, count in counts.items()])

        problems = [f"{table} (error {number})" for table, number in rows.failed.items()]
        # The server omits a table without an error if, for example, lower_case_table_names has changed.
        unlisted = self.host.ask(table_files_probe(self.path)) - rows.objects
        if unlisted > 0:
            problems.insert(0, f"{format_count(unlisted, 'table')} that the server does not list")
        checks = [
            note(node, "tables compared", str(rows.compared)),
            self._note("rows only in the directory", by_table(rows.only_in_directory), DIRECTORY_ROWS_FILE),
            self._note("rows only in the cluster", by_table(rows.only_in_cluster), CLUSTER_ROWS_FILE),
        ]
        if problems:
            checks.append(_failure(node, "tables", "all compared", f"not compared: {_format_list(problems)}"))
        return checks


@look(hosts=1, sentence="The cluster and the set-aside data were not changed.")
def compare(book: Book) -> CheckTable:
    """Compare the directory in ``set_aside_compare`` with the cluster, and write the differences to private files.

    The checks hold only names and counts. A check fails if a part of the directory could not be compared.

    Raises:
        UsageError: There is no such directory.
        WorldError: The directory's node does not respond, or no member is Synced.
    """
    params = book.params
    if not params.set_aside_compare:
        return CheckTable([])
    node, _, name = params.set_aside_compare.partition("/")
    _require_directory(node, name, read_listing(book, node))
    host = book.fleet[node]
    purpose = f"{book.phase}: compare {params.set_aside_compare}"
    with book.cluster.lock(purpose), lock_nodes(book, purpose):
        host.run(remove_copy_command(params), timeout_s=params.verify_timeout)
        members = synced_members(book)
        comparison = _Comparison(
            book=book,
            host=host,
            path=f"{data_folder(params)}/{name}",
            members=members,
            image=member_image_on(book, host.name),
            folder=create_folder(book.cluster),
        )
        checks = comparison.check_transactions()
        listing = read_listing(book, node)
        checks += comparison.check_tables(listing, _require_directory(node, name, listing))
    checks.append(note("here", "folder with the files", str(comparison.folder)))
    return CheckTable(checks, f"fix the cause, then: swarmbook set-aside PARAMS --compare {params.set_aside_compare}")
