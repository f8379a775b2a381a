"""Record which lab's network a lab uses. A standby lab uses the network of its source."""

from pathlib import Path

from swarmbook.base.files import write_atomic

_FILE = "lab-network"


def network_owner(cluster: str, folder: Path) -> str:
    """Return the cluster after which a lab's network is named. ``folder`` is the directory of ``cluster``."""
    file = folder / _FILE
    return file.read_text(encoding="utf-8").strip() if file.exists() else cluster


def record_network_owner(folder: Path, owner: str) -> None:
    """Record that the lab in ``folder`` uses the network of the cluster ``owner``."""
    write_atomic(folder / _FILE, owner + "\n")
