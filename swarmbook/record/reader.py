"""Build a record from a run's ledger, summary and notebooks.

The ledger takes precedence. Without a ledger, the same information is read from the summary and the notebooks' outputs.
"""

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from swarmbook.base.errors import UsageError
from swarmbook.base.text import shell_quoted
from swarmbook.model import ledger, states
from swarmbook.model.command import read_details
from swarmbook.model.deployed import Material
from swarmbook.model.ledger import BrokenChain, Chain, read_chain, read_run
from swarmbook.model.old_wording import RunWording
from swarmbook.model.record import Approved, Failure, HeldPlan, Link, Record
from swarmbook.model.results import Counts, NotebookRecord, RecordedChange, StepRecord, read_check, sent_requests
from swarmbook.model.transcript import Command
lazy from swarmbook.record.notebooks import read_executed_notebook, recorded_steps

__all__ = ["SUMMARY", "from_chain", "read_record", "read_unbroken"]

SUMMARY = "summary.json"
_CONTEXT_KEYS = ("signer", "user", "sudo_user", "hostname", "command", "git", "platform")
Event = Mapping[str, Any]


def read_record(folder: Path) -> Record:
    """Read a run's folder, even if parts of it are missing or damaged.

    Example:
        >>> record = read_record(Path("tests/unit/kept/run-format-1"))
        >>> record.status, [chapter.number for chapter in record.chapters]
        ('failed', ['02', '03', '05'])

    Args:
        folder: A run's folder in ``runs/CLUSTER``.

    Raises:
        UsageError: The folder is not a run's folder, or a newer version of swarmbook wrote it.
    """
    folder = folder.resolve()
    try:
        return _read_run_folder(folder)
    except UsageError:
        raise
    except (LookupError, TypeError, ValueError, AttributeError) as error:
        what = "the record of this run cannot be read: it is damaged"
        details = repr(error)[:200]
        raise UsageError(
            what, where=str(folder), seen=details, next=f"swarmbook audit {shell_quoted(folder)}"
        ) from error


def read_unbroken(folder: Path) -> Record:
    """Read a run from its ledger alone, after verifying the hash chain.

    Use this function if decisions depend on the record.

    Args:
        folder: The run's folder. A run that was killed is accepted.

    Raises:
        UsageError: The folder is not a run's folder, its ledger's hash chain is broken, or a newer version of swarmbook
            wrote it.
    """
    chain = read_run(folder)
    try:
        return from_chain(folder, chain)
    except (LookupError, TypeError, ValueError, AttributeError) as error:
        what = "the run's ledger is intact, but has an unexpected format"
        details = repr(error)[:200]
        raise UsageError(
            what, where=str(folder), seen=details, next=f"swarmbook audit {shell_quoted(folder)}"
        ) from error


def from_chain(folder: Path, chain: Chain) -> Record:
    """Build a record from a verified ledger.

    Args:
        folder: The run's folder.
        chain: The run's ledger.

    Raises:
        LookupError, TypeError, ValueError, AttributeError: An event has an unexpected format.
    """
    return replace(_RecordBuilder(RunWording(chain.events).events()).record(folder), head=chain.head)


def _read_run_folder(folder: Path) -> Record:
    summary = _read_json_object(folder / SUMMARY)
    events, broken, head = _read_events(folder / ledger.FILE)
    if not summary and not events:
        raise UsageError(
            "this is not a run directory",
            where=str(folder),
            seen=f"neither {SUMMARY} nor {ledger.FILE} can be read" if folder.is_dir() else "no such folder",
            next="choose a run from: ls runs/CLUSTER",
        )
    if events:
        ledger.RUN_FORMAT.require(events[0].get("format"), str(folder))
    wording = RunWording(events)
    record = replace(_RecordBuilder(wording.events()).record(folder), broken=broken, head=head)
    if summary:
        record = _with_summary(record, summary, wording)
    return _with_notebooks(record, wording)


