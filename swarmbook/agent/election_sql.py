"""The SQL of the writer election: poll the local server, and update the election row."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from swarmbook.agent.client import Client
from swarmbook.agent.election import OFFERED, ElectionRow, MemberId, Observation
from swarmbook.agent.log import log
from swarmbook.agent.replica import SOURCE_QUERY as _REPLICATION_QUERY
from swarmbook.agent.replica import parse_source_row

_STATUS_VARIABLES = (
    "wsrep_cluster_status",
    "wsrep_cluster_state_uuid",
    "wsrep_local_state_comment",
    "wsrep_ready",
    "wsrep_gcomm_uuid",
    "wsrep_cluster_conf_id",
    "wsrep_evs_state",
    "wsrep_last_committed",
    "Threads_connected",
)
FLUSH_VARIABLE = "innodb_flush_log_at_trx_commit"
#: The value of FLUSH_VARIABLE that flushes the redo log at every commit.
FLUSH_EACH_COMMIT = "1"
#: The value of FLUSH_VARIABLE that flushes the redo log once a second.
FLUSH_EACH_SECOND = "0"
_VARIABLES = ("read_only", "event_scheduler", "max_connections", "wsrep_auto_increment_control", FLUSH_VARIABLE)
_ELECTION_QUERY = "SELECT 'row', term, uuid, name, asked FROM swarmbook.writer WHERE id = 1;"


def desired_flush_setting(state: str, current: str) -> str:
    """Return the correct ``innodb_flush_log_at_trx_commit`` for a ``wsrep_local_state_comment`` and current value.

    A joiner applies thousands of small transactions, and flushing after each would take most of the time. Skipping the
    flushes is safe: the joiner serves no clients, and after a crash it fetches the lost transactions from the others.
    """
    if state.startswith("Joining"):
        return FLUSH_EACH_SECOND
    # A joiner keeps its current value until it has caught up.
    return current if state == "Joined" else FLUSH_EACH_COMMIT


@dataclass(frozen=True)
class Poll(Observation):
    """The result of one poll: the observation that the election needs, and the rest of the server's state."""

    view_id: str = ""  # changes with every view and every restart
    addresses: Mapping[str, str] = field(default_factory=dict)  # each member's address, by member name
    local_state: str = ""
    cluster_status: str = ""
    cluster_uuid: str = ""
    membership_changing: bool = False
    scheduler_on: bool = False
    has_id_offsets: bool = True
    connections_full: bool = False
    position: int = 0  # the last committed seqno

    @property
    def is_writer(self) -> bool:
        """Whether the election row names this member."""
        return self.row is not None and self.row.writer.uuid == self.me.uuid

    @property
    def peers(self) -> list[str]:
        """The addresses of the other members in the view."""
        return [self.addresses.get(member.name, "") for member in self.view if member.uuid != self.me.uuid]


