"""Notebooks to run, and their results."""

from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.secrets import Secret
from swarmbook.base.text import format_count, format_hosts, truncate
from swarmbook.model import states
from swarmbook.model.checks import Check
from swarmbook.model.notebooks import UserNotebook
from swarmbook.model.transcript import Command

#: The beginning of the warning about a cell that a verification has left out.
LEFT_OUT_PREFIX = "verify left out cell"
_MAX_LISTED_REQUESTS = 10
_MAX_REQUEST_LENGTH = 200


@dataclass(frozen=True)
class Counts:
    """A step's numbers of hosts, changes, checks and failed checks."""

    hosts: int = 0
    changes: int = 0
    checks: int = 0
    failed: int = 0

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> Counts:
        """Parse the counts. Each value may be a number, or a list whose length is the count."""

        def count(name: str) -> int:
            value = data.get(name)
            return len(value) if isinstance(value, list) else int(value or 0)

        return cls(count("hosts"), count("changes"), count("checks"), count("failed"))

    def __add__(self, other: Counts) -> Counts:
        return Counts(
            self.hosts + other.hosts,
            self.changes + other.changes,
            self.checks + other.checks,
            self.failed + other.failed,
        )


@dataclass(frozen=True)
class NotebookJob:
    """One notebook to execute, with its parameters.

    Args:
        number: Such as ``04``. For a user's notebook without a number, the stem of its file name.
        name: Such as ``deploy_consul``; empty for a user's notebook without a number.
        already_completed: The run that is being resumed had completed this notebook. It is executed again to verify that.
        file: The parameter file's path, for the commands that the notebook shows.
        own: The parsed notebook, if it is a user's.
        checks_only: The steps of a user's notebook must not apply changes.
        kernel: The kernel of a plain notebook; empty for the current interpreter.
        secrets: The parameters of a plain notebook that the executed copy must not show.
        warnings: The lines to print before anything is recorded.
        overwritten: The parameters that a plain notebook assigns again before it reads them, with the cell's number.
        unknown_parameters: The given parameters that no notebook of the run declares or mentions.
        parameter_warnings: The warnings about the parameters as a whole, which the record shows with the first step.
    """

    path: Path
    parameters: Mapping[str, Any]
    number: str
    name: str
    already_completed: bool = False
    file: str = ""
    own: UserNotebook | None = None
    checks_only: bool = False
    kernel: str = ""
    secrets: tuple[Secret, ...] = ()
    warnings: tuple[str, ...] = ()
    overwritten: Mapping[str, int] = field(default_factory=dict)
    unknown_parameters: tuple[str, ...] = ()
    parameter_warnings: tuple[str, ...] = ()

    @classmethod
    def of(cls, notebook: UserNotebook, parameters: Mapping[str, Any]) -> NotebookJob:
        """Return the job for a user's notebook."""
        stem = notebook.path.stem
        number, _, name = stem.partition("_") if notebook.reference.isdigit() else (stem, "", "")
        # Add a prefix to a name that is all digits or starts with a dot. Otherwise it would be mistaken for a phase
        # number or a temporary file.
        if not name and (stem.isdigit() or stem.startswith(".")):
            number = f"notebook-{stem}"
        return cls(notebook.path, parameters, number, name, own=notebook)

    @property
    def notebook(self) -> str:
        """File name of the executed notebook in the run's folder."""
        # Rename a notebook called "report", because its HTML page would overwrite the run's report.html.
        if self.number.lower() == "report":
            return f"notebook-{self.number}.ipynb"
        return f"{self.number}_{self.name}.ipynb" if self.name else f"{self.number}.ipynb"


