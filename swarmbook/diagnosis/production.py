"""The requirements of `swarmbook verify --production`. To add a requirement, add an entry to ``REQUIREMENTS``."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, WorldError
from swarmbook.base.secrets import mask
from swarmbook.base.text import format_count
from swarmbook.book.book import Book
from swarmbook.components.backup.metrics import BackupMetric
from swarmbook.components.backup.reports import read_reports
from swarmbook.components.backup.repository import contents_of, owner_of, repository_address
from swarmbook.components.backup.restic import Contents
from swarmbook.components.backup.services import backup_stack
from swarmbook.components.consul.api import api
from swarmbook.components.consul.version import OLDEST_MAINTAINED
from swarmbook.components.galera.members import (
    endpoint_stack,
    monitoring_service,
    monitoring_stack,
    query_probe,
    service_name,
)
from swarmbook.components.galera.replication_source import gtid_domain_id
from swarmbook.components.galera.sizing import machine_probe, sizes_for
from swarmbook.components.host.engine_data import LOST_NAMES_FIX, engine_loses_names
from swarmbook.components.monitoring.alertmanager import deliveries_probe
from swarmbook.components.monitoring.api import locate_prometheus
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.standby.last_comparison import COMPARE_COMMAND, describe_comparison, read_comparison
from swarmbook.components.standby.pair import observe_cluster
from swarmbook.diagnosis.restorable import read_backup_metrics
from swarmbook.images.releases import DEFAULT_VERSION
from swarmbook.model.archive import Segment
from swarmbook.model.corrections import HAS_CORRECTIONS, describe_modes
from swarmbook.model.snapshots import Snapshot
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import number, understood
from swarmbook.state.kit import is_exported

_DEFAULT_POOL_MB = 128
_MODE_REQUIREMENT = "corrections"
_STANDBY_REQUIREMENT = "standby"
#: The requirements that a run names first: lost data, then failures that nobody notices, then outages.
_WORST_FIRST = (
    "verification",
    "repository",
    "backup",
    "alerts",
    "binary-logs",
    "schedule",
    "archive",
    "test-restore",
    "machines",
    "members",
    "managers",
    "firewall",
    "docker",
    "consul",
    "kit",
)
#: The requirements that a run does not name while the key's requirement is unmet, because that one must be fixed first.
_DEPENDENTS = {
    "repository": ("backup", "archive", "schedule", "test-restore"),
    "backup": ("test-restore",),
    "binary-logs": ("archive",),
    "alerts": ("heartbeat",),
}
_MAX_NAMED = 4
#: The schedulers run a test restore every week.
_TEST_RESTORE_DAYS = 8


@dataclass(frozen=True)
class Server:
    """A running member.

    Args:
        binlog: It writes binary logs.
        pool_mb: The size of its buffer pool.
        auto_pool_mb: The size that automatic sizing would choose.
        shared: Its node is a lab container.
        has_corrections: It is not a stock server.
    """

    binlog: bool
    pool_mb: int
    auto_pool_mb: int
    shared: bool = False
    has_corrections: bool = True


class Facts:
    """The facts that the production requirements examine. Each fact is read when it is first needed.

    ``verified`` is whether the ordinary verification passed; None if it did not run.
    """

    def __init__(self, book: Book, verified: bool | None) -> None:
        self.book = book
        self.params = book.params
        self.verified = verified
        self.now = datetime.now(UTC)

    @cached_property
    def servers(self) -> Mapping[str, Server]:
        """The members, by node."""

        def ask(host: Host) -> Server:
            query = f"SELECT JSON_ARRAY(@@log_bin + 0, @@innodb_buffer_pool_size >> 20, ({HAS_CORRECTIONS}) + 0)"
            rows = host.ask(query_probe(service_name(self.params, host.name), query, lambda *row: [*map(number, row)]))
            if not rows:
                raise WorldError(f"the member on {host.name} does not respond", next="swarmbook status PARAMS")
            with understood(host.name):
                ((binlog, pool_mb, corrections),) = rows
            machine = host.ask(machine_probe(self.params))
            auto = sizes_for(machine, len(self.book.cluster.nodes))
            return Server(bool(binlog), pool_mb, auto.buffer_pool_mb, machine.shared, has_corrections=bool(corrections))

        return self.book.fleet.each(ask, self.params.members())

    @cached_property
    def _repository(self) -> Contents | SwarmbookError:
        # Keep an error too, so that an unreachable repository costs only one timeout.
        try:
            return contents_of(self.book, days=0) or Contents()
        except SwarmbookError as error:
            return error

    @cached_property
    def backups(self) -> Contents:
        """This database's complete backups and archive segments."""
        contents = self._repository
        if isinstance(contents, SwarmbookError):
            raise contents
        owner = owner_of(self.book)
        return Contents(
            [each for each in contents.snapshots if each.complete and each.owner == owner],
            [each for each in contents.segments if each.owner == owner],
        )

    @cached_property
    def scheduler_failure(self) -> str:
        """Why the schedulers cannot use ``backup_repository``; empty if they can, or do not use it."""
        reports = read_reports(self.book) if self.params.schedules_to_repository() else {}
        return next((f"{node}: {report.failing}" for node, report in reports.items() if report.failing), "")

    @cached_property
    def backup_metrics(self) -> Mapping[str, int]:
        """The highest value of each backup metric."""
        return read_backup_metrics(self.book)

    @cached_property
    def consul_series(self) -> tuple[int, ...]:
        """The release series of the running Consul."""
        node = self.params.nodes[0]
        agent = api(self.book, node).get("agent/self")
        with understood(node):
            return tuple(number(part) for part in agent["Config"]["Version"].split(".")[:2])

    @cached_property
    def engine_versions(self) -> Mapping[str, str]:
        """The Docker version that each node last reported to the swarm."""
        return {node.name: node.engine for node in self.book.engine(require_swarm(self.book)).swarm_nodes()}

    @cached_property
    def receivers(self) -> list[str]:
        """The receivers of the running Alertmanager."""
        host = self.book.fleet[locate_prometheus(self.book)[0]]
        counters, _ = host.ask(deliveries_probe(monitoring_service(self.params, "prometheus")))
        return sorted({name for name, _ in counters})

    @cached_property
    def kit_is_current(self) -> bool:
        """Whether the latest recovery kit is current."""
        return is_exported(self.params, repository_address(self.book))

    def services(self, stack: str) -> list[str]:
        """List the deployed services of a stack."""
        return list(self.book.engine(require_swarm(self.book)).stack_services(stack))


