"""The step: observe, plan, apply and verify.

A step has five main methods. ``observe`` reads the hosts. ``want`` reads the cluster's folder and the parameters.
``plan`` and ``verify`` are pure. ``apply`` makes the changes, and can be repeated after an interruption at any point.
Two more methods serve planning: ``assume`` describes nodes that do not exist yet, and ``forecast`` records the effects
on later steps.
"""

import contextlib
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, ClassVar, Protocol, cast

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed, SwarmbookError, UsageError
from swarmbook.base.extensions import Extension
from swarmbook.base.external_errors import is_external, to_swarmbook_error
from swarmbook.base.probe_cache import invalidate
from swarmbook.base.secrets import mask
from swarmbook.base.text import shell_quoted
from swarmbook.book.approval import confirm, enforced_plan
from swarmbook.book.book import Book
from swarmbook.book.display import display
from swarmbook.book.forecast import Forecast
from swarmbook.book.lease import lock_nodes
from swarmbook.book.pinned_values import require_planned_value
from swarmbook.book.result import Displayed, StepResult
from swarmbook.model.change import Change
from swarmbook.model.checks import Check, CheckTable, Table, skipped
from swarmbook.model.deployed import Material
from swarmbook.model.plan import Plan
from swarmbook.model.registry import Kind, phase_of
from swarmbook.model.step_output import UNCALLED_MIME, uncalled_warning
from swarmbook.params import Params
from swarmbook.render.changes import refuse_plan_mismatch, sentence
from swarmbook.render.drawing import timeline, with_control_host
from swarmbook.render.progress import ActivityLine

__all__ = ["Look", "Step", "changes_of", "look"]


class StepListener(Protocol):
    """Receives the outcome of a step."""

    def __call__(self, book: Book, *, failed: bool) -> None: ...


#: Called when a step returns its result or raises a SwarmbookError.
AFTER_STEP: Extension[StepListener] = Extension("swarmbook.components.billing:report_machine_costs")


class SecretsGuard(Protocol):
    """Encloses ``apply`` in a phase that installs secrets, and saves the staged files unless they are outdated."""

    def __call__(
        self, book: Book, number: str, commit_staged: Callable[[], None]
    ) -> contextlib.AbstractContextManager[None]: ...


GUARD_SECRETS: Extension[SecretsGuard] = Extension("swarmbook.components.current_secrets:guard_secrets")


