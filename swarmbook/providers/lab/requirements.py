"""A lab's requirements, which are checked before any image is built."""

from __future__ import annotations

import platform
import shutil
import subprocess
from collections.abc import Collection
from pathlib import Path

from swarmbook.base.errors import WorldError
from swarmbook.docker.api import Engine, Info

#: The kernel modules that a lab machine's second disk needs. Each maps to the /proc file that shows whether it is
#: loaded.
_MODULES = {"loop": "/proc/devices", "btrfs": "/proc/filesystems"}
_ALTERNATIVES = "run the lab in a Linux virtual machine, or use provider: generic"


def lab_host_problem(engine: Info, system: str, missing: Collection[str]) -> tuple[str, str] | None:
    """Return why a lab cannot run here and what to do about it, or None if it can run.

    Args:
        engine: The engine that would run the machines.
        system: This computer's operating system, as :func:`platform.system` names it.
        missing: Modules that the engine's kernel lacks.
    """
    if system != "Linux" or engine.system == "windows":
        return (
            f"a lab requires Linux, and this is {system if system != 'Linux' else 'a Windows engine'}",
            _ALTERNATIVES,
        )
    if "rootless" in engine.security:
        return (
            "the engine is rootless, so its containers cannot attach loop devices",
            "switch to an engine that runs as root: docker context use default; unset DOCKER_HOST",
        )
    if "userns" in engine.security:
        return (
            "the engine uses userns-remap, so its containers cannot attach loop devices",
            "remove userns-remap from /etc/docker/daemon.json, then: systemctl restart docker",
        )
    if missing:
        names = " ".join(missing)
        return (
            f"the kernel has no module {names}",
            f"install the module, then: modprobe -a {names}; or {_ALTERNATIVES}",
        )
    return None


def _module_available(module: str) -> bool:
    if module in Path(_MODULES[module]).read_text().split():
        return True
    modprobe = shutil.which("modprobe") or shutil.which("modprobe", path="/usr/sbin:/sbin")
    if modprobe is None or not Path("/lib/modules", platform.release()).is_dir():
        return True  # inside a container, assume that the host loads the module on demand
    return subprocess.run([modprobe, "-n", "-q", module], capture_output=True, check=False).returncode == 0


def require_lab_host(engine: Engine) -> None:
    """Raise WorldError if lab machines could not boot on this engine."""
    info = engine.info()
    system = platform.system()
    local = system == "Linux" and info.kernel == platform.release()
    missing = [module for module in _MODULES if local and not _module_available(module)]
    if problem := lab_host_problem(info, system, missing):
        raise WorldError(
            "this computer cannot run a lab; nothing was created",
            where=engine.name,
            wanted="a Docker Engine that runs as root on Linux, with loop devices and btrfs",
            seen=problem[0],
            next=problem[1],
        )
