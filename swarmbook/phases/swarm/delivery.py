"""Deliver the Consul and MariaDB images to the nodes."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.images.delivery import (
    ensure_images,
    image_materials,
    image_of,
    image_sboms,
    missing_images,
)
from swarmbook.images.pins import REQUIRED_IMAGES, recipe_of
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check
from swarmbook.model.deployed import Material
from swarmbook.params import Params


@dataclass(frozen=True)
class NodeImages:
    """Each node's required images (a mapping of tag to name), and the tags that the node lacks."""

    names: Mapping[str, Mapping[str, str]]
    missing: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    def tags(self, node: str) -> tuple[str, ...]:
        """List the tags that a node should have."""
        return tuple(self.names[node])


def _required_images(params: Params, tag_of: Callable[[str], str]) -> NodeImages:
    """Return the images that each node needs.

    Every node needs the Consul image. The MariaDB image goes to nodes that will run a member, and to the managers,
    which forward it.
    """
    galera_nodes = {*params.members(), *params.managers()}
    names = {node: ("consul", *(("galera",) if node in galera_nodes else ())) for node in params.nodes}
    tags = {name: tag_of(name) for name in REQUIRED_IMAGES}
    return NodeImages({node: {tags[name]: name for name in images} for node, images in names.items()})


class Deliver(Step[NodeImages, NodeImages]):
    """Send the Consul image to every node, and the MariaDB image to the managers and the members' nodes."""

    def observe(self, book: Book) -> NodeImages:
        wanted = _required_images(book.params, lambda name: image_of(book, name))
        lacking = missing_images(book.engines(), {name: wanted.tags(name) for name in book.ready()})
        return replace(wanted, missing=lacking)

    def want(self, book: Book, seen: NodeImages) -> NodeImages:
        return seen

    def plan(self, wanted: NodeImages, seen: NodeImages) -> list[Change]:
        changes = []
        for node, lacking in seen.missing.items():
            if lacking:
                # Omit the content hash: it is unknown until the image is built, so the plan would change after the build.
                names = tuple(tag.partition("-")[0] for tag in lacking)
                changes.append(Change(node, Action.IMAGES, names=names))
        return changes

    def apply(self, book: Book, wanted: NodeImages, seen: NodeImages, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            sent = todo.take(Action.IMAGES)
            # Pass all of a node's images even if it lacks only one, because images that share layers are sent in one
            # archive.
            ensure_images(book, {change.host: list(wanted.names[change.host].values()) for change in sent})

    def verify(self, wanted: NodeImages, seen: NodeImages) -> list[Check]:
        return [
            Check(
                node,
                "images",
                wanted=" ".join(wanted.tags(node)),
                seen=f"lacks {' '.join(lacking)}" if lacking else " ".join(wanted.tags(node)),
                ok=not lacking,
            )
            for node, lacking in seen.missing.items()
        ]

    def materials(self, book: Book, wanted: NodeImages, seen: NodeImages) -> list[Material]:
        return image_materials(book.engines(seen.missing), {node: wanted.tags(node) for node in seen.missing})

    def files(self, book: Book, wanted: NodeImages) -> Mapping[str, str]:
        found: dict[str, str] = {}
        for node in wanted.missing:  # read each SBOM from the first node that has the image
            if new := [tag for tag, name in wanted.names[node].items() if f"sbom/{name}.cdx.json" not in found]:
                found |= image_sboms(book.engine(node), new)
        return found

    def assume(self, ahead: Forecast, params: Params, seen: NodeImages | None) -> NodeImages:
        known = seen or _required_images(params, lambda name: recipe_of(params, name).tag)
        return replace(known, missing={name: known.missing.get(name, known.tags(name)) for name in params.nodes})


deliver = Deliver()
