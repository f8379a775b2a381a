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

_BASE_IMAGE_NAME = f"{PREFIX}base"
#: The Debian releases that can be bootstrapped.
_SUITES = ("trixie", "bookworm")
#: The release that is bootstrapped if the base image names none of them.
_DEFAULT_SUITE = "trixie"
#: mmdebstrap options for a base like Debian's slim images: no manuals, no translations, and no fsync by dpkg after each
#: file. A hook removes the unwanted files. --dpkgopt=path-exclude would make mmdebstrap start Python for each package,
#: which takes a third of the build time.
_SLIM_OPTIONS = (
    '--aptopt=Acquire::Languages "none"',
    "--dpkgopt=force-unsafe-io",
    '--extract-hook=cd "$1" && for name in doc man locale info; do rm -rf usr/share/$name/*; '
    'echo "path-exclude=/usr/share/$name/*"; done > etc/dpkg/dpkg.cfg.d/slim',
)
_lock = threading.Lock()


@dataclass(frozen=True)
class Base:
    """A base image on the engine.

    Args:
        reference: An immutable reference: a registry digest, or a tag with the content hash.
        pulled: Whether this is the requested image, rather than a bootstrapped substitute.
    """

    reference: str
    pulled: bool


def find_base(engine: Engine, image: str, *, fresh: bool = False, architecture: str = "") -> Base:
    """Pull a base image, or bootstrap a Debian base if the pull fails.

    Args:
        fresh: Pull or bootstrap even if the engine already has the image.
        architecture: The CPU architecture, if it differs from the engine's.

    Raises:
        EngineUnavailable: The image can be neither pulled nor bootstrapped.
    """
    with _lock:
        pulled = pull_image(engine, image, again=fresh, architecture=architecture)
        if pulled and not architecture:
            return Base(engine.image_digest(image) or image, True)
        suite = suite_of(image)
        latest = "-".join(filter(None, (f"{_BASE_IMAGE_NAME}:{suite}", architecture)))
        # Retag an image that was pulled for another architecture. Under its original name, it would be mistaken for the
        # engine's native image.
        if pulled:
            tag_image(engine, image, latest)
            untag_image(engine, image)
        elif fresh or not engine.has_image(latest):
            _bootstrap(engine, suite, latest, architecture)
        tag = f"{latest}-{engine.image_layers_hash(latest)[:12]}"
        tag_image(engine, latest, tag)
        return Base(tag, pulled)


def suite_of(image: str) -> str:
    """Return the Debian release to bootstrap if an image cannot be pulled.

    Example:
        >>> suite_of("debian:bookworm-slim"), suite_of("registry.example.com/base:7")
        ('bookworm', 'trixie')
    """
    return next((suite for suite in _SUITES if suite in image.rpartition(":")[2]), _DEFAULT_SUITE)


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
    # Skip mmdebstrap's emulation check, which needs another package. require_builder has already checked the emulation.
    foreign = [f"--architectures={architecture}", "--skip=check/qemu"] if architecture else []
    with tempfile.TemporaryDirectory() as folder:
        tar = Path(folder) / "base.tar"
        with doing("here", f"mmdebstrap --variant=minbase {suite}   # the base image"):
            result = subprocess.run(
                ["mmdebstrap", "--variant=minbase", *_SLIM_OPTIONS, *foreign, suite, str(tar)],
                capture_output=True,
                text=True,
                check=False,
            )
        if result.returncode != 0:
            tail = "\n".join(result.stderr.strip().splitlines()[-5:])
            raise WorldError(
                "the base image could not be built with mmdebstrap",
                where=f"mmdebstrap {suite}",
                seen=tail,
                next="check the mirror in /etc/apt/sources.list"
                if os.geteuid() == 0
                # Without uidmap, an unprivileged mmdebstrap cannot create files owned by root.
                else "to build without root: apt-get install uidmap; or run once as root: swarmbook images PARAMS --refresh",
            )
        import_image(engine, archive=tar, tag=tag, label=f"{LABEL}=base", architecture=architecture)
