"""Base images: pulled from a registry, or bootstrapped from Debian."""

import os
import re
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
from swarmbook.docker.images import copy_platform, import_image, pull_image, tag_image, untag_image
from swarmbook.images.labels import LABEL, PREFIX

_BASE_IMAGE_NAME = f"{PREFIX}base"
#: The Debian releases that can be bootstrapped, by image tag.
_SUITES = {"trixie": "trixie", "13": "trixie", "bookworm": "bookworm", "12": "bookworm"}
_DEBIAN_IMAGE = re.compile(r"(?:library/)?debian:(\w+)(?:-slim)?")
#: mmdebstrap options for a base like Debian's slim images: no manuals, no translations, and no fsync by dpkg after each
#: file. A hook removes the unwanted files. --dpkgopt=path-exclude would make mmdebstrap start Python for each package,
#: which takes a third of the build time.
_SLIM_OPTIONS = (
    '--aptopt=Acquire::Languages "none"',
    "--dpkgopt=force-unsafe-io",
    '--extract-hook=cd "$1" && rm -rf usr/share/man/* usr/share/locale/* usr/share/info/* '
    "&& find usr/share/doc -type f ! -name copyright -delete "
    '&& { printf "path-exclude=/usr/share/%s/*\\n" doc man locale info; '
    'echo "path-include=/usr/share/doc/*/copyright"; } > etc/dpkg/dpkg.cfg.d/slim',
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
    """Pull a base image. If one of Debian's own images cannot be pulled, bootstrap that release instead.

    Args:
        fresh: Pull or bootstrap even if the engine already has the image.
        architecture: The CPU architecture, if it differs from the engine's.

    Raises:
        WorldError: The image can be neither pulled nor bootstrapped.
    """
    with _lock:
        suite = suite_of(image)
        previous_id = engine.image_id(image) if architecture and engine.has_image(image) else ""
        pull_error = ""
        try:
            pull_image(engine, image, again=fresh, architecture=architecture)
        except WorldError as error:
            pull_error = error.seen or error.what
        if pull_error and not suite:
            raise WorldError(
                "the base image cannot be pulled",
                where=image,
                seen=pull_error,
                next=f"check lab_base_image and your registry login, then: docker pull {image}",
            )
        pulled = not pull_error
        if pulled and not architecture:
            return Base(engine.image_digest(image) or image, True)
        latest = "-".join(filter(None, (f"{_BASE_IMAGE_NAME}:{suite or 'custom'}", architecture)))
        if pulled:
            copy_platform(engine, image, latest, label=f"{LABEL}=base", architecture=architecture)
            _restore_name(engine, image, previous_id)
        elif fresh or not engine.has_image(latest):
            _bootstrap(engine, suite, latest, architecture, pull_error)
        tag = f"{latest}-{engine.image_layers_hash(latest)[:12]}"
        tag_image(engine, latest, tag)
        return Base(tag, pulled)


def _restore_name(engine: Engine, name: str, previous_id: str) -> None:
    """Undo the effect that pulling a foreign platform had on a name. ``previous_id`` is empty if the name was unused.

    Under that name, the foreign image would be mistaken for the engine's native image.
    """
    # In the containerd store, one image holds all platforms, so the name may still refer to the user's image.
    if engine.image_id(name) == previous_id:
        return
    untag_image(engine, name)
    is_digest = "@" in name  # only a pull can assign a digest
    if previous_id and not is_digest:
        has_tag = ":" in name.rpartition("/")[2]
        tag_image(engine, previous_id, name if has_tag else f"{name}:latest")


def suite_of(image: str) -> str:
    """Return the Debian release to bootstrap if an image cannot be pulled; empty unless it is Debian's own.

    Example:
        >>> suite_of("debian:bookworm-slim"), suite_of("registry.example.com/base:7")
        ('bookworm', '')
    """
    match = _DEBIAN_IMAGE.fullmatch(image)
    return _SUITES.get(match[1], "") if match else ""


def _bootstrap(engine: Engine, suite: str, tag: str, architecture: str = "", pull_error: str = "") -> None:
    """Build a Debian base from Debian's default mirror. mmdebstrap ignores this computer's apt sources."""
    if shutil.which("mmdebstrap") is None:
        if os.geteuid() != 0 or shutil.which("apt-get") is None:
            raise EngineUnavailable(
                "the base image cannot be pulled or built locally",
                where="this computer",
                seen=pull_error,
                next=f"docker pull debian:{suite}-slim; or, to build it locally: apt-get install mmdebstrap",
            )
        install_packages(["mmdebstrap"])
    # Skip mmdebstrap's emulation check, which needs another package. require_builder has already checked the emulation.
    foreign = [f"--architectures={architecture}", "--skip=check/qemu"] if architecture else []
    with tempfile.TemporaryDirectory() as folder:
        tar = Path(folder) / "base.tar"
        with doing(
            "here", f"mmdebstrap --variant=minbase {suite}   # the base image could not be pulled: {pull_error}"
        ):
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
                seen=f"docker pull: {pull_error}\n{tail}",
                next="allow access to Debian's default mirror, or set lab_base_image to an image that can be pulled"
                if os.geteuid() == 0
                # Without uidmap, an unprivileged mmdebstrap cannot create files owned by root.
                else "to build without root: apt-get install uidmap; or run once as root: swarmbook images PARAMS --refresh",
            )
        import_image(engine, archive=tar, tag=tag, label=f"{LABEL}=base", architecture=architecture)
