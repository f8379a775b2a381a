"""Wait until cloud instances run and accept SSH logins."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable
from swarmbook.model.node import Endpoint
from swarmbook.render.progress import Progress


def until_all_run(
    wait_for: Callable[..., Any],
    lacks: Callable[[], Mapping[str, str]],
    progress: Progress,
    *,
    timeout_s: float,
    where: str,
    next: str,
) -> None:
    """Wait until no machine lacks anything.

    Args:
        wait_for: Polls: :func:`swarmbook.base.wait.wait_for`, at the service's pace.
        lacks: Looks; returns what each machine still lacks, by name: nothing for one that runs and has its address.
        progress: Where it shows how far they are.
        timeout_s: Seconds that they may take.
        where: The service's address.
        next: What to type when they do not come.

    Raises:
        WaitTimeout: They did not come in time.
    """
    started = time.monotonic()

    def look() -> tuple[bool, str]:
        seen = lacks()
        late = [f"{name}: {lacking}" for name, lacking in seen.items() if lacking]
        if late:
            took = time.monotonic() - started
            progress.show(f"{len(seen) - len(late)} of {len(seen)} running after {took:.0f} s; {'; '.join(late)}")
        return not late, "\n".join(late)

    wait_for("all instances are running and have their addresses", look, timeout_s=timeout_s, where=where, next=next)


def host_key(
    wait_for: Callable[..., Any],
    scan: Callable[[Endpoint], str],
    name: str,
    end: Endpoint,
    progress: Progress,
    *,
    timeout_s: float,
    next: str,
) -> str:
    """Wait until a machine answers over SSH, and return the host key that it shows.

    Args:
        wait_for: Polls, as above.
        scan: Asks for a host key.
        name: The machine's.
        end: Where its SSH server listens.
        progress: Where it shows what it waits for.
        timeout_s: Seconds that it may take.
        next: What to look at when it stays silent.

    Raises:
        WaitTimeout: It did not answer in time.
    """

    def look() -> tuple[bool, str]:
        try:
            return True, scan(end)
        except HostUnreachable as error:
            progress.show(f"{name}: waiting for SSH at {end}")
            return False, error.seen or error.what

    return str(
        wait_for(
            f"{name} responds over SSH",
            look,
            timeout_s=timeout_s,
            where=str(end),
            next=next,
            code=Code.INSTANCE_SILENT,
        )
    )
