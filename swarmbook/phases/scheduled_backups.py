"""Phase 11: deploy the schedulers that back up and archive from inside the cluster."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, UsageError, WaitTimeout
from swarmbook.base.secrets import register
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.backup.append_only import APPEND_ONLY
from swarmbook.components.backup.node_repository import NODE_PASSWORD
from swarmbook.components.backup.pipes import MYSQL_UID
from swarmbook.components.backup.reports import Report, read_reports, request_rounds
from swarmbook.components.backup.repository import (
    PASSWORD,
    contents_of,
    owner_of,
    record_repository_use,
    repository_address,
    repository_of,
)
from swarmbook.components.backup.restic import Contents
from swarmbook.components.backup.services import (
    backup_stack,
    metrics_folder,
    node_repository,
    repository_folder,
    scheduled_nodes,
    stack_document,
)
from swarmbook.components.galera.members import (
    client_command,
    member_name,
    service_name,
)
from swarmbook.components.galera.root_session import run_as_root
from swarmbook.components.galera.users import NATIVE, Logins, logins_probe, password_hash
from swarmbook.components.images.delivery import (
    image_of,
)
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.stack_step import DesiredStack, StackState, StackStep
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.rollout import wait_for_rollout
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.probe import Probe, line
from swarmbook.state.pki import Purpose

__all__ = ["deploy"]

_LOGIN = "swarmbook_backup"
_PRIVILEGES = ("RELOAD", "PROCESS", "LOCK TABLES", "BINLOG MONITOR", "SELECT")
_PRIVILEGES_QUERY = (
    "SELECT PRIVILEGE_TYPE FROM information_schema.USER_PRIVILEGES "  # noqa: S608 - constants
    f"WHERE GRANTEE = '''{_LOGIN}''@''%'''"
)


@dataclass(frozen=True)
class _CurrentState(StackState):
    repository: str = ""
    exists: bool = False
    account: Logins | None = None
    reports: Mapping[str, Report] = field(default_factory=dict)
    backups: int = 0
    privileges: frozenset[str] = frozenset()


@dataclass(frozen=True, kw_only=True)
class _DesiredState(DesiredStack):
    password_hash: str = field(repr=False)


class ScheduleBackups(StackStep[_CurrentState, _DesiredState]):
    """Create the repository and the backup account, start a scheduler beside each member, and wait for a backup."""

    name = "scheduled backups"
    empty_state = _CurrentState()

    def hosts(self, book: Book) -> int:
        return len(book.params.members())

    def stack_name(self, params: Params) -> str:
        return backup_stack(params)

    def images(self, params: Params) -> Mapping[str, tuple[str, ...]]:
        return dict.fromkeys(scheduled_nodes(params), ("galera",))

    def observe_services(self, book: Book) -> _CurrentState:
        if not book.params.schedules_backups():
            return _CurrentState()
        contents = _owned_contents(book) if book.params.schedules_to_repository() else Contents()
        account = _read_backup_account(book, book.ready(book.params.members()))
        return _CurrentState(
            repository=repository_address(book),
            exists=contents is not None,
            account=account,
            reports=read_reports(book),
            backups=sum(each.complete for each in contents.snapshots) if contents else 0,
            privileges=book.fleet[account.node].ask(_privileges_probe(account.container), quiet=True),
        )

    def want(self, book: Book, seen: _CurrentState) -> _DesiredState:
        params = book.params
        name = backup_stack(book.params)
        salt = stack.salt_of(book.cluster)
        password = book.cluster.secret(f"{name}-account")
        shared = {**_repository_secrets(book), "ca.pem": book.authority(Purpose.DATABASE).bundle.decode()}
        contents: dict[str, str] = {}
        names: dict[str, dict[str, str]] = {}
        for node in scheduled_nodes(params):
            options = (
                f"[client]\nhost={member_name(params, node)}\nuser={_LOGIN}\npassword={password.reveal()}\n"
                "ssl-ca=/run/secrets/ca.pem\nssl-verify-server-cert\n"
            )
            for target, text in {**shared, "my.cnf": options}.items():
                full = stack.secret_name(salt, f"{name}-{target if target in shared else f'{node}.cnf'}", text)
                contents[full] = text
                names.setdefault(node, {})[target] = full
        stack_file = stack_document(params, image_of(book, "galera"), names)
        return _DesiredState(params, stack_file, secrets=contents, password_hash=password_hash(NATIVE, password))

    def plan_preparation(self, wanted: _DesiredState, seen: _CurrentState) -> list[Change]:
        params = wanted.params
        name = backup_stack(wanted.params)
        if not params.schedules_backups():
            names = tuple(f"{name}_{node}" for node in sorted(seen.specs))
            return [Change("cluster", Action.REMOVE_SERVICES, names=names)] if names else []
        account = seen.account.by_name.get(_LOGIN) if seen.account else None
        repository = seen.repository or params.backup_repository
        changes = (
            []
            if seen.exists or not params.schedules_to_repository()
            else [Change("here", Action.MAKE_REPOSITORY, repository=repository)]
        )
        can_log_in = account is not None and not account.locked and account.hashes == {wanted.password_hash}
        if not can_log_in or seen.privileges != set(_required_privileges(params)):
            changes.append(Change("cluster", Action.LOGIN, user=_LOGIN, method="a password over TLS, to take backups"))
        if surplus := sorted(set(seen.specs) - {*params.members(), *params.without}):
            changes.append(Change("cluster", Action.REMOVE_SERVICES, names=tuple(f"{name}_{node}" for node in surplus)))
        return changes

    def prepare(self, book: Book, wanted: _DesiredState, seen: _CurrentState, todo: Todo) -> None:
        if todo.take(Action.MAKE_REPOSITORY):
            repository_of(book).initialize()
        if wanted.params.schedules_to_repository():
            record_repository_use(book)
        if todo.take(Action.LOGIN):
            assert seen.account is not None
            authentication = f"IDENTIFIED VIA {NATIVE} USING '{wanted.password_hash}' REQUIRE SSL"
            privileges = ", ".join(_required_privileges(wanted.params))
            sql = f"CREATE OR REPLACE USER {_LOGIN} {authentication};\nGRANT {privileges} ON *.* TO {_LOGIN};\n"
            run_as_root(book.fleet[seen.account.node], seen.account.container, sql)
        for change in todo.take(Action.REMOVE_SERVICES):
            book.fleet[require_swarm(book)].run(sh("docker service rm @{names} >/dev/null", names=change.names))
        folders = _folders_command(wanted.params)
        book.fleet.each(lambda host: host.run(folders), book.ready(wanted.params.members()))

    def _conclude(self, book: Book) -> None:
        if not book.params.schedules_backups() and not book.params.without:
            stack.saved_file(book.cluster, backup_stack(book.params)).unlink(missing_ok=True)

    def files(self, book: Book, wanted: _DesiredState) -> Mapping[str, str]:
        return super().files(book, wanted) if wanted.params.schedules_backups() else {}

    def obsolete_secrets(self, wanted: _DesiredState, seen: _CurrentState) -> tuple[str, ...]:
        # The service of a skipped node still uses the old secrets.
        return () if wanted.params.without else super().obsolete_secrets(wanted, seen)

    def plan_waits(self, wanted: _DesiredState, seen: _CurrentState) -> list[Change]:
        is_pending = wanted.params.schedules_backups() and _pending_reason(wanted.params, seen.reports)
        return [Change("cluster", Action.AWAIT_BACKUPS)] if is_pending else []

    def wait(self, book: Book) -> None:
        if not book.params.schedules_backups():
            return
        try:
            self._wait_for_backup(book)
        except OutOfOrder, WaitTimeout:
            # Otherwise `verify` warns.
            if book.params.backup_required:
                raise

    def _wait_for_backup(self, book: Book) -> None:
        """Wait until every scheduler works, and then for the first backup, which may take much longer."""
        params = book.params
        name = backup_stack(book.params)
        logs = f"swarmbook ssh {params.nodes[0]} docker service logs --tail 20 {name}_{params.members()[-1]}"

        def errors() -> list[str]:
            return [f"{node}: {report.error}" for node, report in read_reports(book).items() if report.error]

        def backed_up() -> tuple[bool, str]:
            reports = read_reports(book)
            pending = _pending_reason(params, reports)
            failed = [bool(report.backup_error) for report in reports.values() if not report.exempt]
            if pending and failed and (all(failed) if params.schedules_to_repository() else any(failed)):
                raise OutOfOrder(
                    "the schedulers failed to take a backup", seen=pending, next=logs, code=Code.BACKUP_FAILED
                )
            return not pending, pending

        # A scheduler that is already running may have a report from before a restore or a repair.
        request_rounds(book)
        wait_for_rollout(
            book, name, "the backup schedulers are working", next=logs, only=params.members(), problems=errors
        )
        wait_for(
            "the first backup is stored", backed_up, timeout_s=params.backup_timeout, where=name, next=logs, first_s=0.3
        )

    def verify(self, wanted: _DesiredState, seen: _CurrentState) -> list[Check]:
        if not wanted.params.schedules_backups():
            return [equal("cluster", "schedulers", "none", ", ".join(sorted(seen.specs)) or "none")]
        is_shared = wanted.params.schedules_to_repository()
        if not wanted.params.backup_required and (reason := _pending_reason(wanted.params, seen.reports)):
            actual = f"{reason}; repair the repository, then: swarmbook run PARAMS --only 11"
            return [Check("cluster", "WARNING: scheduled backups do not work", wanted="a backup", seen=actual, ok=True)]
        rows = []
        for node, report in seen.reports.items():
            rows.append(equal(node, "scheduler error", "none", report.error or report.failing or "none"))
            if is_shared:
                rows.append(equal(node, "access to the repository", APPEND_ONLY, report.protection))
            else:
                actual = report.exempt or report.backup
                rows.append(
                    Check(node, "backup on this node", wanted="complete", seen=actual or "none", ok=bool(actual))
                )
        backup = max((report.backup for report in seen.reports.values()), default="")
        rows.append(Check("cluster", "latest backup", wanted="complete", seen=backup or "none", ok=bool(backup)))
        # Check that the control host sees the backups too. The nodes may use a different address, which must lead to
        # the same repository.
        if is_shared:
            count = seen.backups
            rows.append(
                Check("here", "backups in backup_repository", wanted="1 or more", seen=str(count), ok=count > 0)
            )
        if wanted.params.mariadb_binlog_days:
            archive = max((report.archive for report in seen.reports.values()), default="")
            rows.append(
                Check("cluster", "latest archive segment", wanted="stored", seen=archive or "none", ok=bool(archive))
            )
        return rows


deploy = ScheduleBackups()


def _folders_command(params: Params) -> Script:
    """Build the command that creates a scheduler's folders. Without a scheduler, its old metrics would raise alerts."""
    if not params.schedules_backups():
        return sh("rm -f @{folder}/*.prom", folder=metrics_folder(params))
    command = sh("install -d -o @{user} -m 0755 @{folder}", user=MYSQL_UID, folder=metrics_folder(params))
    if params.schedules_to_repository():
        return command
    return sh(
        "@!{metrics} && install -d -o @{user} -m 0700 @{folder}",
        metrics=command,
        user=MYSQL_UID,
        folder=repository_folder(params),
    )