@dataclass(frozen=True)
class RecordedChange:
    """A change as stored in a record.

    Unlike :class:`~swarmbook.model.change.Change`, this accepts any action, because records from other versions of
    swarmbook must remain readable.

    Args:
        action: The action, as the recording version named it.
        word: The confirmation word; empty if none was needed.
    """

    host: str
    action: str
    detail: str = ""
    word: str = ""

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> RecordedChange:
        """Parse a change from a ledger or a step's output, in any format version."""
        return cls(*(str(data.get(key) or "") for key in ("host", "action", "detail", "word")))

    @property
    def sentence(self) -> str:
        """The description for display."""
        return self.detail or self.action


_CODES: Mapping[str, Code] = {code.value: code for code in Code}


def read_check(data: Mapping[str, Any]) -> Check:
    """Parse a check from a ledger or a step's output. An unknown code becomes the default code."""
    host, name, wanted, seen = (str(data.get(key)) for key in ("host", "name", "wanted", "seen"))
    code = _CODES.get(data.get("code", ""), Code.CHECK_FAILED)
    return Check(host, name, wanted=wanted, seen=seen, ok=bool(data.get("ok")), code=code)


@dataclass(frozen=True)
class SentRequest:
    """A command or statement with unknown effects, and the number of times that it was sent to any of the hosts."""

    hosts: str
    text: str
    count: int

    def __str__(self) -> str:
        return f"{self.text} ({self.hosts})"


def sent_requests(commands: Iterable[Command]) -> tuple[SentRequest, ...]:
    """Summarize the commands with unknown effects. The ledger has all of them, with their complete text."""
    hosts_by_text: dict[str, list[str]] = {}
    for command in commands:
        if command.unknown_effect:
            text = truncate(" ".join(command.text.split()), _MAX_REQUEST_LENGTH, "...")
            if text not in hosts_by_text and len(hosts_by_text) >= _MAX_LISTED_REQUESTS:
                text = "further requests; see the ledger"
            hosts_by_text.setdefault(text, []).append(command.host)
    return tuple(SentRequest(format_hosts(hosts), text, len(hosts)) for text, hosts in hosts_by_text.items())


