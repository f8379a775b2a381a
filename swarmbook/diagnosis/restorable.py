"""The range of times that can be restored, from the metrics that the archivers leave on the nodes."""

import re
from collections.abc import Mapping
from datetime import UTC, datetime

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError
from swarmbook.book.book import Book
from swarmbook.components.backup.metrics import CONTROL_HOST_METRICS, BackupMetric
from swarmbook.components.backup.reports import report_of
from swarmbook.components.backup.services import backup_stack, metrics_folder, scheduled_nodes
from swarmbook.diagnosis.problem import Problem, node_problems
from swarmbook.model.pitr import format_time
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe

_SAMPLE = re.compile(r'(\w+)\{database="([^"]*)"[^}]*\} ([0-9]{1,10})')


def _metrics_probe(params: Params) -> Probe[list[tuple[str, int]]]:
    def read(facts: Facts) -> list[tuple[str, int]]:
        samples = filter(None, map(_SAMPLE.fullmatch, facts["metrics"]))
        return [(sample[1], int(sample[3])) for sample in samples if sample[2] == params.mariadb_cluster_name]

    script = sh(
        "cat @{manual}/*.prom @{scheduled}/*.prom 2>/dev/null | as metrics",
        manual=CONTROL_HOST_METRICS,
        scheduled=metrics_folder(params),
    )
    return Probe(script, read)


def restorable_summary(book: Book) -> str:
    """Describe the latest restorable point and its last proof, as the nodes know them; empty without a backup."""
    return describe_restorable(read_backup_metrics(book))


def read_backup_metrics(book: Book) -> dict[str, int]:
    """Return the highest value of each backup metric on the nodes that respond."""
    probe = _metrics_probe(book.params)

    def ask(host: Host) -> list[tuple[str, int]]:
        try:
            return host.ask(probe, quiet=True)
        except SwarmbookError:
            return []

    # Sorting puts the highest value of each metric last.
    samples = sorted(sample for samples in book.fleet.each(ask).values() for sample in samples)
    earliest = [sample for sample in samples if sample[0] == BackupMetric.EARLIEST]
    return dict(samples + earliest[:1])


def describe_restorable(times: Mapping[str, int]) -> str:
    """Describe the backup metrics, given the lowest value of ``EARLIEST`` and the highest value of the others."""

    def latest(*metrics: BackupMetric) -> int:
        return max(times.get(metric.value, 0) for metric in metrics)

    def formatted(second: int) -> str:
        return format_time(datetime.fromtimestamp(second, UTC))

    point = latest(BackupMetric.RESTORABLE, BackupMetric.TAKEN, BackupMetric.SCHEDULED)
    if not point:
        return ""
    passed = latest(BackupMetric.VERIFIED, BackupMetric.PROVEN)
    proven = latest(BackupMetric.PROVEN)
    failed = latest(BackupMetric.FAILED_TEST)
    if failed > passed:
        proof = f"the test restore at {formatted(failed)} FAILED"
    # A test before a restore or a rollback proves only the discarded history.
    elif proven and proven >= latest(BackupMetric.NEW_HISTORY):
        proof = f"last proven by a test restore at {formatted(proven)}"
    else:
        proof = "not proven by a test restore that compared rows"
    earliest = latest(BackupMetric.EARLIEST)
    start = f"Earliest restorable point: {formatted(earliest)}\n" if earliest else ""
    return f"{start}Latest restorable point: {formatted(point)}; {proof}"


def backup_problems(book: Book, params: Params) -> list[Problem]:
    """Report the schedulers that keep failing. Other checks report a missing node or service."""

    def failure_on(host: Host) -> str:
        try:
            return host.ask(report_of(f"{backup_stack(params)}_{host.name}"), quiet=True).failing
        except SwarmbookError:
            return ""

    nodes = [node for node in book.ready() if node in scheduled_nodes(params)]
    failures = {node: failure for node, failure in book.fleet.each(failure_on, nodes).items() if failure}
    advice = f"For help: swarmbook explain {Code.BACKUPS_FAILING}"
    return node_problems(Code.BACKUPS_FAILING.value, "Scheduled backups are failing.", failures, advice)
