"""Restore a backup in an isolated container, replay the archive on it, and read every table."""

import contextlib
import json
import secrets
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial

from swarmbook.agent.system_databases import SYSTEM_DATABASES
from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, SwarmbookError, WorldError
from swarmbook.base.text import format_count
from swarmbook.book.book import Book
from swarmbook.book.lease import lock_nodes
from swarmbook.book.step import look
from swarmbook.components.backup.archiving import archived
from swarmbook.components.backup.fetch import cleanup_command, fetch, require_free_space, require_series
from swarmbook.components.backup.logs import BinlogPosition, Member
from swarmbook.components.backup.metrics import BackupMetric, publish_metric
from swarmbook.components.backup.relay_log import FAILED_PROOFS, ReplayPosition
from swarmbook.components.backup.replay import replay
from swarmbook.components.backup.repository import (
    contents_of,
    describe_snapshot,
    owner_of,
    repository_address,
    repository_of,
)
from swarmbook.components.backup.restic import Contents
from swarmbook.components.backup.sample_digests import Sample, can_replay, sample_member, sample_probe
from swarmbook.components.backup.source import choose_backup_source, first_caught_up
from swarmbook.components.backup.table_checks import TableReport, table_report_probe
from swarmbook.components.backup.temporary_server import LOGIN, start_server
from swarmbook.components.galera.agents import ask_agents, writer_among
from swarmbook.components.galera.data import data_folder
from swarmbook.components.images.delivery import member_image_on
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.pitr import Coverage, Refusal, RestorePlan, coverage_of
from swarmbook.model.snapshots import Snapshot, select_snapshot
from swarmbook.phases.backup.step import backup_taken_by
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, number

_CONTAINER = "swarmbook-trial"
#: The replay's container may still be being removed when this one starts.
_SERVER_CONTAINER = "swarmbook-trial-server"
_FOLDER = "trial"
_MATCHING = "the same for"
#: Schemas that are not compared, because their contents differ between servers or change constantly.
_SYSTEM_PREFIXES = tuple(f"{database}." for database in SYSTEM_DATABASES)


def compare_checksums(restored: TableReport, live: TableReport) -> tuple[int, list[str]]:
    """Compare the application tables' checksums. Return the number that match, and the names that differ."""
    names = {name for name in (*restored.checksums, *live.checksums) if not name.startswith(_SYSTEM_PREFIXES)}
    different = sorted(name for name in names if restored.checksums.get(name) != live.checksums.get(name))
    return len(names) - len(different), different


@dataclass(frozen=True)
class _MemberPosition:
    """A member's position, and the free space on its disk in bytes."""

    position: str
    free: int


def member_position_probe(name: str, folder: str) -> Probe[_MemberPosition]:
    """Build a probe for the position of the member in a container, and the free space in its data folder."""
    script = sh(
        "docker exec @{name} galera-status 2>/dev/null | as wsrep\ndf --output=avail -B1 @{folder} | tail -n 1 | tr -d ' ' | as free",
        name=name,
        folder=folder,
    )

    def read(facts: Facts) -> _MemberPosition:
        status = json.loads("".join(facts["wsrep"]) or "{}")
        return _MemberPosition(
            f"{status.get('cluster_state_uuid', '')}:{status.get('last_committed', '')}", number("".join(facts["free"]))
        )

    return Probe(script, read)


