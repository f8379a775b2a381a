"""The interface of the machines that back simulated instances."""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol


@dataclass(frozen=True)
class MachineStatus:
    """The current state of a machine. Addresses are empty until they are assigned.

    Args:
        running: Whether it has booted and accepts logins.
        transaction: Name of the operation in progress, or empty if there is none.
    """

    running: bool = False
    transaction: str = ""
    public_address: str = ""
    private_address: str = ""
    gone: bool = False
    halted: bool = False


class Machines(Protocol):
    """The backend that runs simulated instances.

    Calls come from several threads and must not block. Machines start in the background.
    """

    def start_creating(
        self, id: int, fqdn: str, public_keys: tuple[str, ...], second_disk_gb: int, user_data: str
    ) -> None:
        """Start creating a machine that accepts these keys for root. A ``second_disk_gb`` of 0 means no second disk.

        Does nothing if any process has already started creating the machine.
        """

    def condition(self, id: int) -> MachineStatus:
        """Return the machine's current state."""

    def power_on(self, id: int) -> None:
        """Start powering on the machine."""

    def start_removing(self, id: int) -> None:
        """Start removing the machine."""


class MemoryMachines:
    """In-memory machines. Each gets its addresses partway through ``up_s``, and is running after ``up_s``.

    Args:
        up_s: Boot time, in seconds.
        end_s: Time to remove a cancelled machine, in seconds.
    """

    def __init__(self, up_s: float = 0.0, end_s: float = 0.0, clock: Callable[[], float] = time.monotonic) -> None:
        self._up_s = up_s
        self._end_s = end_s
        self._clock = clock
        self._lock = threading.Lock()
        self._created_at: dict[int, float] = {}
        self._cancelled_at: dict[int, float] = {}
        self._halted: set[int] = set()
        self.created: dict[int, tuple[str, tuple[str, ...], int]] = {}

    def start_creating(
        self, id: int, fqdn: str, public_keys: tuple[str, ...], second_disk_gb: int, user_data: str
    ) -> None:
        with self._lock:
            self._created_at[id] = self._clock()
            self.created[id] = (fqdn.partition(".")[0], public_keys, second_disk_gb)

    def power_on(self, id: int) -> None:
        with self._lock:
            self._halted.discard(id)

    def halt(self, id: int) -> None:
        """Power off a machine, as a user might do in the portal."""
        with self._lock:
            self._halted.add(id)

    def start_removing(self, id: int) -> None:
        with self._lock:
            self._cancelled_at.setdefault(id, self._clock())

    def condition(self, id: int) -> MachineStatus:
        with self._lock:
            now = self._clock()
            index = list(self._created_at).index(id) + 1
            # Public addresses come from the documentation range (RFC 5737).
            public = f"203.0.113.{index % 254 + 1}"
            private = f"10.77.{index // 254}.{index % 254 + 1}"
            if id in self._cancelled_at:
                gone = now - self._cancelled_at[id] >= self._end_s
                return MachineStatus(
                    running=False,
                    transaction="" if gone else "Reclaim",
                    public_address=public,
                    private_address=private,
                    gone=gone,
                )
            progress = 1.0 if self._up_s <= 0 else (now - self._created_at[id]) / self._up_s
            if progress >= 1:
                return MachineStatus(id not in self._halted, "", public, private, halted=id in self._halted)
            if progress < 0.5:
                return MachineStatus(False, "Assign Host")
            return MachineStatus(False, "Setup Operating System", public, private if progress >= 0.75 else "")
