"""Verify every member over SQL with TLS."""

import contextlib
import time
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from swarmbook.agent.system_databases import VERIFY_SCHEMA
from swarmbook.base.codes import NON_BLOCKING_CODES, Code
from swarmbook.base.errors import WaitTimeout, WorldError
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.display import show_picture
from swarmbook.book.step import look
from swarmbook.components.galera.agents import ask_agent
from swarmbook.components.galera.comparison import compare_accounts, compare_contents, compare_schemas
from swarmbook.components.galera.counters import cache_counters
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.diverged import diverged_datadir_checks, diverged_datadirs_probe
from swarmbook.components.galera.lost_names import find_lost_names, lost_name_checks, unchecked_name_checks
from swarmbook.components.galera.members import docker_ps_command, queries_probe, service_name
from swarmbook.components.galera.positions import save_positions
from swarmbook.components.galera.refused_grants import grantor_checks, refused_grantors_probe
from swarmbook.components.galera.refused_objects import (
    check_programs,
    check_time_columns,
    history_checks,
    refused_programs_probe,
    stopped_programs_probe,
    time_columns_probe,
)
from swarmbook.components.galera.replication_source import replication_source_probe
from swarmbook.components.galera.sequences import cached_sequences_probe, check_sequences
from swarmbook.components.galera.sql import address_of, connect
from swarmbook.components.standby.checks import source_checks
from swarmbook.components.standby.probe import REPLACED_PREFIX
from swarmbook.components.standby.replaced_source import find_second_writer
from swarmbook.components.swarm.connectivity import overlay_checks
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.model.corrections import HAS_CORRECTIONS, mode_checks
from swarmbook.model.deployed import MaterialKind, parse_deployed_software
from swarmbook.model.transcript import emphasized, folded
from swarmbook.model.writers import WRITERS_CHECK
from swarmbook.phases.galera.accounts import account_drift_checks
from swarmbook.phases.galera.definers import definer_checks, unsafe_definers_probe
from swarmbook.phases.galera.events import check_events, events_probe
from swarmbook.phases.galera.tables import check_replicated, unsafe_tables_probe
from swarmbook.render.drawing import Card, Part, topology
from swarmbook.ssh.fleet import fan_out
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import line, number

#: The three status variables that the walkthrough shows, plus those that show whether the member is usable.
_STATUS_VARIABLES = (
    "wsrep_local_state_comment",
    "wsrep_cluster_size",
    "wsrep_cluster_state_uuid",
    "wsrep_cluster_status",
    "wsrep_ready",
    "wsrep_connected",
    "wsrep_last_committed",
    "wsrep_provider_version",
)
#: Seconds that an agent may take to make a Synced member writable, even under load.
_WRITABLE_TIMEOUT_S = 30


@dataclass(frozen=True)
class _MemberReport:
    status: dict[str, str]
    tls_version: str
    flush_log_setting: str
    plaintext_login: str
    version: str
    writable: bool
    has_corrections: bool


def _member_count(book: Book) -> int:
    return len(book.params.members())


