"""Pin a cluster's images in its folder."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from swarmbook.base.errors import WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import typed
from swarmbook.docker.api import Engine
from swarmbook.images import Recipe, carries
from swarmbook.images.labels import CONSUL_VERSION
from swarmbook.params import Params

#: What every cluster's services are made of.
ALWAYS = ("consul", "galera")
_FILE = "images.json"
#: Which Debian has a series of MariaDB that the base of all images has not.
_BASES = {"10.11": "debian:bookworm-slim"}


def recipe_of(params: Params, name: str) -> Recipe:
    """Return what an image is to be made of, by the parameters.

    Args:
        params: The parameters.
        name: A folder of ``swarmbook/images``.
    """
    if name == "consul":
        return Recipe(name, params.lab_base_image, params.consul_source, params.consul_version)
    base = (
        _BASES.get(params.mariadb_version, params.lab_base_image)
        if name in ("galera", "backup")
        else params.lab_base_image
    )
    return Recipe(name, base)


def _all(folder: Path) -> dict[str, str]:
    path = folder / _FILE
    try:
        text = path.read_text("utf-8")
    except FileNotFoundError:
        return {}
    try:
        found = json.loads(text)
        return {str(name): str(tag) for name, tag in found["images"].items()}
    except (ValueError, KeyError, TypeError, AttributeError):
        raise WorldError(
            "the file that lists the cluster's images cannot be read",
            where=str(path),
            wanted='{"images": {NAME: TAG}}',
            seen=text[:200],
            next=f"rm {typed(path)}; the next run then updates the services to the most recently built images",
        ) from None


def pinned(folder: Path, recipe: Recipe) -> str:
    """Return the tag of a cluster's image; that of the recipe alone where the cluster has none of this recipe yet.

    Args:
        folder: The cluster's.
        recipe: What the image is to be made of.
    """
    tag = _all(folder).get(recipe.name, "")
    return tag if recipe.made(tag) else recipe.tag


def kept(folder: Path, name: str) -> str:
    """Return the tag of a cluster's image, of whatever recipe; nothing where it has none yet.

    Args:
        folder: The cluster's.
        name: Of the image.
    """
    return _all(folder).get(name, "")


def keeping_version(folder: Path, recipe: Recipe, engines: Iterable[Engine]) -> Recipe:
    """Return a recipe that keeps the Consul version of the cluster's current image.

    Other recipes are returned unchanged.

    Args:
        folder: The cluster's folder.
        recipe: The recipe that is about to be built.
        engines: Where to look for the current image, in order. Read only as far as necessary.
    """
    if recipe.name != "consul" or recipe.version or recipe.source == "debian":
        return recipe
    tag = kept(folder, recipe.name)
    carrier = next((engine for engine in engines if carries(engine, tag)), None) if tag else None
    return replace(recipe, current=carrier.image_labels(tag).get(CONSUL_VERSION, "")) if carrier else recipe


def pin(folder: Path, tags: Mapping[str, str]) -> None:
    """Name images as a cluster's, under its lock.

    Args:
        folder: The cluster's.
        tags: By image.
    """
    images = dict(sorted({**_all(folder), **tags}.items()))
    write_atomic(folder / _FILE, json.dumps({"images": images}, indent=1) + "\n")