@look(hosts=1, traces="a temporary container and the restored data directory")
def prove(book: Book) -> Table | list[Check]:
    """Restore the latest backup, replay the archive to its end, and compare a sample of the rows with a member's."""
    params = book.params
    if not params.backup_verify:
        return Table(["test restore"], [["skipped, because backup_verify is false"]])
    restic = repository_of(book)
    contents = contents_of(book, days=0) or Contents()
    snapshot = backup_taken_by(book, contents) or select_snapshot(contents.snapshots, "latest", owner_of(book))
    if snapshot is None:
        raise OutOfOrder(
            "there is no backup to run a test restore on",
            where=restic.repository,
            wanted="a snapshot of this cluster",
            next="swarmbook backup PARAMS",
            code=Code.SNAPSHOT_UNKNOWN,
        )
    require_series(params.mariadb_version, snapshot, restic.repository)
    agents = ask_agents(book, require_all=False)
    node = choose_backup_source(agents, len(params.members()), writer_among(params, agents))
    host = book.fleet[node]
    folder = data_folder(params)
    member = agents[node].container
    before = host.ask(member_position_probe(member, folder))
    require_free_space({node: before.free}, snapshot, {})
    image = member_image_on(book, node)
    work = f"{folder}/{_FOLDER}"
    purpose = f"{book.phase}: trial"
    with book.cluster.lock(purpose), lock_nodes(book, purpose), _publishing_failure(book, node):
        planned = _plan_replay(book, node, member, snapshot)
        try:
            fetch(book, restic, node, snapshot=snapshot, image=image, name=_CONTAINER, folder=work)
            if planned:
                require_free_space({node: before.free - 2 * planned.plan.size}, snapshot, {})
                reached = replay(book, restic, node, plan=planned.plan, image=image, name=_CONTAINER, folder=work)
            restored = _check_restored_tables(book, host, image, work)
            if planned:
                comparison = [_replay_check(node, reached), _compare_with_sample(book, host, planned.sample)]
                has_compared = bool(planned.sample.digests)
            else:
                checksums, has_compared = _compare_with_member(
                    book, host, member, folder=folder, snapshot=snapshot, restored=restored
                )
                comparison = [checksums]
        finally:
            host.run(cleanup_command(_SERVER_CONTAINER, work), check=False)
        rows = [
            Check(
                node,
                "test restore",
                wanted="a server starts on the restored data",
                seen=describe_snapshot(snapshot),
                ok=True,
            ),
            equal(
                node,
                "tables that fail CHECK TABLE",
                "none",
                "; ".join(f"{name}: {message}" for name, message in restored.problems.items()) or "none",
            ),
            Check(
                node,
                "tables read",
                wanted="all",
                seen=format_count(len(restored.tables), "table"),
                ok=bool(restored.tables),
            ),
        ]
        rows += comparison
        if all(row.ok for row in rows):
            publish_metric(book, node, BackupMetric.VERIFIED, datetime.now(UTC) if planned else snapshot.time)
            if has_compared:
                publish_metric(book, node, BackupMetric.PROVEN, datetime.now(UTC))
        else:
            publish_metric(book, node, BackupMetric.FAILED_TEST, datetime.now(UTC))
    book.keep_files(
        {
            "backup-tables.json": json.dumps(
                {"snapshot": snapshot.id, "position": snapshot.position, "checksums": dict(restored.checksums)},
                indent=2,
            )
            + "\n"
        }
    )
    return rows


@dataclass(frozen=True)
class _PlannedReplay:
    """The replay up to the transaction at which a member took a sample."""

    plan: RestorePlan
    sample: Sample


@contextlib.contextmanager
def _publishing_failure(book: Book, node: str) -> Iterator[None]:
    try:
        yield
    except SwarmbookError as error:
        if error.code in FAILED_PROOFS:
            publish_metric(book, node, BackupMetric.FAILED_TEST, datetime.now(UTC))
        raise