@dataclass(frozen=True)
class StepRecord:
    """The record of one step: a code cell below a level-2 heading.

    Args:
        number: The number of its notebook.
        chapter: The name of its notebook.
        title: The heading above its cell.
        status: The cell's execution status.
        began: Its start as Unix time; 0 if not recorded.
        planned: Its planned changes.
        checked: Its checks.
        unknown_effects: Whether the cell ran code outside a ``Step``. It may then have made more changes than
            ``changes`` counts.
        warning: A message if the step completed but may have done nothing, such as a check that returned no rows.
        cell: The position of a user's cell in its notebook, as plans number it; 0 if not recorded.
        requests: The requests with unknown effects that the cell sent.
    """

    number: str
    chapter: str
    title: str
    status: str
    hosts: int = 0
    changes: int = 0
    checks: int = 0
    failed: int = 0
    seconds: float = 0.0
    began: float = 0.0
    summary: str = ""
    planned: tuple[RecordedChange, ...] = ()
    checked: tuple[Check, ...] = ()
    commands: tuple[Command, ...] = ()
    unknown_effects: bool = False
    warning: str = ""
    cell: int = 0
    requests: tuple[SentRequest, ...] = ()

    @property
    def heading(self) -> str:
        """The title for display. A cell without a heading is named by its position, as in plans."""
        if self.cell and self.title.startswith("Code cell "):
            return f"Cell {self.cell}"
        return self.title

    @property
    def untested(self) -> bool:
        """Whether the step completed without carrying out any of its checks."""
        return not self.changes and {check.result for check in self.checked} == {"not tested"}

    @property
    def untested_label(self) -> str:
        """The word for an :attr:`untested` step."""
        return "skipped" if all(check.seen.startswith("skipped") for check in self.checked) else "not tested"

    @property
    def has_passed_check(self) -> bool:
        """Whether the step compared at least one value with success. A summary has only the number of checks."""
        if not self.checked:
            return self.checks > self.failed
        return any(check.result == "ok" for check in self.checked)

    @property
    def made(self) -> tuple[RecordedChange, ...]:
        """The planned changes that the step reported as applied."""
        # If a cell caught an error, the record does not say which of its steps stopped.
        if self.status == states.COMPLETED and self.changes < len(self.planned):
            return ()
        return self.planned[: self.changes]

    @property
    def attempted(self) -> tuple[RecordedChange, ...]:
        """The other planned changes. They may have been applied in full, in part, or not at all."""
        return self.planned[len(self.made) :]

    def to_json(self) -> dict[str, Any]:
        """Return the counts for ``summary.json``. The details are in the ledger and the notebook."""
        names = ("number", "chapter", "title", "status", "hosts", "changes", "checks", "failed", "seconds")
        return {name: getattr(self, name) for name in names} | self.caveats

    @property
    def caveats(self) -> dict[str, Any]:
        """The fields that only some steps have as JSON data. Each is omitted unless it is set."""
        values = {
            "unknown_effects": self.unknown_effects,
            "warning": self.warning,
            "cell": self.cell,
            "requests": [asdict(request) for request in self.requests],
        }
        return {name: value for name, value in values.items() if value}

    def with_caveats(self, data: Mapping[str, Any]) -> StepRecord:
        """Return a copy whose :attr:`caveats` are read from ``data``."""
        return replace(
            self,
            unknown_effects=bool(data.get("unknown_effects")),
            warning=str(data.get("warning") or ""),
            cell=int(data.get("cell") or 0),
            requests=tuple(
                SentRequest(str(request["hosts"]), str(request["text"]), int(request["count"]))
                for request in data.get("requests") or ()
            ),
        )

    def with_counts(self, counts: Counts) -> StepRecord:
        """Return a copy with these counts."""
        return replace(self, hosts=counts.hosts, changes=counts.changes, checks=counts.checks, failed=counts.failed)

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> StepRecord:
        """Read a step of a ``summary.json``."""
        number, chapter, title, status = (str(data.get(key)) for key in ("number", "chapter", "title", "status"))
        step = cls(number, chapter, title, status, seconds=float(data.get("seconds") or 0))
        return step.with_counts(Counts.from_json(data)).with_caveats(data)


def count_changes(steps: Iterable[StepRecord], noun: bool = True) -> str:
    """Describe the number of changes for display. If a step has unknown effects, the text never claims zero changes."""
    steps = list(steps)
    count = sum(step.changes for step in steps)
    known = format_count(count, "change") if noun else f"{count:,}"
    if attempted := sum(len(step.attempted) for step in steps):
        known += f" + {attempted:,} attempted"
    if requests := count_requests(steps):
        unknown = format_count(requests, "request") + (" with unknown effects" if noun else "")
    elif any(step.unknown_effects for step in steps):
        unknown = "unknown effects" if noun else "unknown"
    else:
        return known
    return f"{known} + {unknown}" if count or attempted else unknown


def count_requests(steps: Iterable[StepRecord]) -> int:
    """Return the number of requests with unknown effects."""
    return sum(request.count for step in steps for request in step.requests)


def unknown_effects_flag(steps: Iterable[StepRecord]) -> dict[str, int]:
    """Return the JSON entries that flag unknown effects, and count the requests that have them; empty without any."""
    steps = list(steps)
    entries = {
        "unknown_effects": any(step.unknown_effects for step in steps),
        "unknown_requests": count_requests(steps),
    }
    return {name: value for name, value in entries.items() if value}


