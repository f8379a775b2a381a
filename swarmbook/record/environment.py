"""Record a run's Python environment as a bill of materials."""

from __future__ import annotations

import json
import platform
from importlib import metadata

from swarmbook import __version__
from swarmbook.model.sbom import Component, Subject, cyclonedx

FILE = "sbom/python.cdx.json"


def python_sbom() -> str:
    """Return this environment's bill of materials as CycloneDX JSON."""
    components = []
    for distribution in metadata.distributions():
        # Parse only the headers. A full parse of METADATA, with its description, would take a second.
        text = distribution.read_text("METADATA") or distribution.read_text("PKG-INFO") or ""
        head = dict(line.partition(": ")[::2] for line in text.partition("\n\n")[0].splitlines())
        if head.get("Name") and head.get("Version") and head["Name"].lower() != "swarmbook":
            components.append(Component.python(head["Name"], head["Version"]))
    python = {"python": f"{platform.python_implementation()} {platform.python_version()}"}
    subject = Subject("application", "swarmbook", __version__, properties=python)
    return json.dumps(cyclonedx(subject, components), indent=1) + "\n"
