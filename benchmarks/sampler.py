"""What the kernel counts while a run goes on: for this computer as a whole, and for each machine of a lab."""

from __future__ import annotations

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

_EVERY_S = 0.05
#: Machines are read at every so many looks, so that fifteen of them cost the run next to nothing.
_MACHINES_EVERY = 5


@dataclass(frozen=True)
class Sample:
    """What the kernel had counted at one moment.

    Args:
        at: Seconds since 1970.
        cpu_s: Seconds for which cores had been busy, all together.
        sent: Bytes that had gone from this computer to its machines; of a machine, all that it had been sent, by other machines too.
    """

    at: float
    cpu_s: float
    sent: float


def read_cpu(stat: str, ticks: int) -> float:
    """Return the busy seconds of all cores; what others do at a lowered priority does not count, since it gives way.

    Args:
        stat: Text of /proc/stat.
        ticks: A second's, of the kernel's clock.
    """
    user, _nice, system, _idle, _iowait, irq, softirq, *_ = map(int, stat.split("\n", 1)[0].split()[1:])
    return (user + system + irq + softirq) / ticks


def read_sent(dev: str) -> int:
    """Return the bytes that went out by bridges of the engine's; what machines say to one another does not count.

    Args:
        dev: Text of /proc/net/dev.
    """
    return _counted(dev, ("br-", "docker0"), column=8)


def _counted(dev: str, devices: tuple[str, ...], column: int) -> int:
    lines = (line.partition(":") for line in dev.splitlines()[2:])
    return sum(int(counts.split()[column]) for name, _, counts in lines if name.strip().startswith(devices))


def cpu_file(cgroups: str, container: str) -> Path:
    """Return the file in which the kernel counts a container's CPU, with all that runs in it.

    Args:
        cgroups: Text of /proc/PID/cgroup, of its first process.
        container: Its whole id.
    """
    lines = (line.split(":", 2) for line in cgroups.splitlines())
    groups = {name: path for _, names, path in lines for name in names.split(",")}
    controller, file = ("cpuacct", "cpuacct.usage") if "cpuacct" in groups else ("", "cpu.stat")  # v1, v2
    above, _, below = groups[controller].partition(container)  # systemd moves itself further down
    return Path(f"/sys/fs/cgroup/{controller}/{above}{container}{below.partition('/')[0]}/{file}")


def read_usage(text: str) -> float:
    """Return the seconds in a file that :func:`cpu_file` has named."""
    words = text.split()
    return int(words[1]) / 1e6 if words[0] == "usage_usec" else int(words[0]) / 1e9


def _available() -> int:
    return int(Path("/proc/meminfo").read_text().partition("MemAvailable:")[2].split()[0]) << 10


class Sampler:
    """Samples from its begin to its end, in a thread.

    Args:
        cluster: The lab's name.
        nodes: How many machines it has, or is going to have.
    """

    def __init__(self, cluster: str, nodes: int) -> None:
        self.samples: list[Sample] = []
        #: By node; none where the engine is on another computer.
        self.machines: dict[str, list[Sample]] = defaultdict(list)
        #: Bytes by which this computer's available memory fell, at most.
        self.memory = 0
        self._cluster, self._nodes, self._available = cluster, nodes, _available()
        self._files: dict[str, tuple[Path, Path]] = {}
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self) -> Sampler:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._end.set()
        self._thread.join()
        self._look()
        self._look_at_machines()

    def _run(self) -> None:
        for look in itertools.count():
            self._look()
            if look % _MACHINES_EVERY == 0:
                self._look_at_machines()
            if self._end.wait(_EVERY_S):
                return

    def _look(self) -> None:
        cpu_s = read_cpu(Path("/proc/stat").read_text(), os.sysconf("SC_CLK_TCK"))
        self.samples.append(Sample(time.time(), cpu_s, read_sent(Path("/proc/net/dev").read_text())))

    def _look_at_machines(self) -> None:
        self.memory = max(self.memory, self._available - _available())
        if len(self._files) < self._nodes:
            self._find()
        for name, (cpu, net) in self._files.items():
            with contextlib.suppress(OSError):
                sample = Sample(time.time(), read_usage(cpu.read_text()), _counted(net.read_text(), ("eth",), column=0))
                self.machines[name].append(sample)

    def _find(self) -> None:
        if (engine := local_engine()) is None:
            return
        api, prefix = engine.client.api, f"/swarmbook-{self._cluster}-"
        with contextlib.closing(engine), contextlib.suppress(WorldError), engine.asked("docker ps"):
            for found in api.containers(filters={"label": f"{CLUSTER_LABEL}={self._cluster}", "name": prefix}):
                if (name := found["Names"][0].removeprefix(prefix)) not in self._files:
                    process = Path(f"/proc/{api.inspect_container(found['Id'])['State']['Pid']}")
                    self._files[name] = cpu_file((process / "cgroup").read_text(), found["Id"]), process / "net/dev"
