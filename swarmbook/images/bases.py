"""Base images: pulled from a registry, or bootstrapped from Debian."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import threading
from dataclasses import dataclass
from pathlib import Path

from swarmbook.base.activity import doing
from swarmbook.base.errors import EngineUnavailable, WorldError
from swarmbook.docker.api import Engine
from swarmbook.docker.host_engine import install_packages
from swarmbook.docker.images import import_image, pull_image, tag_image, untag_image
from swarmbook.images.labels import LABEL, PREFIX

_NAME = f"{PREFIX}base"
#: Debian's releases that can be bootstrapped, and the one that stands for every other image.
_SUITES, _SUITE = ("trixie", "bookworm"), "trixie"
#: As in Debian's own slim images: no manuals, no translations, and dpkg does not wait for the disk after each file. A
#: hook leaves the files out, since with --dpkgopt=path-exclude mmdebstrap starts a Python for each package, which takes
#: a third of its time.
_SLIM = (
    '--aptopt=Acquire::Languages "none"',
    "--dpkgopt=force-unsafe-io",
    '--extract-hook=cd "$1" && for name in doc man locale info; do rm -rf usr/share/$name/*; '
    'echo "path-exclude=/usr/share/$name/*"; done > etc/dpkg/dpkg.cfg.d/slim',
)
_guard = threading.Lock()


@dataclass(frozen=True)
class Base:
    """A base image that is on the engine.

    Args:
        reference: What it is, once and for all: a registry's digest, or a tag that names its content.
        pulled: Whether it is the one that was asked for.
    """

    reference: str
    pulled: bool


def find_base(engine: Engine, wanted: str, *, fresh: bool = False, architecture: str = "") -> Base:
    """Get a base image.

    Args:
        engine: Where.
        wanted: The base image; pulled where that works, else a Debian base is bootstrapped in its place.
        fresh: Pull or bootstrap it also if it is there.
        architecture: The CPU architecture, if it differs from the engine's.

    Raises:
        EngineUnavailable: It can be neither pulled nor bootstrapped.
        WorldError: The bootstrap failed.
    """
    with _guard:
        pulled = pull_image(engine, wanted, again=fresh, architecture=architecture)
        if pulled and not architecture:
            return Base(engine.image_digest(wanted) or wanted, True)
        suite = suite_of(wanted)
        latest = "-".join(filter(None, (f"{_NAME}:{suite}", architecture)))
        if pulled:  # under its own name, it would be taken for the engine's native image
            tag_image(engine, wanted, latest)
            untag_image(engine, wanted)
        elif fresh or not engine.has_image(latest):
            _bootstrap(engine, suite, latest, architecture)
        tag = f"{latest}-{engine.image_content(latest)[:12]}"
        tag_image(engine, latest, tag)
        return Base(tag, pulled)


def suite_of(wanted: str) -> str:
    """Return the release of Debian that is bootstrapped where an image cannot be pulled.

    Example:
        >>> suite_of("debian:bookworm-slim"), suite_of("registry.example.com/base:7")
        ('bookworm', 'trixie')

    Args:
        wanted: The image's name.
    """
    return next((suite for suite in _SUITES if suite in wanted.rpartition(":")[2]), _SUITE)


def _bootstrap(engine: Engine, suite: str, tag: str, architecture: str = "") -> None:
    """Build a Debian base from the mirror that this computer's own apt uses."""
    if shutil.which("mmdebstrap") is None:
        if os.geteuid() != 0 or shutil.which("apt-get") is None:
            raise EngineUnavailable(
                "the base image cannot be pulled or built locally",
                where="this computer",
                next=f"docker pull debian:{suite}-slim; or, to build it locally: apt-get install mmdebstrap",
            )
        install_packages(["mmdebstrap"])
    # require_builder has checked the emulation; mmdebstrap's own check needs another package.
    foreign = [f"--architectures={architecture}", "--skip=check/qemu"] if architecture else []
    with tempfile.TemporaryDirectory() as folder:
        tar = Path(folder) / "base.tar"
        with doing("here", f"mmdebstrap --variant=minbase {suite}   # the base image"):
            done = subprocess.run(
                ["mmdebstrap", "--variant=minbase", *_SLIM, *foreign, suite, str(tar)],
                capture_output=True,
                text=True,
                check=False,
            )
        if done.returncode != 0:
            tail = "\n".join(done.stderr.strip().splitlines()[-5:])
            raise WorldError(
                "the base image could not be built with mmdebstrap",
                where=f"mmdebstrap {suite}",
                seen=tail,
                next="check the mirror in /etc/apt/sources.list"
                if os.geteuid() == 0
                # Without these it finds no way to make files that belong to root.
                else "to build without root: apt-get install uidmap; or run once as root: swarmbook images PARAMS --refresh",
            )
        import_image(engine, tar, tag, f"{LABEL}=base", architecture)
