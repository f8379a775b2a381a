"""Order and cancel SoftLayer instances, and handle lost responses safely."""

from collections.abc import Callable, Collection, Sequence
from typing import Protocol

from swarmbook.base.codes import Code
from swarmbook.base.errors import OrderUncertain, ProviderError, WaitTimeout
from swarmbook.model.transcript import Transcript
from swarmbook.providers.recording import cloud_request
from swarmbook.providers.softlayer.api import SoftLayerApi
from swarmbook.providers.softlayer.ssh_key import RegisteredKey
from swarmbook.providers.softlayer.types import Instance, Spec
from swarmbook.render.progress import Progress

#: Give up cancelling an instance after this many consecutive rejections while it has no active transaction.
_MAX_REFUSALS = 3


class _WaitFor(Protocol):
    """:func:`swarmbook.base.wait.wait_for`, with its polling intervals set."""

    def __call__[T](
        self,
        what: str,
        probe: Callable[[], tuple[bool, T]],
        *,
        timeout_s: float,
        where: str | None = None,
        next: str | None = None,
    ) -> T: ...


class Orders:
    """Orders, tags and cancels instances.

    Args:
        list_instances: Lists the instances to search after a response was lost.
        transcript: Records each order as the equivalent ``slcli`` command.
        settle_s: Seconds to wait for an instance to appear after the response to its order was lost.
    """

    def __init__(
        self,
        api: SoftLayerApi,
        list_instances: Callable[[], Sequence[Instance]],
        transcript: Transcript,
        wait_for: _WaitFor,
        settle_s: float,
    ) -> None:
        self._api = api
        self._list_instances = list_instances
        self._transcript = transcript
        self._wait_for = wait_for
        self._settle_s = settle_s

    def place(self, spec: Spec, key: RegisteredKey, key_id: int, tags: Sequence[str], before: Collection[int]) -> int:
        """Order one instance, at most once, and return its ID.

        Args:
            tags: Only shown in the transcript's ``slcli`` command. Call :meth:`tag` to set them.
            before: IDs of the instances that existed before this run placed any order.

        Raises:
            OrderUncertain: The response was lost, and the instance has not appeared.
            ProviderError: SoftLayer rejected the order.
        """
        command = _cli_command(spec, key.label, tags, self._api.rehearsal)
        with self._transcript.sending(cloud_request(command)) as request:
            try:
                return self._api.order(spec, [key_id])
            except OrderUncertain as error:
                request.error = error.seen or error.what
                return self._wait_for_instance(spec, before, error)
            except ProviderError as error:
                request.exit = 1
                request.error = error.seen or error.what
                raise

    def _wait_for_instance(self, spec: Spec, before: Collection[int], error: OrderUncertain) -> int:
        """After a lost response, wait for a new instance with the ordered name and return its ID."""

        def poll() -> tuple[bool, Instance | None]:
            named = (
                i
                for i in self._list_instances()
                if (i.hostname, i.domain) == (spec.hostname, spec.domain) and i.id not in before
            )
            found = next(named, None)
            return found is not None, found

        try:
            found = self._wait_for(f"{spec.fqdn} appears in the account", poll, timeout_s=self._settle_s)
        except WaitTimeout:
            error.wanted = f"a response, or the instance in the account within {self._settle_s:g} s"
            error.next = (
                f"the instance may still appear and be billed; check with slcli vs list --hostname {spec.hostname}; "
                "the next run also checks before it orders"
            )
            raise error from None
        assert found is not None
        return found.id

    def tag(self, id: int, tags: Sequence[str], timeout_s: float) -> None:
        """Set an instance's tags, and retry on errors: SoftLayer cannot tag a new instance for the first few seconds.

        Raises:
            ProviderError: The credentials were refused.
            WaitTimeout: No attempt succeeded within ``timeout_s`` seconds.
        """

        def attempt() -> tuple[bool, str]:
            try:
                self._api.tag(id, tags)
            except (OrderUncertain, ProviderError) as error:
                if error.code == Code.CREDENTIALS_REFUSED:
                    raise
                return False, error.seen or error.what
            return True, ""

        self._wait_for(
            f"instance {id} is tagged",
            attempt,
            timeout_s=timeout_s,
            where=self._api.endpoint,
            next="the instance exists and is billed; to retry: swarmbook run PARAMS; to remove it: swarmbook cancel PARAMS",
        )

    def cancel(self, instance: Instance, timeout_s: float, progress: Progress) -> None:
        """Cancel an instance, and retry until it is gone.

        SoftLayer may reject the cancellation while the instance has an active transaction. If a response is lost, the
        next poll shows whether the cancellation succeeded.

        Raises:
            ProviderError: Cancellation was repeatedly rejected although the instance has no active transaction.
            WaitTimeout: The instance still exists after ``timeout_s`` seconds.
        """
        accepted = False
        refusals = 0

        def poll() -> tuple[bool, str]:
            nonlocal accepted, refusals
            current = next((i for i in self._list_instances() if i.id == instance.id), None)
            if current is None:
                return True, "gone"
            status = current.transaction or "there"
            if not accepted:
                try:
                    self._api.cancel(instance.id)
                    accepted = True
                except OrderUncertain as error:
                    status = error.seen or error.what
                except ProviderError as error:
                    refusals = 0 if current.transaction else refusals + 1
                    status = f"{status}; {error.seen}"
                    if refusals >= _MAX_REFUSALS:
                        raise
            progress.show(f"{instance.fqdn}: {status}")
            return False, status

        self._wait_for(
            f"{instance.fqdn} (id {instance.id}) is cancelled",
            poll,
            timeout_s=timeout_s,
            where=self._api.endpoint,
            next=f"the instance may still be billed; check it: slcli vs detail {instance.id}; then: swarmbook cancel PARAMS",
        )


def _cli_command(spec: Spec, label: str, tags: Sequence[str], rehearsal: bool) -> str:
    disks = " ".join(f"--disk {size}" for size in spec.disks_gb)
    vlans = "".join(
        f" --vlan-{kind} {id}" for kind, id in (("public", spec.public_vlan), ("private", spec.private_vlan)) if id
    )
    command = (
        f"slcli vs create --hostname={spec.hostname} --domain={spec.domain} --cpu {spec.cpus} --memory {spec.memory_mb} -o {spec.os_code} "
        f"--billing {'hourly' if spec.hourly else 'monthly'} --datacenter={spec.datacenter} {disks}{'' if spec.local_disk else ' --san'} "
        f"--network {spec.nic_mbps}{vlans} {' '.join(f'--tag {tag}' for tag in tags)} -k {label} -u '{spec.mark}'"
    )
    return f"{command}  # REHEARSAL" if rehearsal else command