@look(hosts=_member_count)
def check_members(book: Book) -> CheckTable:
    """Check every member's Galera state and TLS settings, compare the members' schemas and grants, and report account drift.

    With ``verify_deep``, also compare the members' rows, and compare a standby with its source.
    """
    members = book.params.members()
    network = overlay_checks(book, {name: docker_ps_command(service_name(book.params, name)) for name in members})
    # Stop here if the network checks failed. Queries might hang, and their errors would hide the real cause.
    if not all(row.ok for row in network):
        return _table_with_next_commands(network)

    def query_member(host: Host) -> _MemberReport:
        address = address_of(book, host.name)
        with connect(book, host.name, at=address) as connection, connection.cursor() as cursor:
            names = ", ".join(f"'{name}'" for name in (*_STATUS_VARIABLES, "Ssl_version"))
            with emphasized():
                cursor.execute(f"SHOW STATUS WHERE Variable_name IN ({names})")
            status = {str(key): line(str(value)) for key, value in cursor.fetchall()}
            with folded():
                cursor.execute(f"SELECT @@innodb_flush_log_at_trx_commit, VERSION(), @@read_only, {HAS_CORRECTIONS}")
            flush, version, read_only, corrections = (line(str(value)) for value in cursor.fetchone())
        try:
            with connect(book, host.name, tls=False, at=address):
                plaintext = "accepted"
        except WorldError:
            plaintext = "refused"
        return _MemberReport(
            status=status,
            tls_version=status.get("Ssl_version", ""),
            flush_log_setting=flush,
            plaintext_login=plaintext,
            version=version,
            writable=read_only == "0",
            has_corrections=corrections == "1",
        )

    reports = book.fleet.each(query_member, members)
    # Debian's build reports "11.8.6-MariaDB-0+deb13u1 from Debian".
    versions = {name: report.version.partition(" ")[0] for name, report in reports.items()}
    book.transcript.record_materials(
        parse_deployed_software(name, MaterialKind.SERVER, "mariadb", version) for name, version in versions.items()
    )
    uuids = {report.status["wsrep_cluster_state_uuid"] for report in reports.values()}
    rows = []
    for name, report in reports.items():
        status = report.status
        rows += [
            equal(name, "wsrep_local_state_comment", "Synced", status["wsrep_local_state_comment"]),
            equal(name, "wsrep_cluster_size", len(members), status["wsrep_cluster_size"]),
            Check(
                name,
                "wsrep_cluster_state_uuid",
                wanted="the same on all members",
                seen=status["wsrep_cluster_state_uuid"],
                ok=len(uuids) == 1,
            ),
            equal(name, "wsrep_cluster_status", "Primary", status["wsrep_cluster_status"]),
            equal(
                name,
                "wsrep_ready, wsrep_connected",
                "ON, ON",
                f"{status['wsrep_ready']}, {status['wsrep_connected']}",
            ),
            Check(
                name,
                "TLS, certificate verified",
                wanted="TLSv1.2 or newer",
                seen=report.tls_version or "none",
                ok=report.tls_version in ("TLSv1.2", "TLSv1.3"),
            ),
            equal(name, "a login without TLS", "refused", report.plaintext_login),
            equal(name, "innodb_flush_log_at_trx_commit", 1, report.flush_log_setting),
            Check(
                name,
                "versions",
                wanted="-",
                seen=f"{versions[name]}, Galera {_galera_version(status)}",
                ok=True,
            ),
        ]
    if all(row.ok for row in rows):
        save_positions(
            book.cluster, book.params.mariadb_cluster_name, {name: _position(reports[name]) for name in reports}
        )
    rows += mode_checks({name: report.has_corrections for name, report in reports.items()})
    if book.params.verify_deep and all(row.ok for row in rows):
        comparison = source_checks(book, compare_now=True)
        rows += comparison.checks
        # A standby's members can differ from each other too, but only its source tells which rows are right.
        if any(check.code is Code.STANDBY_DIFFERS for check in comparison.failed):
            return comparison.with_checks(rows)
    # Compare only if all members are ready. A member outside the primary component cannot catch up with the others, and
    # has already failed a check.
    if len(members) > 1 and all(report.status["wsrep_ready"] == "ON" for report in reports.values()):
        rows += compare_schemas(book)
        rows += compare_accounts(book)
        if book.params.verify_deep:
            rows += compare_contents(book)
    writers = [name for name, report in reports.items() if report.writable]
    rows += _object_checks(book, members[0], writers=len(writers), has_corrections=reports[members[0]].has_corrections)
    rows += check_events(
        book.fleet.each(lambda host: host.ask(events_probe(service_name(book.params, host.name))), writers)
    )
    if any(report.status["wsrep_ready"] == "ON" for report in reports.values()):
        rows += account_drift_checks(book)
    folder = data_folder(book.params)
    rows += diverged_datadir_checks(
        folder, book.fleet.each(lambda host: host.ask(diverged_datadirs_probe(folder)), members)
    )
    agents = book.fleet.each(lambda host: ask_agent(book.params, host), members)
    responding = {name: agent for name, agent in agents.items() if agent}
    rows += history_checks(name for agent in responding.values() for name in agent.uncompared)
    lost_names, unchecked = find_lost_names(book, responding, book.ready())
    rows += lost_name_checks(book.params, lost_names)
    rows += unchecked_name_checks(unchecked)
    show_picture(
        topology([_member_card(name, report) for name, report in reports.items()], "The members"),
        "the members: the table below",
    )
    return _table_with_next_commands(rows + network)


