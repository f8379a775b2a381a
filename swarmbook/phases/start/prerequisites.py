"""Preview the cluster, and check the control host's prerequisites."""

import importlib.metadata
import os
import platform
import shutil
import sys
from pathlib import Path

from swarmbook.base.text import format_size
from swarmbook.book.book import Book
from swarmbook.book.display import show_picture
from swarmbook.book.step import look
from swarmbook.model.checks import Check, CheckTable, Table
from swarmbook.providers import provider_for
from swarmbook.render.drawing import Card, Part, topology

#: Disk space for the environment, keys and records, plus a lab's images and disks. Measured with three lab machines.
_MIN_DISK_BYTES = 6 * 2**30
_MIN_MEMORY_BYTES = 3 * 2**30
#: The components that run on the nodes, and the Python packages that swarmbook depends on.
_COMPONENTS = ("Docker", "swarm", "Consul", "Galera")
_PACKAGES = ("papermill", "nbclient", "ipykernel", "ipywidgets", "fabric", "docker", "PyMySQL", "SoftLayer")


@look(hosts=0)
def picture(book: Book) -> Table:
    """Show the planned roles of each node."""
    p = book.params
    # Show the machine types only for these providers, because the others would need an API call.
    offline = p.provider in ("lab", "generic")
    offers = {offer.name: offer.what for offer in provider_for(book).offers(p.nodes)} if offline else {}
    managers = p.managers()
    members = p.members()
    rows = []
    for name in p.nodes:
        swarm_role = "manager" if name in managers else "worker"
        consul_role = "server" if name in managers else "client"
        galera_role = ""
        if name in members:
            galera_role = "bootstrap member" if name == members[0] else "member"
        rows.append([name, offers.get(name, "cloud instance"), "engine", swarm_role, consul_role, galera_role])
    cards = []
    for row in rows:
        parts = tuple(Part(part, word or "none", "none") for part, word in zip(_COMPONENTS, row[2:]))
        cards.append(Card(row[0], parts))
    show_picture(topology(cards, "Planned services on each node"), "planned services on each node: the table below")
    return Table(["node", "machine", "Docker", "swarm", "Consul", "Galera"], rows)


@look(hosts=0)
def prerequisites(book: Book) -> CheckTable:
    """Check that this computer meets the requirements."""
    return CheckTable([*_local_checks(book.cluster.root), *provider_for(book).prerequisites()])


def _local_checks(root: Path) -> list[Check]:
    system = platform.system()
    free = shutil.disk_usage(root).free
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    installed = {name: _installed_version(name) for name in _PACKAGES}
    missing = [name for name, version in installed.items() if not version]
    return [
        Check("here", "system", wanted="Linux or macOS", seen=system, ok=system in ("Linux", "Darwin")),
        Check("here", "Python", wanted="3.15 or newer", seen=platform.python_version(), ok=sys.version_info >= (3, 15)),
        _zstd_check(),
        Check(
            "here",
            "packages",
            wanted=f"{len(installed)} required",
            seen=f"missing: {', '.join(missing)}" if missing else f"{len(installed)} installed",
            ok=not missing,
        ),
        Check(
            "here",
            "project directory",
            wanted="writable",
            seen="writable" if os.access(root, os.W_OK) else f"{root}: not writable",
            ok=os.access(root, os.W_OK),
        ),
        Check(
            "here",
            "free disk",
            wanted=f"{format_size(_MIN_DISK_BYTES)} or more",
            seen=format_size(free),
            ok=free >= _MIN_DISK_BYTES,
        ),
        Check(
            "here",
            "memory",
            wanted=f"{format_size(_MIN_MEMORY_BYTES)} or more",
            seen=format_size(memory),
            ok=memory >= _MIN_MEMORY_BYTES,
        ),
        # Only `swarmbook ssh` and `swarmbook scp` need the SSH client program.
        Check(
            "here",
            "OpenSSH client",
            wanted="for swarmbook ssh",
            seen=shutil.which("ssh") or "not installed; run: apt-get install openssh-client",
            ok=True,
        ),
    ]


def _zstd_check() -> Check:
    """Check for compression.zstd, which Python omits if it is built without the zstd library."""
    try:
        importlib.import_module("compression.zstd")
    except ImportError:
        actual = "missing; install libzstd-dev and build Python again, or run: uv python install 3.15"
    else:
        actual = "available"
    return Check("here", "Python module compression.zstd", wanted="available", seen=actual, ok=actual == "available")


def _installed_version(name: str) -> str:
    try:
        return importlib.metadata.version(name)
    except importlib.metadata.PackageNotFoundError:
        return ""
