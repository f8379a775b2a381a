"""Restore a backup in an isolated container, and read every table."""

from __future__ import annotations

import json
from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder
from swarmbook.base.text import format_count
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.backup.fetch import cleanup_command, fetch, require_free_space, require_series
from swarmbook.components.backup.metrics import BackupMetric, publish_metric
from swarmbook.components.backup.repository import contents_of, describe_snapshot, owner_of, repository_of
from swarmbook.components.backup.restic import Contents
from swarmbook.components.backup.source import choose_backup_source
from swarmbook.components.backup.table_checks import TableReport, table_report_probe
from swarmbook.components.backup.temporary_server import LOGIN, start_server
from swarmbook.components.galera.agents import ask_agents, writer_among
from swarmbook.components.galera.data import data_folder
from swarmbook.components.images.delivery import deployed_image
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.released_checks import id_of
from swarmbook.model.snapshots import Snapshot, select_snapshot
from swarmbook.phases.backup.step import backup_taken_by
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, number

_CONTAINER = "swarmbook-trial"
_FOLDER = "trial"
#: Schemas that are not compared, because their contents differ between servers or change constantly.
_SYSTEM_SCHEMAS = ("mysql.", "sys.", "swarmbook.", "swarmbook_verify.")


def compare_checksums(restored: TableReport, live: TableReport) -> tuple[int, list[str]]:
    """Compare the application tables' checksums. Return the number that match, and the names that differ."""
    names = {name for name in (*restored.checksums, *live.checksums) if not name.startswith(_SYSTEM_SCHEMAS)}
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
    """Run a test restore of the latest backup, and read every table in it."""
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
    image = deployed_image(book, "galera")
    work = f"{folder}/{_FOLDER}"
    with book.cluster.lock(f"{book.phase}: trial"):
        try:
            fetch(book, restic, node, snapshot=snapshot, image=image, name=_CONTAINER, folder=work)
            restored = _check_restored_tables(book, host, image, work)
        finally:
            host.run(cleanup_command(_CONTAINER, work), check=False)
        rows = [
            Check(
                node,
                id_of("test restore"),
                wanted=id_of("a server starts on the restored data"),
                seen=describe_snapshot(snapshot),
                ok=True,
            ),
            equal(
                node,
                id_of("tables that fail CHECK TABLE"),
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
        rows.append(_compare_with_member(book, host, member, folder=folder, snapshot=snapshot, restored=restored))
        if all(row.ok for row in rows):
            publish_metric(book, host.name, BackupMetric.VERIFIED, snapshot.time)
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


def _check_restored_tables(book: Book, host: Host, image: str, work: str) -> TableReport:
    """Start a server without a network on the restored data, and check its tables."""
    start_server(
        book,
        host,
        name=_CONTAINER,
        image=image,
        folder=work,
        options=["--tmpdir=/tmp"],
        next="take another backup: swarmbook backup PARAMS --verify",
    )
    return host.ask(table_report_probe(_CONTAINER, LOGIN), timeout_s=book.params.backup_timeout)


def _compare_with_member(
    book: Book, host: Host, member: str, folder: str, snapshot: Snapshot, restored: TableReport
) -> Check:
    """Compare the checksums with those of a live member, if nothing was committed since the backup."""
    name = id_of("table checksums, compared with the member")
    expected = "the same for every table"
    for _ in range(2):
        if host.ask(member_position_probe(member, folder)).position != snapshot.position:
            return Check(
                host.name,
                name,
                wanted=expected,
                seen=id_of("not comparable, because of commits since the backup"),
                ok=True,
            )
        live = host.ask(table_report_probe(member, ["--user=root"], check=False), timeout_s=book.params.backup_timeout)
        if host.ask(member_position_probe(member, folder)).position == snapshot.position:
            matching, different = compare_checksums(restored, live)
            return Check(
                host.name,
                name,
                wanted=expected,
                seen=f"different: {', '.join(different)}"
                if different
                else f"the same for {format_count(matching, 'table')}",
                ok=not different,
            )
    return Check(
        host.name, name, wanted=expected, seen=id_of("not comparable, because of commits during the test"), ok=True
    )
