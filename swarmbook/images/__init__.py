"""Build images, and name them by the hashes of their recipe and their content."""

import hashlib
import secrets
import threading
import tomllib
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from importlib.resources import files

from swarmbook.base.activity import doing
from swarmbook.base.terminal import say
from swarmbook.docker.api import Engine
from swarmbook.docker.archive import build_tar
from swarmbook.docker.containers import Containers
from swarmbook.docker.images import (
    build_image,
    labelled_images,
    remove_image,
    remove_reader_containers,
    tag_image,
    untag_image,
)
from swarmbook.images.bases import Base, find_base
from swarmbook.images.contents import PACKAGES, read_contents
from swarmbook.images.labels import ARCHITECTURE, BASE, CONSUL_FALLBACK, CONSUL_VERSION, LABEL, PREFIX, RECIPE
from swarmbook.images.network import CA_BUNDLE, ca_bundle, proxy_arguments, proxy_is_local
from swarmbook.images.releases import RELEASES_URL, consul_versions, dockerfile_and_arguments, download_problem
from swarmbook.ssh.fleet import fan_out

__all__ = [
    "LABEL",
    "Recipe",
    "ensure_image",
    "find_image",
    "has_verified_image",
    "node_image",
    "rebuild_images",
    "remove_images",
]

#: The number of hex digits of each hash in a tag (48 bits). The content hash is verified against the image itself.
_DIGITS = 12
#: The start of a line of build output that the user must see although the build succeeds.
_SELF_TEST_WARNING = "self-test warning: "
_CONSUL_ADVICE = (
    "If HashiCorp's release or signing key cannot be downloaded, a new cluster can use consul_source: debian"
)
_CORRECTIONS_ADVICE = (
    "If the corrections do not compile or fail their self-test, you can run the stock server with "
    "mariadb_corrections: false. First read docs/mariadb.md#run-the-stock-server"
)
_trust_lock = threading.Lock()


@dataclass(frozen=True)
class Recipe:
    """The inputs of an image build.

    Args:
        name: A folder of ``swarmbook/images``.
        base: The base image, from the parameters.
        source: The image's variant, such as the parameter ``consul_source``.
        version: The parameter ``consul_version``; for Consul's image only.
        current_version: The cluster's current Consul version, which is used if ``version`` is empty. Not part of the
            hash, because it can only be read from a Docker Engine.
        architecture: The nodes' CPU architecture, if it differs from the building engine's. Not part of the hash, so
            that operators on different computers agree on a cluster's images.
        may_fall_back: Whether Debian's Consul may replace a release that cannot be downloaded. Not part of the hash.
    """

    name: str
    base: str
    source: str = ""
    version: str = ""
    current_version: str = ""
    architecture: str = ""
    may_fall_back: bool = field(default=False, compare=False)

    @property
    def hash(self) -> str:
        """A hash of the recipe and its build context."""
        digest = hashlib.sha256(f"{self.base}\0{self.source}{self.version}".encode())
        for file, content in _context(self.name).items():
            digest.update(file.encode() + b"\0" + content + b"\0")
        return digest.hexdigest()[:_DIGITS]

    @property
    def tag(self) -> str:
        """The image's tag without its content hash, which is known only after the build."""
        return f"{PREFIX}{self.name}:{self.hash}"

    def matches_tag(self, tag: str) -> bool:
        """Tell whether the image with this tag was built from this recipe."""
        return tag.startswith(f"{self.tag}-")


def _scheduler_modules() -> list[str]:
    versions = tomllib.loads(files("swarmbook").joinpath("older_pythons.toml").read_text("utf-8"))
    return [
        file for file, version in versions["per-file-target-version"].items() if version == "py311" and "*" not in file
    ]


def _context(name: str) -> dict[str, bytes]:
    """Return the build context, which consists of the files in the image's folder.

    The Galera image also gets its subfolder, the package ``swarmbook.agent`` and the modules of the backup scheduler.
    """
    folders = {"": files("swarmbook.images") / name}
    if name == "galera":
        folders["corrections/"] = folders[""] / "corrections"
        folders["swarmbook/agent/"] = files("swarmbook.agent")
    modules = _scheduler_modules() if name == "galera" else []
    context = {f"swarmbook/{module}": files("swarmbook").joinpath(module).read_bytes() for module in modules}
    for prefix, folder in folders.items():
        for entry in sorted(folder.iterdir(), key=lambda entry: entry.name):
            if entry.is_file():
                context[prefix + entry.name] = entry.read_bytes()
    return context


def has_verified_image(engine: Engine, tag: str) -> bool:
    """Tell whether an engine has an image whose content matches the hash in its tag."""
    _, dash, content = tag.rpartition(":")[2].partition("-")
    return bool(dash) and engine.image_layers_hash(tag)[:_DIGITS] == content


def find_image(engine: Engine, recipe: Recipe) -> str:
    """Return the tag of the engine's most recent image of a recipe; empty if there is none."""
    # None matches images without a version label, which are all images except Consul's.
    versions = (
        None,
        *consul_versions(recipe.source, recipe.version or recipe.current_version, may_fall_back=recipe.may_fall_back),
    )
    for image in labelled_images(engine, f"{RECIPE}={recipe.hash}"):
        if (
            image.labels.get(ARCHITECTURE, "") != recipe.architecture
            or image.labels.get(CONSUL_VERSION) not in versions
        ):
            continue
        # A new cluster gets the fallback only while the default release is still unavailable.
        is_new = not (recipe.version or recipe.current_version)
        if is_new and image.labels.get(CONSUL_FALLBACK) and not download_problem(RELEASES_URL):
            continue
        for tag in image.tags:
            if recipe.matches_tag(tag) and has_verified_image(engine, tag):
                return tag
    return ""


