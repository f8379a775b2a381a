"""Find, install or start the control host's Docker Engine."""

import contextlib
import os
import platform
import shutil
import subprocess
from collections.abc import Callable
from functools import partial
from pathlib import Path

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable
from swarmbook.base.wait import wait_for
from swarmbook.docker.api import Engine, local_engine
from swarmbook.docker.capabilities import missing_capabilities
from swarmbook.docker.containers import Containers
from swarmbook.docker.local import local_engine_environment
from swarmbook.model.checks import Check

_PID_FILE = Path("/run/swarmbook-dockerd.pid")
_LOG_FILE = Path("/var/log/swarmbook-dockerd.log")
_FIX_DOCKER_HOST = "start that engine, or: unset DOCKER_HOST"
_INSTALL_DOCKER = "install Docker (https://docs.docker.com/engine/install/) and run again"


def running_engine() -> Engine | None:
    """Return this computer's engine, or None if it is not running. This never starts an engine.

    Raises:
        EngineUnavailable: ``DOCKER_HOST`` names an engine that does not respond, so its state is unknown.
    """
    engine = local_engine()
    if engine is None and (docker_host := local_engine_environment().get("DOCKER_HOST")):
        raise EngineUnavailable(
            "the Docker Engine at DOCKER_HOST does not respond",
            where=f"DOCKER_HOST={docker_host}",
            next=_FIX_DOCKER_HOST,
            code=Code.ENGINE_NOT_THERE,
        )
    return engine


def docker_host_problem() -> tuple[str, str] | None:
    """Return the reason and the fix to report if no engine responds; None unless ``DOCKER_HOST`` is set."""
    docker_host = local_engine_environment().get("DOCKER_HOST")
    if not docker_host:
        return None
    return f"the Docker Engine at DOCKER_HOST={docker_host} does not respond", _FIX_DOCKER_HOST


def ensure_engine(timeout_s: float = 60) -> Engine:
    """Return the engine at ``DOCKER_HOST`` or the default socket, and start one if necessary.

    When run as root on Debian or Ubuntu, this also installs the engine. ``timeout_s`` limits the wait for its start.

    Raises:
        EngineUnavailable: No engine is running, and none can be started.
    """
    engine = running_engine()
    if engine is not None:
        return engine
    if problem := engine_start_problem():
        reason, fix = problem
        raise EngineUnavailable(reason, where="this computer", next=fix, code=Code.ENGINE_NOT_THERE)
    if shutil.which("dockerd") is None:
        install_packages(["docker.io"])
    return _start(timeout_s)


def engine_start_problem() -> tuple[str, str] | None:
    """Return why swarmbook cannot start an engine here and what to do about it, or None if it can."""
    is_root = os.geteuid() == 0
    can_install = is_root and shutil.which("apt-get") is not None
    if platform.system() != "Linux":
        return "no Docker Engine is running", "start Docker, or set DOCKER_HOST"
    if not can_install and not shutil.which("dockerd") and shutil.which("podman"):
        return "no Docker Engine is accessible, and Podman is not supported", f"start or {_INSTALL_DOCKER}"
    if not is_root:
        return (
            "no Docker Engine is accessible",
            "start Docker or join the docker group; or run as root on Debian or Ubuntu, where swarmbook installs Docker",
        )
    if missing := missing_capabilities("SYS_ADMIN", "NET_ADMIN"):
        return (
            f"a Docker Engine cannot start without the capabilities {', '.join(missing)}",
            "start this container with --privileged, or use a virtual machine",
        )
    if not can_install and not shutil.which("dockerd"):
        return "no Docker Engine is installed", _INSTALL_DOCKER
    return None


def check_engine_available() -> Check:
    """Check whether an engine is running or :func:`ensure_engine` could start one, without starting it."""
    engine = local_engine()
    if engine is not None:
        actual = "answers"
        ok = True
        engine.close()
    elif docker_host := local_engine_environment().get("DOCKER_HOST"):
        actual = f"the engine at DOCKER_HOST does not respond: {docker_host}"
        ok = False
    elif problem := engine_start_problem():
        actual = ": ".join(problem)
        ok = False
    elif shutil.which("dockerd"):
        actual = "installed; notebook 01 starts it"
        ok = True
    else:
        actual = "not installed; notebook 01 installs docker.io and starts it"
        ok = True
    return Check("here", "local Docker Engine", wanted="running, or can be started", seen=actual, ok=ok)