def _read_backup_account(book: Book, members: list[str]) -> Logins:
    for node in members:
        if logins := book.fleet[node].ask(logins_probe(service_name(book.params, node), [_LOGIN], _LOGIN), quiet=True):
            return replace(logins, node=node)
    raise OutOfOrder("backups cannot be scheduled, because no member is serving", next="swarmbook run PARAMS --from 07")


def _required_privileges(params: Params) -> tuple[str, ...]:
    return (*_PRIVILEGES, "BINLOG ADMIN") if params.mariadb_binlog_days else _PRIVILEGES


def _privileges_probe(container: str) -> Probe[frozenset[str]]:
    query = client_command("--skip-column-names", "-e", _PRIVILEGES_QUERY, container=container)
    script = sh("@!{query} | as privileges", query=query)
    return Probe(script, lambda facts: frozenset(line(name) for name in facts["privileges"] if name))


def _owned_contents(book: Book) -> Contents | None:
    contents = contents_of(book, days=0, may_be_damaged=True)
    owners = {each.owner for kind in (contents.snapshots, contents.segments) for each in kind} if contents else set()
    if others := sorted(owners - {owner_of(book)}):
        raise UsageError(
            "scheduled backups require a repository for this cluster alone, because its nodes can read all of it",
            where=repository_address(book),
            seen=f"backups of {', '.join(others)}",
            next="set backup_repository to a new address; then: swarmbook run PARAMS --only 11",
            code=Code.SNAPSHOT_OF_ANOTHER,
        )
    return contents


