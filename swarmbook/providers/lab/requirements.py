"""A lab's requirements, which are checked before Docker is installed or any image is built."""

import platform
import shutil
import subprocess
from collections.abc import Collection
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable, WorldError
from swarmbook.docker.api import Info
from swarmbook.docker.host_engine import (
    check_engine_available,
    docker_host_problem,
    engine_start_problem,
    running_engine,
)
from swarmbook.model.checks import Check

#: The kernel modules that a lab machine's second disk needs. Each maps to the /proc file that shows whether it is
#: loaded.
_MODULES = {"loop": "/proc/devices", "btrfs": "/proc/filesystems"}
_ALTERNATIVES = "run the lab in a Linux virtual machine, or use provider: generic"
_CONTAINER_MARK = Path("/.dockerenv")
_DOCKER_BRIDGE = Path("/sys/class/net/docker0")
_UID_MAP = Path("/proc/self/uid_map")
RUNBOOK_WITHOUT_LAB = "swarmbook run examples/certificate_expiry.ipynb -p 'files=[examples/sample.crt]'"


def lab_host_problem(engine: Info | None, system: str, missing: Collection[str]) -> tuple[str, str] | None:
    """Return why a lab cannot run here and what to do about it, or None if it can run.

    Args:
        engine: The engine that would run the machines; None if it is not running yet.
        system: This computer's operating system, as :func:`platform.system` names it.
        missing: Modules that the engine's kernel lacks.
    """
    if system != "Linux" or (engine and engine.system == "windows"):
        return (
            f"a lab requires Linux, and this is {system if system != 'Linux' else 'a Windows engine'}",
            _ALTERNATIVES,
        )
    if engine and "rootless" in engine.security:
        return (
            "the engine is rootless, so its containers cannot run a swarm",
            "switch to an engine that runs as root: docker context use default; unset DOCKER_HOST",
        )
    if engine and "userns" in engine.security:
        return (
            "the engine uses userns-remap, so its containers cannot run a swarm",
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
    loaded = Path(_MODULES[module])
    if not loaded.exists():  # a sandbox that only imitates the kernel
        return False
    if module in loaded.read_text().split():
        return True
    modprobe = shutil.which("modprobe") or shutil.which("modprobe", path="/usr/sbin:/sbin")
    if modprobe is None or not Path("/lib/modules", platform.release()).is_dir():
        return True  # inside a container, assume that the host loads the module on demand
    return subprocess.run([modprobe, "-n", "-q", module], capture_output=True, check=False).returncode == 0


def _in_user_namespace() -> bool:
    return _UID_MAP.exists() and _UID_MAP.read_text().split() != ["0", "0", str(2**32 - 1)]


def _separate_network_problem(engine: Info, *, is_remote: bool) -> tuple[str, str] | None:
    """Detect an engine whose published ports are not on this computer's loopback interface."""
    # A container with host networking has its host's name. Desktop engines forward the ports from their own machine.
    if engine.host_name in ("", platform.node(), "docker-desktop"):
        return None
    if is_remote:
        return (
            f"the engine runs on another computer, {engine.host_name}",
            "unset DOCKER_HOST DOCKER_CONTEXT; docker context use default",
        )
    if _CONTAINER_MARK.exists() and not _DOCKER_BRIDGE.exists():
        return (
            f"this container does not share the network of the engine's host, {engine.host_name}",
            "start this container with --network host",
        )
    return None


def find_lab_problem(*, second_disk: bool = False) -> tuple[str, str] | None:
    """Return why a lab cannot run here and what to do about it, or None. This installs and starts nothing.

    Args:
        second_disk: Whether the machines need a real disk. Otherwise they can use a plain volume.
    """
    try:
        engine = running_engine() if platform.system() == "Linux" else None
    except EngineUnavailable as error:
        if error.code is not Code.ENGINE_NOT_THERE:
            raise
        return docker_host_problem()
    if engine is None:
        return _find_problem(None, is_remote=False, second_disk=second_disk)
    with closing(engine):
        return _find_problem(engine.info(), is_remote=engine.is_remote, second_disk=second_disk)


def _find_problem(info: Info | None, *, is_remote: bool, second_disk: bool) -> tuple[str, str] | None:
    system = platform.system()
    local = system == "Linux" and (info is None or info.kernel == platform.release())
    missing = [module for module in _MODULES if second_disk and local and not _module_available(module)]
    problem = lab_host_problem(info, system, missing)
    if problem:
        return problem
    if info is not None:
        return _separate_network_problem(info, is_remote=is_remote)
    if _in_user_namespace():
        return "this is a user namespace, which cannot run a swarm", _ALTERNATIVES
    return engine_start_problem()


def check_lab_host() -> Check:
    """Check that an engine is available, and that it could run a lab."""
    check = check_engine_available()
    if check.ok and (problem := find_lab_problem()):
        return replace(check, seen=": ".join(problem), ok=False)
    return check


def require_lab_host(*, second_disk: bool = True) -> None:
    """Raise WorldError if lab machines could not boot on this computer. This installs and starts nothing."""
    problem = find_lab_problem(second_disk=second_disk)
    if problem is None:
        return
    reason, fix = problem
    advice = f"{fix}. To try a runbook that needs no lab: {RUNBOOK_WITHOUT_LAB}"
    if problem in (docker_host_problem(), engine_start_problem()):
        raise EngineUnavailable(reason, where="this computer", next=advice, code=Code.ENGINE_NOT_THERE)
    raise WorldError(
        "this computer cannot run a lab; nothing was created",
        where="this computer",
        wanted="a Docker Engine that runs as root on Linux",
        seen=reason,
        next=advice,
    )
