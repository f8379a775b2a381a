"""Wait until cloud instances run and accept SSH logins."""

import time
from collections.abc import Callable, Mapping
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable
from swarmbook.model.node import Endpoint
from swarmbook.render.progress import Progress


def wait_until_running(
    wait_for: Callable[..., Any],
    pending_reasons: Callable[[], Mapping[str, str]],
    progress: Progress,
    *,
    timeout_s: float,
    where: str,
    next: str,
) -> None:
    """Wait until all instances are running and have their addresses.

    Args:
        wait_for: :func:`swarmbook.base.wait.wait_for`, with the provider's polling intervals.
        pending_reasons: Returns why each instance is not ready, by name. The reason is empty for a ready instance.
        where: The API endpoint, for the timeout error.
        next: The suggested next action, for the timeout error.
    """
    started = time.monotonic()

    def poll() -> tuple[bool, str]:
        reasons = pending_reasons()
        pending = [f"{name}: {reason}" for name, reason in reasons.items() if reason]
        if pending:
            elapsed_s = time.monotonic() - started
            progress.show(
                f"{len(reasons) - len(pending)} of {len(reasons)} running after {elapsed_s:.0f} s; {'; '.join(pending)}"
            )
        return not pending, "\n".join(pending)

    wait_for("all instances are running and have their addresses", poll, timeout_s=timeout_s, where=where, next=next)


def wait_for_host_key(
    wait_for: Callable[..., Any],
    scan: Callable[[Endpoint], str],
    name: str,
    endpoint: Endpoint,
    progress: Progress,
    *,
    timeout_s: float,
    next: str,
) -> str:
    """Wait until a machine responds over SSH, and return its host key.

    ``next`` is the suggested next action for the timeout error.
    """

    def poll() -> tuple[bool, str]:
        try:
            return True, scan(endpoint)
        except HostUnreachable as error:
            progress.show(f"{name}: waiting for SSH at {endpoint}")
            return False, error.seen or error.what

    return str(
        wait_for(
            f"{name} responds over SSH",
            poll,
            timeout_s=timeout_s,
            where=str(endpoint),
            next=next,
            code=Code.INSTANCE_SILENT,
        )
    )
