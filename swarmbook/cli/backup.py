"""The commands `backup`, `archive`, `find-statement` and `restore`."""

import json
import sys
from dataclasses import asdict
from typing import Any

import click

from swarmbook.api.preflight import register_secrets
from swarmbook.api.selection import for_command
from swarmbook.api.session import Session
from swarmbook.base.errors import OutOfOrder, SwarmbookError, UsageError
from swarmbook.base.hints import current_file
from swarmbook.base.text import shell_quoted
from swarmbook.cli.common import (
    example,
    exit_with,
    json_option,
    require_machines,
    say,
    terminal_width,
    with_parameters,
    with_skip_nodes_option,
)
from swarmbook.cli.run import approval_options, record_options
from swarmbook.cli.start_failure import mark_failure_handled, notifies_start_failure
from swarmbook.model.checks import CheckTable
from swarmbook.model.phases import PhaseId
from swarmbook.model.pitr import format_time, parse_target
from swarmbook.params import Params, params_from_record
lazy from swarmbook.book.book import Book
lazy from swarmbook.book.missing_nodes import skip_missing_nodes
lazy from swarmbook.components.backup.archiving import archived
lazy from swarmbook.components.backup.finding import containing, find_statements, segments_in
lazy from swarmbook.components.backup.locations import list_locations
lazy from swarmbook.phases.restore.target import collect_logs
lazy from swarmbook.runner.hooks import resolve_hooks
lazy from swarmbook.runner.repeated import report_if_changed

#: The timeout is below a minute, because cron starts `archive` every minute even if the previous job has not finished.
_ARCHIVE_TIMEOUT_S = 50


@click.command(epilog=example("swarmbook backup params/lab.yaml"))
@notifies_start_failure
@with_parameters
@with_skip_nodes_option
@click.option(
    "--verify",
    is_flag=True,
    help="Run a test restore, which also replays the archive.  [default: the backup_verify parameter]",
)
@click.option(
    "--maintain",
    is_flag=True,
    help="Check the repository instead of taking a backup. If the schedulers use that repository, also remove "
    "the expired backups.",
)
@record_options
@json_option
def backup(params: Params, verify: bool, maintain: bool, **options: Any) -> None:
    """Back up the database to a restic repository.

    Streams a backup over SSH from a Synced member other than the one that accepts writes (notebook 26). On this
    computer, restic encrypts the backup and stores it as a snapshot. The backup_keep parameter determines which old
    snapshots are removed. A failed backup leaves no snapshot.
    """
    require_machines(params, "backup")
    flags = {"backup_verify": verify, "backup_maintain": maintain}
    params = params.model_copy(update={name: True for name, given in flags.items() if given})
    exit_with(Session(params, [PhaseId.BACKUP], "backup", **options).run())


@click.command(epilog=example("swarmbook archive params/lab.yaml"))
@notifies_start_failure
@with_parameters
@json_option
def archive(params: Params, as_json: bool) -> None:
    """Copy new binary logs to the backup repository.

    Point-in-time restore can only replay transactions that this command has archived, so schedule this command to run
    every minute. The command requires binary logging (the mariadb_binlog_days parameter) and an existing backup. It
    does not create a run record.

    Exits with code 1 if the archive has a gap, which means that some transactions are missing. You cannot restore to a
    time between a gap and the next backup.
    """
    require_machines(params, "archive")
    register_secrets(params)
    book = Book(PhaseId.BACKUP, params)
    hooks = resolve_hooks(params, book.cluster.root)
    database = params.mariadb_cluster_name

    def notify(problem: str, message: str) -> None:
        for line in report_if_changed(
            hooks,
            folder=book.cluster.folder,
            database=database,
            command="archive",
            problem_id=problem,
            message=message,
            timeout_s=params.wait_timeout,
        ):
            say(line, err=True)

    try:
        skip_missing_nodes(book)
        rows = archived(book, _ARCHIVE_TIMEOUT_S)
        if not rows:
            raise OutOfOrder(
                "binary logging is disabled, so there is nothing to archive",
                where=params.cluster,
                wanted="mariadb_binlog_days: 1 or more",
                next="set mariadb_binlog_days, then run: swarmbook run PARAMS --from 07",
            )
    except SwarmbookError as error:
        notify(error.code.value, error.what)
        mark_failure_handled()
        raise
    finally:
        book.close()
    failed = [row for row in rows if not row.ok]
    notify(
        ", ".join(row.name for row in failed),
        "; ".join(f"{row.name}: {row.seen}" for row in failed) or "working again",
    )
    table = CheckTable(rows)
    say(json.dumps(table.to_json(), indent=2) if as_json else table.to_text(terminal_width()))
    sys.exit(1 if failed else 0)


