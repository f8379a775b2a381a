"""Pull, build, import, list and remove an engine's images."""

import contextlib
import hashlib
import io
import json
import tarfile
import tempfile
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from swarmbook.base.catalog import code_for_message
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.docker.api import Engine
from swarmbook.docker.containers import Containers
from swarmbook.docker.types import event_error, labels

_LOG_TAIL_LINES = 8
#: The engine's message repeats the whole command that failed.
_MAX_MESSAGE_LENGTH = 300
#: The maximum size in bytes of the tar archive that :func:`read_files` returns for one path.
_MAX_FILE_BYTES = 16 << 20
#: The label of a container that exists only to read an image's files.
_READER_LABEL = "swarmbook.image-reader"


@dataclass(frozen=True)
class Image:
    """A Docker image. An untagged image is named by its short ID.

    Args:
        created: The build time, in seconds since 1970.
        size: The size in bytes.
    """

    id: str
    tags: tuple[str, ...]
    created: int = 0
    size: int = 0
    labels: Mapping[str, str] = field(default_factory=dict)

    @property
    def names(self) -> tuple[str, ...]:
        return self.tags or (self.id.removeprefix("sha256:")[:12],)


def labelled_images(engine: Engine, label: str) -> list[Image]:
    """List the images that carry a label (``name``, or ``name=value``), the newest first."""
    with engine.query("docker images"):
        entries = engine.client.api.images(filters={"label": label})
    images = []
    for entry in entries:
        tags = tuple(tag for tag in entry.get("RepoTags") or () if tag != "<none>:<none>")
        images.append(
            Image(
                id=str(entry["Id"]),
                tags=tags,
                created=int(entry.get("Created") or 0),
                size=int(entry.get("Size") or 0),
                labels=labels(entry.get("Labels")),
            )
        )
    return images


def remove_image(engine: Engine, name: str) -> None:
    """Remove a tag or an untagged image. Layers stay while another tag, image or running container needs them."""
    with engine.request(f"docker rmi {name}"):
        engine.client.api.remove_image(name, force=True)


def tag_image(engine: Engine, image: str, tag: str) -> None:
    """Add a tag to an image."""
    repository, _, version = tag.rpartition(":")
    with engine.request(f"docker tag {image} {tag}"):
        engine.client.api.tag(image, repository, version)


def untag_image(engine: Engine, tag: str) -> None:
    """Remove one tag from an image that has several tags."""
    with engine.request(f"docker rmi {tag}"):
        engine.client.api.remove_image(tag, noprune=True)


def read_files(engine: Engine, image: str, paths: Sequence[str]) -> dict[str, bytes]:
    """Read files from an image without running it, and return a tar archive for each path that exists."""
    archives = {}
    api = engine.client.api
    with _reader_container(engine, image) as container:
        for path in paths:
            try:
                with engine.query(f"docker cp {container[:12]}:{path} -"):
                    chunks, _ = api.get_archive(container, path)
                    archive = bytearray()
                    for chunk in chunks:
                        archive += chunk
                        if len(archive) > _MAX_FILE_BYTES:
                            raise WorldError("a file is too large to be read", where=f"{image}: {path}")
            except WorldError as error:
                if error.code is not Code.NOT_FOUND:
                    raise
                continue
            archives[path] = bytes(archive)
    return archives


def export_files(engine: Engine, image: str) -> Generator[bytes]:
    """Yield an image's file system as a tar archive, in chunks, without running the image."""
    with _reader_container(engine, image) as container, engine.query(f"docker export {container[:12]}"):
        yield from engine.client.api.export(container)


def remove_reader_containers(engine: Engine) -> list[str]:
    """Remove the containers left by a process that was killed while reading an image, and return their IDs.

    These containers keep the image's layers on disk.
    """
    containers = Containers(engine)
    leftovers = [container.id for container in containers.all(_READER_LABEL)]
    for reader in leftovers:
        containers.remove(reader, volumes=True)
    return leftovers


@contextlib.contextmanager
def _reader_container(engine: Engine, image: str, architecture: str = "") -> Iterator[str]:
    """Create a temporary container for reading an image's files, and yield its ID. It is never started."""
    with engine.request(f"docker create {image}"):
        created = engine.client.api.create_container(
            image, ["true"], labels=[_READER_LABEL], platform=_platform(architecture), use_config_proxy=False
        )
        container = str(created["Id"])
    try:
        yield container
    finally:
        with engine.request(f"docker rm {container[:12]}"):
            engine.client.api.remove_container(container, v=True, force=True)


def _platform(architecture: str) -> str | None:
    return f"linux/{architecture}" if architecture else None


