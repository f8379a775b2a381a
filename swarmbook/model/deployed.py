"""The images, packages and servers that a run found on each host, with their versions."""

import re
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from enum import StrEnum
from typing import Any
from urllib.parse import quote

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError

__all__ = ["Material", "MaterialKind", "parse_deployed_software"]

_NAME_OR_VERSION = re.compile(r"[0-9A-Za-z][0-9A-Za-z._:+~^/@-]{0,127}")
_DIGEST = re.compile(r"sha256:([0-9a-f]{64})")


class MaterialKind(StrEnum):
    """The kind of deployed software. Each value is the type that is used in a package URL."""

    IMAGE = "docker"
    DEB = "deb"
    RPM = "rpm"
    SERVER = "generic"


@dataclass(frozen=True)
class Material:
    """One image, package or server on one host.

    Args:
        name: Its name. For an image, the tag is not included.
        version: An image's tag, or the version that the package manager or the server reports.
        digest: An image's ID, as a hexadecimal SHA-256 without the prefix.
        origin: The ID of the distribution that a package belongs to.

    Example:
        >>> Material("sw1", MaterialKind.SERVER, "consul", "1.20.6").uri
        'pkg:generic/consul@1.20.6'
    """

    host: str
    kind: MaterialKind
    name: str
    version: str = ""
    digest: str = ""
    origin: str = ""

    @property
    def uri(self) -> str:
        """The package URL (purl)."""
        version = f"@{quote(self.version, safe='')}" if self.version else ""
        name = quote(f"{self.origin}/{self.name}" if self.origin else self.name, safe="/")
        return f"pkg:{self.kind}/{name}{version}"

    def to_json(self) -> dict[str, str]:
        """Serialize the material for the ledger."""
        return {**asdict(self), "kind": self.kind.value}

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> Material:
        """Parse a material from the ledger.

        Raises:
            KeyError, ValueError: The data is invalid.
        """
        words = (str(data.get(key) or "") for key in ("name", "version", "digest", "origin"))
        return cls(str(data["host"]), MaterialKind(data["kind"]), *words)


def parse_deployed_software(
    host: str, kind: MaterialKind, name: str, version: str, *, id: str = "", origin: str = ""
) -> Material:
    """Validate the values that a host reported, and build a :class:`Material`. ``id`` has the form ``sha256:...``."""
    digest = _DIGEST.fullmatch(id)
    if not all(_NAME_OR_VERSION.fullmatch(word) for word in (name, version, origin or "x")) or bool(id) != bool(digest):
        raise WorldError(
            f"{host} returned an invalid response, which was discarded",
            where=host,
            wanted=f"the name and version of the deployed software ({kind.name.lower()})",
            seen=repr((name, version, id, origin))[:300],
            next=f"log in to investigate: swarmbook ssh {host}",
            code=Code.ANSWER_REFUSED,
        )
    return Material(host=host, kind=kind, name=name, version=version, digest=digest[1] if digest else "", origin=origin)
