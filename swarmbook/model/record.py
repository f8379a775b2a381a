"""The data model of a recorded run. Reports, comparisons and resumed runs all read it."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from swarmbook.model import states
from swarmbook.model.checks import Check
from swarmbook.model.deployed import Material
from swarmbook.model.results import NotebookRecord, StepRecord
from swarmbook.model.transcript import Command

__all__ = ["Approved", "Failure", "HeldPlan", "Link", "Record"]


@dataclass(frozen=True)
class HeldPlan:
    """The plan that limited a run.

    Args:
        digest: The digest of the plan file.
        changes: The number of planned changes.
        partial: Whether it covers only the steps that needed an approval.
    """

    digest: str
    changes: int
    partial: bool = False


@dataclass(frozen=True)
class Approved:
    """One approval in the ledger.

    Args:
        time: The ledger's timestamp.
        word: The confirmation word.
        by: The approver.
        how: ``typed``, ``--yes``, ``--approve DIGEST`` or ``signature``.
        what: The approved changes, one line each.
        signed: When the approver signed, in ISO format and UTC; empty if the approval does not say.
    """

    time: str
    word: str
    by: str
    how: str
    what: tuple[str, ...]
    signed: str = ""


@dataclass(frozen=True)
class Failure:
    """An error that ended a notebook.

    Args:
        number: The notebook's number; empty if it is not recorded.
        what: The error's class name.
        detail: Its message.
        code: Its code, if it is a swarmbook error.
        lines: The relevant lines of the collected logs.
    """

    number: str
    what: str
    detail: str = ""
    code: str = ""
    lines: tuple[str, ...] = ()

    def text(self) -> str:
        """Format the failure for display."""
        return "\n".join((f"{self.what}: {self.detail}" if self.detail else self.what, *self.lines))


@dataclass(frozen=True)
class Link:
    """A reference to the earlier run that this run resumes.

    Args:
        run: Its ID.
        status: Its final status.
        head: The hash of its ledger's last line when it was resumed.
    """

    run: str
    status: str
    head: str = ""


@dataclass(frozen=True)
class Record:
    """One run, as it was recorded.

    Args:
        folder: Its folder.
        run: Its ID; empty if there is no ledger.
        cluster: Its cluster; empty if the run had none.
        status: Its final status; ``running`` if no end is recorded.
        exit_code: Its exit code; None if no end is recorded.
        began: Its start as Unix time; 0 if unknown.
        seconds: Its duration.
        chapters: Its notebooks with their steps, including notebooks that did not run.
        commands: All commands, in start order. Each step also lists its own commands.
        parameters: The resolved parameters. Secrets are stored as references.
        plan: The plan that limited the run.
        approvals: The approvals.
        failures: The errors that ended its notebooks.
        parent: The run that it resumes.
        note: A prominent warning, for example that the run was a rehearsal.
        facts: The user, computer and command that started it.
        versions: The versions of swarmbook, Python and the packages.
        notebooks: The hash of each notebook's source.
        host_keys: The last recorded host key of each node.
        addresses: The private address of each node. Older runs do not record them.
        materials: The deployed software, as last recorded.
        head: The hash of the ledger's last line.
        broken: A description of the break in the hash chain; empty if the chain is intact.
        reason: The operator's ticket number or comment.
        paths: The path of each notebook that has no number, by its name.
        checks_only: The steps of the user's notebooks were not allowed to apply changes.
        modules: The path and digest of each local module that a kernel executed.
        edited_files: The pinned files that differed from the plan when a notebook ended.
        unused_parameters: The given values that the notebooks overwrote or did not know. ``parameters`` omits these.
    """

    folder: Path
    run: str = ""
    cluster: str = ""
    status: str = states.RUNNING
    exit_code: int | None = None
    began: float = 0.0
    seconds: float = 0.0
    chapters: tuple[NotebookRecord, ...] = ()
    commands: tuple[Command, ...] = ()
    parameters: Mapping[str, Any] = field(default_factory=dict)
    plan: HeldPlan | None = None
    approvals: tuple[Approved, ...] = ()
    failures: tuple[Failure, ...] = ()
    parent: Link | None = None
    note: str = ""
    facts: Mapping[str, str] = field(default_factory=dict)
    versions: Mapping[str, str] = field(default_factory=dict)
    notebooks: Mapping[str, str] = field(default_factory=dict)
    host_keys: Mapping[str, str] = field(default_factory=dict)
    addresses: Mapping[str, str] = field(default_factory=dict)
    materials: tuple[Material, ...] = ()
    head: str = ""
    broken: str = ""
    reason: str = ""
    paths: Mapping[str, str] = field(default_factory=dict)
    checks_only: bool = False
    modules: tuple[tuple[str, str], ...] = ()
    edited_files: tuple[str, ...] = ()
    unused_parameters: Mapping[str, Any] = field(default_factory=dict)

    @property
    def operator(self) -> str:
        """Who started the run, as USER@HOST; empty if that is not recorded."""
        user = self.facts.get("sudo_user") or self.facts.get("user")
        return f"{user}@{self.facts.get('hostname', '')}" if user else ""

    @property
    def steps(self) -> tuple[StepRecord, ...]:
        """Every step, in order."""
        return tuple(step for chapter in self.chapters for step in chapter.steps)

    @property
    def checks(self) -> tuple[tuple[StepRecord, Check], ...]:
        """Every check with the step that made it, in order."""
        return tuple((step, check) for step in self.steps for check in step.checked)

    @property
    def reached(self) -> tuple[NotebookRecord, ...]:
        """The notebooks that the run started, omitting those that it never reached."""
        return tuple(chapter for chapter in self.chapters if chapter.reached)

    @property
    def changes(self) -> int:
        """The number of changes."""
        return sum(step.changes for step in self.steps)

    @property
    def unknown_effects(self) -> bool:
        """Whether a cell ran code outside a step, so that :attr:`changes` may be incomplete."""
        return any(step.unknown_effects for step in self.steps)

    @property
    def failed(self) -> int:
        """The number of failed checks, including those of a step that was interrupted before counting them."""
        total = 0
        for step in self.steps:
            recorded = sum(not check.ok for check in step.checked)
            total += max(step.failed, recorded)
        return total

    def work(self) -> Iterator[tuple[str, float, float]]:
        """Yield each command's host, start time and end time. The times are in seconds since the start of the run."""
        for command in self.commands:
            ended = command.began + command.seconds - self.began
            yield command.host, max(ended - command.seconds, 0.0), ended
