"""Resume an earlier run, verifying its completed notebooks again."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from swarmbook.base.errors import UsageError
from swarmbook.base.text import shell_quoted
from swarmbook.model import states
from swarmbook.model.ledger import Chain, is_truncated, read_run
from swarmbook.model.record import Link
from swarmbook.model.registry import PHASES
from swarmbook.record.reader import from_chain, read_unbroken


@dataclass(frozen=True)
class ResumableRun:
    """The parts of an earlier run's record that are needed to resume it.

    Args:
        status: How it ended; ``running`` if it was killed.
        head: The hash of its ledger's last line, which the resuming run records as its link to this run.
        parameters: Its resolved parameters, with secrets as references.
        chapters: The numbers or paths of its notebooks, in order.
        completed: The notebooks that it recorded as completed.
        checks_only: Whether it was a verification.
    """

    folder: Path
    run: str
    cluster: str
    status: str
    head: str
    parameters: Mapping[str, Any]
    chapters: tuple[str, ...]
    completed: frozenset[str]
    checks_only: bool = False

    def link(self) -> Link:
        """Return the link that the resuming run stores in its ledger."""
        return Link(self.run, self.status, self.head)

    def notebooks_to_run(self) -> list[str]:
        """List the notebooks that the resumed run executes.

        Completed notebooks are included, so that they are verified again.

        Completed destructive notebooks are excluded, because they would remove what was built after them. So is a
        completed rotation, which would begin its next stage.

        Raises:
            UsageError: No notebook remains.
        """
        once = {number for number, phase in PHASES.items() if phase.is_destructive or phase.runs_first}
        numbers = [number for number in self.chapters if number not in once & self.completed]
        if not numbers:
            raise UsageError(
                "there is nothing to resume: the run has finished, and must not be repeated",
                where=str(self.folder),
                seen=self.status,
                next="swarmbook run PARAMS",
            )
        return numbers


def read_run_to_resume(folder: Path, trusted: Chain | None = None) -> ResumableRun:
    """Read the run to resume, which may have been killed.

    ``trusted`` is the trusted part of the run's ledger, which determines what to run. The default is the whole ledger.

    Raises:
        UsageError: The folder is not a run's folder, or its ledger is broken or does not record what was run.
    """
    record = full_record = read_unbroken(folder)
    if trusted is not None:
        record = from_chain(folder, trusted)
    if not (record.run and record.chapters):
        raise UsageError(
            "the run's ledger does not record what was run",
            where=str(folder),
            seen="its first event names no notebooks" if record.run else "its first event names no run",
            next=f"swarmbook audit {shell_quoted(folder)}",
        )
    exact = (trusted or read_run(folder)).run.get("exact_parameters", {})
    # Releases up to 0.3.0 recorded no exact values.
    truncated = [name for name, value in record.parameters.items() if name not in exact and is_truncated(value)]
    if truncated:
        raise UsageError(
            "the run cannot be resumed, because its ledger has only part of a long value",
            where=str(folder),
            seen=", ".join(truncated),
            next="repeat the original command, without --resume",
        )
    parameters = {**record.parameters, **record.unused_parameters}
    parameters |= {name: json.loads("".join(parts)) for name, parts in exact.items()}
    return ResumableRun(
        folder=folder,
        run=record.run,
        cluster=record.cluster,
        status=full_record.status,
        head=full_record.head,
        parameters=parameters,
        chapters=tuple(record.paths.get(chapter.number, chapter.number) for chapter in record.chapters),
        completed=frozenset(
            record.paths.get(chapter.number, chapter.number)
            for chapter in record.chapters
            if chapter.status == states.COMPLETED
        ),
        checks_only=record.checks_only,
    )