@dataclass(frozen=True)
class NotebookRecord:
    """The result of one notebook.

    Args:
        error: The name, message and code of the error that ended it.
        proof: Set only in a resumed run, for a notebook that the earlier run had completed. It is ``verified`` if the
            notebook changed nothing, and ``drifted`` if it had to make repairs.
        lines: The relevant lines of the collected logs.
    """

    number: str
    name: str
    status: str
    seconds: float = 0.0
    kernel_seconds: float = 0.0
    cell_seconds: float = 0.0
    import_seconds: float = 0.0
    notebook: str = ""
    steps: tuple[StepRecord, ...] = ()
    error: Mapping[str, str] | None = None
    proof: str = ""
    lines: tuple[str, ...] = ()

    @property
    def changes(self) -> int:
        """The number of changes."""
        return sum(step.changes for step in self.steps)

    @property
    def reached(self) -> bool:
        """Whether the notebook was started."""
        return self.status not in states.NOT_STARTED_STATES

    def to_json(self) -> dict[str, Any]:
        """Return the notebook's entry in ``summary.json``."""
        names = ("number", "name", "status", "seconds", "kernel_seconds", "cell_seconds", "import_seconds", "notebook")
        return {
            **{name: getattr(self, name) for name in names},
            "steps": [step.to_json() for step in self.steps],
            "error": None if self.error is None else dict(self.error),
            "proof": self.proof,
            "lines": list(self.lines),
            "changes": self.changes,
            **unknown_effects_flag(self.steps),
        }

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> NotebookRecord:
        """Parse a notebook's entry in ``summary.json``."""
        error: Mapping[str, Any] | None = data.get("error")
        kernel, cells, imports = (float(data.get(f"{name}_seconds") or 0) for name in ("kernel", "cell", "import"))
        return cls(
            number=str(data["number"]),
            name=str(data["name"]),
            status=str(data["status"]),
            seconds=float(data.get("seconds") or 0),
            kernel_seconds=kernel,
            cell_seconds=cells,
            import_seconds=imports,
            notebook=str(data.get("notebook") or ""),
            steps=tuple(StepRecord.from_json(step) for step in data.get("steps") or ()),
            error={key: str(value) for key, value in error.items()} if error else None,
            proof=str(data.get("proof") or ""),
            lines=tuple(str(line) for line in data.get("lines") or ()),
        )


@dataclass(frozen=True)
class RunResult:
    """The result of a run. ``status`` is the status of the notebook that ended the run."""

    folder: Path
    status: str
    exit_code: int
    seconds: float
    chapters: tuple[NotebookRecord, ...] = field(default=())
    #: The operator and the reason.
    attribution: Mapping[str, str] = field(default_factory=dict)

    @property
    def steps(self) -> Iterable[StepRecord]:
        """The steps of all notebooks, in order."""
        return (step for chapter in self.chapters for step in chapter.steps)

    @property
    def changes(self) -> int:
        """The number of changes."""
        return sum(chapter.changes for chapter in self.chapters)

    def line(self, cluster: str) -> str:
        """Summarize the run in one line."""
        steps = list(self.steps)
        text = (
            f"{format_count(sum(step.checks for step in steps), 'check')}, {sum(step.failed for step in steps)} failed"
        )
        if requests := count_requests(steps):
            text += f"; {format_count(requests, 'request')} with unknown effects"
        elif unknown_effects_flag(steps):
            text += "; cells with unknown effects ran"
        text += "".join(f"; warning: {step.warning}" for step in steps if step.warning)
        for ended in (chapter for chapter in self.chapters if chapter.reached and chapter.status != states.COMPLETED):
            error = ended.error or {}
            first = error.get("evalue", "").partition("\n")[0]
            text += f"; {ended.number} {ended.name} {ended.status}: {error.get('ename', '')}: {first}"
        verdict = "fine" if self.exit_code == 0 else "NOT FINE"
        return f"{cluster}: {verdict}: {text}; {self.seconds:.1f} s; {self.folder}"

    def to_json(self) -> dict[str, Any]:
        """Return the result as plain data. ``exit_code`` is null while the run is in progress."""
        return {
            "status": self.status,
            "exit_code": None if self.status == states.RUNNING else self.exit_code,
            "seconds": self.seconds,
            "changes": self.changes,
            **unknown_effects_flag(self.steps),
            "folder": str(self.folder),
            **self.attribution,
            "chapters": [chapter.to_json() for chapter in self.chapters],
        }
