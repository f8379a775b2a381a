"""`backup`, `archive` and `restore`: the whole database as a snapshot, what is committed after it, and back."""

from __future__ import annotations

import json
import sys
from typing import Any

import click

from swarmbook.base.errors import OutOfOrder, SwarmbookError
from swarmbook.cli.common import example, known_secrets, require_machines, say, screen, with_json, with_parameters
from swarmbook.cli.running import COMMANDS, approvals, signing_key_option, with_services
from swarmbook.cli.session import Session
from swarmbook.model.checks import CheckTable
from swarmbook.params import Params, params_from_record

__all__ = ["archive", "backup", "restore"]

#: Less than a minute: cron starts the next one then, whether or not this one has ended.
_PATIENCE_S = 50


@click.command(epilog=example("swarmbook backup params/lab.yaml"))
@with_parameters
@click.option(
    "--verify", is_flag=True, help="Run a test restore and read every table.  [default: the backup_verify parameter]"
)
@signing_key_option
@with_json
def backup(params: Params, verify: bool, **options: Any) -> None:
    """Back up the database to a restic repository.

    Streams a backup over SSH from a Synced member other than the writer (notebook 26). restic encrypts it on the
    control host. Old snapshots are removed according to backup_keep. A failed backup leaves no snapshot.
    """
    require_machines(params, "backup")
    params = params.model_copy(update={"backup_verify": verify or params.backup_verify})
    Session(params, ["26"], "backup", **options).run()


@click.command(epilog=example("swarmbook archive params/lab.yaml"))
@with_parameters
@with_json
def archive(params: Params, as_json: bool) -> None:
    """Copy new binary logs to the backup repository.

    Point-in-time restore can only reach transactions that have been archived, so schedule this command to run every
    minute. It requires mariadb_binlog_days and an existing backup, and does not create a run record.

    Exits with code 1 if the archive has a gap. You cannot restore to a time between a gap and the next backup.
    """
    from swarmbook.book.book import Book
    from swarmbook.phases.backup import archived
    from swarmbook.runner.hooks import hooks_of
    from swarmbook.runner.repeated import report

    require_machines(params, "archive")
    known_secrets(params)
    book = Book("26", params)
    hooks, database = hooks_of(params, book.cluster.root), params.mariadb_cluster_name

    def ended(trouble: str, said: str) -> None:
        for line in report(hooks, book.cluster.folder, database, "archive", trouble, said, params.wait_timeout):
            say(line, err=True)

    try:
        rows = archived(book, _PATIENCE_S)
        if not rows:
            raise OutOfOrder(
                "binary logging is disabled, so there is nothing to archive",
                where=params.cluster,
                wanted="mariadb_binlog_days: 1 or more",
                next="set mariadb_binlog_days, then run: swarmbook run PARAMS --from 07",
            )
    except SwarmbookError as error:
        ended(error.code.value, error.what)
        raise
    finally:
        book.close()
    wrong = [row for row in rows if not row.ok]
    ended(
        ", ".join(row.name for row in wrong), "; ".join(f"{row.name}: {row.seen}" for row in wrong) or "working again"
    )
    table = CheckTable(rows)
    say(json.dumps(table.to_json(), indent=2) if as_json else table.to_text(screen()))
    sys.exit(1 if wrong else 0)


@click.command(epilog=example("swarmbook restore params/lab.yaml --to '2026-11-28 14:03:07'"))
@with_parameters
@click.option(
    "--snapshot",
    metavar="ID",
    help="Snapshot to restore.  [default: the restore_snapshot parameter, or the latest snapshot]",
)
@click.option(
    "--to",
    "moment",
    metavar="MOMENT",
    help="Point in time to restore: a UTC time as 'YYYY-MM-DD HH:MM:SS', or the GTID of the last transaction to include.  [default: the restore_to parameter, or the time of the snapshot]",
)
@click.option("--of", "owner", metavar="CLUSTER", help="Restore a backup that was taken from this other cluster.")
@approvals
@signing_key_option
@with_json
def restore(params: Params, snapshot: str | None, moment: str | None, owner: str | None, **options: Any) -> None:
    """Restore the database from a backup.

    Lists the databases that will be replaced and asks you to type RESTORE. The snapshot is downloaded and prepared
    first. Then the members are stopped, their data is moved aside, and the cluster is bootstrapped from the restored
    data (notebooks 27, 07 and 08).

    With --to, restores the last backup before that point in time and replays the archived binary logs up to that point.
    """
    require_machines(params, "restore")
    given = {"restore_snapshot": snapshot, "restore_to": moment, "restore_cluster": owner}
    values = {**params.model_dump(), **{key: value for key, value in given.items() if value}}
    params = params_from_record(values, "the command line")
    Session(params, with_services(COMMANDS["restore"], params), "restore", **options).run()
