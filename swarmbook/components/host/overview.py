"""Probes that summarize a machine and its data disk for display."""

from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, line, number


def _parse_machine(facts: Facts) -> dict[str, object]:
    return {
        "state": "up",
        "system": line(facts["system"][0]),
        "cpus": number(facts["cpus"][0]),
        "memory_mb": number(facts["memory"][0].split()[1]) // 1024,
    }


MACHINE: Probe[dict[str, object]] = Probe(
    sh('. /etc/os-release; echo "$PRETTY_NAME" | as system; nproc | as cpus; grep MemTotal /proc/meminfo | as memory'),
    _parse_machine,
)


def _parse_disk(facts: Facts) -> dict[str, object]:
    if not facts["disk"]:
        return {"state": "not set up"}
    device, filesystem, size, free, mount = facts["disk"][-1].split(maxsplit=4)
    return {
        "state": "mounted",
        "device": line(device),
        "filesystem": line(filesystem),
        "mount": line(mount),
        "size_mb": number(size),
        "free_mb": number(free),
    }


DATA_DISK: Probe[dict[str, object]] = Probe(
    sh("df -m --output=source,fstype,size,avail,target /var/lib/docker 2>/dev/null | as disk"), _parse_disk
)
