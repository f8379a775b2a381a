"""Launch and terminate EC2 instances idempotently."""

from __future__ import annotations

import contextlib
import time
import uuid
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from swarmbook.base.errors import OrderUncertain, ProviderError, WaitTimeout
from swarmbook.base.files import write_private
from swarmbook.model.transcript import Transcript
from swarmbook.providers.ec2.api import Ec2Api
from swarmbook.providers.ec2.types import Instance, Spec
from swarmbook.render.progress import Progress

#: Seconds after which an instance that was ordered shows itself for certain, or was never made.
_SHOWN_S = 900


class Orders:
    """Orders instances, starts them and ends them.

    Args:
        api: The service.
        listed: Gives the cluster's instances, also those that end.
        folder: Where the token of an order is kept from before it is sent: a run that is killed then may send it again.
        transcript: Gets each order as a person would type it.
        wait_for: :func:`swarmbook.base.wait.wait_for`, with its pauses set.
        settle_s: Seconds that an order may take to show itself when its answer was lost.
    """

    def __init__(
        self,
        api: Ec2Api,
        listed: Callable[[], Sequence[Instance]],
        folder: Path,
        transcript: Transcript,
        wait_for: Callable[..., Any],
        settle_s: float,
    ) -> None:
        self._api = api
        self._listed = listed
        self._folder = folder
        self._transcript = transcript
        self._wait_for = wait_for
        self._settle_s = settle_s

    def _token(self, node: str) -> str:
        """Return the client token for an order.

        The previous token is reused if its order may have been accepted and the instance has not appeared yet.
        """
        file = self._folder / node
        with contextlib.suppress(OSError):
            if time.time() - file.stat().st_mtime < _SHOWN_S:
                token = file.read_text(encoding="utf-8").strip()
                if token and token not in [instance.token for instance in self._listed()]:
                    return token
        token = uuid.uuid4().hex
        write_private(file, token + "\n")
        return token

    def place(self, spec: Spec) -> None:
        """Order one instance, once.

        Raises:
            OrderUncertain: The answer was lost, and no such instance has shown itself.
            ProviderError: The order was refused.
        """
        token = self._token(spec.node)
        started, exit_code, outcome = time.monotonic(), 0, ""
        try:
            self._api.order(spec, token)
        except OrderUncertain as error:
            self._find(spec, token, error)
        except ProviderError as error:
            exit_code, outcome = 1, error.seen or error.what
            (self._folder / spec.node).unlink(missing_ok=True)
            raise
        finally:
            seconds = time.monotonic() - started
            self._transcript.record("here", spec.by_hand(self._api.region, token), exit_code, seconds, outcome)

    def _find(self, spec: Spec, token: str, error: OrderUncertain) -> None:
        """Wait for the instance of an order whose answer was lost."""

        def look() -> tuple[bool, str]:
            return any(instance.token == token for instance in self._listed()), "not found"

        try:
            self._wait_for(f"{spec.node} appears in the account", look, timeout_s=self._settle_s)
        except WaitTimeout:
            error.wanted = f"a response, or the instance in the account within {self._settle_s:g} s"
            error.next = "the instance may still appear and be billed; it is safe to run again, because EC2 ignores a repeated order"
            raise error from None

    def start(self, instance: Instance, timeout_s: float) -> None:
        """Start an instance; one that is stopping has to stop first."""

        def look() -> tuple[bool, str]:
            state = next((each.state for each in self._listed() if each.id == instance.id), "gone")
            return state != "stopping", state

        self._wait_for(
            f"{instance.node} ({instance.id}) has stopped, so that it can be started", look, timeout_s=timeout_s
        )
        self._api.start(instance.id)

    def end(self, instance: Instance, timeout_s: float, progress: Progress) -> None:
        """End an instance, and wait until it is gone, with its disks.

        Raises:
            ProviderError: It was refused.
            WaitTimeout: It is still there.
        """

        def look() -> tuple[bool, str]:
            state = next((each.state for each in self._listed() if each.id == instance.id), "terminated")
            progress.show(f"{instance.node} ({instance.id}): {state}")
            return state == "terminated", state

        self._api.terminate(instance.id)
        (self._folder / instance.node).unlink(missing_ok=True)
        self._wait_for(
            f"{instance.node} ({instance.id}) is terminated",
            look,
            timeout_s=timeout_s,
            where=self._api.endpoint,
            next=f"the instance may still be billed; check it: aws ec2 describe-instances --instance-ids {instance.id}; then run again",
        )