def _object_checks(book: Book, node: str, *, writers: int, has_corrections: bool) -> list[Check]:
    """Check one member for the objects that are not replicated safely, or whose statements are refused."""
    params = book.params
    service = service_name(params, node)
    tables = unsafe_tables_probe(service)
    sequences = cached_sequences_probe(service)
    time_columns = time_columns_probe(service)
    definers = unsafe_definers_probe(service)
    programs = refused_programs_probe(service, params.mariadb_unreplicated)
    grantors = refused_grantors_probe(service)
    stopped_programs = stopped_programs_probe(service)
    refusals = [programs, stopped_programs, grantors] if has_corrections else []
    answers = book.fleet[node].ask(queries_probe(service, [tables, sequences, time_columns, definers, *refusals]))
    checks = [
        check_replicated(answers.to(tables), params.mariadb_unreplicated, one_writer=writers <= 1),
        check_sequences(answers.to(sequences)),
        check_time_columns(answers.to(time_columns)),
    ]
    if has_corrections:
        checks += [
            check_programs(answers.to(programs), answers.to(stopped_programs)),
            *grantor_checks(answers.to(grantors)),
        ]
    has_read_only_member = writers < min(len(params.members()), 2)
    return checks + definer_checks(answers.to(definers), has_read_only_member=has_read_only_member)


def _table_with_next_commands(rows: list[Check]) -> CheckTable:
    codes = dict.fromkeys(row.code for row in rows if not row.ok and row.code is not Code.CHECK_FAILED)
    commands = [f"swarmbook explain {code}" for code in codes]
    if Code.DIVERGED_DATA in codes:
        commands.append("swarmbook set-aside PARAMS")
    # A run continues after these codes, so they must not hide another failure.
    if any(not row.ok and row.code not in NON_BLOCKING_CODES for row in rows):
        rows = [replace(row, code=Code.CHECK_FAILED) if row.code in NON_BLOCKING_CODES else row for row in rows]
    return CheckTable(rows, next="; then: ".join(commands))


def _galera_version(status: Mapping[str, str]) -> str:
    """Return the Galera version without its revision: ``26.4.22`` for ``26.4.22(r4ca8d5f)``."""
    return status.get("wsrep_provider_version", "unknown").partition("(")[0]


def _position(report: _MemberReport) -> tuple[str, int]:
    return report.status["wsrep_cluster_state_uuid"], number(report.status["wsrep_last_committed"])


def _member_card(name: str, report: _MemberReport) -> Card:
    status = report.status
    values = {
        "state": (status["wsrep_local_state_comment"], "Synced"),
        "component": (status["wsrep_cluster_status"], "Primary"),
        "ready": (status["wsrep_ready"], "ON"),
        "plaintext": (report.plaintext_login, "refused"),
    }
    return Card(
        name,
        (
            *(Part(part, actual, "ok" if actual == expected else "bad") for part, (actual, expected) in values.items()),
            Part("members", status["wsrep_cluster_size"], "ok"),
        ),
    )


def _writable_members(cursors: Mapping[str, Any]) -> list[str]:
    writable = []
    for name, cursor in cursors.items():
        cursor.execute("SELECT @@read_only")
        row = cursor.fetchone()
        writable += [name] if row is not None and int(row[0]) == 0 else []
    return writable


def _wait_for_writable(cursors: Mapping[str, Any], timeout_s: float) -> list[str]:
    """Return the writable members, allowing for the agent's short delay after a member becomes Synced."""

    def poll() -> tuple[bool, list[str]]:
        writable = _writable_members(cursors)
        return len(writable) in (1, len(cursors)), writable

    try:
        return wait_for("all members accept writes, or only the elected writer does", poll, timeout_s=timeout_s)
    except WaitTimeout:
        return poll()[1]


