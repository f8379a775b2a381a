"""Pin a cluster's images in its folder."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from swarmbook.base.errors import WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted
from swarmbook.docker.api import Engine
from swarmbook.images import Recipe, has_verified_image
from swarmbook.images.labels import CONSUL_VERSION
from swarmbook.images.releases import STOCK_SERVER, licence_notice
from swarmbook.params import Params

REQUIRED_IMAGES = ("consul", "galera")
_PINS_FILE = "images.json"
#: Releases up to 0.6.0 pinned a separate image for the backup schedulers.
_RETIRED_IMAGE = "backup"
#: The base image for each MariaDB series that is not packaged in the default base image.
_BASE_IMAGE_BY_SERIES = {"10.11": "debian:bookworm-slim"}


def recipe_of(params: Params, name: str, *, may_fall_back: bool = False) -> Recipe:
    """Return the recipe for the image in the folder ``name`` of ``swarmbook/images``.

    ``may_fall_back`` is as in :class:`Recipe`, and matters only for a build.
    """
    if name == "consul":
        return Recipe(
            name, params.lab_base_image, params.consul_source, params.consul_version, may_fall_back=may_fall_back
        )
    if name == "galera":
        base = _BASE_IMAGE_BY_SERIES.get(params.mariadb_version, params.lab_base_image)
        return Recipe(name, base, "" if params.mariadb_corrections else STOCK_SERVER)
    return Recipe(name, params.lab_base_image)


def _read_pins(folder: Path) -> dict[str, str]:
    path = folder / _PINS_FILE
    try:
        text = path.read_text("utf-8")
    except FileNotFoundError:
        return {}
    try:
        document = json.loads(text)
        return {str(name): str(tag) for name, tag in document["images"].items() if name != _RETIRED_IMAGE}
    except ValueError, KeyError, TypeError, AttributeError:
        raise WorldError(
            "the file that lists the cluster's images cannot be read",
            where=str(path),
            wanted='{"images": {NAME: TAG}}',
            seen=text[:200],
            next=f"rm {shell_quoted(path)}; the next run then updates the services to the most recently built images",
        ) from None


def pinned_tag(folder: Path, recipe: Recipe) -> str:
    """Return the cluster's pinned tag if its image was built from this recipe; otherwise the recipe's tag prefix."""
    tag = _read_pins(folder).get(recipe.name, "")
    return tag if recipe.matches_tag(tag) else recipe.tag


def current_tag(folder: Path, name: str) -> str:
    """Return the cluster's pinned tag for an image, whatever its recipe; empty if there is none."""
    return _read_pins(folder).get(name, "")


def pinned_names(folder: Path) -> list[str]:
    """Return the names of the images that a cluster has pinned."""
    return list(_read_pins(folder))


def with_deployed_version(folder: Path, recipe: Recipe, engines: Iterable[Engine]) -> Recipe:
    """Return a recipe that keeps the Consul version of the cluster's current image.

    Recipes for other images are returned unchanged. The search through ``engines`` stops at the first engine that has
    the current image.
    """
    if recipe.name != "consul" or recipe.version or recipe.source == "debian":
        return recipe
    tag = current_tag(folder, recipe.name)
    source = next((engine for engine in engines if has_verified_image(engine, tag)), None) if tag else None
    return replace(recipe, current_version=source.image_labels(tag).get(CONSUL_VERSION, "")) if source else recipe


def pin(folder: Path, tags: Mapping[str, str]) -> None:
    """Pin tags, by image name, in the cluster's folder. The caller must hold the cluster's lock."""
    images = dict(sorted({**_read_pins(folder), **tags}.items()))
    write_atomic(folder / _PINS_FILE, json.dumps({"images": images}, indent=1) + "\n")


def download_notice(folder: Path, params: Params) -> str:
    """Return the notice about Consul's licence if the cluster has no Consul image for these parameters yet."""
    recipe = recipe_of(params, "consul")
    return "" if recipe.matches_tag(current_tag(folder, "consul")) else licence_notice(recipe.source, recipe.version)
