"""Fingerprint a run's failures, so that a repeated failure is reported once."""

from pathlib import Path

from swarmbook.base.errors import SwarmbookError
from swarmbook.model.record import Record
from swarmbook.model.states import COMPLETED, INTERRUPTED, RUNNING
from swarmbook.record.reader import read_record
from swarmbook.record.runs import list_run_folders

#: A run's failures: each failed check as (notebook, host, name), and each aborted notebook as (notebook, "", error
#: code).
FailureSet = frozenset[tuple[str, str, str]]


def failures_of(record: Record) -> FailureSet:
    """Return a run's failures; empty if it had none."""
    checks = {(step.number, check.host, check.name) for step, check in record.checks if not check.ok}
    with_failed_checks = {number for number, _, _ in checks}
    aborted = set()
    for chapter in record.reached:
        if chapter.status != COMPLETED and chapter.number not in with_failed_checks:
            cause = (chapter.error or {}).get("code") or chapter.status
            aborted.add((chapter.number, "", str(cause)))
    return frozenset(checks | aborted)


def outcome_changed(folder: Path) -> bool:
    """Tell whether a run's failures differ from the failures of the previous run of the same notebooks.

    A difference is a new, changed or resolved problem. Interrupted runs are skipped. If there is no earlier run, any
    failure counts as a difference.
    """
    record = read_record(folder)
    numbers = [chapter.number for chapter in record.chapters]
    runs = [path.name for path in list_run_folders(folder.parent)]
    for name in reversed(runs[: runs.index(folder.name)]):
        try:
            before = read_record(folder.parent / name)
        except SwarmbookError:  # skip a truncated record, or one in another format
            continue
        if [chapter.number for chapter in before.chapters] == numbers and before.status not in (INTERRUPTED, RUNNING):
            return failures_of(before) != failures_of(record)
    return bool(failures_of(record))