def _plan_replay(book: Book, node: str, container: str, backup: Snapshot) -> _PlannedReplay | None:
    """Take a sample on a member, and archive the transactions up to it.

    Return None if nothing can be replayed, because the cluster has no binary logs or is a standby.

    Raises:
        WorldError: The archive has a gap after the backup.
    """
    host = book.fleet[node]
    _, log = first_caught_up(book, {node: Member(container, BinlogPosition(False))})
    if not can_replay(backup, log):
        return None
    sample = sample_member(partial(host.ask, timeout_s=book.params.backup_timeout), _member_client(container), log)
    number = sample.number(log)
    coverage = _coverage_of(book, backup)
    if coverage.last < number:
        archived(book, book.params.backup_timeout)
        coverage = _coverage_of(book, backup)
    if coverage.lacks_replicated_gtids(sample.replicated_gtids(log)):
        return None
    plan = coverage.plan_restore_to(number)
    if isinstance(plan, Refusal):
        raise WorldError(
            "the archive does not reach the cluster's latest transaction",
            where=repository_address(book),
            wanted=f"every transaction from the backup {backup.short_id} to GTID {log.source}-{number}",
            seen=f"the last point that can be restored is {plan.nearest}",
            next="swarmbook backup PARAMS --verify",
            code=Code.MOMENT_BEHIND_GAP,
        )
    return _PlannedReplay(plan, sample)


def _member_client(container: str) -> list[str]:
    return ["docker", "exec", container, "mariadb", "--user=root"]


def _coverage_of(book: Book, backup: Snapshot) -> Coverage:
    contents = contents_of(book, required=True, days=0) or Contents()
    return coverage_of([backup], contents.segments, backup.owner)[0]


def _replay_check(node: str, reached: ReplayPosition) -> Check:
    return Check(node, "replayed up to", wanted="the end of the archive", seen=str(reached), ok=True)


def _differing_from(book: Book, host: Host, sample: Sample) -> list[str]:
    timeout_s = book.params.backup_timeout
    client = ["docker", "exec", _SERVER_CONTAINER, "mariadb", *LOGIN]
    return sample.differing(host.ask(sample_probe(client, sample.seed, timeout_s), timeout_s=timeout_s))


def _compare_with_sample(book: Book, host: Host, sample: Sample) -> Check:
    name = "table checksums, compared with the member"
    expected = "the same for every table"
    different = _differing_from(book, host, sample)
    matching = f"{_MATCHING} {format_count(len(sample.digests), 'table')}"
    actual = f"different: {', '.join(different)}" if different else matching
    return Check(host.name, name, wanted=expected, seen=actual, ok=not different)


def _check_restored_tables(book: Book, host: Host, image: str, work: str) -> TableReport:
    """Start a server without a network on the restored data, and check its tables."""
    start_server(
        book,
        host,
        name=_SERVER_CONTAINER,
        image=image,
        folder=work,
        options=["--tmpdir=/tmp"],
        next="take another backup: swarmbook backup PARAMS --verify",
    )
    return host.ask(table_report_probe(_SERVER_CONTAINER, LOGIN), timeout_s=book.params.backup_timeout)


def _compare_with_member(
    book: Book, host: Host, member: str, folder: str, snapshot: Snapshot, restored: TableReport
) -> tuple[Check, bool]:
    """Compare the checksums with those of a live member, if nothing was committed since the backup.

    Returns:
        The check, and whether any table was compared.
    """
    check = partial(Check, host.name, "table checksums, compared with the member", wanted="the same for every table")
    timeout_s = book.params.backup_timeout
    for _ in range(2):
        if host.ask(member_position_probe(member, folder)).position != snapshot.position:
            return check(seen="not comparable, because of commits since the backup", ok=True), False
        live = host.ask(table_report_probe(member, ["--user=root"], check=False), timeout_s=timeout_s)
        # With MariaDB 10.11, CHECKSUM TABLE omits the stored generated columns.
        sample = host.ask(sample_probe(_member_client(member), secrets.token_hex(8), timeout_s), timeout_s=timeout_s)
        if host.ask(member_position_probe(member, folder)).position == snapshot.position:
            matching, different = compare_checksums(restored, live)
            if different := sorted({*different, *_differing_from(book, host, sample)}):
                return check(seen=f"different: {', '.join(different)}", ok=False), True
            return check(seen=f"{_MATCHING} {format_count(matching, 'table')}", ok=True), matching > 0
    return check(seen="not comparable, because of commits during the test", ok=True), False