def ensure_image(engine: Engine, recipe: Recipe) -> tuple[str, bool]:
    """Find the engine's most recent image of a recipe, or build one.

    Returns:
        The tag, and whether the image had to be built.
    """
    if tag := find_image(engine, recipe):
        return tag, False
    return _build_and_tag(
        engine, recipe, find_base(engine, recipe.base, architecture=recipe.architecture), fresh=False
    ), True


def rebuild_images(engine: Engine, recipes: Mapping[str, Recipe]) -> dict[str, str]:
    """Rebuild images on a freshly pulled or bootstrapped base, with current packages. Existing images are kept.

    Returns:
        The new tags, with the same keys as ``recipes``.
    """
    needed = {(recipe.base, recipe.architecture) for recipe in recipes.values()}
    bases = {key: find_base(engine, key[0], fresh=True, architecture=key[1]) for key in needed}

    def rebuild(recipe: Recipe) -> str:
        return _build_and_tag(engine, recipe, bases[recipe.base, recipe.architecture], fresh=True)

    return fan_out(rebuild, recipes)


def node_image(engine: Engine) -> str | None:
    """Return the ID of any lab machine image on the engine, or None."""
    return next((image.id for image in labelled_images(engine, f"{LABEL}=node")), None)


def remove_images(engine: Engine) -> list[str]:
    """Remove all images that swarmbook built, their unused unpacked copies, and leftover containers that read them.

    Return the names.
    """
    removed = [f"container {reader}" for reader in remove_reader_containers(engine)]
    containers = Containers(engine)
    for volume in containers.volumes(LABEL, unused=True):
        containers.remove_volume(volume)
        removed.append(f"volume {volume}")
    for image in labelled_images(engine, LABEL):
        # The user's own images inherit the label if they are built from one of these.
        for name in image.names:
            if name.startswith(PREFIX) or not image.tags:
                remove_image(engine, name)
                removed.append(name)
    return sorted(removed)


def _build_and_tag(engine: Engine, recipe: Recipe, base: Base, *, fresh: bool) -> str:
    """Build an image, label it with its packages, and tag it with its content hash."""
    # The random suffix gives each concurrent build its own temporary tag.
    temporary_tag = f"{PREFIX}{recipe.name}:building-{secrets.token_hex(4)}"
    labels = {LABEL: recipe.name, RECIPE: recipe.hash, BASE: base.reference}
    if recipe.architecture:
        labels[ARCHITECTURE] = recipe.architecture
    dockerfile, arguments = dockerfile_and_arguments(
        recipe.name, recipe.source, recipe.version or recipe.current_version, may_fall_back=recipe.may_fall_back
    )
    with doing("here", f"docker build -t {recipe.tag}") as report:

        def show(line: str) -> None:
            report(f"docker build -t {recipe.tag}: {line}")
            if line.startswith(_SELF_TEST_WARNING):
                say(line, err=True)

        _build(
            engine,
            recipe,
            tag=temporary_tag,
            arguments={"BASE": base.reference, **arguments},
            dockerfile=dockerfile,
            labels=labels,
            report=show,
            fresh=fresh,
        )
        # Store the package list in a label, which is transferred with the image and adds no layer.
        _label(
            engine,
            tag=temporary_tag,
            labels={PACKAGES: read_contents(engine, temporary_tag)},
            report=show,
            architecture=recipe.architecture,
        )
    tag = f"{recipe.tag}-{engine.image_layers_hash(temporary_tag)[:_DIGITS]}"
    tag_image(engine, temporary_tag, tag)
    untag_image(engine, temporary_tag)
    return tag


def _build(
    engine: Engine,
    recipe: Recipe,
    tag: str,
    arguments: Mapping[str, str],
    dockerfile: str,
    labels: Mapping[str, str],
    report: Callable[[str], None],
    *,
    fresh: bool,
) -> None:
    context = _context(recipe.name)
    base = _with_trusted_cas(engine, arguments["BASE"], recipe.architecture, report)
    build_image(
        engine,
        tag,
        build_tar(context),
        dockerfile,
        arguments={**arguments, "BASE": base, **proxy_arguments()},
        host_network=proxy_is_local(),
        advice=_build_advice(arguments),
        labels=labels,
        say=report,
        fresh=fresh,
        architecture=recipe.architecture,
    )


def _build_advice(arguments: Mapping[str, str]) -> str:
    if "CONSUL_VERSION" in arguments:
        return _CONSUL_ADVICE
    if arguments.get("CORRECTIONS") == "yes":
        return _CORRECTIONS_ADVICE
    return ""


def _with_trusted_cas(engine: Engine, base: str, architecture: str, report: Callable[[str], None]) -> str:
    """Return the tag of a base image whose downloads trust this computer's CAs. All images share its layers."""
    context = build_tar({**_context("trust"), CA_BUNDLE: ca_bundle()})
    digest = hashlib.sha256(engine.image_id(base).encode() + context).hexdigest()
    tag = f"{PREFIX}trust:{digest[:_DIGITS]}"
    with _trust_lock:
        if not engine.has_image(tag):
            build_image(
                engine,
                tag,
                context,
                "Dockerfile",
                arguments={"BASE": base},
                labels={LABEL: "trust"},
                say=report,
                architecture=architecture,
            )
    return tag


def _label(
    engine: Engine, tag: str, labels: Mapping[str, str], report: Callable[[str], None], architecture: str
) -> None:
    context = build_tar({"Dockerfile": f"FROM {tag}\n".encode()})
    build_image(engine, tag, context, "Dockerfile", arguments={}, labels=labels, say=report, architecture=architecture)
