"""Divide the CPU time of a lab's machines among their services, from the kernel's cgroups."""

import contextlib
import os
import resource
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path

from benchmarks.sampler import read_cpu_usage
from swarmbook.book.book import Book
from swarmbook.docker.api import local_engine
from swarmbook.providers.lab.machines import CLUSTER_LABEL

SERVERS = "servers"
AGENTS = "agents and their health checks"
REST = "rest of the nodes"
CLIENT = "client"
TOTAL = "total"
#: The kernel charges this time to the interrupted process, so the other parts already include it.
NETWORK = "of which packet processing (softirq)"
_UNIFIED = Path("/sys/fs/cgroup/unified")
#: The part to which a cgroup belongs, by the name of a process in it. The first match counts.
_PART_OF_PROCESS = {
    "mariadbd": SERVERS,
    "haproxy": "HAProxy",
    "consul": "Consul",
    "dockerd": "Docker",
    "containerd": "Docker",
}
PARTS = (SERVERS, "HAProxy", "Consul", "Docker", AGENTS, REST, CLIENT, TOTAL, NETWORK)


def machine_cgroups(book: Book) -> list[Path]:
    """Return the file with the total CPU time of each lab machine."""
    engine = local_engine()
    if engine is None:
        raise RuntimeError("the lab's Docker Engine must run on this computer")
    with contextlib.closing(engine):
        machines = engine.client.containers.list(filters={"label": f"{CLUSTER_LABEL}={book.cluster.name}"})
    # With cgroup v1, only the unified hierarchy has a cgroup for each systemd service.
    root = _UNIFIED if _UNIFIED.exists() else _UNIFIED.parent
    return [file for machine in machines for file in root.glob(f"*/*{machine.id}*/cpu.stat")]


def _processes(cgroup: Path) -> dict[str, int]:
    """Return the ID of a process for each process name in a cgroup."""
    processes = {}
    for process in (cgroup / "cgroup.procs").read_text().split():
        with contextlib.suppress(OSError):
            processes[Path(f"/proc/{process}/comm").read_text().strip()] = int(process)
    return processes


def _process_cpu_s(process: int) -> float:
    user, system = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def _service_cpu_s(file: Path) -> dict[str, float]:
    processes = _processes(file.parent)
    part = next((part for name, part in _PART_OF_PROCESS.items() if name in processes), None)
    if part is None:
        return {}
    used_s = read_cpu_usage(file.read_text())
    if "galera-agent" not in processes:
        return {part: used_s}
    server_s = _process_cpu_s(processes["mariadbd"])
    return {SERVERS: server_s, AGENTS: used_s - server_s}


def _read_counters(machines: Sequence[Path]) -> dict[str, float]:
    counters: dict[str, float] = defaultdict(float)
    for machine in machines:
        for file in machine.parent.glob(f"*/*/{machine.name}"):
            # The cgroup of a short-lived service can disappear.
            with contextlib.suppress(FileNotFoundError):
                for part, used_s in _service_cpu_s(file).items():
                    counters[part] += used_s
    machines_s = sum(read_cpu_usage(machine.read_text()) for machine in machines)
    counters[REST] = machines_s - sum(counters.values())
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    counters[CLIENT] = children.ru_utime + children.ru_stime
    counters[TOTAL] = machines_s + counters[CLIENT]
    softirq_ticks = int(Path("/proc/stat").read_text().split()[7])
    counters[NETWORK] = softirq_ticks / os.sysconf("SC_CLK_TCK")
    return counters


@contextlib.contextmanager
def counting_cpu(machines: Sequence[Path], used_s: dict[str, float]) -> Iterator[None]:
    """Add the CPU seconds that each part uses during the ``with`` block to ``used_s``.

    The client is the child processes that end during the block.
    """
    before = _read_counters(machines)
    yield
    after = _read_counters(machines)
    for part in PARTS:
        used_s[part] = used_s.get(part, 0.0) + after[part] - before[part]
