"""The structured data in a step's cell output.

Format 1 holds only counts. Format 2 holds the step's changes, checks, table and the commands that can change something. A command that ran on several
hosts is stored once. A long command is truncated, because the ledger has its full text. A
read-only step stores no commands and no times, so two executions on the same cluster produce the same data.
Format 3 stores the titles of checks, where format 2 has IDs.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.secrets import mask
from swarmbook.model.checks import Check
from swarmbook.model.formats import Format
from swarmbook.model.old_wording import reword_check
from swarmbook.model.results import Counts, RecordedChange, read_check
from swarmbook.model.transcript import Command

STEP_MIME = "application/vnd.swarmbook.step+json"
#: The MIME type of a cell's output if the cell ends with a step object that is not called. The data has the key
#: ``name``.
UNCALLED_MIME = "application/vnd.swarmbook.uncalled+json"
FORMAT = Format("the step", 3)
_MAX_COMMAND_LENGTH = 600
_WARNING_PREFIX = "WARNING: "


@dataclass(frozen=True)
class StepOutput:
    """The structured output of one step.

    Args:
        columns: The columns of its table, if the table is not a list of checks.
        rows: The rows of that table.
        seconds: Its duration; 0 for a read-only step.
        looked: Whether the step is read-only.
        stopped: Whether an error stopped it.
    """

    summary: str = ""
    counts: Counts = field(default_factory=Counts)
    changes: tuple[RecordedChange, ...] = ()
    checks: tuple[Check, ...] = ()
    columns: tuple[str, ...] = ()
    rows: tuple[tuple[str, ...], ...] = ()
    commands: tuple[Command, ...] = ()
    seconds: float = 0.0
    looked: bool = False
    stopped: bool = False

    def to_json(self) -> dict[str, Any]:
        """Serialize the output for the notebook. The caller must mask the result."""
        data: dict[str, Any] = {
            "format": FORMAT.newest,
            "summary": self.summary,
            "hosts": self.counts.hosts,
            "failed": self.counts.failed,
            "changes": [vars(change) for change in self.changes],
            "checks": [check.to_json() for check in self.checks],
        }
        if self.columns:
            data["table"] = {"columns": list(self.columns), "rows": [list(row) for row in self.rows]}
        if self.looked:
            return {**data, "looked": True}
        data["seconds"] = round(self.seconds, 3)
        data["commands"] = _group_commands(command for command in self.commands if not command.read_only)
        return {**data, "stopped": True} if self.stopped else data

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> StepOutput:
        """Parse the output of any supported format. Newer or damaged data yields at most the counts."""
        if FORMAT.refusal(data.get("format")):
            return cls()
        changes = data.get("changes")
        checks = data.get("checks")
        counts = Counts.from_json(data)
        if not isinstance(changes, list) or not isinstance(checks, list):
            return cls(counts=counts)
        if data.get("format") == 2:
            checks = [reword_check(check) for check in checks]
        table = data.get("table") or {}
        return cls(
            summary=str(data.get("summary") or ""),
            counts=counts,
            changes=tuple(RecordedChange.from_json(change) for change in changes),
            checks=tuple(read_check(check) for check in checks),
            columns=tuple(str(column) for column in table.get("columns") or ()),
            rows=tuple(tuple(map(str, row)) for row in table.get("rows") or ()),
            commands=tuple(_ungroup_commands(data.get("commands") or ())),
            seconds=float(data.get("seconds") or 0),
            looked=bool(data.get("looked")),
            stopped=bool(data.get("stopped")),
        )


def read_outputs(outputs: Iterable[Mapping[str, Any]]) -> StepOutput:
    """Parse and combine the step data in a cell's outputs. A cell without any gives an empty result."""
    steps = []
    for output in outputs:
        data = (output.get("data") or {}).get(STEP_MIME)
        if isinstance(data, Mapping):
            steps.append(StepOutput.from_json(data))
    if len(steps) == 1:
        return steps[0]
    changes: list[RecordedChange] = []
    checks: list[Check] = []
    commands: list[Command] = []
    for step in steps:
        changes += step.changes
        checks += step.checks
        commands += step.commands
    return StepOutput(
        summary=" ".join(step.summary for step in steps if step.summary),
        counts=sum((step.counts for step in steps), Counts()),
        changes=tuple(changes),
        checks=tuple(checks),
        commands=tuple(commands),
        seconds=sum(step.seconds for step in steps),
        looked=bool(steps) and all(step.looked for step in steps),
        stopped=any(step.stopped for step in steps),
    )


def uncalled_warning(name: str) -> str:
    """Return the warning for a step that did not run."""
    return f"{name} was never called; to run a step, call it with (book)"


def output_warning(outputs: Iterable[Mapping[str, Any]]) -> str:
    """Return a warning if a cell left a step uncalled, or if its step produced no changes, checks or rows."""
    for data in (output.get("data") or {} for output in outputs):
        if isinstance(uncalled := data.get(UNCALLED_MIME), Mapping):
            return uncalled_warning(str(uncalled.get("name")))
        if isinstance(result := data.get(STEP_MIME), Mapping):
            step = StepOutput.from_json(result)
            if not (step.changes or step.checks or step.rows):
                return "a step returned no rows, so it checked nothing"
    return ""


def check_warning(checks: Iterable[Check]) -> str:
    """Return the warning of the first check that has one, such as the use of a fallback."""
    for check in checks:
        if check.code in (Code.FALLBACK_USED, Code.ENGINE_LOSES_NAMES):
            return f"{check.name}: {check.seen}; see swarmbook explain {check.code}"
        if check.name.startswith(_WARNING_PREFIX):
            return f"{check.name.removeprefix(_WARNING_PREFIX)}: {check.seen}"
    return ""


def _group_commands(commands: Iterable[Command]) -> list[dict[str, Any]]:
    groups: dict[tuple[str, int, str], list[Command]] = {}
    for command in commands:
        # Mask before truncating, because a truncated secret would not be recognized.
        groups.setdefault((mask(command.text), command.exit, command.tail), []).append(command)
    entries = []
    for (text, code, tail), ran in groups.items():
        omitted = len(text) - _MAX_COMMAND_LENGTH
        if omitted > 0:
            text = f"{text[:_MAX_COMMAND_LENGTH]}\n# ... {omitted} more characters"
        entry: dict[str, Any] = {"text": text, "exit": code}
        if tail:
            entry["tail"] = tail
        entry["ran"] = [[command.host, round(command.began, 3), command.seconds] for command in ran]
        entries.append(entry)
    return entries


def _ungroup_commands(groups: Sequence[Mapping[str, Any]]) -> list[Command]:
    commands = []
    for group in groups:
        for host, began, seconds in group["ran"]:
            command = Command(
                host=str(host),
                text=str(group["text"]),
                exit=int(group["exit"]),
                seconds=float(seconds),
                tail=str(group.get("tail", "")),
                began=float(began),
            )
            commands.append(command)
    return sorted(commands, key=lambda command: command.began)
