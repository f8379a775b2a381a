"""Build images and send them to the nodes, without a registry."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from swarmbook.base.activity import doing
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.consul.self_test import ensure_tested
from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.components.images.relay import relay
from swarmbook.components.preconditions import require_swarm
from swarmbook.docker.api import Engine, local_engine
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.docker.transfer import send_images
from swarmbook.docker.types import docker_architecture
from swarmbook.images import Recipe, ensure_image, find_image, has_verified_image
from swarmbook.images.builder import foreign_architecture
from swarmbook.images.contents import image_sbom
from swarmbook.images.labels import LABEL, PREFIX
from swarmbook.images.pins import REQUIRED_IMAGES, current_tag, pin, pinned_tag, recipe_of, with_deployed_version
from swarmbook.images.releases import require_release_server
from swarmbook.model.deployed import Material, MaterialKind, parse_deployed_software
from swarmbook.params.lab_machines import uses_lab_machines
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import MAX_CONCURRENT_HOSTS, fan_out
from swarmbook.ssh.probe import Facts, Probe, number, word

#: The tags of images that are sent in one archive, so that their shared layers are sent once.
_Archive = tuple[str, ...]
#: Probes the free space in the engine's data directory, in MiB.
_FREE_MIB: Probe[int] = Probe(
    sh("df --output=avail -B1M @{at} | tail -n 1 | as free", at=MOUNT_POINT),
    lambda facts: number("".join(facts["free"]).strip()),
)
_ARCHITECTURE: Probe[str] = Probe(
    sh("uname -m | as machine"), lambda facts: docker_architecture(word("".join(facts["machine"])))
)


def image_of(book: Book, name: str) -> str:
    """Return the tag of a cluster's image.

    Before the image is built, the result is only the tag's prefix, which matches no image on any node.
    """
    return pinned_tag(book.cluster.folder, recipe_of(book.params, name))


def deployed_image(book: Book, name: str) -> str:
    """Return the tag of the image that the cluster runs, even if the parameters specify another recipe.

    Use this function when any image that is already on the nodes is good enough. A read-only notebook, for example, may
    be opened with parameters that differ from the deployed ones.
    """
    return current_tag(book.cluster.folder, name) or image_of(book, name)


def member_image_on(book: Book, node: str) -> str:
    """Return a MariaDB image that a node has, for a temporary container.

    The pinned image is missing between a refresh or a failed upgrade and the next run, so the node's containers decide.
    """
    pinned = deployed_image(book, "galera")
    return book.fleet[node].ask(_substitute_image_probe(pinned), quiet=True) or pinned


def _substitute_image_probe(tag: str) -> Probe[str]:
    """Build a probe for the image of a node's newest MariaDB container. The result is empty if the node has ``tag``."""
    script = sh(
        "docker image inspect @{tag} >/dev/null 2>&1 ||\n"
        "docker ps --all --filter @{label} --format '{{.Image}}' | sed -n 's/.*galera://p' | head -n 1 | as version",
        tag=tag,
        label=f"label={LABEL}=galera",
    )

    def read(facts: Facts) -> str:
        version = word("".join(facts.get("version", ())))
        return version and f"{PREFIX}galera:{version}"

    return Probe(script, read)


def missing_images(engines: Mapping[str, Engine], required: Mapping[str, Iterable[str]]) -> dict[str, tuple[str, ...]]:
    """List, by node, the required tags that its engine lacks or whose content does not match the tag."""

    def missing_on(name: str) -> tuple[str, ...]:
        return tuple(tag for tag in required[name] if not has_verified_image(engines[name], tag))

    return fan_out(missing_on, {name: name for name in required}, MAX_CONCURRENT_HOSTS)


def nodes_without_image(engines: Mapping[str, Engine], tag: str) -> list[str]:
    """List the names of the nodes whose engine does not have an image."""
    missing = missing_images(engines, {name: [tag] for name in engines})
    return [name for name, lacking in missing.items() if lacking]


def image_materials(engines: Mapping[str, Engine], tags: Mapping[str, Iterable[str]]) -> list[Material]:
    """Return the run record's entries for the images on each node, with their tags and image IDs."""

    def materials_on(node: str) -> list[Material]:
        rows = []
        for tag in tags[node]:
            name, _, version = tag.rpartition(":")
            rows.append(
                parse_deployed_software(node, MaterialKind.IMAGE, name, version, id=engines[node].image_id(tag))
            )
        return rows

    by_node = fan_out(materials_on, {node: node for node in tags})
    return [material for rows in by_node.values() for material in rows]


def image_sboms(engine: Engine, tags: Iterable[str]) -> dict[str, str]:
    """Return the bills of materials of an engine's images, by file name in the run's folder."""
    sboms = {tag: image_sbom(tag, engine.image_layers_hash(tag), engine.image_labels(tag)) for tag in tags}
    return {f"sbom/{tag.rpartition('/')[2].partition(':')[0]}.cdx.json": bill for tag, bill in sboms.items() if bill}