class Step[Seen, Wanted](ABC):
    """Base class for an idempotent step. A notebook cell calls an instance of a subclass.

    ::

        class CreateOverlay(Step[Overlay, Network]):
            name = "overlay network"
            ...

        create_overlay = CreateOverlay()  # in the cell: swarm.create_overlay(book)
    """

    #: The step's name within its phase. It identifies the step in plans, records and messages.
    name: ClassVar[str]

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if not hasattr(cls, "name"):
            cls.name = cls.__name__

    @abstractmethod
    def observe(self, book: Book) -> Seen:
        """Return the current state, without changing anything.

        Raises:
            OutOfOrder: A prerequisite is missing, because an earlier notebook has not run.
        """

    def want(self, book: Book, seen: Seen) -> Wanted:
        """Return the desired state, based on the parameters and the cluster's folder.

        Missing keys and secrets are generated in a staging area, and are kept only if a change is applied. The default
        implementation returns the parameters.
        """
        return cast("Wanted", book.params)

    @abstractmethod
    def plan(self, wanted: Wanted, seen: Seen) -> list[Change]:
        """List the changes that lead to the desired state, in order. Must have no side effects."""

    @abstractmethod
    def apply(self, book: Book, wanted: Wanted, seen: Seen, changes: list[Change]) -> Seen | None:
        """Apply exactly these changes. After an interruption at any point, a new run must be able to continue.

        Returns:
            The new state if this method has just observed it, or None to have :meth:`observe` called again.
        """

    @abstractmethod
    def verify(self, wanted: Wanted, seen: Seen) -> list[Check]:
        """Compare the current state with the desired state. Must have no side effects."""

    def assume(self, ahead: Forecast, params: Params, seen: Seen | None) -> Seen:
        """Complete the observed state with assumptions about nodes that do not exist yet. Used only for planning.

        Args:
            ahead: The effects of the earlier steps.
            params: The parameters.
            seen: The observed state; None if nothing could be probed. It is never None if :attr:`asks_nodes` is false.
        """
        return cast("Seen", seen)

    def forecast(self, ahead: Forecast, seen: Seen, changes: list[Change]) -> None:  # noqa: B027
        """Record in ``ahead`` how these changes affect later steps. Used only for planning."""

    def advance(self, book: Book) -> bool:
        """Advance to the next round after all checks have passed. Most steps have only one round.

        Returns:
            Whether there is another round. If so, the step runs again.
        """
        return False

    def files(self, book: Book, wanted: Wanted) -> Mapping[str, str]:
        """Return the files to store in the run's folder, by name. They are stored even if nothing changed."""
        return {}

    def materials(self, book: Book, wanted: Wanted, seen: Seen) -> list[Material]:
        """List the deployed software for the run's record, without changing anything."""
        return []

    #: Whether :meth:`observe` probes the nodes. If it does not, the step can be planned before any node exists.
    asks_nodes: ClassVar[bool] = True
    #: Whether :meth:`observe` reads the database's contents. Such a step cannot be planned if a restore precedes it.
    reads_data: ClassVar[bool] = False
    #: False for a step that must work while machines are down, even when a script calls it outside its phase.
    _locks_nodes: ClassVar[bool] = True
    #: The phase of a built-in step that installs secrets or CAs, even when a script calls it outside that phase.
    _installs_secrets: ClassVar[str] = ""

    def hosts(self, book: Book) -> int:
        """Return the number of hosts that the step works on."""
        return len(book.params.nodes)

    def __call__(self, book: Book) -> StepResult:
        """Observe, plan, apply the changes under the cluster's lock, observe again, and verify.

        A step without changes observes only once. A step with several rounds (:meth:`advance`) repeats the cycle for
        each round.

        Raises:
            ConfirmationMissing: A change costs money or destroys data, and was not confirmed.
            PlanMismatch: The changes differ from the plan that limits the run.
            CheckFailed: A check failed after the changes were applied.
        """
        if (planned := book.plans(self)) is not None:
            return planned
        if reason := self._skip_reason(book):
            execution = _Execution(book)
            with execution:
                table = skipped(self.name, reason)
            return execution.result((), table, hosts=0)
        if book.checks_only:
            return self._check_without_applying(book)
        execution = _Execution(book)
        with execution:
            done, wanted, seen = self._run_round(book, enforced_plan())
            checks = _checks_of(self, wanted, seen)
            while all(check.ok for check in checks) and self.advance(book):
                invalidate()
                # Later rounds are not compared with the plan, because the approval of the first round covers them.
                changes, wanted, seen = self._run_round(book)
                done += changes
                checks = _checks_of(self, wanted, seen)
            if all(check.ok for check in checks):
                self._conclude(book)
            book.keep_files(self.files(book, wanted))
            if book.transcript.has_ledger and all(check.ok for check in checks):
                with book.asking():
                    book.transcript.record_materials(self.materials(book, wanted, seen))
        return execution.result(done, CheckTable(checks), self.hosts(book))

    def _skip_reason(self, book: Book) -> str:
        """Return why the parameters turn this step off, or an empty string."""
        return ""

    def _conclude(self, book: Book) -> None:  # noqa: B027
        """Act after all checks have passed, even if nothing changed."""

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        return _uncalled_step_output(self.name)

    def _lock_nodes(self, book: Book, what: str) -> contextlib.AbstractContextManager[None]:
        """Lock the nodes, unless the phase creates or deletes the machines on which the locks are stored."""
        if not self._locks_nodes:
            return contextlib.nullcontext()
        if any(phase_of(number).orders_machines for number in (book.phase, *phase_of(book.phase).undoes)):
            return contextlib.nullcontext()
        return lock_nodes(book, what)

    def _save_secrets(self, book: Book, commit_staged: Callable[[], None]) -> contextlib.AbstractContextManager[None]:
        if self._installs_secrets or phase_of(book.phase).installs_secrets:
            return GUARD_SECRETS.load()(book, self._installs_secrets or book.phase, commit_staged)
        commit_staged()
        return contextlib.nullcontext()

    def _check_without_applying(self, book: Book) -> StepResult:
        """Verify the current state, and report each pending change as a failed check."""
        execution = _Execution(book)
        with execution, book.asking(), book.cluster.read_only():
            seen = self.observe(book)
            wanted = self.want(book, seen)
            checks = [
                Check(change.host, "pending change", wanted="none", seen=sentence(change), ok=False)
                for change in changes_of(self, wanted, seen)
            ]
            checks += _checks_of(self, wanted, seen)
            table = CheckTable(checks, f"swarmbook run PARAMS --only {shell_quoted(book.phase)}")
        return execution.result((), table, self.hosts(book), looked=True)

    def _run_round(self, book: Book, approved: Plan | None = None) -> tuple[list[Change], Wanted, Seen]:
        with book.asking():
            seen = self.observe(book)
        with book.cluster.staged() as commit_staged:
            wanted = self.want(book, seen)
            changes = changes_of(self, wanted, seen)
            if approved is not None:
                mismatch = approved.mismatch(book.phase, self.name, changes)
                refuse_plan_mismatch(approved, book.phase, self.name, mismatch)
                require_planned_value(approved, book, self.name, wanted)
            if not changes:
                return changes, wanted, seen
            confirm(book, changes)
            book.transcript.record_plan(self.name, [(change, sentence(change)) for change in changes])
            purpose = f"{book.phase}: {self.name}"
            with book.cluster.lock(purpose), self._lock_nodes(book, purpose), self._save_secrets(book, commit_staged):
                try:
                    new_state = self.apply(book, wanted, seen, changes)
                finally:
                    invalidate()
        if new_state is None:
            with book.asking():
                new_state = self.observe(book)
        return changes, self.want(book, new_state), new_state


