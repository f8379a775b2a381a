"""Rebuild a cluster's images for security updates."""

from collections.abc import Iterator
from dataclasses import replace

from swarmbook.book.book import Book
from swarmbook.components.consul.self_test import ensure_tested
from swarmbook.components.images.delivery import architecture_to_emulate
from swarmbook.docker.api import Engine
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import rebuild_images
from swarmbook.images.pins import REQUIRED_IMAGES, pin, pinned_names, recipe_of, with_deployed_version
from swarmbook.params.lab_machines import uses_lab_machines


def images_of(book: Book) -> tuple[str, ...]:
    """Return the names of the images that a cluster's services use."""
    return (*REQUIRED_IMAGES, *(name for name in pinned_names(book.cluster.folder) if name not in REQUIRED_IMAGES))


def refresh_images(book: Book) -> dict[str, str]:
    """Rebuild a cluster's images and their base with current packages, and return the new tags by image name.

    The services keep their old images until the next run. Consul keeps its version unless ``consul_version`` is set. If
    a build fails, the cluster's pinned images are unchanged.
    """
    # For a lab, also rebuild the machine image. Only machines that are created afterwards use the new image.
    names = (*images_of(book), *(("node",) if book.params.provider == "lab" else ()))
    local = ensure_engine().recording_to(book.transcript)
    is_lab = uses_lab_machines(book.params)
    recipes = {
        name: with_deployed_version(
            book.cluster.folder, recipe_of(book.params, name, may_fall_back=is_lab), _engines(book, local)
        )
        for name in names
    }
    architecture = architecture_to_emulate(book, local)
    tags = rebuild_images(local, {name: replace(recipe, architecture=architecture) for name, recipe in recipes.items()})
    ensure_tested(local, tags["consul"], book.params.wait_timeout)
    if book.cluster.exists():
        pin(book.cluster.folder, {name: tag for name, tag in tags.items() if name != "node"})
    return tags


def _engines(book: Book, local: Engine) -> Iterator[Engine]:
    """Yield the local engine first, so that the nodes are contacted only if it lacks an image."""
    yield local
    yield from book.engines().values()
