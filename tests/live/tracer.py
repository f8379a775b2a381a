"""Record which cells start and finish, independently of swarmbook.

This file is copied into the project as ``fire_tracer.py``, and every cell calls it first. An IPython hook records the
cell's end, so that the cell's output is unchanged.

A cell boundary is too brief for a kill to hit. The tracer can therefore pause a cell before its start, at its first
line or at its end, until the test opens a FIFO.
"""

import contextlib
import os
import time
from typing import Any


def _record(word: str, place: str) -> None:
    sink = os.open(os.environ["FIRE_TRACE"], os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    try:
        os.write(sink, f"{word} {place} {os.getpid()} {time.time()}\n".encode())
    finally:
        os.close(sink)


def _pause_at(border: str, place: str) -> None:
    if os.environ.get("FIRE_GATE") == f"{border} {place}":
        _record(f"at-{border}", place)
        with open(os.environ["FIRE_FIFO"], "rb") as gate:
            gate.read()


def begin(place: str) -> None:
    """Record the start of a cell, and register a hook that records its end if the cell succeeds."""
    from IPython import get_ipython

    events = get_ipython().events  # type: ignore[no-untyped-call, union-attr]

    def end(result: Any) -> None:
        events.unregister("post_run_cell", end)
        if result.success:
            _record("end", place)
            with contextlib.suppress(KeyboardInterrupt):  # the cell has finished, so there is nothing to interrupt
                _pause_at("end", place)

    _pause_at("begin", place)
    events.register("post_run_cell", end)
    _record("begin", place)
    _pause_at("inside", place)
