"""Record an image's packages in a label."""

import base64
import gzip
import io
import json
import tarfile
from collections.abc import Iterable, Mapping
from urllib.parse import quote

from swarmbook.docker.api import Engine
from swarmbook.docker.images import read_files
from swarmbook.images.labels import BASE
from swarmbook.model.sbom import Component, Subject, cyclonedx

PACKAGES = "swarmbook.packages"
_DPKG_STATUS_FILE = "/var/lib/dpkg/status"
_OS_RELEASE = "/usr/lib/os-release"
#: A file in the image that lists software which was not installed as a complete package, one package URL per line.
_EXTRA_PACKAGES = "/usr/share/swarmbook/also"
#: A size limit in bytes, far above any real package list.
_MAX_BYTES = 8 << 20


def read_contents(engine: Engine, tag: str) -> str:
    """Read an image's package list, and return it encoded as a label value."""
    files = {
        path: _read_single_file(archive)
        for path, archive in read_files(engine, tag, (_DPKG_STATUS_FILE, _OS_RELEASE, _EXTRA_PACKAGES)).items()
    }
    system = dict(
        line.partition("=")[::2] for line in files.get(_OS_RELEASE, "").replace('"', "").splitlines() if "=" in line
    )
    distro = system.get("ID", "debian")
    release = f"{distro}-{system.get('VERSION_ID', '')}".rstrip("-")
    purls = [
        f"pkg:deb/{distro}/{name}@{quote(version, safe='')}?arch={architecture}&distro={release}"
        for name, version, architecture in installed_packages(files.get(_DPKG_STATUS_FILE, ""))
    ]
    extras = [line.rpartition("@") for line in files.get(_EXTRA_PACKAGES, "").splitlines() if line]
    return encode_packages([*purls, *(f"{purl}@{quote(version, safe='')}" for purl, _, version in extras)])


def _read_single_file(archive: bytes) -> str:
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        for member in tar:
            if (stream := tar.extractfile(member)) is not None:
                return stream.read(_MAX_BYTES).decode("utf-8", errors="replace")
    return ""


def installed_packages(status: str) -> list[tuple[str, str, str]]:
    """Return the name, version and architecture of each installed package in dpkg's status file."""
    packages = []
    for paragraph in status.split("\n\n"):
        fields = dict(line.split(": ", 1) for line in paragraph.splitlines() if ": " in line and line[0] != " ")
        if fields.get("Status") == "install ok installed":
            packages.append((fields["Package"], fields["Version"], fields["Architecture"]))
    return sorted(packages)


def encode_packages(purls: Iterable[str]) -> str:
    """Encode package URLs as a compact, deterministic label value."""
    return base64.b64encode(gzip.compress("\n".join(purls).encode(), mtime=0)).decode()


def decode_packages(label: str) -> list[str]:
    """Decode the result of :func:`encode_packages`.

    Raises:
        ValueError: The label is malformed or too long.
    """
    try:
        with gzip.open(io.BytesIO(base64.b64decode(label, validate=True))) as stream:
            text = stream.read(_MAX_BYTES + 1)
    except (OSError, EOFError) as error:
        raise ValueError(str(error)) from None
    if len(text) > _MAX_BYTES:
        raise ValueError("too long")
    return text.decode().splitlines()


def image_sbom(tag: str, content: str, labels: Mapping[str, str]) -> str:
    """Return an image's bill of materials as CycloneDX JSON; empty if the image has no package list.

    ``content`` is the SHA-256 of the image's layers.
    """
    if not (label := labels.get(PACKAGES, "")):
        return ""
    name, _, version = tag.rpartition(":")
    components = [Component.from_purl(purl) for purl in decode_packages(label)]
    subject = Subject(
        kind="container", name=name, version=version, sha256=content, properties={"base": labels.get(BASE, "")}
    )
    return json.dumps(cyclonedx(subject, components), indent=1) + "\n"