@click.command("find-statement", epilog=example("swarmbook find-statement params/lab.yaml 'DROP TABLE orders'"))
@with_parameters
@click.argument("text")
@click.option("--since", metavar="TIME", help="Skip statements that started before this time.")
@click.option(
    "--limit", type=click.IntRange(1, 10_000), default=1, show_default=True, help="Stop after this many statements."
)
@click.option(
    "--of",
    "owner",
    metavar="CLUSTER",
    help="Search the binary logs of the cluster with this name. By default, the cluster in PARAMS is searched.",
)
@json_option
def find_statement(params: Params, text: str, since: str | None, limit: int, owner: str | None, as_json: bool) -> None:
    """Find a statement in the archived binary logs.

    Collects the members' newest logs, and searches for statements that contain TEXT, newest first, ignoring case and
    backticks. For each match, prints the commands that bring back what it dropped, and that restore everything before
    its transaction. The members do not have to be running.

    Exits with code 1 if no statement matches.
    """
    try:
        start = parse_target(since).at if since else None
    except ValueError:
        start = None
    if (since and start is None) or not text.strip():
        raise UsageError(
            "--since is not a time" if text.strip() else "the text to find is empty",
            where="the command line",
            wanted="a part of a statement, and optionally a time such as 2026-11-28 14:03:07",
            next="swarmbook find-statement PARAMS TEXT --since 2026-11-28T14:03:07Z",
        )
    register_secrets(params)
    owner = owner or params.restore_cluster
    book = Book(PhaseId.RESTORE, params.model_copy(update={"restore_cluster": owner}))
    try:
        if book.cluster.exists():
            skip_missing_nodes(book)
        collect_logs(book)
        database_id = f"{owner or params.cluster}/{params.mariadb_cluster_name}"
        locations = list_locations(book, database_id, None)
        for error in locations.errors.values():
            say(f"warning: {error.where} was not searched completely: {error.what}", err=True)
        statements = list(find_statements(segments_in(locations, database_id), containing(text), limit, start))
    finally:
        book.close()
    file = shell_quoted(current_file())
    of = f" --of {shell_quoted(owner)}" if owner else ""
    if as_json:
        say(
            json.dumps(
                [{**asdict(statement), "started": statement.started.isoformat()} for statement in statements], indent=2
            )
        )
    else:
        for statement in statements:
            say(f"{format_time(statement.started)}, GTID {statement.gtid}: {statement.statement}")
            restore = f"swarmbook restore {file}{of}"
            for database, table in statement.dropped:
                part = shell_quoted(f"{database}.{table}" if table else database)
                say(
                    f"  to bring {part} back: {restore} --only {part} --into {shell_quoted(database)} --to {statement.before}"
                )
            say(f"  to rewind every table to the point before it: {restore} --to {statement.before}")
    if not statements:
        say(f"No archived statement of {database_id} matches.", err=True)
        sys.exit(1)


@click.command(epilog=example("swarmbook restore params/lab.yaml --to '2026-11-28 14:03:07'"))
@with_parameters
@with_skip_nodes_option
@click.option(
    "--snapshot",
    metavar="ID",
    help="Restore only this backup, or `latest`, without replaying binary logs.",
)
@click.option(
    "--to",
    "target",
    metavar="MOMENT",
    help=(
        "Point in time to restore to: an ISO 8601 time, in UTC unless it has an offset, the GTID of the last "
        "transaction to include, or `latest` for the end of the archive.  [default: the last commit]"
    ),
)
@click.option(
    "--of",
    "owner",
    metavar="CLUSTER",
    help="Restore a backup of the cluster with this name into the cluster in PARAMS.",
)
@click.option(
    "--from",
    "location",
    metavar="NODE",
    help="Read the backups on this node, or in `backup_repository`.  [default: wherever they reach the target]",
)
@click.option("--only", "part", metavar="DATABASE[.TABLE]", help="Restore only this database or table.")
@click.option(
    "--into",
    metavar="DATABASE",
    help="Database that --only restores into: its own for a dropped object, or a new one.  [default: DATABASE_restored]",
)
@approval_options
@record_options
@json_option
def restore(
    params: Params,
    snapshot: str | None,
    target: str | None,
    owner: str | None,
    location: str | None,
    part: str | None,
    into: str | None,
    **options: Any,
) -> None:
    """Restore the database from a backup.

    Lists the databases that will be replaced and asks you to type RESTORE. The backup (a restic snapshot) is downloaded
    and prepared first. Then the members are stopped, their data is moved aside, and the cluster is bootstrapped from
    the restored data (notebooks 27, 07 and 08).

    The command collects the members' newest binary logs, and replays all logs on the backup. To stop before a
    mistake, give --to. For a backup alone, give --snapshot.

    With --only, one database or table is restored. Nothing is replaced, and the cluster keeps serving (notebook 12). A
    dropped object is restored as it last existed, and comes back under its own name if --into names its database.
    """
    require_machines(params, "restore")
    given = {
        "restore_snapshot": snapshot,
        "restore_to": target,
        "restore_cluster": owner,
        "restore_from": location,
        "restore_only": part,
        "restore_into": into,
    }
    values = {**params.model_dump(), **{key: value for key, value in given.items() if value}}
    stated = params.model_fields_set
    params = params_from_record(values, "the command line")
    params.model_fields_set.update(stated)
    if (into or part is not None) and not params.restore_only:
        raise UsageError("--only must name a database or table", next="swarmbook restore PARAMS --only DATABASE.TABLE")
    exit_with(Session(*for_command("restore", params), "restore", **options).run())
