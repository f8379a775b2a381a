"""Report a scheduled command's failure once, and again when it changes or ends."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from swarmbook.base.files import write_atomic
from swarmbook.base.secrets import mask
from swarmbook.runner.hooks import FORMAT, Hook, deliver


def report(
    hooks: Sequence[Hook], folder: Path, database: str, command: str, trouble: str, message: str, timeout_s: float
) -> list[str]:
    """Call the hooks if the problem differs from that of the previous call, and return a line for each failed hook.

    Args:
        hooks: The hooks.
        folder: The cluster's folder, in which the previous problem is stored.
        database: The affected database. Each database of a cluster is tracked separately.
        command: The command that ran.
        trouble: An identifier that stays the same while the problem lasts; empty if there is no problem.
        message: A description of the problem.
        timeout_s: The timeout for each hook.
    """
    state_file = folder / f"{database}-{command}.trouble"
    if trouble == (state_file.read_text("utf-8") if state_file.exists() else ""):
        return []
    if trouble:
        write_atomic(state_file, trouble)
    else:
        state_file.unlink()
    text = mask(f"{command}: cluster {folder.name}, database {database}: {message}")
    summary = {
        "format": FORMAT, "text": text, "cluster": folder.name, "command": command, "run": "",
        "status": "failed" if trouble else "completed",
        "exit_code": int(bool(trouble)), "seconds": 0.0, "changes": 0, "chapters": [], "failed_checks": [],
    }  # fmt: skip
    return deliver(hooks, summary, "", timeout_s)