def _repository_secrets(book: Book) -> dict[str, str]:
    """Return the secrets with which the schedulers open their repository, by file name."""
    params = book.params
    if params.backup_node_login and params.with_backups is None:
        raise UsageError(
            "backup_node_login is set, but the schedulers use backup_repository only with with_backups: true",
            next="set with_backups: true, or remove backup_node_login; then: swarmbook run PARAMS --only 11",
        )
    if not params.schedules_to_repository():
        return {"password": book.cluster.secret(NODE_PASSWORD).reveal()}
    login = book.cluster.secret("backup_node_login", params.backup_node_login) if params.backup_node_login else None
    if login is None or ":" not in login.reveal() or not node_repository(params).startswith(("rest:", "s3:")):
        raise UsageError(
            "scheduled backups require a rest: or s3: repository, and a login for the nodes",
            where="backup_repository and backup_node_login",
            wanted="a login of the form USER:PASSWORD or KEY_ID:SECRET_KEY",
            next="correct these parameters (see docs/backup.md#scheduled-backups); then: swarmbook run PARAMS --only 11",
        )
    register(login.reveal().partition(":")[2])
    return {"login": login.reveal(), "password": book.cluster.secret(PASSWORD, params.backup_password).reveal()}


def _pending_reason(params: Params, reports: Mapping[str, Report]) -> str:
    """Return why the schedule is not working yet, or an empty string if it works."""
    errors = [f"{node}: {report.error}" for node, report in reports.items() if report.error]
    # One backup fills a shared repository, but each node's own repository needs its own.
    enough = any if params.schedules_to_repository() else all
    active = [report for report in reports.values() if not report.exempt]
    if not active or not enough(report.backup for report in active):
        errors += [f"{node}: {report.backup_error}" for node, report in reports.items() if report.backup_error]
        return "; ".join(errors) or "the first backup is not complete"
    if params.mariadb_binlog_days and not enough(report.archive for report in active):
        errors.append("no binary logs are archived yet")
    return "; ".join(errors)
