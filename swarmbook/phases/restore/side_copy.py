"""Restore one database or table into a new database, while the cluster keeps serving."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.backup.fetch import cleanup_command, fetch, require_room
from swarmbook.components.backup.repository import repository_of
from swarmbook.components.backup.temporary_server import LOGIN, start_server
from swarmbook.components.galera.agents import ask_agents, writer_among
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import sql_command
from swarmbook.components.images.delivery import deployed_image
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.pitr import RestorePlan
from swarmbook.model.snapshots import Snapshot
from swarmbook.params import Params
from swarmbook.phases.restore.install import restore_marker
from swarmbook.phases.restore.probe import data_directory_probe
from swarmbook.phases.restore.replay import APPROXIMATE, replay
from swarmbook.phases.restore.step import restore, selected_snapshot
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.hosts import Host

_CONTAINER = "swarmbook-copy"
#: The new database's comment until it is complete. Only a database with this comment is ever replaced.
_INCOMPLETE = "swarmbook: incomplete restore"
_ROOT = ("--user=root",)
#: Galera cannot replicate table locks, and limits the size of a transaction.
_DUMP = (
    "--single-transaction", "--skip-add-locks", "--skip-no-autocommit", "--skip-triggers", "--hex-blob",
    "--dump-history", "--max-allowed-packet=1G", "--default-character-set=utf8mb4",
)  # fmt: skip


@dataclass(frozen=True)
class _CopyState:
    """The writer, the backup, and the target database's comment (None if the database does not exist)."""

    node: str
    container: str
    free: int
    snapshot: Snapshot
    replay_plan: RestorePlan | None
    comment: str | None


def _target_database(params: Params) -> str:
    return params.restore_into or f"{params.restore_only.partition('.')[0][:55]}_restored"


def _completion_comment(params: Params, seen: _CopyState) -> str:
    return f"{params.restore_only} restored from {restore_marker(seen.snapshot, params.restore_to)}"


class RestoreCopy(Step[_CopyState, Params]):
    """Restore a backup in a temporary server on the writer's node, and copy the chosen tables into a new database."""

    name = "restore a copy"

    def hosts(self, book: Book) -> int:
        return 1

    def observe(self, book: Book) -> _CopyState:
        params = book.params
        if not params.restore_only:
            raise UsageError("restore_only is empty", next="swarmbook restore PARAMS --only DATABASE.TABLE")
        agents = ask_agents(book, require_all=False)
        node = writer_among(params, agents) or next((name for name, agent in agents.items() if agent.reader), "")
        if not node or agents[node].read_only:
            raise WorldError("no member accepts writes", next="swarmbook status PARAMS", code=Code.MEMBER_DOWN)
        state = restore.observe(book)
        snapshot = selected_snapshot(restore.want(book, state), state)
        query = "SELECT schema_comment AS text FROM information_schema.schemata WHERE schema_name = %s"
        comment = next(iter(book.sql(query, [_target_database(params)], member=node).text), None)
        replay_plan = state.replay_plan if isinstance(state.replay_plan, RestorePlan) else None
        return _CopyState(
            node,
            agents[node].container,
            book.fleet[node].ask(data_directory_probe(params, node)).free,
            snapshot,
            replay_plan,
            comment,
        )

    def plan(self, wanted: Params, seen: _CopyState) -> list[Change]:
        if seen.comment == _completion_comment(wanted, seen):
            return []
        if seen.comment not in (None, _INCOMPLETE):
            raise UsageError(
                f"the database {_target_database(wanted)} already exists; nothing was changed",
                where="restore_into",
                next=f"choose a new name: swarmbook restore PARAMS --only {wanted.restore_only} --into NAME",
            )
        require_room({seen.node: seen.free - (2 * seen.replay_plan.size if seen.replay_plan else 0)}, seen.snapshot, {})
        source = " up to ".join(filter(None, [f"snapshot {seen.snapshot.short}", wanted.restore_to]))
        return [Change(seen.node, Action.RESTORE_COPY, (wanted.restore_only, _target_database(wanted), source))]

    def apply(self, book: Book, wanted: Params, seen: _CopyState, changes: list[Change]) -> None:
        host, restic = book.fleet[seen.node], repository_of(book)
        image, folder = deployed_image(book, "galera"), f"{data_folder(wanted)}/copy"
        with Todo(changes) as todo:
            todo.take(Action.RESTORE_COPY)
            try:
                fetch(book, restic, seen.node, seen.snapshot, image, _CONTAINER, folder)
                if seen.replay_plan:
                    replay(book, restic, seen.node, seen.replay_plan, image, _CONTAINER, folder)
                # The replay's container is removed in the background, so this server needs another name.
                options = ["--tmpdir=/tmp", "--max-allowed-packet=1G"]
                start_server(
                    book, host, f"{_CONTAINER}-source", image, folder, options, "swarmbook backup PARAMS --verify"
                )
                _load(host, wanted, seen)
            finally:
                host.run(cleanup_command(f"{_CONTAINER}-source", folder), check=False)

    def verify(self, wanted: Params, seen: _CopyState) -> list[Check]:
        rows = [
            equal(
                seen.node,
                f"database {_target_database(wanted)}",
                _completion_comment(wanted, seen),
                seen.comment or "missing",
            )
        ]
        approximate = seen.replay_plan is not None and seen.replay_plan.before is not None
        return rows + ([Check(seen.node, "precision", "one second", APPROXIMATE, True)] if approximate else [])


