"""Log the target and duration of every call to a host, for profiling.

The transcript is not enough for profiling, because it omits polls, logins and most Docker API requests.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

#: The environment variable that names the call log. All processes of a run append to that file. If the variable is
#: unset, nothing is logged.
CALL_LOG_VARIABLE = "SWARMBOOK_CALLS"


class CallKind(StrEnum):
    """The kind of a call."""

    LOGIN = "login"
    SSH = "ssh"
    DOCKER = "docker"
    #: The pause before a wait's final poll. The condition became true during this pause, so polling delayed the run by
    #: at most this long.
    LAST_PAUSE = "last pause"


@dataclass(frozen=True)
class Call:
    """One call: its kind, its host (empty for a pause), its start as Unix time, and its duration."""

    kind: CallKind
    host: str
    began: float
    seconds: float


def log_call(kind: CallKind, host: str, seconds: float) -> None:
    """Log a call that has just ended."""
    if file := os.environ.get(CALL_LOG_VARIABLE):
        # One short append needs no lock between threads or processes. A logging error must not fail the run.
        with contextlib.suppress(OSError), Path(file).open("a", encoding="utf-8") as stream:
            stream.write(json.dumps([kind.value, host, time.time() - seconds, seconds]) + "\n")


@contextlib.contextmanager
def timed_call(kind: CallKind, host: str) -> Iterator[None]:
    """Log the ``with`` block as one call with its duration, even if the block raises an error."""
    began = time.monotonic()
    try:
        yield
    finally:
        log_call(kind, host, time.monotonic() - began)


def read_calls(text: str) -> list[Call]:
    """Parse the contents of a call log. The calls are in the order in which they ended."""
    return [Call(CallKind(kind), *rest) for kind, *rest in map(json.loads, text.splitlines())]