def _standby_checks(cursors: Mapping[str, Any], source: str, timeout_s: float) -> list[Check]:
    """Check replication on a standby cluster.

    All members must be read-only. Once any member has a transaction from the source, all members must have it soon.
    """

    def gtid_positions(expression: str) -> dict[str, dict[str, int]]:
        by_member: dict[str, dict[str, int]] = {}
        for name, cursor in cursors.items():
            cursor.execute(f"SELECT {expression}, @@wsrep_gtid_domain_id")
            gtids, own_domain = (line(str(value)) for value in cursor.fetchone())
            by_member[name] = {}
            for domain, _, count in (gtid.split("-") for gtid in gtids.split(",") if gtid):
                # Skip domains from 100,000 up, which hold the transactions that are local to one member.
                if domain != own_domain and int(domain) < 100_000:
                    by_member[name][domain] = max(by_member[name].get(domain, 0), number(count))
        return by_member

    target: dict[str, int] = {}
    # A replaced source replicates nothing. After a restore, only one member's log has the backup's GTIDs.
    for position in () if source.startswith(REPLACED_PREFIX) else gtid_positions("@@gtid_binlog_pos").values():
        for domain, count in position.items():
            target[domain] = max(target.get(domain, 0), count)

    def poll() -> tuple[bool, list[str]]:
        # Include gtid_slave_pos, because transactions that the replica filters out are in no binary log.
        applied = gtid_positions("CONCAT_WS(',', @@gtid_binlog_pos, @@gtid_slave_pos)")
        names = []
        for name, position in applied.items():
            if any(position.get(domain, 0) < count for domain, count in target.items()):
                names.append(name)
        return not names, names

    try:
        behind = wait_for("all members have applied the source's transactions", poll, timeout_s=timeout_s)
    except WaitTimeout:
        behind = poll()[1]
    writable = _writable_members(cursors)
    expected = ", ".join(f"{domain}: {count}" for domain, count in sorted(target.items())) or "nothing yet"
    return [
        equal(
            "cluster",
            f"writable members while replicating from {source}",
            "none",
            " ".join(writable) or "none",
        ),
        *(
            Check(
                name,
                "the source's transactions, by domain",
                wanted=expected,
                seen=expected if name not in behind else "fewer",
                ok=name not in behind,
            )
            for name in cursors
        ),
    ]


@look(hosts=_member_count, traces=f"the database {VERIFY_SCHEMA}, which held one test row from each writable member")
def check_replication(book: Book) -> CheckTable:
    """Write a test row, read it on all members, and delete it.

    The row is written on the writer if there is one, and otherwise on each member. A standby is checked without a write.
    """
    if second_writer := find_second_writer(book):
        return second_writer.checks()
    members = book.params.members()
    timeout_s = scaled(_WRITABLE_TIMEOUT_S, book.params.wait_timeout)
    with contextlib.ExitStack() as stack:
        # Thread-safe, because each thread only appends to the stack's deque.
        connections = fan_out(lambda name: stack.enter_context(connect(book, name)), {name: name for name in members})
        cursors = {name: stack.enter_context(connection.cursor()) for name, connection in connections.items()}
        if source := book.fleet[members[0]].ask(replication_source_probe(service_name(book.params, members[0]))):
            checks = _standby_checks(cursors, source, timeout_s)
            if not all(check.ok for check in checks):
                return CheckTable(checks)
            comparison = source_checks(book, compare_now=False)
            return comparison.with_checks([*checks, *comparison.checks])
        writable = _wait_for_writable(cursors, timeout_s)
        # All members are writable without an endpoint. With it, only the writer is.
        writable_check = Check(
            "cluster",
            WRITERS_CHECK,
            wanted="all, or only the writer",
            seen=" ".join(writable) or "none",
            ok=len(writable) in (1, len(members)),
        )
        if not writable_check.ok:
            return CheckTable([writable_check])
        first = cursors[writable[0]]
        first.execute(f"CREATE DATABASE IF NOT EXISTS {VERIFY_SCHEMA}")
        first.execute(
            f"CREATE TABLE IF NOT EXISTS {VERIFY_SCHEMA}.canary (run CHAR(20), member VARCHAR(64), PRIMARY KEY (run, member)) ENGINE=InnoDB"
        )
        run = f"{time.time_ns():020d}"
        try:
            for name in writable:
                # Use causal reads, which wait until this member has applied all earlier commits.
                cursors[name].execute("SET SESSION wsrep_sync_wait = 7")
                with emphasized():
                    cursors[name].execute(f"INSERT INTO {VERIFY_SCHEMA}.canary VALUES (%s, %s)", (run, name))  # noqa: S608
                connections[name].commit()
            rows = [writable_check]
            for name, cursor in cursors.items():
                cursor.execute("SET SESSION wsrep_sync_wait = 7")
                cursor.execute(
                    f"SELECT member FROM {VERIFY_SCHEMA}.canary WHERE run = %s ORDER BY member",  # noqa: S608
                    (run,),
                )
                actual = [row[0] for row in cursor.fetchall()]
                rows.append(
                    equal(
                        name,
                        "test rows received from the writable members",
                        " ".join(sorted(writable)),
                        " ".join(actual),
                    )
                )
                connections[name].commit()
                cache_counters(name, service_name(book.params, name), cursor)
            return CheckTable(rows)
        finally:
            first.execute(f"DROP DATABASE IF EXISTS {VERIFY_SCHEMA}")
