"""Check whether the control host can build the nodes' images."""

import platform
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable, WorldError
from swarmbook.docker.api import Info, local_engine
from swarmbook.docker.host_engine import check_engine_available
from swarmbook.docker.types import docker_architecture

_EMULATORS = Path("/proc/sys/fs/binfmt_misc")
_QEMU_NAMES = {"amd64": "x86_64", "arm64": "aarch64"}


def foreign_architecture(builder: Info | None, nodes: str) -> str:
    """Return the nodes' architecture if an engine has to emulate it; otherwise an empty string.

    Args:
        builder: The building engine; None if it will be started on this computer.
        nodes: The nodes' architecture; empty if it is not known yet.

    Raises:
        WorldError: The engine runs on this computer's kernel, which has no emulator for that architecture.
    """
    own = builder.architecture if builder else docker_architecture(platform.machine())
    if nodes in ("", own):
        return ""
    # Look for the emulator only if the engine runs on this computer's kernel. A remote engine's emulators cannot be
    # seen from here, and Docker Desktop includes emulators.
    if builder is None or builder.kernel == platform.release():
        emulator = _EMULATORS / f"qemu-{_QEMU_NAMES.get(nodes, nodes)}"
        if not emulator.exists() or not emulator.read_text().startswith("enabled"):
            raise WorldError(
                f"this computer cannot build images for the nodes' CPU architecture, {nodes}",
                where="this computer",
                wanted=f"an {nodes} engine, or emulation of {nodes}",
                seen=f"{own}, without {emulator}",
                next=f"apt-get install qemu-user-static; or set DOCKER_HOST to an {nodes} engine; or use {own} machines",
            )
    return nodes


def require_builder(nodes: str) -> None:
    """Make sure that images can be built later, without installing or starting anything.

    Args:
        nodes: The nodes' architecture; empty if it is not known yet.

    Raises:
        EngineUnavailable: There is no engine, and none can be started.
        WorldError: The engine cannot build for that architecture.
    """
    engine = local_engine()
    if engine is None and not (outlook := check_engine_available()).ok:
        raise EngineUnavailable(
            "no Docker Engine is available to build the nodes' images; nothing was ordered or changed",
            where="this computer",
            seen=outlook.seen,
            next="start Docker on this computer, or set DOCKER_HOST, and run again",
            code=Code.ENGINE_NOT_THERE,
        )
    foreign_architecture(engine.info() if engine else None, nodes)
