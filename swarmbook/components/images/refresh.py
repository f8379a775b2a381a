"""Rebuild a cluster's images for security updates."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from swarmbook.book.book import Book
from swarmbook.components.images.delivery import architecture_to_emulate
from swarmbook.docker.api import Engine
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import rebuild_images
from swarmbook.images.pins import ALWAYS, current_tag, keeping_version, pin, recipe_of

#: What the services of 20 and 24 are made of.
_WHERE_RUN = ("haproxy", "exporters", "prometheus")


def images_of(book: Book) -> tuple[str, ...]:
    """Return the names of the images that the services of a cluster are made of.

    Args:
        book: The open book.
    """
    return (*ALWAYS, *(name for name in _WHERE_RUN if current_tag(book.cluster.folder, name)))


def refresh_images(book: Book) -> dict[str, str]:
    """Build a cluster's images again, with their base, from the packages of today.

    Services go on as they are until a run finds that their image is another one.
    Consul keeps its version unless ``consul_version`` is set.

    Args:
        book: The open book.

    Returns:
        The new tags, by image.

    Raises:
        WorldError: A build failed; the cluster keeps the images that it has.
    """
    # The lab's machines have an image, too: those that are made from now on get it.
    names = (*images_of(book), *(("node",) if book.params.provider == "lab" else ()))
    here = ensure_engine()
    recipes = {
        name: keeping_version(book.cluster.folder, recipe_of(book.params, name), _engines(book, here)) for name in names
    }
    architecture = architecture_to_emulate(book, here)
    tags = rebuild_images(here, {name: replace(recipe, architecture=architecture) for name, recipe in recipes.items()})
    if book.cluster.exists():
        pin(book.cluster.folder, {name: tag for name, tag in tags.items() if name != "node"})
    return tags


def _engines(book: Book, here: Engine) -> Iterator[Engine]:
    """Yield the local engine first, so that the nodes are contacted only if it lacks an image."""
    yield here
    yield from book.engines().values()
