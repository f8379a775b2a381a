"""Run the simulator in this process for ``sl_endpoint: rehearsal``.

The account is stored in ``rehearsal/`` in the project directory (``home``), and the machines in the local Docker
Engine. All swarmbook commands therefore see the same account without a background process. ``slcli`` reaches the
account through ``swarmbook rehearse --serve``.
"""

import functools
import hashlib
from collections.abc import Iterable
from pathlib import Path

from swarmbook.providers.softlayer.simulator import AccountFile, Cloud, Fault, Simulator
from swarmbook.providers.softlayer.simulator.auth import read_key
from swarmbook.providers.softlayer.simulator.instances import LabInstances

#: Default boot time of an instance, in seconds. It is long enough for the user to see the progress output.
DEFAULT_BOOT_S = 20.0


def _account_file(home: Path) -> AccountFile:
    return AccountFile(home / "rehearsal" / "account.json", DEFAULT_BOOT_S)


def lab_name(home: Path) -> str:
    """Return the lab name for an account's instances. Each project directory gets a different name."""
    return f"rehearsal-{hashlib.sha256(str(home).encode()).hexdigest()[:6]}"


def create_simulator(home: Path, base_image: str, port: int = 0) -> Simulator:
    """Create the simulator, a context manager that listens on 127.0.0.1. Port 0 selects a free port."""
    return Simulator(Cloud(LabInstances(lab_name(home), home, base_image), file=_account_file(home)), port)


def endpoint(setting: str, home: Path, base_image: str) -> tuple[str, str]:
    """Resolve the ``sl_endpoint`` setting to a URL and a simulator key.

    The value ``rehearsal`` starts a simulator in this process. Any other value is returned as the URL. The key is empty
    if no simulator of this project listens there.
    """
    if setting != "rehearsal":
        return setting, read_key(home, setting)
    simulator = _shared_simulator(home, base_image)
    return simulator.xmlrpc, simulator.key


@functools.cache
def _shared_simulator(home: Path, base_image: str) -> Simulator:
    """Start a simulator on first use. It runs until the process exits."""
    return create_simulator(home, base_image).__enter__()


def configure_account(
    home: Path, *, up_s: float | None = None, faults: Iterable[Fault] = (), behave: bool = False
) -> tuple[float, list[str]]:
    """Configure the simulated account for all processes.

    Args:
        up_s: Boot time of an instance, in seconds.
        behave: Whether to clear the existing faults first.

    Returns:
        The boot time, and a description of each pending fault.
    """
    with _account_file(home).locked() as account:
        if up_s is not None:
            account.up_s = up_s
        if behave:
            account.faults.clear()
        for fault in faults:
            account.faults.add(fault)
        lines = [
            f"{fault.kind} on {fault.on}, {f'{left} more times' if left else 'always'}"
            for fault, left in account.faults.pending()
        ]
        return account.up_s, lines