def _read_events(path: Path) -> tuple[Sequence[Event], str, str]:
    """Return the ledger's events, a description of any break in its hash chain, and the hash of its last line.

    A broken ledger is read as far as possible.
    """
    try:
        data = path.read_bytes()
    except OSError:
        return (), "the file is missing or unreadable", ""
    try:
        chain = read_chain(data)
        return chain.events, "", chain.head
    except BrokenChain as error:
        return tuple(_parse_json_lines(data.decode("utf-8", "replace"))), str(error), ""


def _parse_json_lines(text: str) -> Iterable[dict[str, Any]]:
    for line in text.splitlines():
        try:
            data = json.loads(line)
        except ValueError, RecursionError:
            continue
        if isinstance(data, dict):
            yield data


def _read_json_object(path: Path) -> dict[str, Any]:
    try:
        data = json.loads(path.read_text(encoding="utf-8"))
    except OSError, ValueError, RecursionError:
        return {}
    return data if isinstance(data, dict) else {}


def _parse_time(text: Any) -> float:
    try:
        parsed = datetime.fromisoformat(str(text))
    except ValueError:
        return 0.0
    return (parsed if parsed.tzinfo else parsed.replace(tzinfo=UTC)).timestamp()


# -- the ledger --------------------------------------------------------------------------------------------------------


