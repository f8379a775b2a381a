"""A software bill of materials in CycloneDX JSON (https://cyclonedx.org/docs/1.6/json/).

The document is deterministic: the same components give the same bytes, its serial number included.
"""

import hashlib
import json
import re
import uuid
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote, unquote

_PURL = re.compile(
    r"pkg:(?P<type>[a-z]+)/(?:(?P<namespace>[^?#@]+)/)?(?P<name>[^/?#@]+)@(?P<version>[^?#]+)(?:[?#].*)?"
)


@dataclass(frozen=True, order=True)
class Component:
    """One component, with its package URL (purl), name and version."""

    purl: str
    name: str
    version: str

    @classmethod
    def from_purl(cls, purl: str) -> Component:
        """Read a component from its package URL.

        Raises:
            ValueError: The text is not a package URL, or has no version.
        """
        if not (match := _PURL.fullmatch(purl)):
            raise ValueError(f"not a package URL with a version: {purl[:200]}")
        return cls(purl, unquote(match["name"]), unquote(match["version"]))

    @classmethod
    def python(cls, name: str, version: str) -> Component:
        """Create the component for a Python package from PyPI."""
        return cls(f"pkg:pypi/{quote(re.sub(r'[-_.]+', '-', name).lower())}@{quote(version)}", name, version)


@dataclass(frozen=True)
class Subject:
    """The software that a bill of materials describes.

    Args:
        kind: Its CycloneDX type: ``container`` or ``application``.
        version: Its version, or an image's tag.
        sha256: The hash of its content, if known.
    """

    kind: str
    name: str
    version: str
    sha256: str = ""
    properties: Mapping[str, str] = field(default_factory=dict)


def cyclonedx(subject: Subject, components: Iterable[Component]) -> dict[str, Any]:
    """Build the bill of materials of a subject from its components, which may be in any order."""
    listed = [
        {
            "type": "library",
            "bom-ref": component.purl,
            "name": component.name,
            "version": component.version,
            "purl": component.purl,
        }
        for component in sorted(set(components))
    ]
    about: dict[str, Any] = {
        "type": subject.kind,
        "bom-ref": f"{subject.name}@{subject.version}",
        "name": subject.name,
        "version": subject.version,
    }
    if subject.sha256:
        about["hashes"] = [{"alg": "SHA-256", "content": subject.sha256}]
    if properties := [
        {"name": f"swarmbook:{key}", "value": value} for key, value in sorted(subject.properties.items()) if value
    ]:
        about["properties"] = properties
    body = {"metadata": {"component": about}, "components": listed}
    digest = hashlib.sha256(json.dumps(body, sort_keys=True).encode()).digest()
    # CycloneDX requires a UUID. Derive it from the content, so that the document is deterministic.
    serial = uuid.UUID(bytes=digest[:16], version=4)
    return {
        "$schema": "http://cyclonedx.org/schema/bom-1.6.schema.json",
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "serialNumber": f"urn:uuid:{serial}",
        "version": 1,
        **body,
    }
