"""Build images and send them to the nodes, without a registry."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from swarmbook.base.activity import doing
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.components.images.relay import relay
from swarmbook.components.preconditions import require_swarm
from swarmbook.docker.api import Engine, local_engine
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.docker.transfer import send_images
from swarmbook.docker.types import docker_architecture
from swarmbook.images import Recipe, carries, ensure_image
from swarmbook.images.builder import foreign_architecture
from swarmbook.images.contents import image_sbom
from swarmbook.images.pins import ALWAYS, current_tag, keeping_version, pin, pinned, recipe_of
from swarmbook.model.deployed import Kind, Material, found
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import HOSTS_AT_ONCE, fan_out
from swarmbook.ssh.probe import Probe, number, word

#: Tags of images that travel together, so that the layers which they share come once.
_Archive = tuple[str, ...]
#: MiB that are free where an engine keeps its data.
_FREE_MIB: Probe[int] = Probe(
    sh("df --output=avail -B1M @{at} | tail -n 1 | as free", at=MOUNT_POINT),
    lambda facts: number("".join(facts["free"]).strip()),
)
_ARCHITECTURE: Probe[str] = Probe(
    sh("uname -m | as machine"), lambda facts: docker_architecture(word("".join(facts["machine"])))
)


def image_of(book: Book, name: str) -> str:
    """Return the tag of an image of the book's cluster; an incomplete one, which no node has, until it is built.

    Args:
        book: The open book.
        name: A folder of ``swarmbook/images``.
    """
    return pinned(book.cluster.folder, recipe_of(book.params, name))


def image_there(book: Book, name: str) -> str:
    """Return the tag of the image that the cluster runs, whatever the parameters would have it made of.

    For what only needs some image that is on the nodes: a notebook that looks may be opened with other parameters.

    Args:
        book: The open book.
        name: A folder of ``swarmbook/images``.
    """
    return current_tag(book.cluster.folder, name) or image_of(book, name)


def missing_images(engines: Mapping[str, Engine], wanted: Mapping[str, Iterable[str]]) -> dict[str, tuple[str, ...]]:
    """List which of the wanted tags each engine lacks, or has with another content than the tag names.

    Args:
        engines: By node.
        wanted: Tags by node.
    """

    def one(name: str) -> tuple[str, ...]:
        return tuple(tag for tag in wanted[name] if not carries(engines[name], tag))

    return fan_out(one, {name: name for name in wanted}, HOSTS_AT_ONCE)


def nodes_without_image(engines: Mapping[str, Engine], tag: str) -> list[str]:
    """List the names of the nodes whose engine does not have an image."""
    return [name for name, lacking in missing_images(engines, {name: [tag] for name in engines}).items() if lacking]


def image_materials(engines: Mapping[str, Engine], tags: Mapping[str, Iterable[str]]) -> list[Material]:
    """Return the images behind tags, each by its id.

    Args:
        engines: By node.
        tags: By node.
    """

    def one(node: str) -> list[Material]:
        rows = []
        for tag in tags[node]:
            name, _, version = tag.rpartition(":")
            rows.append(found(node, Kind.IMAGE, name, version, id=engines[node].image_id(tag)))
        return rows

    return [material for rows in fan_out(one, {node: node for node in tags}).values() for material in rows]


def image_sboms(engine: Engine, tags: Iterable[str]) -> dict[str, str]:
    """Return the bills of materials of images, by the names of their files in the run's folder.

    Args:
        engine: One that has the images.
        tags: Theirs.
    """
    bills = {tag: image_sbom(tag, engine.image_content(tag), engine.image_labels(tag)) for tag in tags}
    return {f"sbom/{tag.rpartition('/')[2].partition(':')[0]}.cdx.json": bill for tag, bill in bills.items() if bill}


def images_to_build(book: Book) -> bool:
    """Tell whether this computer still has to build the first images for nodes that are not in a lab."""
    return book.params.provider != "lab" and not all(current_tag(book.cluster.folder, name) for name in ALWAYS)


def architecture_to_emulate(book: Book, builder: Engine) -> str:
    """Return the nodes' CPU architecture if it differs from the building engine's; otherwise an empty string.

    Raises:
        WorldError: The engine cannot emulate it.
    """
    if not book.cluster.exists() or all(node.here for node in book.nodes):
        return ""
    return foreign_architecture(builder.about(), next(iter(book.fleet)).ask(_ARCHITECTURE, quiet=True))


def _sources(book: Book, names: Iterable[str], engines: Mapping[str, Engine]) -> dict[str, tuple[str, Engine]]:
    """Find, or build, each image: its tag, and an engine that has it.

    An image that the cluster runs already is not built again, since a new one would be another. Workers are asked last.
    """
    recipes = {name: recipe_of(book.params, name) for name in names}
    here = local_engine()
    nodes = sorted(engines, key=lambda node: node not in book.params.managers())
    places = [*([here] if here is not None else []), *(engines[node] for node in nodes)]
    found: dict[str, tuple[str, Engine]] = {}
    for name, recipe in recipes.items():
        tag = pinned(book.cluster.folder, recipe)
        carrier = next((engine for engine in places if carries(engine, tag)), None)
        if carrier is not None:
            found[name] = tag, carrier
    if lost := {name: recipe for name, recipe in recipes.items() if name not in found}:
        local = here or ensure_engine()
        architecture = architecture_to_emulate(book, local)

        def build(recipe: Recipe) -> str:
            recipe = keeping_version(book.cluster.folder, recipe, places)
            return ensure_image(local, replace(recipe, architecture=architecture))[0]

        made = fan_out(build, lost)
        found |= {name: (tag, local) for name, tag in made.items()}
    pin(book.cluster.folder, {name: tag for name, (tag, _) in found.items()})
    return found


def ensure_images(book: Book, wanted: Mapping[str, Iterable[str]]) -> None:
    """Find images or build them here if need be, and send them to the engines that lack them.

    Args:
        book: The open book.
        wanted: Names of images (folders of ``swarmbook/images``) by node.

    Raises:
        WorldError: A build failed, an engine did not take an image, or only workers have one that a node lacks.
    """
    names = list(dict.fromkeys(name for images in wanted.values() for name in images))
    if not names:
        return
    engines = book.engines()
    sources = _sources(book, names, engines)
    tags = {name: tag for name, (tag, _) in sources.items()}
    lacking = missing_images(engines, {node: [tags[name] for name in images] for node, images in wanted.items()})
    workers = [engine for node, engine in engines.items() if node not in book.params.managers()]
    for tag, source in sources.values():
        if any(source is worker for worker in workers) and (takers := [n for n in lacking if tag in lacking[n]]):
            raise _only_on_worker(tag, source.name, takers)
    for source in dict.fromkeys(engine for _, engine in sources.values()):
        has = {tag for tag, engine in sources.values() if engine is source}
        left = {node: archive for node in lacking if (archive := tuple(tag for tag in lacking[node] if tag in has))}
        # To a machine on this computer there is no line to spare, only cores.
        here = all(book.node(node).here for node in left)
        if not here and len(engines) > 1:
            left = _through_manager(book, source, left, engines)
        for archive, nodes in _alike(left).items():
            _sent(book, source, archive, nodes, engines, packed=not here)
    _sync(book, [node for node, tags in lacking.items() if tags])
    still = {node: tags for node, tags in missing_images(engines, lacking).items() if tags}
    if still:
        seen = "; ".join(f"{node}: {' '.join(tags)}" for node, tags in still.items())
        raise WorldError(
            "an image is missing after it was sent, or does not match its tag",
            where=", ".join(still),
            seen=seen,
            next=f"check the free disk space: swarmbook ssh {min(still)} df -h /var/lib/docker",
        )


def _sync(book: Book, nodes: Sequence[str]) -> None:
    """Bring what engines have loaded to their disks.

    An engine syncs its list of layers, and not their files: after a power cut it would list images whose files are
    empty.
    """
    sync = sh('sync -f "$(docker info -f {{.DockerRootDir}})"')
    book.fleet.each(lambda host: host.run(sync, timeout_s=book.params.wait_timeout), nodes)


def _only_on_worker(tag: str, worker: str, takers: Sequence[str]) -> WorldError:
    """Refuse a worker's archive: it may hold other images, or the same layers with another entrypoint."""
    return WorldError(
        "a required image exists only on workers, which are not trusted as an image source; nothing was sent",
        where=", ".join(takers),
        wanted=f"{tag} on this computer or on a manager",
        seen=f"on the worker {worker}",
        next=(
            "run this command on the computer that built the image; "
            "or rebuild the image: swarmbook images PARAMS --refresh; then: swarmbook run PARAMS"
        ),
    )