class _RecordBuilder:
    """Builds a record in one pass over the events, and assigns each event to its step.

    The notebook kernel logs checks, commands and plans without naming their step. Each such event is assigned to the
    step that the runner has started and not yet ended.
    """

    def __init__(self, events: Iterable[Event]) -> None:
        self._run: Event = {}
        self._end: Event = {}
        self._chapters: dict[str, NotebookRecord] = {}
        self._steps: list[StepRecord] = []
        self._current_step: int | None = None  # an index into _steps
        self._checks_by_step: dict[int, list[Any]] = {}
        self._changes_by_step: dict[int, list[RecordedChange]] = {}
        self._commands_by_step: dict[int, list[Command]] = {}
        self._commands: list[Command] = []
        self._approvals: list[Approved] = []
        self._failures: list[Failure] = []
        self._plan: HeldPlan | None = None
        self._host_keys: dict[str, str] = {}
        self._addresses: dict[str, str] = {}
        self._materials: dict[tuple[str, str, str], Material] = {}
        self._kernels: dict[str, str] = {}
        self._modules: list[Event] = []
        self._edited_files: set[str] = set()
        self._last_event_time = 0.0
        for event in events:
            self._last_event_time = _parse_time(event.get("time")) or self._last_event_time
            if self._end:
                self._reopen()
            getattr(self, f"_handle_{event.get('event')}", self._ignore)(event)

    def record(self, folder: Path) -> Record:
        run = self._run
        end = self._end
        for at, step in enumerate(self._steps):
            self._steps[at] = replace(
                step,
                checked=tuple(self._checks_by_step.get(at, ())),
                planned=tuple(self._changes_by_step.get(at, ())),
                commands=tuple(self._commands_by_step.get(at, ())),
                # The step of a killed run has no last event, which would list its requests.
                requests=step.requests or sent_requests(self._commands_by_step.get(at, ())),
            )
        began = _parse_time(run.get("time")) or _folder_time(folder)
        parent = run.get("parent") or {}
        chapters = run.get("chapters") or ()
        versions = {name: run[name] for name in ("swarmbook", "python", "interpreter") if run.get(name)}
        elapsed = max(0.0, self._last_event_time - began) if began else 0.0
        notebooks = []
        for notebook in self._chapters.values():
            steps = tuple(step for step in self._steps if step.number == notebook.number)
            notebooks.append(replace(notebook, steps=steps))
        digests = {module["name"]: module["sha256"] for module in self._modules}
        for chapter in chapters:
            digests.update(chapter.get("modules", {}).items())
            digests[str(chapter.get("notebook"))] = chapter.get("sha256")
        return Record(
            folder=folder,
            run=str(run.get("run") or ""),
            cluster=str(run.get("cluster") or ""),
            status=str(end.get("status") or states.RUNNING),
            exit_code=end.get("exit_code"),
            began=began,
            seconds=float(end.get("seconds") or elapsed),
            chapters=tuple(notebooks),
            commands=tuple(sorted(self._commands, key=lambda command: command.began)),
            parameters=dict(run.get("parameters") or {}),
            plan=self._plan,
            approvals=tuple(self._approvals),
            failures=tuple(self._failures),
            parent=Link(*(str(parent.get(key) or "") for key in ("run", "status", "head"))) if parent else None,
            note=str(run.get("note") or ""),
            facts=_string_values({key: run[key] for key in _CONTEXT_KEYS if run.get(key)}),
            versions=_string_values({**versions, **self._kernels, **(run.get("packages") or {})}),
            notebooks=_string_values(digests),
            host_keys=self._host_keys,
            addresses=self._addresses,
            materials=tuple(self._materials.values()),
            reason=str(run.get("reason") or ""),
            paths={str(chapter["number"]): str(chapter["path"]) for chapter in chapters if chapter.get("path")},
            checks_only=bool(run.get("checks_only")),
            modules=tuple((str(module["path"]), str(module["digest"])) for module in self._modules),
            edited_files=tuple(sorted(self._edited_files)),
            unused_parameters=dict(run.get("unused_parameters") or {}),
        )

    def _reopen(self) -> None:
        """Discard the conclusion of an interactive run that continued. Its ledger has a new conclusion later."""
        self._end = {}
        self._failures = []
        self._modules = []
        while self._steps and self._steps[-1].status == states.NOT_RUN:
            self._steps.pop()

    def _ignore(self, event: Event) -> None:
        """Ignore an event that a record does not need, or that a later version of swarmbook added."""

    def _handle_run(self, event: Event) -> None:
        self._run = event
        self._handle_nodes(event)
        for chapter in event.get("chapters") or ():
            number = str(chapter["number"])
            name = str(chapter["name"])
            notebook = str(chapter.get("notebook") or f"{number}_{name}.ipynb")
            self._chapters[number] = NotebookRecord(number, name, states.NOT_RUN, notebook=notebook)

    def _handle_nodes(self, event: Event) -> None:
        """Update the nodes' host keys and addresses.

        Run and notebook events include these only when they have changed.
        """
        if "host_keys" in event:
            self._host_keys = _string_values(event["host_keys"] or {})
        if "addresses" in event:
            self._addresses = _string_values(event["addresses"] or {})

    def _handle_end(self, event: Event) -> None:
        self._end = event

    def _handle_chapter(self, event: Event) -> None:
        number = str(event.get("number"))
        name = str(event.get("name"))
        known = self._chapters.get(number) or NotebookRecord(number, name, "", notebook=f"{number}_{name}.ipynb")
        self._chapters[number] = replace(
            known,
            status=str(event.get("status") or states.RUNNING),
            seconds=float(event.get("seconds") or 0),
            proof=str(event.get("proof") or ""),
        )
        self._handle_nodes(event)
        self._current_step = None
        self._edited_files.update(map(str, event.get("edited_files", ())))
        if "kernel" in event:
            self._add_kernel(number, event["kernel"])

    def _add_kernel(self, number: str, kernel: Event) -> None:
        description = f"Python {kernel['python']}, {kernel['interpreter']}" if "python" in kernel else "not reported"
        self._kernels[f"kernel of {number}"] = description
        self._modules += kernel.get("modules", ())

    def _handle_step(self, event: Event) -> None:
        title = str(event.get("title"))
        status = str(event.get("status") or states.COMPLETED)
        number = str(event.get("number"))
        chapter = str(event.get("chapter"))
        if number not in self._chapters:
            notebook = f"{number}_{chapter}.ipynb"
            self._chapters[number] = NotebookRecord(number, chapter, states.RUNNING, notebook=notebook)
        when = _parse_time(event.get("time"))
        seconds = float(event.get("seconds") or 0)
        current = self._steps[self._current_step] if self._current_step is not None else None
        if current is None or (current.number, current.title) != (number, title) or status == states.RUNNING:
            self._steps.append(
                StepRecord(number, chapter, title, states.RUNNING, began=when - seconds).with_caveats(event)
            )
            self._current_step = len(self._steps) - 1
        if status != states.RUNNING:
            assert self._current_step is not None
            step = replace(self._steps[self._current_step], status=status, seconds=seconds)
            self._steps[self._current_step] = step.with_counts(Counts.from_json(event)).with_caveats(event)
            self._current_step = None

    def _handle_check(self, event: Event) -> None:
        if self._current_step is not None:
            self._checks_by_step.setdefault(self._current_step, []).append(read_check(event))

    def _handle_command(self, event: Event) -> None:
        seconds = float(event.get("seconds") or 0)
        host, text, tail = (str(event.get(key) or "") for key in ("host", "text", "tail"))
        # Unless the event gives the command's start, its time is the command's end.
        began = float(event.get("began") or _parse_time(event.get("time")) - seconds)
        command = Command(
            host=host,
            text=text.strip(),
            exit=int(event.get("exit") or 0),
            seconds=seconds,
            tail=tail,
            began=began,
            **read_details(event),
        )
        self._commands.append(command)
        if self._current_step is not None:
            self._commands_by_step.setdefault(self._current_step, []).append(command)

    def _handle_plan(self, event: Event) -> None:
        if "digest" in event:
            changes = int(event.get("changes") or 0)
            self._plan = HeldPlan(str(event["digest"]), changes, bool(event.get("partial")))
        elif self._current_step is not None:
            changed = (RecordedChange.from_json(change) for change in event.get("changes") or ())
            self._changes_by_step.setdefault(self._current_step, []).extend(changed)

    def _handle_material(self, event: Event) -> None:
        material = Material.from_json(event)
        self._materials[material.host, material.kind, material.name] = material

    def _handle_approval(self, event: Event) -> None:
        texts = {key: str(event.get(key) or "") for key in ("time", "word", "by", "how", "signed")}
        self._approvals.append(Approved(**texts, what=tuple(str(line) for line in event.get("what") or ())))

    def _handle_failure(self, event: Event) -> None:
        if event.get("what") == ledger.TORN:
            return
        number, what, detail, code = (str(event.get(key) or "") for key in ("number", "what", "detail", "code"))
        self._failures.append(
            Failure(
                number=number,
                what=what,
                detail=detail,
                code=code,
                lines=tuple(str(line) for line in event.get("lines") or ()),
            )
        )


