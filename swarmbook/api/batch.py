"""Run one notebook for many inputs, each with its own kernel and record."""

import contextlib
import io
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from swarmbook.api.planning import needs_approval
from swarmbook.api.reporting import copy_to_store
from swarmbook.api.session import Session
from swarmbook.base.errors import Interrupted
from swarmbook.base.external_errors import to_swarmbook_error
from swarmbook.base.secrets import mask
from swarmbook.base.terminal import say
from swarmbook.model import states
from swarmbook.params.standalone import is_standalone
from swarmbook.params.user_notebooks import NOTEBOOK_KEY_PREFIX
from swarmbook.record.index import update_indexes
from swarmbook.runner.console import Console
from swarmbook.runner.shared import SharedRunner, shared_runner
from swarmbook.state.cluster import Cluster


@dataclass(frozen=True)
class InputResult:
    """The result of one input.

    Args:
        folder: Its record, or None if its run did not start.
        unused: The names of its values that the notebook overwrote.
    """

    input: str
    status: str
    exit_code: int
    seconds: float = 0.0
    folder: Path | None = None
    error: str = ""
    warnings: tuple[str, ...] = ()
    unused: tuple[str, ...] = ()


def can_run_in_parallel(session: Session) -> bool:
    """Tell whether a run neither uses a cluster nor may ask for confirmation."""
    return is_standalone(session.params, session.numbers) and not needs_approval(session.params, session.numbers)


def run_batch(sessions: Mapping[str, Session], jobs: int, report: Callable[[InputResult], None]) -> list[InputResult]:
    """Run the session of each input, ``jobs`` at a time. ``report`` receives each result as soon as it is known.

    Raises:
        SwarmbookError: An input is invalid, or another run holds a lock. Nothing has run.
    """
    _check_sessions(sessions)
    with contextlib.ExitStack() as stack:
        for name in sorted({session.params.cluster for session in sessions.values() if session.needs_lock}):
            stack.enter_context(Cluster(name).lock("batch"))
        shared = stack.enter_context(shared_runner())

        def run_input(name: str) -> InputResult:
            if shared.stop.requested:
                return InputResult(name, states.NOT_RUN, Interrupted.exit_code)
            result = _run_session(name, sessions[name], shared)
            with contextlib.suppress(OSError):  # a closed pipe must not stop the batch
                report(result)
            return result

        with ThreadPoolExecutor(jobs) as pool:
            results = list(pool.map(run_input, sessions))
    _publish(sessions, results)
    return results


def _check_sessions(sessions: Mapping[str, Session]) -> None:
    warnings: list[str] = []
    for session in sessions.values():
        # Prepare a copy, because a session keeps its parsed notebook, and there may be thousands of sessions.
        for job in replace(session).prepare(Cluster(session.params.cluster)).values():
            warnings += job.warnings
    for warning in dict.fromkeys(warnings):
        say(warning, err=True)


def _run_session(name: str, session: Session, shared: SharedRunner) -> InputResult:
    began = time.monotonic()
    try:
        run = replace(session, batch=shared, quiet=True).run()
        record = run.record
    except Exception as caught:  # one input must not stop the others
        error = to_swarmbook_error(caught)
        return InputResult(name, states.FAILED, error.exit_code, error=mask(f"{type(error).__name__}: {error}"))
    return InputResult(
        input=name,
        status=record.status,
        exit_code=run.exit_code,
        seconds=round(time.monotonic() - began, 1),
        folder=run.folder,
        error="\n".join(failure.text() for failure in record.failures),
        warnings=tuple(step.warning for step in record.steps if step.warning),
        unused=tuple(key.removeprefix(NOTEBOOK_KEY_PREFIX) for key in record.unused_parameters),
    )


def _publish(sessions: Mapping[str, Session], results: list[InputResult]) -> None:
    """Update each index and store once, because an update reads all earlier runs."""
    published = set()
    for result in results:
        params = sessions[result.input].params
        if result.folder is None or (params.cluster, params.runs_store) in published:
            continue
        published.add((params.cluster, params.runs_store))
        update_indexes(result.folder.parent)
        if params.runs_store:
            copy_to_store(params, result.folder, Console(io.StringIO()))
