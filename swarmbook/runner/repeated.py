"""Notify the hooks when a scheduled command starts to fail, fails differently, or succeeds again."""

from collections.abc import Sequence
from pathlib import Path

from swarmbook.base.files import write_atomic
from swarmbook.runner.hooks import Hook, send_to_hooks, summary_without_run


def report_if_changed(
    hooks: Sequence[Hook], folder: Path, database: str, command: str, problem_id: str, message: str, timeout_s: float
) -> list[str]:
    """Call the hooks if ``problem_id`` has changed since the last call. Return a message for each hook that failed.

    Args:
        folder: The cluster's folder, in which the previous problem is stored.
        database: The affected database. Each database of a cluster is tracked separately.
        problem_id: An identifier that stays the same while the problem lasts; empty if there is no problem.
        timeout_s: The timeout for each hook.
    """
    state_file = folder / f"{database}-{command}.trouble"
    if problem_id == (state_file.read_text("utf-8") if state_file.exists() else ""):
        return []
    if problem_id:
        write_atomic(state_file, problem_id)
    else:
        state_file.unlink()
    text = f"{command}: cluster {folder.name}, database {database}: {message}"
    summary = summary_without_run(text, folder.name, command, exit_code=int(bool(problem_id)))
    return send_to_hooks(hooks, summary, "", timeout_s)