copy = RestoreCopy()


def _query(container: str, login: Sequence[str], sql: str) -> Script:
    client = ["mariadb", *login, "--batch", "--raw", "--skip-column-names", "--default-character-set=utf8mb4"]
    return sh("docker exec @{container} @{client} -e @{sql}", container=container, client=client, sql=sql)


def _load(host: Host, params: Params, seen: _CopyState) -> None:
    """Copy the tables from the temporary server to the writer, and compare their row counts."""
    source, into, timeout_s = f"{_CONTAINER}-source", _target_database(params), params.backup_timeout
    database, _, table = params.restore_only.partition(".")
    # The parameters' patterns exclude quotes.
    listing = (
        f"SELECT table_name FROM information_schema.tables WHERE table_schema = '{database}' AND table_type <> 'VIEW'"  # noqa: S608
    )
    present = host.run(_query(source, LOGIN, listing)).stdout.splitlines()
    tables = [name for name in present if table in ("", name)]
    if not tables:
        raise UsageError(
            f"the backup has no table in {params.restore_only} at that point; nothing was changed",
            seen=f"tables in {database}: {', '.join(present[:20]) or 'none'}",
            next="correct the name, or find an earlier point: swarmbook find-statement PARAMS DROP",
        )
    replacing = "OR REPLACE " if seen.comment == _INCOMPLETE else ""
    host.run(sql_command(seen.container, f"CREATE {replacing}DATABASE `{into}` COMMENT '{_INCOMPLETE}'"))
    pipeline = sh(
        "docker exec @{source} mariadb-dump @{options} -- @{database} @{tables} | "
        "docker exec -i @{member} mariadb --user=root --max-allowed-packet=1G @{into}",
        source=source, options=[*LOGIN, *_DUMP], database=database, tables=tables, member=seen.container, into=into,
    )  # fmt: skip
    result = host.run(sh("bash -o pipefail -c @{pipeline}", pipeline=pipeline), check=False, timeout_s=timeout_s)

    def row_counts(container: str, login: Sequence[str], schema: str) -> str:
        quoted = (name.replace("`", "``") for name in tables)
        sql = "".join(f"SELECT COUNT(*) FROM `{name}`;" for name in quoted)  # noqa: S608
        return host.run(_query(container, [*login, f"--database={schema}"], sql), timeout_s=timeout_s).stdout

    if not result.ok or row_counts(source, LOGIN, database) != row_counts(seen.container, _ROOT, into):
        raise WorldError(
            f"the database {into} is incomplete; no other database was changed",
            where=host.name,
            seen=mask(result.stderr[-2000:]) or "the row counts differ from those in the backup",
            next=f"fix the cause; then: swarmbook restore PARAMS --only {params.restore_only} --into {into}",
        )
    host.run(sql_command(seen.container, f"ALTER DATABASE `{into}` COMMENT '{_completion_comment(params, seen)}'"))