def needs_first_build(book: Book) -> bool:
    """Tell whether this computer has yet to build the cluster's first images. The result is false for a lab."""
    return book.params.provider != "lab" and not all(current_tag(book.cluster.folder, name) for name in REQUIRED_IMAGES)


def require_consul_release(book: Book, architecture: str) -> None:
    """Raise ``WorldError`` if ``consul_source: auto`` could not give a new cluster on real hosts its Consul."""
    recipe = recipe_of(book.params, "consul")
    if (
        recipe.source != "auto"
        or recipe.version
        or current_tag(book.cluster.folder, "consul")
        or uses_lab_machines(book.params)
    ):
        return
    if (engine := local_engine()) is not None:
        emulated = foreign_architecture(engine.info(), architecture)
        if find_image(engine, replace(recipe, architecture=emulated)):
            return
    require_release_server()


def build_and_test(book: Book, architecture: str) -> None:
    """Build and test a cluster's first images before its nodes exist, for the given CPU architecture.

    Only a simulated cloud's Consul image is pinned. It may be the fallback, which later notebooks would reject.
    """
    require_consul_release(book, architecture)
    engine = ensure_engine().recording_to(book.transcript)
    emulated = foreign_architecture(engine.info(), architecture)
    is_simulated = uses_lab_machines(book.params)

    def build(name: str) -> None:
        recipe = recipe_of(book.params, name, may_fall_back=is_simulated)
        tag, _ = ensure_image(
            engine, replace(with_deployed_version(book.cluster.folder, recipe, [engine]), architecture=emulated)
        )
        if name == "consul":
            ensure_tested(engine, tag, book.params.wait_timeout)
            if is_simulated and recipe.source == "auto":
                pin(book.cluster.folder, {name: tag})

    fan_out(build, {name: name for name in REQUIRED_IMAGES})


def check_lab_images(book: Book) -> None:
    """Test the Consul image that the lab provider has built, and may have preloaded into the machines."""
    engine = ensure_engine().recording_to(book.transcript)
    tag = image_of(book, "consul")
    if has_verified_image(engine, tag):
        ensure_tested(engine, tag, book.params.wait_timeout)


def architecture_to_emulate(book: Book, builder: Engine) -> str:
    """Return the nodes' CPU architecture if it differs from the building engine's; otherwise an empty string.

    Raises:
        WorldError: The engine cannot emulate it.
    """
    if not book.cluster.exists() or all(node.here for node in book.nodes):
        return ""
    return foreign_architecture(builder.info(), next(iter(book.fleet)).ask(_ARCHITECTURE, quiet=True))


def _find_or_build(book: Book, names: Iterable[str], engines: Mapping[str, Engine]) -> dict[str, tuple[str, Engine]]:
    """Find or build each image, and return its tag and an engine that has it.

    An image that the cluster already runs is not rebuilt, because the new build would not be identical. Workers are
    searched last.
    """
    is_lab = book.cluster.provider == "lab"
    recipes = {name: recipe_of(book.params, name, may_fall_back=is_lab) for name in names}
    local_running = local_engine()
    if local_running is not None:
        local_running = local_running.recording_to(book.transcript)
    nodes = sorted(engines, key=lambda node: node not in book.params.managers())
    candidates = [*([local_running] if local_running is not None else []), *(engines[node] for node in nodes)]
    sources: dict[str, tuple[str, Engine]] = {}
    for name, recipe in recipes.items():
        tag = pinned_tag(book.cluster.folder, recipe)
        source = next((engine for engine in candidates if has_verified_image(engine, tag)), None)
        if source is not None:
            sources[name] = tag, source
    if to_build := {name: recipe for name, recipe in recipes.items() if name not in sources}:
        local = local_running or ensure_engine().recording_to(book.transcript)
        architecture = architecture_to_emulate(book, local)

        def build(recipe: Recipe) -> str:
            recipe = with_deployed_version(book.cluster.folder, recipe, candidates)
            return ensure_image(local, replace(recipe, architecture=architecture))[0]

        built = fan_out(build, to_build)
        sources |= {name: (tag, local) for name, tag in built.items()}
    if "consul" in sources and not any(sources["consul"][1] is engine for engine in engines.values()):
        ensure_tested(sources["consul"][1], sources["consul"][0], book.params.wait_timeout)
    pin(book.cluster.folder, {name: tag for name, (tag, _) in sources.items()})
    return sources