def pull_image(engine: Engine, name: str, *, again: bool = False, architecture: str = "") -> None:
    """Pull an image unless the engine has it.

    Args:
        again: Pull even if the engine has the image, unless it never came from a registry.
        architecture: The CPU architecture, if it differs from the engine's.

    Raises:
        WorldError: The pull failed.
    """
    present = not architecture and engine.has_image(name)
    if present and not (again and engine.image_digest(name)):
        return
    try:
        with engine.request(f"docker pull {name}"):
            # The SDK's high-level pull discards the errors that occur during the download.
            events = list(engine.client.api.pull(name, platform=_platform(architecture), stream=True, decode=True))
    except WorldError as error:
        # The containerd store gives a digest also to a local image, which no registry knows.
        if present and error.code is Code.NOT_FOUND:
            return
        raise
    for event in events:
        if message := event_error(event):
            raise WorldError("the image cannot be pulled", where=name, seen=message)


def import_image(
    engine: Engine, archive: Path, tag: str, label: str, architecture: str = "", *, environment: Sequence[str] = ()
) -> None:
    """Create an image from a file system's tar archive.

    Args:
        label: A label for the image, as ``name=value``.
        architecture: The CPU architecture, if it differs from the engine's.
    """
    # Before Docker 23, `docker import` ignores the platform. So build a one-layer image, and use `docker load`.
    digest = hashlib.sha256()
    with engine.request(f"docker load {tag}"), archive.open("rb") as layer:
        while data := layer.read(1 << 20):
            digest.update(data)
    created = datetime.now(UTC).isoformat()
    config = {
        "architecture": architecture or engine.info().architecture,
        "os": "linux",
        "created": created,
        "config": {"Labels": dict([label.split("=", 1)]), "Env": list(environment)},
        "history": [{"created": created}],
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest.hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": [tag], "Layers": ["layer.tar"]}]
    with engine.request(f"docker load {tag}"), tempfile.TemporaryFile() as image:
        with tarfile.open(fileobj=image, mode="w") as tar:
            tar.add(archive, "layer.tar")
            for name, content in (("config.json", json.dumps(config)), ("manifest.json", json.dumps(manifest))):
                member = tarfile.TarInfo(name)
                member.size = len(content)
                tar.addfile(member, io.BytesIO(content.encode()))
        image.seek(0)
        engine.client.images.load(image)
    if architecture:
        # The containerd store unpacks a foreign image only for its first container, but a build needs it unpacked.
        with _reader_container(engine, tag, architecture):
            pass


def copy_platform(engine: Engine, image: str, tag: str, *, label: str, architecture: str) -> None:
    """Copy one platform of an image to an image of its own.

    In the containerd image store, a pulled name stands for all platforms, and a build would select the engine's own.
    """
    api = engine.client.api
    with _reader_container(engine, image, architecture) as container, tempfile.NamedTemporaryFile() as archive:
        with engine.query(f"docker export {container[:12]}"):
            environment = api.inspect_container(container)["Config"]["Env"] or ()
            archive.writelines(api.export(container))
            archive.flush()
        import_image(engine, Path(archive.name), tag, label, architecture, environment=environment)


def _failure_lines(lines: Sequence[str]) -> list[str]:
    """Return the end of a build's output. apt continues after a failed index download, so include that too."""
    downloads = [line for line in lines[:-_LOG_TAIL_LINES] if "Failed to fetch" in line]
    return [*downloads[:1], *lines[-_LOG_TAIL_LINES:]]


def build_image(
    engine: Engine,
    tag: str,
    context: bytes,
    dockerfile: str,
    *,
    arguments: Mapping[str, str],
    labels: Mapping[str, str],
    say: Callable[[str], None],
    fresh: bool = False,
    architecture: str = "",
    host_network: bool = False,
    advice: str = "",
) -> None:
    """Build an image.

    Args:
        context: The build context, as a tar archive.
        dockerfile: The Dockerfile's name in the context.
        say: Called with each line of output.
        fresh: Disable the build cache.
        architecture: The CPU architecture, if it differs from the engine's.
        advice: Further advice to add to the error if the build fails.

    Raises:
        WorldError: The build failed (``build-failed``). The error includes the last lines of output.
    """
    lines: list[str] = []
    with engine.request(f"docker build -t {tag}"):
        for event in engine.client.api.build(
            fileobj=io.BytesIO(context),
            custom_context=True,
            dockerfile=dockerfile,
            tag=tag,
            buildargs=dict(arguments),
            labels=dict(labels),
            nocache=fresh,
            platform=_platform(architecture),
            network_mode="host" if host_network else None,
            rm=True,
            forcerm=True,
            decode=True,
        ):
            lines += (printed := str(event.get("stream", "")).splitlines())
            for line in filter(None, printed):
                say(line)
            if message := event_error(event):
                retry = "fix the error shown above and run again; the build resumes at the failed step"
                raise WorldError(
                    f"the image {tag} could not be built",
                    where=dockerfile,
                    seen="\n".join([*_failure_lines(lines), message[-_MAX_MESSAGE_LENGTH:]]),
                    next=f"{retry}. {advice}" if advice else retry,
                    code=code_for_message(message) or Code.BUILD_FAILED,
                )