def _folder_time(folder: Path) -> float:
    match = re.match(r"(\d{4}-\d\d-\d\d)T(\d\d)-(\d\d)-(\d\d)Z", folder.name)
    return _parse_time(f"{match[1]}T{match[2]}:{match[3]}:{match[4]}Z") if match else 0.0


def _string_values(values: Mapping[str, Any]) -> dict[str, str]:
    return {
        str(key): value if isinstance(value, str) else json.dumps(value, sort_keys=True)
        for key, value in sorted(values.items())
    }


# -- data that is not in the ledger ------------------------------------------------------------------------------------


def _with_titles(steps: Iterable[StepRecord], wording: RunWording) -> tuple[StepRecord, ...]:
    return tuple(replace(step, title=wording.step_title(step.number, step.title)) for step in steps)


def _with_summary(record: Record, summary: Mapping[str, Any], wording: RunWording) -> Record:
    """Add the information that only the summary has. For a run without a ledger, that is everything."""
    known = {chapter.number: chapter for chapter in record.chapters}
    reported = [NotebookRecord.from_json(chapter) for chapter in summary.get("chapters") or ()]
    reported = [replace(chapter, steps=_with_titles(chapter.steps, wording)) for chapter in reported]
    for chapter in reported:
        recorded = known.get(chapter.number, chapter)
        recorded = chapter if recorded.status in states.NOT_STARTED_STATES and chapter.reached else recorded
        known[chapter.number] = replace(
            chapter,
            status=recorded.status,
            proof=recorded.proof or chapter.proof,
            steps=recorded.steps or chapter.steps,
        )
    failed = {failure.number for failure in record.failures}
    failures = [
        Failure(
            number=check.number,
            what=check.error.get("ename", "Error"),
            detail=check.error.get("evalue", ""),
            code=check.error.get("code", ""),
            lines=check.lines,
        )
        for check in reported
        if check.error and check.number not in failed
    ]
    ended = record.exit_code is not None
    return replace(
        record,
        status=record.status if ended else str(summary.get("status") or record.status),
        exit_code=record.exit_code if ended else summary.get("exit_code"),
        seconds=record.seconds if ended else float(summary.get("seconds") or record.seconds),
        chapters=tuple(known.values()),
        failures=(*record.failures, *failures),
    )


