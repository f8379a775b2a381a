"""Launch and terminate EC2 instances idempotently."""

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
from swarmbook.providers.recording import cloud_request
from swarmbook.render.progress import Progress

#: Seconds after which an accepted order is certain to appear in the instance list.
_TOKEN_LIFETIME_S = 900


class Orders:
    """Orders, starts and terminates instances.

    Args:
        list_instances: Lists the cluster's instances, including terminated ones.
        folder: Stores each order's client token before the order is sent, so that a killed run can repeat it safely.
        transcript: Records each order as the equivalent AWS CLI command.
        wait_for: :func:`swarmbook.base.wait.wait_for`, with its polling intervals set.
        settle_s: Seconds to wait for an instance to appear after the response to its order was lost.
    """

    def __init__(
        self,
        api: Ec2Api,
        list_instances: Callable[[], Sequence[Instance]],
        folder: Path,
        transcript: Transcript,
        wait_for: Callable[..., Any],
        settle_s: float,
    ) -> None:
        self._api = api
        self._list_instances = list_instances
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
            if time.time() - file.stat().st_mtime < _TOKEN_LIFETIME_S:
                token = file.read_text(encoding="utf-8").strip()
                if token and token not in [instance.client_token for instance in self._list_instances()]:
                    return token
        token = uuid.uuid4().hex
        write_private(file, token + "\n")
        return token

    def place(self, spec: Spec) -> None:
        """Order one instance, at most once.

        Raises:
            OrderUncertain: The response was lost, and the instance has not appeared.
            ProviderError: EC2 rejected the order.
        """
        token = self._token(spec.node)
        with self._transcript.sending(cloud_request(spec.cli_command(self._api.region, token))) as request:
            try:
                self._api.order(spec, token)
            except OrderUncertain as error:
                request.error = error.seen or error.what
                self._wait_for_instance(spec, token, error)
            except ProviderError as error:
                request.exit = 1
                request.error = error.seen or error.what
                (self._folder / spec.node).unlink(missing_ok=True)
                raise

    def _wait_for_instance(self, spec: Spec, token: str, error: OrderUncertain) -> None:
        def poll() -> tuple[bool, str]:
            return any(instance.client_token == token for instance in self._list_instances()), "not found"

        try:
            self._wait_for(f"{spec.node} appears in the account", poll, timeout_s=self._settle_s)
        except WaitTimeout:
            error.wanted = f"a response, or the instance in the account within {self._settle_s:g} s"
            error.next = "the instance may still appear and be billed; it is safe to run again, because EC2 ignores a repeated order"
            raise error from None

    def start(self, instance: Instance, timeout_s: float) -> None:
        """Start an instance. If it is still stopping, wait until it has stopped."""

        def poll() -> tuple[bool, str]:
            state = next((each.state for each in self._list_instances() if each.id == instance.id), "gone")
            return state != "stopping", state

        self._wait_for(
            f"{instance.node} ({instance.id}) has stopped, so that it can be started", poll, timeout_s=timeout_s
        )
        self._api.start(instance.id)

    def terminate(self, instance: Instance, timeout_s: float, progress: Progress) -> None:
        """Terminate an instance with its disks, and wait until EC2 reports it as terminated."""

        def poll() -> tuple[bool, str]:
            state = next((each.state for each in self._list_instances() if each.id == instance.id), "terminated")
            progress.show(f"{instance.node} ({instance.id}): {state}")
            return state == "terminated", state

        self._api.terminate(instance.id)
        (self._folder / instance.node).unlink(missing_ok=True)
        self._wait_for(
            f"{instance.node} ({instance.id}) is terminated",
            poll,
            timeout_s=timeout_s,
            where=self._api.endpoint,
            next=f"the instance may still be billed; check it: aws ec2 describe-instances --instance-ids {instance.id}; then run again",
        )
