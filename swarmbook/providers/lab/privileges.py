"""Choose the kernel privileges of a lab machine."""

from swarmbook.docker.capabilities import CAPABILITIES, missing_capabilities
from swarmbook.docker.containers import Privileges

PRIVILEGED = Privileges(privileged=True)


def fallback_privileges() -> Privileges:
    """Return the closest substitute for privileged mode that the bounding set allows."""
    missing = missing_capabilities(*CAPABILITIES)
    return Privileges(
        capabilities=tuple(name for name in CAPABILITIES if name not in missing),
        security_options=("seccomp=unconfined", "apparmor=unconfined"),
        device_cgroup_rules=("a *:* rwm",),
    )


def machine_privileges() -> Privileges:
    """Return privileged mode if it is available, or else the closest substitute."""
    return fallback_privileges() if missing_capabilities(*CAPABILITIES) else PRIVILEGED