@dataclass(frozen=True)
class Look:
    """A step that makes no lasting changes. Create it with :func:`look`.

    Args:
        work: Returns a table or a list of checks.
        hosts: Returns the number of hosts that the step inspects.
        traces: The test data that the step writes and removes again; empty for a read-only step.
        sentence: A custom summary of what the step did.
    """

    work: Callable[[Book], Table | list[Check]]
    hosts: Callable[[Book], int]
    traces: str = ""
    sentence: str = ""

    def __call__(self, book: Book) -> StepResult:
        """Run the step, and return its findings.

        Raises:
            CheckFailed: A check failed.
        """
        if (planned := book.plans(None)) is not None:
            return planned
        execution = _Execution(book)
        announced = len(book.announced)
        with execution, book.looking():
            findings: Any = self.work(book)
        if hasattr(findings, "itertuples"):  # convert a pandas DataFrame to a Table
            findings = Table([str(column) for column in findings.columns], findings.itertuples(index=False))
        if isinstance(findings, Table):
            table = findings
        else:
            table = CheckTable(_require_list_of(Check, findings, self.work.__name__))
        changes = book.announced[announced:]
        return execution.result(changes, table, self.hosts(book), looked=True, traces=self.traces, said=self.sentence)

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        return _uncalled_step_output(self.work.__name__)


def _uncalled_step_output(name: str) -> dict[str, Any]:
    return {"text/plain": f"warning: {uncalled_warning(name)}", UNCALLED_MIME: {"name": name}}


def look(
    *, hosts: Callable[[Book], int] | int | None = None, traces: str = "", sentence: str = ""
) -> Callable[[Callable[[Book], Table | list[Check]]], Look]:
    """Turn a function that returns a table or checks into a step that makes no lasting changes.

    Args:
        hosts: The number of hosts that the step inspects; all nodes by default.
        traces: The test data that the step writes and removes again.
        sentence: A custom summary, for a step that leaves some test data behind.
    """

    def count(book: Book) -> int:
        if hosts is None:
            return len(book.params.nodes)
        if isinstance(hosts, int):
            return hosts
        return hosts(book)

    def decorate(work: Callable[[Book], Table | list[Check]]) -> Look:
        step = Look(work, count, traces, sentence)
        object.__setattr__(step, "__doc__", work.__doc__)
        return step

    return decorate


