"""Report a scheduled command's failure once, and again when it changes or ends."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from swarmbook.base.files import write_atomic
from swarmbook.base.secrets import mask
from swarmbook.runner.hooks import FORMAT, Hook, deliver


def report(
    hooks: Sequence[Hook], folder: Path, database: str, command: str, trouble: str, said: str, patience_s: float
) -> list[str]:
    """Call the hooks where it is not as it was the last time.

    Args:
        hooks: Of the parameters.
        folder: The cluster's; in it lies what the trouble was.
        database: Which of the cluster's databases it is about: another one may be well.
        command: What ran.
        trouble: What is wrong, in a word that stays the same while it lasts; empty where nothing is.
        said: The same for a person.
        patience_s: Seconds that each hook may take.

    Returns:
        A line for each hook that could not be called.
    """
    mark = folder / f"{database}-{command}.trouble"
    if trouble == (mark.read_text("utf-8") if mark.exists() else ""):
        return []
    if trouble:
        write_atomic(mark, trouble)
    else:
        mark.unlink()
    text = mask(f"{command}: cluster {folder.name}, database {database}: {said}")
    summary = {
        "format": FORMAT, "text": text, "cluster": folder.name, "command": command, "run": "",
        "status": "failed" if trouble else "completed",
        "exit_code": int(bool(trouble)), "seconds": 0.0, "changes": 0, "chapters": [], "failed_checks": [],
    }  # fmt: skip
    return deliver(hooks, summary, "", patience_s)
