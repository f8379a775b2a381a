"""Sample the kernel's CPU and network counters during a run, for this computer and for each lab machine."""

import contextlib
import itertools
import os
import threading
import time
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

from swarmbook.base.errors import WorldError
from swarmbook.docker.api import local_engine
from swarmbook.providers.lab.machines import CLUSTER_LABEL

_INTERVAL_S = 0.05
#: Read the machines' counters only at every Nth sample, so that sampling fifteen machines barely affects the run.
_SAMPLES_PER_MACHINE_SAMPLE = 5


@dataclass(frozen=True)
class Sample:
    """The kernel's counters at one time.

    Args:
        at: The time, in seconds since 1970.
        cpu_s: The total CPU time of all cores.
        sent: The bytes sent from this computer to its machines. For a machine, all bytes that it received.
    """

    at: float
    cpu_s: float
    sent: float


def read_cpu(stat: str, ticks: int) -> float:
    """Return the total CPU time from the text of /proc/stat, excluding low-priority (niced) processes.

    ``ticks`` is the number of clock ticks per second.
    """
    user, _nice, system, _idle, _iowait, irq, softirq, *_ = map(int, stat.split("\n", 1)[0].split()[1:])
    return (user + system + irq + softirq) / ticks


def read_bytes_sent(dev: str) -> int:
    """Return the bytes sent to the engine's bridges, from /proc/net/dev. Traffic between machines is excluded."""
    return _sum_column(dev, ("br-", "docker0"), column=8)


def _sum_column(dev: str, devices: tuple[str, ...], column: int) -> int:
    lines = (line.partition(":") for line in dev.splitlines()[2:])
    return sum(int(counts.split()[column]) for name, _, counts in lines if name.strip().startswith(devices))


def cpu_file(cgroups: str, container: str) -> Path:
    """Return the cgroup file with a container's total CPU time.

    Args:
        cgroups: The text of /proc/PID/cgroup for the container's first process.
        container: The container's full ID.
    """
    lines = (line.split(":", 2) for line in cgroups.splitlines())
    groups = {name: path for _, names, path in lines for name in names.split(",")}
    # Cgroup v1 has the cpuacct controller, and cgroup v2 has cpu.stat.
    controller, file = ("cpuacct", "cpuacct.usage") if "cpuacct" in groups else ("", "cpu.stat")
    # Cut the path at the container's own cgroup, because systemd in the container moves itself into a child cgroup.
    above, _, below = groups[controller].partition(container)
    return Path(f"/sys/fs/cgroup/{controller}/{above}{container}{below.partition('/')[0]}/{file}")


def read_cpu_usage(text: str) -> float:
    """Parse the CPU seconds from the file that :func:`cpu_file` returns."""
    words = text.split()
    return int(words[1]) / 1e6 if words[0] == "usage_usec" else int(words[0]) / 1e9


def _available_memory() -> int:
    return int(Path("/proc/meminfo").read_text().partition("MemAvailable:")[2].split()[0]) << 10


class Sampler:
    """Samples in a background thread for the duration of a ``with`` block.

    Args:
        cluster: The lab's name.
        nodes: The number of machines that it has or will have.
    """

    def __init__(self, cluster: str, nodes: int) -> None:
        self.samples: list[Sample] = []
        #: The samples by node; empty if the engine is on another computer.
        self.machines: dict[str, list[Sample]] = defaultdict(list)
        #: The largest drop in this computer's available memory, in bytes.
        self.memory = 0
        self._cluster, self._nodes, self._available = cluster, nodes, _available_memory()
        self._files: dict[str, tuple[Path, Path]] = {}
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self) -> Sampler:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._end.set()
        self._thread.join()
        self._sample()
        self._sample_machines()

    def _run(self) -> None:
        for index in itertools.count():
            self._sample()
            if index % _SAMPLES_PER_MACHINE_SAMPLE == 0:
                self._sample_machines()
            if self._end.wait(_INTERVAL_S):
                return

    def _sample(self) -> None:
        cpu_s = read_cpu(Path("/proc/stat").read_text(), os.sysconf("SC_CLK_TCK"))
        self.samples.append(Sample(time.time(), cpu_s, read_bytes_sent(Path("/proc/net/dev").read_text())))

    def _sample_machines(self) -> None:
        self.memory = max(self.memory, self._available - _available_memory())
        if len(self._files) < self._nodes:
            self._find_machines()
        for name, (cpu, net) in self._files.items():
            with contextlib.suppress(OSError):
                sample = Sample(
                    time.time(), read_cpu_usage(cpu.read_text()), _sum_column(net.read_text(), ("eth",), column=0)
                )
                self.machines[name].append(sample)

    def _find_machines(self) -> None:
        if (engine := local_engine()) is None:
            return
        api, prefix = engine.client.api, f"/swarmbook-{self._cluster}-"
        with contextlib.closing(engine), contextlib.suppress(WorldError), engine.request("docker ps"):
            for container_info in api.containers(filters={"label": f"{CLUSTER_LABEL}={self._cluster}", "name": prefix}):
                if (name := container_info["Names"][0].removeprefix(prefix)) not in self._files:
                    process = Path(f"/proc/{api.inspect_container(container_info['Id'])['State']['Pid']}")
                    self._files[name] = (
                        cpu_file((process / "cgroup").read_text(), container_info["Id"]),
                        process / "net/dev",
                    )
