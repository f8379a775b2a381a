"""Summarize a folder of learners' run records."""

import re
from collections.abc import Iterator
from pathlib import Path

from swarmbook.base.errors import UsageError
from swarmbook.exercises.incidents import (
    CHALLENGE,
    COMMITS_LOST,
    DEBRIEF_READ,
    HINTS,
    SERVICE_RESTORED,
    TIME,
    challenge_for_seed,
)
from swarmbook.model import ledger, states
from swarmbook.model.checks import Table
from swarmbook.model.record import Record
from swarmbook.model.rundir import home
from swarmbook.record.audit import audit
from swarmbook.record.manifest import is_viewer_file
from swarmbook.record.mismatch import EXIT_UNTRUSTED
from swarmbook.record.reader import read_record

_COLUMNS = ["learner", "exercise", "result", "time", "hints", "commits lost", "record"]
_SOLVED = "solved"
_SOLVED_AFTER_DEBRIEF = "solved after the debrief"


def grades(folder: Path, allowed_signers: str | None = None) -> tuple[Table, list[str]]:
    """Return one row per learner and exercise, and a message for each record that failed its audit.

    A row shows the learner's first solution, or else the latest attempt.

    Args:
        folder: Has one subfolder per learner, which contains run folders at any depth. A run folder that is directly in
            ``folder`` is attributed to its operator.
        allowed_signers: The file that lists the learners' keys.

    Raises:
        UsageError: The folder contains no run records.
    """
    ledgers = (file for file in folder.rglob(ledger.FILE) if not is_viewer_file(file.relative_to(folder).as_posix()))
    runs = sorted(file.parent for file in ledgers)
    if not runs:
        raise UsageError(
            "the folder contains no run records",
            where=str(folder),
            wanted="one subfolder per learner, with a copy of that learner's runs directory",
            next="copy the records there, then: swarmbook grades FOLDER",
        )
    rejected = []
    accepted = []
    for run in runs:
        report = audit(run, home(), allowed_signers)
        if report.exit_code in (0, EXIT_UNTRUSTED):
            record = read_record(run)
            parents = run.relative_to(folder).parts[:-1]
            trust = "signer not verified" if report.exit_code else "trusted"
            accepted.append((record, parents[0] if parents else record.operator, trust))
        else:
            rejected.append(f"{run}: not counted: {report.finding}")
    rows: dict[tuple[str, str], list[str]] = {}
    for record, learner, trust in sorted(accepted, key=lambda each: each[0].began):
        for exercise, *result in _results(record):
            if (learner, exercise) not in rows or rows[learner, exercise][0] not in (_SOLVED, _SOLVED_AFTER_DEBRIEF):
                rows[learner, exercise] = [*result, trust]
    return Table(_COLUMNS, [[*key, *row] for key, row in sorted(rows.items())]), rejected


def _results(record: Record) -> Iterator[list[str]]:
    """Yield the exercise, result, time, hints and lost commits of each result in a record."""
    for step in record.steps:
        checks = {check.name: check for check in step.checked if check.host == "result"}
        if checks.keys() >= {CHALLENGE, SERVICE_RESTORED, COMMITS_LOST, TIME, HINTS, DEBRIEF_READ}:
            name = checks[CHALLENGE].seen
            seed = re.fullmatch(r"seed (\d+)", name)
            result = _SOLVED_AFTER_DEBRIEF if checks[DEBRIEF_READ].seen == "yes" else _SOLVED
            if not checks[COMMITS_LOST].ok:
                result = "service back, commits lost"
            if not checks[SERVICE_RESTORED].ok:
                result = "not solved"
            yield [
                challenge_for_seed(int(seed[1])) if seed else name,
                result,
                *(checks[each].seen for each in (TIME, HINTS, COMMITS_LOST)),
            ]
    for chapter in record.reached:
        path = Path(record.paths.get(chapter.number, ""))
        if path.parent.name == "exercises" and not path.stem.startswith("challenge"):
            yield [path.stem, _SOLVED if chapter.status == states.COMPLETED else "not solved", "-", "-", "-"]