def changes_of[Seen, Wanted](step: Step[Seen, Wanted], wanted: Wanted, seen: Seen) -> list[Change]:
    """Call a step's ``plan`` method, and check that it returns a list of changes."""
    return _require_list_of(Change, step.plan(wanted, seen), f"plan of the step {step.name}")


def _checks_of[Seen, Wanted](step: Step[Seen, Wanted], wanted: Wanted, seen: Seen) -> list[Check]:
    return _require_list_of(Check, step.verify(wanted, seen), f"verify of the step {step.name}")


def _require_list_of[T](kind: type[T], found: object, source: str) -> list[T]:
    items: list[Any] = list(found) if isinstance(found, Iterable) else [found]
    if not all(isinstance(item, kind) for item in items):
        raise UsageError(
            f"{source} must return a list of {kind.__name__} objects",
            seen=mask(f"{found!r:.200}"),
            next="correct the step; see docs/own-notebooks.md",
            code=Code.NOTEBOOK_INVALID,
        )
    return items


class _Execution:
    """One execution of a step. It collects the commands that run during the step, for the step's result or error."""

    def __init__(self, book: Book) -> None:
        self._book = book
        self._position = book.transcript.position()
        self._started = time.monotonic()
        self._progress = ActivityLine()
        self._recording = book.transcript.step()

    def __enter__(self) -> _Execution:
        self._recording.__enter__()
        self._progress.__enter__()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: object) -> None:
        self._progress.__exit__(kind, error, None)
        self._recording.__exit__(None, None, None)
        raw = error if error is not None and is_external(error) else None
        if isinstance(raw, Exception):
            error = to_swarmbook_error(raw)
        if isinstance(error, SwarmbookError) and not isinstance(error, CheckFailed):
            # The error will end the cell, so display the commands that the step has run so far.
            commands = self._book.transcript.since(self._position)
            if commands:
                table = Table(["step"], [["stopped: " + error.what]])
                display(
                    StepResult(
                        changes=(),
                        table=table,
                        commands=commands,
                        hosts=len(self._book.params.nodes),
                        seconds=0.0,
                        stopped=True,
                    )
                )
            AFTER_STEP.load()(self._book, failed=True)
        if raw is not None:
            assert error is not None
            raise error from raw

    def result(
        self,
        changes: Iterable[Change],
        shown: Table,
        hosts: int,
        *,
        looked: bool = False,
        traces: str = "",
        said: str = "",
    ) -> StepResult:
        book = self._book
        if isinstance(shown, CheckTable):
            book.transcript.record_checks(shown.checks)
        commands = book.transcript.since(self._position)
        # A read-only step gets no timeline, because its output must be identical from one run to the next.
        work = [] if looked else book.transcript.work_since(self._position, self._started)
        seconds = time.monotonic() - self._started
        picture = timeline(with_control_host([(0.0, seconds)], work), "Timeline of this step") if work else ""
        result = StepResult(
            changes=tuple(changes),
            table=shown,
            commands=commands,
            hosts=hosts,
            seconds=seconds,
            looked=looked,
            picture=picture,
            traces=traces,
            said=said,
        )
        AFTER_STEP.load()(self._book, failed=bool(result.failed))
        if result.failed:
            display(result)
            assert isinstance(shown, CheckTable)
            shown.raise_for_failures(_advice_for_failed_checks(book.phase))
        # Display the result explicitly. The record is built from a cell's outputs, and a user's cell may discard the
        # return value.
        if book.notebook is not None:
            display(result)
            return Displayed(**vars(result))
        return result


def _advice_for_failed_checks(number: str) -> str:
    if not number:  # a script has no notebook to repeat
        return ""
    phase = phase_of(number)
    if phase.kind is Kind.USER:
        return f"fix the cause, then: swarmbook run PARAMS --only {shell_quoted(number)}"
    notebook = phase.file.removesuffix(".ipynb")
    # Do not suggest repeating a read-only notebook, because the same checks would fail again.
    if phase.only_verifies:
        return f"swarmbook run PARAMS, which fixes what it can; {notebook} only checks"
    if phase.prints_results:  # `run` cannot start at such a notebook
        return f"review the step's commands and output in {notebook}"
    return f"review the step's commands and output in {notebook}; then: swarmbook run PARAMS --from {number}"
