"""Run each simulated instance as a lab machine."""

import ipaddress
import random
import threading
import time
from collections.abc import Callable
from pathlib import Path

from swarmbook.docker.api import Engine, local_engine
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import node_image
from swarmbook.model.health import MachineState
from swarmbook.providers.lab.guests import CloudGuest, guest_image
from swarmbook.providers.lab.machines import Machine, Machines
from swarmbook.providers.lab.requirements import require_lab_host
from swarmbook.providers.softlayer.simulator import MachineStatus

#: Device path of the second disk, the same as on real SoftLayer instances.
_DISK = "/dev/xvdc"
#: The networks that SoftLayer instances reach through their private interface.
_PRIVATE_ROUTES = ("10.0.0.0/8", "161.26.0.0/16")
#: Seconds to cache the engine's machine list. Listing instances would otherwise query it once per instance.
_CACHE_TTL_S = 0.3


class LabInstances:
    """A lab implementation of :class:`swarmbook.providers.softlayer.simulator.Machines`.

    The state is stored in Docker, so every other process can find the machines started here.
    """

    def __init__(self, name: str, folder: Path, base_image: str) -> None:
        self._name = name
        self._folder = folder
        self._base_image = base_image
        self._lock = threading.Lock()
        self._network_lock = threading.Lock()
        self._reserved_addresses: set[str] = set()
        self._workers: dict[int, threading.Thread] = {}
        self._errors: dict[int, Exception] = {}
        self._cancelled: set[int] = set()
        self._cache: dict[str, Machine] = {}
        self._cached_at = float("-inf")

    # -- the Machines interface ------------------------------------------------------------------------------------------

    def start_creating(
        self, id: int, fqdn: str, public_keys: tuple[str, ...], second_disk_gb: int, user_data: str
    ) -> None:
        self._run_in_background(id, lambda: self._create(id, fqdn, public_keys, second_disk_gb, user_data))

    def power_on(self, id: int) -> None:
        self._run_in_background(id, lambda: self._machines().power_on(str(id)))

    def start_removing(self, id: int) -> None:
        self._cancelled.add(id)
        self._run_in_background(id, lambda: self._remove(id))

    def condition(self, id: int) -> MachineStatus:
        with self._lock:
            working = id in self._workers and self._workers[id].is_alive()
            error = self._errors.get(id)
        machine = self._machines_by_name().get(str(id))
        if id in self._cancelled:
            if machine is not None and not working:  # the previous removal failed, so try again
                self._run_in_background(id, lambda: self._remove(id))
            return MachineStatus(
                transaction=f"Reclaim ({error})" if error else "Reclaim", gone=machine is None and not working
            )
        if error is not None:
            raise error
        if machine is None:
            return MachineStatus(transaction="Assign Host")
        # Instances created by release 0.2.0 have one address, which is both public and private.
        public = machine.private_address
        private = machine.second_address or machine.private_address
        if machine.state is MachineState.RUNNING:
            return MachineStatus(True, "", public, private)
        return (
            MachineStatus(False, "Power On", public, private)
            if working
            else MachineStatus(False, "", public, private, halted=True)
        )

    # -- helpers -----------------------------------------------------------------------------------------------

    def _run_in_background(self, id: int, work: Callable[[], None]) -> None:
        """Run a task in a thread. The tasks of one machine run in order."""
        with self._lock:
            previous = self._workers.get(id)
            self._errors.pop(id, None)

            def run() -> None:
                if previous is not None:
                    previous.join()
                try:
                    work()
                except Exception as error:  # store the error, which the next call to condition() reports
                    self._errors[id] = error
                finally:
                    self._cached_at = float("-inf")

            self._workers[id] = thread = threading.Thread(target=run, name=f"rehearsed-{id}", daemon=True)
        thread.start()

    def _machines(self, engine: Engine | None = None) -> Machines:
        return Machines(engine or ensure_engine(), self._name, self._folder)

    def _machines_by_name(self) -> dict[str, Machine]:
        """Return the machines by name (the instance ID). The result is empty if no engine is running."""
        if time.monotonic() - self._cached_at > _CACHE_TTL_S:
            engine = local_engine()
            self._cache = (
                {machine.name: machine for machine in self._machines(engine).all()} if engine is not None else {}
            )
            self._cached_at = time.monotonic()
        return self._cache

    def _create(self, id: int, fqdn: str, public_keys: tuple[str, ...], second_disk_gb: int, user_data: str) -> None:
        machines = self._machines()
        name = str(id)
        for machine in machines.all(name):
            if machine.state is not MachineState.CREATED:
                return
            machines.remove(name, None)  # a killed process left this machine half created
        require_lab_host()
        image = guest_image(machines.engine, self._base_image)
        with self._network_lock:
            machines.ensure_network()
            # Use a small random subnet, which is unlikely to overlap a network that this computer uses.
            vlan = machines.ensure_second_network("10.{}.{}.0/24".format(*random.sample(range(64, 192), 2)))
            # Reserve the address, because Docker does not list it until the machine exists.
            free = machines.addresses([*map(str, range(len(self._reserved_addresses))), name]).values()
            public = next(address for address in free if address not in self._reserved_addresses)
            self._reserved_addresses.add(public)
        subnet = machines.subnet()
        private = str(vlan[int(ipaddress.IPv4Address(public)) - int(subnet[0])])
        routes = [f"default via {subnet[1]}", *(f"{network} via {vlan[1]}" for network in _PRIVATE_ROUTES)]
        guest = CloudGuest(
            id=name,
            fqdn=fqdn,
            public_keys=public_keys,
            user="root",
            interfaces={private: "eth0", public: "eth1"},
            routes=routes,
            user_data=user_data,
        )
        machines.create(
            name,
            address=public,
            image=image,
            disk_gb=second_disk_gb,
            login=guest,
            ports={},
            second_address=private,
            disk=_DISK,
        )

    def _remove(self, id: int) -> None:
        engine = local_engine()
        if engine is None:
            return
        machines = self._machines(engine)
        machines.remove(str(id), node_image(engine))
        with self._network_lock:
            if not machines.all():
                machines.destroy(None)  # the last machine is gone, so remove the network too
