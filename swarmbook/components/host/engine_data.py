"""The engine's data directory, and the supported engine versions."""

import re

from swarmbook.base.errors import WorldError
from swarmbook.ssh.commands import Script, sh

MOUNT_POINT = "/var/lib/docker"
#: The stack files use Compose format 3.12 and ``start_interval``, which Docker 25 introduced.
OLDEST_ENGINE = 25
#: From 29.0 until this version, the names of a node's tasks can stop resolving for good after a short network outage.
#: https://github.com/moby/moby/issues/53141
LOST_NAMES_FIXED_IN = (29, 8)
LOST_NAMES_FIX = "install Docker 29.8 or later; for a new cluster, set docker_source: docker"

#: Prints the version of the installed engine, if there is one.
INSTALLED_VERSION = sh("dockerd --version 2>/dev/null | sed -n 's/^Docker version \\([^,]*\\),.*/\\1/p'")


def candidate_version_script(package: str) -> Script:
    """Return the script that prints the version of a package that apt would install, if there is one."""
    return sh(
        "LC_ALL=C apt-cache policy @{name} 2>/dev/null | sed -n 's/^  Candidate: \\([0-9]\\)/\\1/p'", name=package
    )


def version_of(version: str) -> tuple[int, ...]:
    """Parse the version of an engine or its package; empty if it has no number.

    Example:
        >>> version_of("20.10.24+dfsg1"), version_of("5:27.3.1-1"), version_of("")
        ((20, 10, 24), (27, 3, 1), ())
    """
    match = re.match(r"(?:\d+:)?(\d+(?:\.\d+)*)", version)
    return tuple(map(int, match[1].split("."))) if match else ()


def engine_too_old(version: str) -> bool:
    """Tell whether an engine version is known to be unsupported."""
    return () < version_of(version) < (OLDEST_ENGINE,)


def engine_loses_names(version: str) -> bool:
    """Tell whether an engine version is known to lose service names after a network outage."""
    return (29,) <= version_of(version) < LOST_NAMES_FIXED_IN


def require_supported_engine(host: str, version: str) -> None:
    """Refuse an installed engine that is too old."""
    if engine_too_old(version):
        raise WorldError(
            f"the Docker Engine on {host} is too old",
            where=host,
            wanted=f"Docker {OLDEST_ENGINE} or later",
            seen=version,
            next="upgrade the engine; or remove its package without purging it, set docker_source: docker, and run again",
        )