def ensure_images(book: Book, required: Mapping[str, Iterable[str]]) -> None:
    """Find or build images, and send them to the engines that lack them.

    ``required`` lists the image names (folders of ``swarmbook/images``) for each node.

    Raises:
        WorldError: A build or a transfer failed, or only workers have an image that another node needs.
    """
    names = list(dict.fromkeys(name for images in required.values() for name in images))
    if not names:
        return
    engines = book.engines()
    sources = _find_or_build(book, names, engines)
    tags = {name: tag for name, (tag, _) in sources.items()}
    lacking = missing_images(engines, {node: [tags[name] for name in images] for node, images in required.items()})
    workers = [engine for node, engine in engines.items() if node not in book.params.managers()]
    for tag, source in sources.values():
        if any(source is worker for worker in workers) and (recipients := [n for n in lacking if tag in lacking[n]]):
            raise _worker_only_image_error(tag, source.name, recipients)
    for source in dict.fromkeys(engine for _, engine in sources.values()):
        available = {tag for tag, engine in sources.values() if engine is source}
        remaining = {}
        for node in lacking:
            if archive := tuple(tag for tag in lacking[node] if tag in available):
                remaining[node] = archive
        # For machines on this computer, CPU is the bottleneck rather than bandwidth, so do not compress or relay.
        all_local = all(book.node(node).here for node in remaining)
        if not all_local and len(engines) > 1:
            remaining = _relay_through_manager(book, source, remaining, engines)
        for archive, nodes in _group_by_archive(remaining).items():
            _send(book, source, archive, nodes, engines, packed=not all_local)
    _sync_to_disk(book, [node for node, tags in lacking.items() if tags])
    still_missing = {node: tags for node, tags in missing_images(engines, lacking).items() if tags}
    if still_missing:
        seen = "; ".join(f"{node}: {' '.join(tags)}" for node, tags in still_missing.items())
        raise WorldError(
            "an image is missing after it was sent, or does not match its tag",
            where=", ".join(still_missing),
            seen=seen,
            next=f"check the free disk space: swarmbook ssh {min(still_missing)} df -h /var/lib/docker",
        )


def _sync_to_disk(book: Book, nodes: Sequence[str]) -> None:
    """Flush the loaded images to disk.

    An engine syncs its list of layers but not their files. After a power cut, it would list images with empty files.
    """
    sync = sh('sync -f "$(docker info -f {{.DockerRootDir}})"')
    book.fleet.each(lambda host: host.run(sync, timeout_s=book.params.wait_timeout), nodes)


def _worker_only_image_error(tag: str, worker: str, recipients: Sequence[str]) -> WorldError:
    """Build the error for an image that only a worker has. Workers are untrusted, and could tamper with it."""
    return WorldError(
        "a required image exists only on workers, which are not trusted as an image source; nothing was sent",
        where=", ".join(recipients),
        wanted=f"{tag} on this computer or on a manager",
        seen=f"on the worker {worker}",
        next=(
            "run this command on the computer that built the image; "
            "or rebuild the image: swarmbook images PARAMS --refresh; then: swarmbook run PARAMS"
        ),
    )


def _group_by_archive(lacking: Mapping[str, _Archive]) -> dict[_Archive, list[str]]:
    """Group the nodes that lack the same images."""
    return {archive: [node for node in lacking if lacking[node] == archive] for archive in lacking.values()}


def _relay_through_manager(
    book: Book, source: Engine, lacking: Mapping[str, _Archive], engines: Mapping[str, Engine]
) -> dict[str, _Archive]:
    """Send the images to a manager, which relays them to the other nodes. Return the images that are still missing."""
    manager = require_swarm(book)
    needed = dict.fromkeys(tag for archive in lacking.values() for tag in archive)
    if manager in lacking:
        _send(book, source, archive=lacking[manager], nodes=[manager], engines=engines, packed=True)
    # The manager receives only the images that it needs itself, so it cannot relay any other image.
    absent = set(missing_images(engines, {manager: needed})[manager])
    recipients = _group_by_archive({node: archive for node, archive in lacking.items() if node != manager})
    remaining = {}
    for archive, nodes in recipients.items():
        unserved = relay(book, archive, manager, nodes) if absent.isdisjoint(archive) else nodes
        for node in unserved:
            remaining[node] = archive
    return remaining


def _send(
    book: Book,
    source: Engine,
    archive: Sequence[str],
    nodes: Sequence[str],
    engines: Mapping[str, Engine],
    *,
    packed: bool,
) -> None:
    try:
        with doing(", ".join(nodes), f"docker load   # {' '.join(archive)}"):
            send_images(source, list(archive), {node: engines[node] for node in nodes}, packed=packed)
    except WorldError as error:
        # The cause may be a full disk, because an engine that runs out of space often just closes the connection.
        size = sum(source.image_size(tag) for tag in archive) >> 20
        free = book.fleet.each(lambda host: host.ask(_FREE_MIB), nodes)
        free_space = "\n".join(
            f"{node}: {free[node]} MiB free at {MOUNT_POINT}; the images take up to {size} MiB" for node in nodes
        )
        seen = f"{error.seen}\n{free_space}"
        raise WorldError(error.what, where=error.where, seen=seen, next=error.next, code=error.code) from None
