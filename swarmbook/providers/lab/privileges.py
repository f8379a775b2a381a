"""Choose the kernel privileges of a lab machine."""

from __future__ import annotations

from pathlib import Path

from swarmbook.docker.containers import Privileges

PRIVILEGED = Privileges(privileged=True)

# The Linux capabilities in bit order (capability.h), limited to those that Docker 20.10 and later know.
_CAPABILITIES = [
    "CHOWN",
    "DAC_OVERRIDE",
    "DAC_READ_SEARCH",
    "FOWNER",
    "FSETID",
    "KILL",
    "SETGID",
    "SETUID",
    "SETPCAP",
    "LINUX_IMMUTABLE",
    "NET_BIND_SERVICE",
    "NET_BROADCAST",
    "NET_ADMIN",
    "NET_RAW",
    "IPC_LOCK",
    "IPC_OWNER",
    "SYS_MODULE",
    "SYS_RAWIO",
    "SYS_CHROOT",
    "SYS_PTRACE",
    "SYS_PACCT",
    "SYS_ADMIN",
    "SYS_BOOT",
    "SYS_NICE",
    "SYS_RESOURCE",
    "SYS_TIME",
    "SYS_TTY_CONFIG",
    "MKNOD",
    "LEASE",
    "AUDIT_WRITE",
    "AUDIT_CONTROL",
    "SETFCAP",
    "MAC_OVERRIDE",
    "MAC_ADMIN",
    "SYSLOG",
    "WAKE_ALARM",
    "BLOCK_SUSPEND",
    "AUDIT_READ",
]


def _bounding_set() -> int:
    try:
        for line in Path("/proc/self/status").read_text().splitlines():
            if line.startswith("CapBnd:"):
                return int(line.split()[1], 16)
    except OSError:
        pass
    return (1 << len(_CAPABILITIES)) - 1


def _lacks_capabilities() -> bool:
    """Tell whether the bounding set lacks capabilities, in which case Docker cannot run privileged containers."""
    all_bits = (1 << len(_CAPABILITIES)) - 1
    return _bounding_set() & all_bits != all_bits


def fallback_privileges() -> Privileges:
    """Return the closest substitute for privileged mode that the bounding set allows."""
    bounding_set = _bounding_set()
    return Privileges(
        capabilities=tuple(name for bit, name in enumerate(_CAPABILITIES) if bounding_set >> bit & 1),
        security_options=("seccomp=unconfined", "apparmor=unconfined"),
        device_cgroup_rules=("a *:* rwm",),
    )


def machine_privileges() -> Privileges:
    """Return privileged mode if it is available, or else the closest substitute."""
    return fallback_privileges() if _lacks_capabilities() else PRIVILEGED
