"""Describe a run's environment: its user, and its Python packages as a bill of materials."""

import json
import os
import platform
import pwd
import re
import sys
from functools import cache
from importlib import metadata

from swarmbook import __version__
from swarmbook.model.sbom import Component, Subject, cyclonedx

FILE = "sbom/python.cdx.json"


def python_sbom() -> str:
    """Return this environment's bill of materials as CycloneDX JSON."""
    python = {"python": f"{platform.python_implementation()} {platform.python_version()}"}
    subject = Subject("application", "swarmbook", __version__, properties=python)
    components = [package for package in _packages(sys.path) if package.name.lower() != "swarmbook"]
    return json.dumps(cyclonedx(subject, components), indent=1) + "\n"


def kernel_sbom(interpreter: str, version: str, import_path: list[str]) -> str:
    """Return the bill of materials of a kernel's import path as CycloneDX JSON."""
    subject = Subject("application", "python", version, properties={"interpreter": interpreter})
    return json.dumps(cyclonedx(subject, _packages(import_path)), indent=1) + "\n"


@cache  # a process keeps the versions that it has imported
def dependency_versions() -> dict[str, str]:
    """Return the versions of swarmbook's direct dependencies, by name."""
    try:
        requirements = metadata.requires("swarmbook") or []
    except metadata.PackageNotFoundError:
        requirements = []
    names = (re.split(r"[^A-Za-z0-9._-]", text, maxsplit=1)[0] for text in requirements if "extra ==" not in text)
    return {name: version for name in sorted(names) if (version := _installed_version(name))}


def _installed_version(name: str) -> str:
    # An interrupted upgrade can leave a distribution's folder without its metadata.
    versions = (_headers(distribution).get("Version") for distribution in metadata.distributions(name=name))
    return next(filter(None, versions), "")


def _headers(distribution: metadata.Distribution) -> dict[str, str]:
    # A full parse of every METADATA file, with its description, would take a second.
    text = distribution.read_text("METADATA") or distribution.read_text("PKG-INFO") or ""
    return dict(line.partition(": ")[::2] for line in text.partition("\n\n")[0].splitlines())


def _packages(import_path: list[str]) -> list[Component]:
    components = []
    for distribution in metadata.distributions(path=import_path):
        head = _headers(distribution)
        if head.get("Name") and head.get("Version"):
            components.append(Component.python(head["Name"], head["Version"]))
    return components


def user() -> str:
    """Return the current user's name, or the numeric ID if it has no name."""
    try:
        return pwd.getpwuid(os.getuid()).pw_name
    except KeyError:
        # The user ID has no passwd entry, as in a container that runs with an arbitrary user ID.
        return str(os.getuid())