def install_packages(names: list[str], timeout_s: float = 600) -> None:
    """Install Debian packages on this computer, and wait up to ``timeout_s`` for apt's and dpkg's locks.

    Raises:
        EngineUnavailable: apt failed. The error includes its last lines.
        WaitTimeout: Another process kept the locks. The error includes apt's message, which names the process.
    """
    for command in (["apt-get", "update"], ["apt-get", "install", "-y", "--no-install-recommends", *names]):
        with doing("here", " ".join(command)):
            failed = wait_for(
                "the apt lock is free",
                partial(_apt, command),
                timeout_s=timeout_s,
                where="this computer",
                next="wait for the process that holds the lock, then run again",
                code=Code.PACKAGES_LOCKED,
                works=True,
            )
        if failed:
            raise EngineUnavailable(
                f"{' '.join(names)} could not be installed",
                where=" ".join(command),
                seen=failed,
                next=f"fix apt, or install {' '.join(names)} manually, then run again",
            )


def _apt(command: list[str]) -> tuple[bool, str]:
    """Run apt-get. Return whether it could take its locks, and the last lines of its output if it failed."""
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C.UTF-8"}
    result = subprocess.run(
        command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    tail = "\n".join((result.stderr or result.stdout).strip().splitlines()[-5:])
    return "Could not get lock" not in result.stderr, tail if result.returncode else ""


def _start(timeout_s: float) -> Engine:
    if Path("/run/systemd/system").is_dir():
        result = subprocess.run(["systemctl", "start", "docker"], capture_output=True, text=True, check=False)
        if result.returncode != 0:
            raise EngineUnavailable(
                "docker.service does not start",
                where="this computer",
                seen=result.stderr.strip(),
                next="journalctl -u docker -n 50",
                code=Code.ENGINE_NOT_THERE,
            )
    else:
        # Without systemd, start dockerd in its own session so that Ctrl-C in the terminal does not reach it.
        with _LOG_FILE.open("ab") as log:
            process = subprocess.Popen(
                ["dockerd"], stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )
        _PID_FILE.write_text(f"{process.pid}\n")

        def responds() -> tuple[bool, Engine | None]:
            if process.poll() is not None:
                tail = "\n".join(_LOG_FILE.read_text(errors="replace").strip().splitlines()[-5:])
                raise EngineUnavailable(
                    "the Docker Engine does not start",
                    where=str(_LOG_FILE),
                    seen=tail,
                    next="dockerd --debug",
                    code=Code.ENGINE_NOT_THERE,
                )
            engine = local_engine()
            return engine is not None, engine

        return _wait_for_engine(responds, timeout_s, f"tail {_LOG_FILE}")
    return _wait_for_engine(
        lambda: ((engine := local_engine()) is not None, engine), timeout_s, "journalctl -u docker -n 50"
    )


def _wait_for_engine(probe: Callable[[], tuple[bool, Engine | None]], timeout_s: float, next: str) -> Engine:
    engine = wait_for("the Docker Engine responds", probe, timeout_s=timeout_s, where="this computer", next=next)
    assert engine is not None
    return engine


def stop_own_engine(timeout_s: float = 30) -> bool:
    """Stop the engine that :func:`ensure_engine` started, unless a container is running. Return True if it stopped."""
    # With DOCKER_HOST set, the check below could list the containers of a different engine.
    if local_engine_environment().get("DOCKER_HOST"):
        return False
    engine = local_engine()
    if not _PID_FILE.exists() or engine is None:
        return False
    # A Docker context can also select a different engine.
    if engine.is_remote or Containers(engine).any_running():
        return False
    pid = int(_PID_FILE.read_text())
    if Path(f"/proc/{pid}/comm").exists() and Path(f"/proc/{pid}/comm").read_text().strip() == "dockerd":
        os.kill(pid, 15)
        wait_for(
            "the Docker Engine has stopped",
            lambda: (_has_exited(pid), pid),
            timeout_s=timeout_s,
            where=f"process {pid}",
            next=f"tail {_LOG_FILE}",
        )
    _PID_FILE.unlink()
    return True


def _has_exited(pid: int) -> bool:
    # os.waitpid() fails if another process started the engine, because the engine is then not our child.
    with contextlib.suppress(ChildProcessError):
        os.waitpid(pid, os.WNOHANG)
    return not Path(f"/proc/{pid}").exists()