#: Whether a requirement is met, and the observed value.
Result = tuple[bool, str]


@dataclass(frozen=True)
class Requirement:
    """One requirement for production: an ID, its description, its fix, and the function that checks it."""

    name: str
    expected: str
    fix: str
    check: Callable[[Facts], Result]
    applies: Callable[[Facts], bool] = lambda _: True


@dataclass(frozen=True)
class Finding:
    """The result for one requirement. The fix is empty if the requirement is met."""

    name: str
    expected: str
    actual: str
    ok: bool
    fix: str


def _check_servers(facts: Facts, what: str, fails: Callable[[Server], bool]) -> Result:
    nodes = [node for node, server in facts.servers.items() if fails(server)]
    return not nodes, f"{', '.join(nodes)}: {what}" if nodes else "all members"


def _check_mode(facts: Facts) -> Result:
    modes = {node: server.has_corrections for node, server in facts.servers.items()}
    return set(modes.values()) == {facts.params.mariadb_corrections}, describe_modes(modes)


def _check_at_least_three(names: Sequence[str], noun: str) -> Result:
    return len(names) >= 3, format_count(len(names), noun)


def _check_engines(facts: Facts) -> Result:
    versions = {node: facts.engine_versions.get(node, "") for node in facts.params.nodes}
    if unknown := [node for node, version in versions.items() if not version]:
        raise WorldError(f"the swarm lists no Docker version for {', '.join(unknown)}")
    affected = [f"{node}: {version}" for node, version in versions.items() if engine_loses_names(version)]
    return not affected, ", ".join(affected or sorted(set(versions.values())))


def _check_deployed(facts: Facts, stack: str, enabled: bool) -> Result:
    if not facts.services(stack):
        return False, "not deployed"
    return enabled, "deployed" if enabled else "deployed, but not enabled in the parameters"


def _check_recent(facts: Facts, times: Sequence[datetime], limit: timedelta) -> Result:
    if not times:
        return False, "none"
    return facts.now - max(times) <= limit, f"newest from {max(times).astimezone(UTC):%Y-%m-%d %H:%M} UTC"


def _check_uploads(facts: Facts, uploads: Sequence[Snapshot | Segment], limit: timedelta) -> Result:
    if facts.scheduler_failure:
        return False, facts.scheduler_failure
    return _check_recent(facts, [upload.time for upload in uploads], limit)


def _check_schedule(facts: Facts) -> Result:
    if facts.params.schedules_backups() and not facts.params.schedules_to_repository():
        return False, "only to the nodes' own disks"
    if facts.scheduler_failure:
        return False, facts.scheduler_failure
    return _check_deployed(facts, backup_stack(facts.params), facts.params.schedules_backups())


