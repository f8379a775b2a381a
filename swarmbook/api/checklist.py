"""The production checklist in a run's record."""

import json
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from swarmbook.base.files import write_atomic
from swarmbook.book.book import Book
from swarmbook.diagnosis.production import Facts, Finding, assess
from swarmbook.params import Params

_FILE = "production.json"


def checklist_json(cluster: str, findings: Sequence[Finding]) -> str:
    """Format the checklist, as the record stores it and ``verify --production --json`` prints it."""
    ready = all(finding.ok for finding in findings)
    data = {"cluster": cluster, "ready": ready, "requirements": [asdict(finding) for finding in findings]}
    return json.dumps(data, indent=2)


def record_checklist(params: Params, folder: Path, *, verified: bool | None, timeout_s: int) -> None:
    """Check the production requirements, and write the result into a run's folder before it is signed.

    Args:
        verified: Whether the run's verification passed; None if the run included no verification.
        timeout_s: The time limit for each request to a node or to the repository.
    """
    limited = params.model_copy(update={"backup_timeout": timeout_s, "wait_timeout": timeout_s})
    with Book("", limited) as book, book.cluster.read_only():
        findings = assess(Facts(book, verified))
    write_atomic(folder / _FILE, checklist_json(params.cluster, findings) + "\n")


def read_checklist(folder: Path) -> list[Finding]:
    """Return the checklist of a run; empty if the run has none."""
    if not (folder / _FILE).exists():
        return []
    return [Finding(**entry) for entry in json.loads((folder / _FILE).read_bytes())["requirements"]]