def _alike(lacking: Mapping[str, _Archive]) -> dict[_Archive, list[str]]:
    """Group the nodes that lack the same images."""
    return {archive: [node for node in lacking if lacking[node] == archive] for archive in lacking.values()}


def _through_manager(
    book: Book, source: Engine, lacking: Mapping[str, _Archive], engines: Mapping[str, Engine]
) -> dict[str, _Archive]:
    """Send a manager of the swarm what it lacks, and let it pass the images on; return what is still lacking."""
    manager = require_swarm(book)
    needed = dict.fromkeys(tag for archive in lacking.values() for tag in archive)
    if manager in lacking:
        _sent(book, source, lacking[manager], [manager], engines, packed=True)
    absent = set(missing_images(engines, {manager: needed})[manager])  # the plan does not give it these
    takers = _alike({node: archive for node, archive in lacking.items() if node != manager})
    return {
        node: archive
        for archive, nodes in takers.items()
        for node in (relay(book, archive, manager, nodes) if absent.isdisjoint(archive) else nodes)
    }


def _sent(
    book: Book,
    source: Engine,
    archive: Sequence[str],
    nodes: Sequence[str],
    engines: Mapping[str, Engine],
    *,
    packed: bool,
) -> None:
    started = time.monotonic()
    try:
        with doing(", ".join(nodes), f"docker load   # {' '.join(archive)}"):
            send_images(source, list(archive), {node: engines[node] for node in nodes}, packed=packed)
    except WorldError as error:  # an engine whose disk is full often just hangs up
        size = sum(source.image_size(tag) for tag in archive) >> 20
        free = book.fleet.each(lambda host: host.ask(_FREE_MIB), nodes)
        room = "\n".join(
            f"{node}: {free[node]} MiB free at {MOUNT_POINT}; the images take up to {size} MiB" for node in nodes
        )
        seen = f"{error.seen}\n{room}"
        raise WorldError(error.what, where=error.where, seen=seen, next=error.next, code=error.code) from None
    for node in nodes:
        book.transcript.record(
            node,
            f"docker load   # {' '.join(archive)}, streamed from {source.name} over the API",
            0,
            time.monotonic() - started,
        )