def _check_test_restore(facts: Facts) -> Result:
    def latest(metric: BackupMetric) -> int:
        return facts.backup_metrics.get(metric.value, 0)

    passed = max(latest(BackupMetric.VERIFIED), latest(BackupMetric.PROVEN))
    if latest(BackupMetric.FAILED_TEST) > passed:
        return False, "the last test failed"
    # A standby's logs cannot be replayed, so its test restore rarely compares rows.
    proven = passed if facts.params.standby_of else latest(BackupMetric.PROVEN)
    if not proven:
        return False, "none that compared rows" if passed else "none"
    if proven < latest(BackupMetric.NEW_HISTORY):
        return False, "none since the last restore or rollback"
    return _check_recent(facts, [datetime.fromtimestamp(proven, UTC)], timedelta(days=_TEST_RESTORE_DAYS))


def _check_receivers(facts: Facts, *kinds: str) -> Result:
    receivers = (
        [name for name in facts.receivers if name in kinds] if facts.services(monitoring_stack(facts.params)) else []
    )
    return bool(receivers), ", ".join(receivers) or "no receiver"


def _check_standby(facts: Facts) -> Result:
    standby, why = observe_cluster(facts.book, gtid_domain_id(facts.params))
    if not standby.members:
        raise WorldError(why, next="swarmbook status PARAMS")
    if not standby.is_standby:
        return True, "not a standby now"
    last = read_comparison(facts.book, standby)
    return last is not None and not last.differences, f"standby's rows {describe_comparison(last)}"


_RUN_ADVICE = "then: swarmbook run PARAMS"
_SCHEDULE_ADVICE = "to repeat it automatically, set with_backups: true"

REQUIREMENTS = (
    Requirement(
        "verification",
        "all checks of swarmbook verify pass",
        "swarmbook verify PARAMS, and correct the failed checks",
        lambda facts: (bool(facts.verified), "passed" if facts.verified else "failed"),
        applies=lambda facts: facts.verified is not None,
    ),
    Requirement(
        "machines",
        "members run on separate machines",
        "build a cluster from params/generic.yaml, params/ec2.yaml or params/softlayer.yaml",
        lambda facts: _check_servers(facts, "lab container", lambda server: server.shared),
    ),
    Requirement(
        "members",
        "at least 3 members, so that one can fail",
        f"list at least 3 names in nodes, and in galera_nodes if it is set; {_RUN_ADVICE}",
        lambda facts: _check_at_least_three(facts.params.members(), "member"),
    ),
    Requirement(
        "managers",
        "at least 3 swarm managers, so that one can fail",
        f"set swarm_managers: 3; {_RUN_ADVICE}",
        lambda facts: _check_at_least_three(facts.params.managers(), "manager"),
    ),
    Requirement(
        "firewall",
        "a firewall protects the cluster's ports",
        f"set firewall: always; {_RUN_ADVICE}",
        lambda facts: (facts.params.has_firewall(), "enabled" if facts.params.has_firewall() else "disabled"),
    ),
    Requirement(
        "docker",
        "no Docker 29.0 to 29.7, which can lose service names after a network outage",
        f"{LOST_NAMES_FIX}; see swarmbook explain {Code.ENGINE_LOSES_NAMES}",
        _check_engines,
    ),
    Requirement(
        "consul",
        "Consul {}.{} or later, because older series may get no security updates".format(*OLDEST_MAINTAINED),
        "Debian's Consul cannot be upgraded in place, so build the cluster with consul_source: hashicorp; "
        f"for HashiCorp's Consul, set consul_version: {DEFAULT_VERSION} or later; {_RUN_ADVICE}",
        lambda facts: (facts.consul_series >= OLDEST_MAINTAINED, ".".join(map(str, facts.consul_series))),
    ),
    Requirement(
        "endpoint",
        "the endpoint sends all writes to one member",
        f"set with_endpoint: true; {_RUN_ADVICE}",
        lambda facts: _check_deployed(facts, endpoint_stack(facts.params), facts.params.with_endpoint),
    ),
    Requirement(
        "sizing",
        "the buffer pool is sized for the machine",
        f"set mariadb_sizing: auto, or raise mariadb_buffer_pool; {_RUN_ADVICE}",
        lambda facts: _check_servers(
            facts,
            f"at most {_DEFAULT_POOL_MB} MiB",
            lambda server: server.pool_mb <= _DEFAULT_POOL_MB and server.pool_mb < server.auto_pool_mb,
        ),
    ),
    Requirement(
        "binary-logs",
        "binary logs are written, for point-in-time restore",
        f"set mariadb_binlog_days: 7; {_RUN_ADVICE}",
        lambda facts: _check_servers(facts, "off", lambda server: not server.binlog),
    ),
    Requirement(
        _MODE_REQUIREMENT,
        "all members run in the mode that mariadb_corrections selects",
        "swarmbook run PARAMS",
        _check_mode,
    ),
    Requirement(
        "monitoring",
        "Prometheus monitors the cluster",
        f"set with_watch: true; {_RUN_ADVICE}",
        lambda facts: _check_deployed(facts, monitoring_stack(facts.params), facts.params.with_watch),
    ),
    Requirement(
        "repository",
        "backups are stored outside the cluster and this computer",
        "set backup_repository to an s3:, rest: or sftp: address; then: swarmbook backup PARAMS",
        lambda facts: (":" in facts.params.backup_repository, facts.params.backup_repository or "the project folder"),
    ),
    Requirement(
        "backup",
        "a complete backup from the last 26 hours",
        f"swarmbook backup PARAMS --verify; {_SCHEDULE_ADVICE}",
        lambda facts: _check_uploads(facts, facts.backups.snapshots, timedelta(hours=26)),
    ),
    Requirement(
        "archive",
        "binary logs archived in the last hour",
        f"swarmbook archive PARAMS; {_SCHEDULE_ADVICE}",
        lambda facts: _check_uploads(facts, facts.backups.segments, timedelta(hours=1)),
    ),
    Requirement(
        "schedule",
        "the nodes send backups to backup_repository, without this computer",
        f"set with_backups: true and backup_node_login (see docs/backup.md#scheduled-backups); {_RUN_ADVICE}",
        _check_schedule,
    ),
    Requirement(
        "test-restore",
        f"a test restore has passed in the last {_TEST_RESTORE_DAYS} days",
        "swarmbook backup PARAMS --verify",
        _check_test_restore,
    ),
    Requirement(
        "alerts",
        "alerts are sent to a person",
        f"set alert_email or alert_webhook; {_RUN_ADVICE}; then: swarmbook alerts PARAMS --test",
        lambda facts: _check_receivers(facts, "email", "webhook"),
    ),
    Requirement(
        "heartbeat",
        "an outside service notices when alerting stops",
        f"set alert_heartbeat; {_RUN_ADVICE}",
        lambda facts: _check_receivers(facts, "heartbeat"),
    ),
    Requirement(
        "kit",
        "a recovery kit has been exported since the nodes, secrets and settings last changed",
        "swarmbook export-kit PARAMS --to PUBLIC_KEY --out FILE",
        lambda facts: (facts.kit_is_current, "exported" if facts.kit_is_current else "missing or outdated"),
    ),
    Requirement(
        _STANDBY_REQUIREMENT,
        "a comparison has found the standby equal to its source",
        COMPARE_COMMAND,
        _check_standby,
        applies=lambda facts: bool(facts.params.standby_of),
    ),
)