def _with_notebooks(record: Record, wording: RunWording) -> Record:
    """Add the information that only the notebooks contain.

    The notebooks supply each step's summary line, and the steps that were not reached. Without a ledger, all details
    come from the notebooks.
    """
    chapters: list[NotebookRecord] = []
    parameters: dict[str, Any] = {}
    python = ""
    has_ledger = any(step.began for step in record.steps)
    for chapter in record.chapters:
        nb = read_executed_notebook(record.folder / (chapter.notebook or f"{chapter.number}_{chapter.name}.ipynb"))
        shown: Sequence[StepRecord] = ()
        if nb is not None:
            parameters.update((nb.metadata.get("papermill") or {}).get("parameters") or {})
            python = str((nb.metadata.get("language_info") or {}).get("version", "")) or python
            shown = _with_titles(recorded_steps(nb, chapter.number, chapter.name), wording)
        chapters.append(replace(chapter, steps=tuple(_merge_steps(chapter.steps, shown, has_ledger))))
    steps = [step for chapter in chapters for step in chapter.steps]
    commands = record.commands or tuple(command for step in steps for command in step.commands)
    began = record.began or min((step.began for step in steps if step.began), default=0.0)
    last = max((step.began + step.seconds for step in steps), default=0.0)
    return replace(
        record,
        chapters=tuple(chapters),
        commands=commands,
        began=began,
        seconds=record.seconds or max(0.0, last - began),
        parameters=record.parameters if record.parameters or record.unused_parameters else parameters,
        versions=record.versions or ({"python": python} if python else {}),
    )


def _merge_steps(
    recorded_steps: Sequence[StepRecord], notebook_steps: Sequence[StepRecord], has_ledger: bool
) -> Iterable[StepRecord]:
    """Yield the steps in notebook order, each merged with its data from the ledger or from ``summary.json``.

    If the run has a ledger, steps that are missing from it are yielded without their changes, checks and commands.
    """
    remaining = list(recorded_steps)
    for step in notebook_steps:
        at = next((at for at, recorded in enumerate(remaining) if recorded.title == step.title), None)
        if at is None:  # the step was not reached, or is not in the ledger
            yield replace(step, planned=(), checked=(), commands=()) if has_ledger else step
            continue
        recorded = remaining.pop(at)
        # A step without a start time comes from summary.json, which has only counts.
        if not recorded.began:
            counts = Counts(recorded.hosts, recorded.changes, recorded.checks, recorded.failed)
            yield replace(step, status=recorded.status).with_counts(counts)
        else:
            yield replace(
                recorded,
                summary=step.summary,
                planned=recorded.planned or step.planned,
                checked=recorded.checked or step.checked,
                commands=recorded.commands or step.commands,
            )
    yield from remaining
