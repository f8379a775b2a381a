"""A short-lived cache of probe results that the kernels of one run share."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import shutil
import threading
import time
from pathlib import Path
from typing import Any

#: Variable of the environment: a private folder that the kernels have in common. Where there is none, nothing is kept.
FOLDER = "SWARMBOOK_LATELY"
#: Seconds for which an answer holds.
_HOLDS_S = 10.0
_CHANGED = "changed"


def shared() -> bool:
    """Tell whether this process shares answers with others."""
    return _folder() is not None


def known(question: str) -> Any:
    """Return the answer to a question that was kept a moment ago; None where there is none, or it holds no more."""
    if (folder := _folder()) is None or (kept := _read(folder / _name(question))) is None:
        return None
    changed = _read(folder / _CHANGED) or {"asked": 0.0}
    return kept["answer"] if kept["asked"] > max(changed["asked"], time.monotonic() - _HOLDS_S) else None


def keep(question: str, asked: float, answer: Any) -> None:
    """Keep an answer.

    Args:
        question: All of it.
        asked: When it was asked, before the answer came: seconds on the monotonic clock, which all processes of a
            computer share.
        answer: Plain data.
    """
    if (folder := _folder()) is not None:
        with contextlib.suppress(OSError):  # a full disk, say: the next one asks again
            _write(folder / _name(question), {"asked": asked, "answer": answer})


def forget() -> None:
    """Let no answer hold any more that was asked for until now: something was changed."""
    if (folder := _folder()) is not None:
        try:
            _write(folder / _CHANGED, {"asked": time.monotonic()})
        except OSError:  # removing works on a full disk, too; from here on nothing is kept
            shutil.rmtree(folder, ignore_errors=True)


def _folder() -> Path | None:
    folder = os.environ.get(FOLDER)
    return Path(folder) if folder else None


def _name(question: str) -> str:
    return hashlib.sha256(question.encode()).hexdigest()


def _read(file: Path) -> dict[str, Any] | None:
    try:
        return dict(json.loads(file.read_text(encoding="utf-8")))
    except FileNotFoundError:
        return None


def _write(file: Path, data: dict[str, Any]) -> None:
    aside = file.with_name(f"{file.name}-{os.getpid()}-{threading.get_ident()}")
    aside.write_text(json.dumps(data), encoding="utf-8")
    aside.replace(file)