def assess(facts: Facts) -> list[Finding]:
    """Check every requirement. A requirement that cannot be checked is not met."""
    findings = []
    for each in REQUIREMENTS:
        if not each.applies(facts):
            continue
        try:
            ok, actual = each.check(facts)
            fix = each.fix
        except SwarmbookError as error:
            ok = False
            actual = f"could not check: {error.what}"
            fix = error.next or "swarmbook status PARAMS"
        findings.append(
            Finding(name=each.name, expected=each.expected, actual=mask(actual), ok=ok, fix="" if ok else mask(fix))
        )
    return findings


def report(cluster: str, findings: Sequence[Finding], *, brief: bool = False) -> str:
    """List the unmet requirements with their fixes, followed by a one-line summary. With ``brief``, only that line."""
    unmet = [each for each in findings if not each.ok]
    summary = f"{cluster}: {len(findings) - len(unmet)} of {len(findings)} production requirements met"
    summary += "".join(
        f"; {each.actual}" for each in findings if each.name in (_MODE_REQUIREMENT, _STANDBY_REQUIREMENT) and each.ok
    )
    if brief:
        return summary + (f"; unmet: {', '.join(each.name for each in unmet)}" if unmet else "")
    items = (
        f"{each.name}\n  expected  {each.expected}\n  actual    {each.actual}\n  fix       {each.fix}" for each in unmet
    )
    return "\n\n".join([*items, summary])


def summarize_gaps(findings: Sequence[Finding]) -> list[str]:
    """Name the worst unmet requirements in at most five lines. The result is empty if all are met."""
    unmet = {finding.name: finding for finding in findings if not finding.ok}
    if not unmet:
        return []
    dependents = {dependent for name in unmet for dependent in _DEPENDENTS.get(name, ())}
    names = [name for name in dict.fromkeys([*_WORST_FIRST, *unmet]) if name in unmet and name not in dependents]
    lines = [
        f"Production requirements: {len(unmet)} of {len(findings)} unmet. For all fixes: swarmbook verify PARAMS --production"
    ]
    for name in names[:_MAX_NAMED]:
        actual = " ".join(unmet[name].actual.split())
        lines.append(f"  {name}: required: {unmet[name].expected}; now: {actual}")
    return lines