class ElectionClient:
    """Runs the election's statements for the member ``name``. Only the control loop uses it."""

    def __init__(self, server: Client, name: str) -> None:
        self._server = server
        self._name = name
        self._causal_view = ""  # the last view in which the election row was read with wsrep_sync_wait

    def require_causal_read(self) -> None:
        """Treat the election row as outdated until the next causal poll."""
        self._causal_view = ""

    def trust_row(self, poll: Poll) -> None:
        """Treat the election row as current in the view of this poll."""
        self._causal_view = poll.view_id

    def poll(self, *, causal: bool) -> Poll:
        """Read the server's state, and adjust its durability to that state."""
        # A causal read waits until this member has applied everything that the cluster has committed, or times out.
        # With dirty reads, the server ignores wsrep_sync_wait.
        session = "SET SESSION wsrep_sync_wait = {}, wsrep_dirty_reads = {};".format
        row = [session(1, "OFF"), _ELECTION_QUERY, session(0, "ON")] if causal else [_ELECTION_QUERY]
        names = ", ".join(f"'{name}'" for name in _STATUS_VARIABLES)
        rows = self._server.query(
            *row,
            _REPLICATION_QUERY,
            f"SHOW GLOBAL STATUS WHERE Variable_name IN ({names});",
            " UNION ALL ".join(f"SELECT '{name}', @@GLOBAL.{name}" for name in _VARIABLES) + ";",
            "SELECT 'member', node_uuid, node_name, node_incoming_address FROM mysql.wsrep_cluster_members;",
        )
        values = {each[0]: each[1] for each in rows if len(each) == 2}
        status = {name: values.get(name, "") for name in _STATUS_VARIABLES}
        election_rows = [each for each in rows if each[0] == "row"]
        errors = [each[0] for each in rows if each[0].startswith("ERROR")]
        source_rows = [each for each in rows if each[0] == "following"]
        # A missing database (1049) or table (1146) means that election or replication is not set up. After any other
        # error, the election row and the replication source are unknown.
        tables_readable = all(error.startswith(("ERROR 1049", "ERROR 1146")) for error in errors)
        state = status["wsrep_local_state_comment"]
        # A former donor is Joined until it has caught up. So is a joiner, but only the donor has wsrep_ready on.
        donor = state == "Donor/Desynced" or (state == "Joined" and status["wsrep_ready"] == "ON")
        self._update_durability("Donor/Desynced" if donor else state, values.get(FLUSH_VARIABLE, ""))
        view = f"{status['wsrep_gcomm_uuid']} {status['wsrep_cluster_conf_id']}"
        if causal and tables_readable:
            self._causal_view = view
        members = [each for each in rows if each[0] == "member" and len(each) == 4]
        return Poll(
            MemberId(status["wsrep_gcomm_uuid"], self._name),
            primary=tables_readable and status["wsrep_cluster_status"] == "Primary" and status["wsrep_ready"] == "ON",
            synced=state == "Synced",
            donor=donor,
            read_only=values.get("read_only") not in ("0", "OFF"),
            view=tuple(MemberId(each[1], each[2]) for each in members),
            row=ElectionRow(
                int(election_rows[0][1]), MemberId(election_rows[0][2], election_rows[0][3]), election_rows[0][4]
            )
            if election_rows
            else None,
            row_is_current=self._causal_view == view,
            following=parse_source_row(source_rows[0]) if source_rows else None,
            view_id=view,
            addresses={each[2]: each[3].partition(":")[0] for each in members},
            local_state=state,
            cluster_status=status["wsrep_cluster_status"],
            cluster_uuid=status["wsrep_cluster_state_uuid"],
            membership_changing=status["wsrep_evs_state"] != "OPERATIONAL",
            position=int(status["wsrep_last_committed"] or 0),
            has_id_offsets=values.get("wsrep_auto_increment_control") not in ("0", "OFF"),
            scheduler_on=values.get("event_scheduler") == "ON",
            connections_full=int(status["Threads_connected"] or 0) >= int(values.get("max_connections", 1)),
        )

    def _update_durability(self, state: str, current: str) -> None:
        """Set the redo log flush mode, so that commits are durable before the agent reports that the member serves."""
        desired = desired_flush_setting(state, current)
        # SET GLOBAL returns a row only on error. The error is not logged: the next poll retries in 0.1 s, and notebook
        # 08 reports a value that stays wrong.
        if not current or desired == current or self._server.query(f"SET GLOBAL {FLUSH_VARIABLE} = {desired};"):
            return
        if desired == FLUSH_EACH_COMMIT:
            self._server.query("FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS;")
        log(f"set {FLUSH_VARIABLE} to {desired}")

    def claim(self, row: ElectionRow, me: MemberId, why: str) -> None:
        """Make this member the writer, unless the row's writer is in the cluster and has accepted the role."""
        # A subquery in the update would lock the members' table. If the old writer then rejoined, Galera could not store
        # the new view, and the update would wait for that view until the lock wait timed out.
        members = self._server.query("SELECT node_uuid FROM mysql.wsrep_cluster_members;")
        gone = [me.uuid] in members and [row.writer.uuid] not in members
        self.set_writer(row, me, why, "" if gone else f" AND asked = '{OFFERED}'")

    def set_writer(self, row: ElectionRow, to: MemberId, why: str, condition: str = "", *, offer: bool = False) -> None:
        """Start the next term with the writer ``to``, unless the term has changed since ``row`` was read."""
        text = why.replace("\\", "").replace("'", "")[:120]
        asked = OFFERED if offer else ""
        rows = self._server.query(
            # Member names and UUIDs cannot contain quotes, so they need no escaping.
            f"UPDATE swarmbook.writer SET term = term + 1, uuid = '{to.uuid}', name = '{to.name}', asked = '{asked}', why = '{text}', "  # noqa: S608
            f"since = UTC_TIMESTAMP(3) WHERE id = 1 AND term = {row.term}{condition};"
        )
        for each in rows:
            if each[0].startswith("ERROR"):
                log(f"cannot change the writer to {to.name or 'none'}: {each[0]}")

    def clear_request(self, row: ElectionRow) -> None:
        """Cancel a switchover or accept an offer, unless the term has changed since ``row`` was read."""
        self._server.query(f"UPDATE swarmbook.writer SET asked = '' WHERE id = 1 AND term = {row.term};")  # noqa: S608 - a number
