"""Log the target and duration of every call to a host, for profiling.

The transcript will not do for that: it leaves out polls, logins and most of what engines are asked.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

#: Variable of the environment: the file to which all processes of a run add their calls. Without it, nothing is noted.
FILE = "SWARMBOOK_CALLS"


class Kind(str, Enum):
    """What a call is."""

    LOGIN = "login"
    SSH = "ssh"
    DOCKER = "docker"
    #: The pause before the poll that ended a wait: the wait could have ended so much earlier at best.
    LAST_PAUSE = "last pause"


@dataclass(frozen=True)
class Call:
    """One call.

    Args:
        kind: What it was.
        host: Who was called; empty for a pause.
        began: Seconds since 1970.
        seconds: Until the answer came.
    """

    kind: Kind
    host: str
    began: float
    seconds: float


def note(kind: Kind, host: str, seconds: float) -> None:
    """Note a call that has just ended.

    Args:
        kind: What it was.
        host: Who was called.
        seconds: How long it took.
    """
    if file := os.environ.get(FILE):
        # One short write to the file's end, so threads and processes need no lock. No run fails for want of a profile.
        with contextlib.suppress(OSError), Path(file).open("a", encoding="utf-8") as stream:
            stream.write(json.dumps([kind.value, host, time.time() - seconds, seconds]) + "\n")


@contextlib.contextmanager
def calling(kind: Kind, host: str) -> Iterator[None]:
    """Note a call that lasts as long as this does, also one that fails.

    Args:
        kind: What it is.
        host: Who is called.
    """
    began = time.monotonic()
    try:
        yield
    finally:
        note(kind, host, time.monotonic() - began)


def read_calls(text: str) -> list[Call]:
    """Read what was noted, in the order in which the calls ended.

    Args:
        text: The file's content.
    """
    return [Call(Kind(kind), *rest) for kind, *rest in map(json.loads, text.splitlines())]
