"""Image tags, which hash the build inputs and the built content, and the delivery of images to nodes."""

import io
import shutil
import subprocess
import tarfile
from collections.abc import Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from swarmbook import images
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.images import delivery
from swarmbook.components.images.delivery import ensure_images, image_of
from swarmbook.docker.api import Engine
from swarmbook.docker.images import Image
from swarmbook.images import Recipe, bases, ensure_image, has_verified_image
from swarmbook.images.bases import Base
from swarmbook.images.contents import decode_packages, encode_packages, installed_packages, read_contents
from swarmbook.images.labels import CONSUL_VERSION
from swarmbook.images.pins import pin, pinned_tag, recipe_of
from swarmbook.model.transcript import Transcript
from swarmbook.params import Params
from swarmbook.phases.swarm.delivery import deliver
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

IMAGES = ["consul", "galera", "node"]
CONTENT = "ab" * 32


@pytest.mark.parametrize("name", IMAGES)
def test_a_recipe_has_a_stable_tag(name: str) -> None:
    recipe = Recipe(name, "debian:trixie-slim")
    assert recipe.tag == Recipe(name, "debian:trixie-slim").tag
    assert recipe.tag.startswith(f"localhost:1/swarmbook/{name}:"), "an engine contacts the registry in the name first"
    assert recipe.matches_tag(f"{recipe.tag}-abababababab")
    assert not recipe.matches_tag(recipe.tag), "the recipe's tag has no content hash"


def test_the_tag_changes_with_base_source_content_and_file_names(monkeypatch: pytest.MonkeyPatch) -> None:
    tags = {Recipe("consul", "a").tag, Recipe("consul", "b").tag, Recipe("consul", "a", "debian").tag}
    for context in (
        {"Dockerfile": b"1"},
        {"Dockerfile": b"2"},
        {"Dockerfile2": b"1"},
        {"Dockerfile": b"1", "x": b""},
        {"D": b"ockerfile\x001"},
    ):
        monkeypatch.setattr(images, "_context", lambda name, c=context: c)
        tags.add(Recipe("consul", "a").tag)
    assert len(tags) == 8


def test_file_modes_and_times_do_not_affect_the_tag(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, root: Path
) -> None:
    before = Recipe("galera", "a").tag
    shutil.copytree(root / "swarmbook", tmp_path / "swarmbook", ignore=shutil.ignore_patterns("__pycache__"))
    for file in filter(Path.is_file, tmp_path.rglob("*")):
        file.chmod(0o600)
        file.touch()
    monkeypatch.setattr(images, "files", lambda package: tmp_path.joinpath(*package.split(".")))
    assert Recipe("galera", "a").tag == before


@pytest.fixture(autouse=True)
def _native_nodes(monkeypatch):
    monkeypatch.setattr(delivery, "architecture_to_emulate", lambda *_: "")
    monkeypatch.setattr(delivery, "ensure_tested", lambda *_: None)


class FakeEngine:
    """Fake engine that maps image tags to content hashes."""

    def __init__(self, name: str, content: Mapping[str, str] | None = None) -> None:
        self.name = name
        self.content = dict(content or {})

    def recording_to(self, transcript):
        return self

    def image_layers_hash(self, tag: str) -> str:
        return self.content.get(tag, "")


def test_a_tag_is_verified_against_the_image_content() -> None:
    tag = f"swarmbook/consul:0123456789ab-{CONTENT[:12]}"
    assert has_verified_image(FakeEngine("sw1", {tag: CONTENT}), tag)  # type: ignore[arg-type]
    assert not has_verified_image(FakeEngine("sw1", {tag: "cd" * 32}), tag), "other bytes under the same tag"  # type: ignore[arg-type]
    assert not has_verified_image(FakeEngine("sw1"), tag)  # type: ignore[arg-type]
    bare = "swarmbook/consul:0123456789ab"
    assert not has_verified_image(FakeEngine("sw1", {bare: CONTENT}), bare), "no content hash in the tag"  # type: ignore[arg-type]


def test_the_newest_untampered_image_of_a_recipe_is_used(monkeypatch: pytest.MonkeyPatch) -> None:
    recipe = Recipe("consul", "a")
    new, old, wrong = (f"{recipe.tag}-{digits}" for digits in ("ab" * 6, "cd" * 6, "ef" * 6))
    listed = [Image("3", (wrong,)), Image("2", ("other:1", new)), Image("1", (old,))]
    monkeypatch.setattr(images, "labelled_images", lambda engine, label: listed)
    engine: Any = FakeEngine("this computer", {new: "ab" * 32, old: "cd" * 32, wrong: "00" * 32})
    assert ensure_image(engine, recipe) == (new, False)


@pytest.mark.parametrize(
    ("version", "current", "taken"), [("", "", "2.1.0"), ("", "2.0.4", "2.0.4"), ("2.1.0", "2.0.4", "2.1.0")]
)
def test_an_image_is_reused_only_if_it_has_the_required_consul_version(
    monkeypatch: pytest.MonkeyPatch, version: str, current: str, taken: str
) -> None:
    recipe = Recipe("consul", "a", "auto", version, current)
    tags = {
        "2.1.0": f"{recipe.tag}-{'ef' * 6}",
        "2.0.4": f"{recipe.tag}-{'cd' * 6}",
    }
    listed = [Image(each, (tag,), labels={CONSUL_VERSION: each}) for each, tag in tags.items()]
    monkeypatch.setattr(images, "labelled_images", lambda engine, label: listed)
    engine: Any = FakeEngine("this computer", {tag: tag[-12:] for tag in tags.values()})
    assert ensure_image(engine, recipe) == (tags[taken], False)


# -- which image a cluster runs ----------------------------------------------------------------------------------------


def test_a_cluster_keeps_its_image_until_the_recipe_changes(tmp_path: Path) -> None:
    recipe = Recipe("consul", "a")
    assert pinned_tag(tmp_path, recipe) == recipe.tag
    pin(tmp_path, {"consul": f"{recipe.tag}-{CONTENT[:12]}"})
    pin(tmp_path, {"galera": "swarmbook/galera:1-2"})
    assert pinned_tag(tmp_path, recipe) == f"{recipe.tag}-{CONTENT[:12]}"
    assert pinned_tag(tmp_path, Recipe("consul", "b")) == Recipe("consul", "b").tag
    (tmp_path / "images.json").write_text("[]")
    with raises(Code.UNEXPECTED, f"rm {tmp_path / 'images.json'}"):
        pinned_tag(tmp_path, recipe)


@pytest.fixture
def synced(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Record the nodes that are told to sync their images."""
    nodes: list[str] = []
    monkeypatch.setattr(delivery, "_sync_to_disk", lambda _, names: nodes.extend(names))
    return nodes


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch, synced: list[str]) -> list[tuple[str, tuple[str, ...], list[str]]]:
    """Record each transfer's source, tags and targets, and copy the images to the targets."""
    calls: list[tuple[str, tuple[str, ...], list[str]]] = []

    def send(source: Any, tags: list[str], targets: Mapping[str, Any], packed: bool) -> None:
        calls.append((source.name, tuple(tags), sorted(targets)))
        for engine in targets.values():
            engine.content |= {tag: source.content[tag] for tag in tags}

    monkeypatch.setattr(delivery, "send_images", send)
    return calls


def relay_to_all(book: Any, tags: list[str], source_node: str, target_nodes: list[str]) -> list[str]:
    """A relay that reaches every node."""
    engines = book.engines()
    for name in target_nodes:
        engines[name].content |= {tag: engines[source_node].content[tag] for tag in tags}
    return []


def test_a_second_control_host_reuses_the_image_on_a_node_instead_of_building_it(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, sent: list[Any]
) -> None:
    """A local build would produce a different image, and every service would be updated to it."""
    book = Book("03", Params(nodes=["sw1", "sw2"], swarm_managers=1), cluster=cluster)
    tag = f"{image_of(book, 'consul')}-{CONTENT[:12]}"
    pin(cluster.folder, {"consul": tag})
    engines: Any = {"sw1": FakeEngine("sw1", {tag: CONTENT}), "sw2": FakeEngine("sw2")}
    monkeypatch.setattr(book, "engines", lambda names=None: engines)
    monkeypatch.setattr(delivery, "local_engine", lambda: FakeEngine("this computer"))
    monkeypatch.setattr(delivery, "ensure_image", lambda *_: pytest.fail("nothing is to be built"))
    monkeypatch.setattr(delivery, "require_swarm", lambda _: "sw1")
    # Simulate a firewall between the nodes that blocks the relay.
    monkeypatch.setattr(delivery, "relay", lambda *_: ["sw2"])
    ensure_images(book, {"sw1": ["consul"], "sw2": ["consul"]})
    assert sent == [("sw1", (tag,), ["sw2"])]
    assert image_of(book, "consul") == tag


@pytest.mark.parametrize(("parameter", "built"), [("", "1.22.5"), ("2.0.4", "2.0.4")])
def test_a_cluster_from_an_earlier_release_keeps_its_consul_version_until_another_is_configured(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, sent: list[Any], parameter: str, built: str
) -> None:
    book = Book("03", Params(nodes=["sw1", "sw2"], swarm_managers=1, consul_version=parameter), cluster=cluster)
    old = f"localhost:1/swarmbook/consul:bee21f12a5dd-{CONTENT[:12]}"
    pin(cluster.folder, {"consul": old})
    local, node = FakeEngine("this computer"), FakeEngine("sw1", {old: CONTENT})
    builds = []

    def build(engine: Any, tag: str, context: bytes, dockerfile: str, **options: Any) -> None:
        builds.append(options["arguments"].get("CONSUL_VERSION"))
        local.content[tag] = "cd" * 32

    monkeypatch.setattr(node, "image_labels", {old: {CONSUL_VERSION: "1.22.5"}}.get, raising=False)
    monkeypatch.setattr(book, "engines", lambda names=None: {"sw1": node})
    monkeypatch.setattr(delivery, "local_engine", lambda: local)
    monkeypatch.setattr(images, "build_image", build)
    monkeypatch.setattr(images, "_with_trusted_cas", lambda _, base, *__: base)
    monkeypatch.setattr(images, "find_base", lambda *_, **__: Base("base", True))
    monkeypatch.setattr(images, "tag_image", lambda _, tag, new: local.content.update({new: local.content[tag]}))
    for name in ("labelled_images", "read_contents", "untag_image"):
        monkeypatch.setattr(images, name, lambda *_: "")
    ensure_images(book, {"sw1": ["consul"]})
    assert builds[0] == built
    assert sent == [("this computer", (image_of(book, "consul"),), ["sw1"])] and image_of(book, "consul") != old


def test_an_image_that_no_engine_has_is_rebuilt_and_pinned(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, sent: list[Any]
) -> None:
    """This computer sends the image to one node, which relays the image to the other nodes."""
    book = Book("03", Params(nodes=["sw1", "sw2"], swarm_managers=1), cluster=cluster)
    bare = image_of(book, "consul")
    pin(cluster.folder, {"consul": f"{bare}-{'0' * 12}"})
    local = FakeEngine("this computer", {f"{bare}-{CONTENT[:12]}": CONTENT})
    engines: Any = {"sw1": FakeEngine("sw1"), "sw2": FakeEngine("sw2")}
    monkeypatch.setattr(book, "engines", lambda names=None: engines)
    monkeypatch.setattr(delivery, "local_engine", lambda: None)
    monkeypatch.setattr(delivery, "ensure_engine", lambda: local)
    monkeypatch.setattr(delivery, "ensure_image", lambda engine, recipe: (f"{recipe.tag}-{CONTENT[:12]}", True))
    monkeypatch.setattr(delivery, "relay", relay_to_all)
    monkeypatch.setattr(delivery, "require_swarm", lambda _: "sw1")
    ensure_images(book, {"sw1": ["consul"], "sw2": ["consul"]})
    assert sent == [("this computer", (f"{bare}-{CONTENT[:12]}",), ["sw1"])]
    assert image_of(book, "consul") == f"{bare}-{CONTENT[:12]}"


@pytest.mark.parametrize(
    ("has_it", "lacking", "sent_to"),
    [
        pytest.param(True, ["sw2", "sw3"], [], id="new nodes"),
        pytest.param(True, ["sw3"], [], id="one new node"),
        pytest.param(False, ["sw1", "sw2", "sw3"], ["sw1"], id="a new cluster"),
        pytest.param(False, ["sw3"], ["sw3"], id="only one node runs it"),
    ],
)
def test_an_image_is_uploaded_at_most_once(
    monkeypatch: pytest.MonkeyPatch,
    sent: list[Any],
    synced: list[str],
    has_it: bool,
    lacking: list[str],
    sent_to: list[str],
) -> None:
    """sw1 is the manager. A step requests an image only for the nodes that lack it."""
    tag = f"{Recipe('galera', 'a').tag}-{CONTENT[:12]}"
    engines = {
        name: FakeEngine(name, {tag: CONTENT} if has_it and name == "sw1" else {}) for name in ("sw1", "sw2", "sw3")
    }
    book: Any = SimpleNamespace(
        engines=lambda: engines,
        node=lambda _: SimpleNamespace(here=False),
        params=Params(swarm_managers=1),
        transcript=Transcript(),
    )
    monkeypatch.setattr(
        delivery, "_find_or_build", lambda *_: {"galera": (tag, FakeEngine("this computer", {tag: CONTENT}))}
    )
    monkeypatch.setattr(delivery, "require_swarm", lambda _: "sw1")
    monkeypatch.setattr(delivery, "relay", relay_to_all)
    ensure_images(book, {name: ["galera"] for name in lacking})
    assert [node for _, _, nodes in sent for node in nodes] == sent_to
    assert synced == lacking, "nodes that received the image by relay are synced too"


def test_a_manager_keeps_the_galera_image_even_if_it_runs_no_member() -> None:
    params = Params(nodes=[f"sw{at}" for at in range(1, 6)], swarm_managers=1, galera_nodes=["sw3", "sw4", "sw5"])
    nothing: Any = None
    required = deliver.assume(nothing, params, None).names
    assert [node for node in required if "galera" not in required[node].values()] == ["sw2"]


@pytest.mark.parametrize("target", ["sw1", "sw3"], ids=["a manager", "a worker"])
def test_images_are_never_copied_from_a_worker(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, sent: list[Any], target: str
) -> None:
    book = Book("03", Params(swarm_managers=1), cluster=cluster)
    tag = f"{image_of(book, 'galera')}-{CONTENT[:12]}"
    pin(cluster.folder, {"galera": tag})
    engines: Any = {"sw1": FakeEngine("sw1"), "sw2": FakeEngine("sw2", {tag: CONTENT}), "sw3": FakeEngine("sw3")}
    monkeypatch.setattr(book, "engines", lambda names=None: engines)
    monkeypatch.setattr(delivery, "local_engine", lambda: None)
    ensure_images(book, {"sw2": ["galera"]})  # a worker may keep using its own copy
    with raises(Code.UNEXPECTED, tag, "sw2") as caught:
        ensure_images(book, {target: ["galera"]})
    assert (caught.value.where, sent, image_of(book, "galera")) == (target, [], tag)


def test_an_image_missing_on_the_manager_does_not_block_delivery_of_other_images(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    common, rare = (f"{name}:a-{CONTENT[:12]}" for name in ("exporters", "prometheus"))
    engines: Any = {"sw1": FakeEngine("sw1", {common: CONTENT}), "sw2": FakeEngine("sw2"), "sw3": FakeEngine("sw3")}
    book: Any = SimpleNamespace(params=Params(), engines=lambda: engines)
    local: Any = FakeEngine("this computer")
    monkeypatch.setattr(delivery, "require_swarm", lambda _: "sw1")
    monkeypatch.setattr(delivery, "relay", relay_to_all)
    left = delivery._relay_through_manager(book, local, {"sw2": (common,), "sw3": (common, rare)}, engines)
    assert left == {"sw3": (common, rare)} and common in engines["sw2"].content


@pytest.mark.usefixtures("synced")
def test_a_node_with_the_wrong_content_under_a_tag_is_reported(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    book = Book("03", Params(nodes=["sw1", "sw2"], swarm_managers=1), cluster=cluster)
    tag = f"{image_of(book, 'consul')}-{CONTENT[:12]}"
    pin(cluster.folder, {"consul": tag})
    engines: Any = {"sw1": FakeEngine("sw1", {tag: "00" * 32})}
    monkeypatch.setattr(book, "engines", lambda names=None: engines)
    monkeypatch.setattr(delivery, "local_engine", lambda: FakeEngine("this computer", {tag: CONTENT}))
    monkeypatch.setattr(delivery, "send_images", lambda *_, **__: None)
    with raises(Code.UNEXPECTED, "swarmbook ssh sw1 df -h") as caught:
        ensure_images(book, {"sw1": ["consul"]})
    assert f"sw1: {tag}" in str(caught.value)


# -- image contents ----------------------------------------------------------------------------------------------------

STATUS = """Package: base-files
Status: install ok installed
Architecture: amd64
Version: 13.8+deb13u1
Description: Debian base system
 Package: not-one
 .

Package: gone
Status: deinstall ok config-files
Architecture: amd64
Version: 1

Package: libzstd1
Status: install ok installed
Source: libzstd (1.5.7)
Architecture: amd64
Version: 1:1.5.7+dfsg-1
"""


def test_only_installed_packages_are_listed() -> None:
    assert installed_packages(STATUS) == [("base-files", "13.8+deb13u1", "amd64"), ("libzstd1", "1:1.5.7+dfsg-1", "amd64")]  # fmt: skip


def archived(path: str, text: str) -> bytes:
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as tar:
        entry = tarfile.TarInfo(path.rpartition("/")[2])
        entry.size = len(text.encode())
        tar.addfile(entry, io.BytesIO(text.encode()))
    return stream.getvalue()


def test_contents_list_system_packages_and_additional_software(monkeypatch: pytest.MonkeyPatch) -> None:
    files = {
        "/var/lib/dpkg/status": STATUS,
        "/usr/lib/os-release": 'ID=debian\nVERSION_ID="13"\n',
        "/usr/share/swarmbook/also": "pkg:deb/debian/consul@1.8.7+dfsg1-2\n",
    }
    monkeypatch.setattr(
        "swarmbook.images.contents.read_files",
        lambda engine, tag, paths: {path: archived(path, files[path]) for path in paths},
    )
    engine: Any = SimpleNamespace()
    assert decode_packages(read_contents(engine, "x")) == [
        "pkg:deb/debian/base-files@13.8%2Bdeb13u1?arch=amd64&distro=debian-13",
        "pkg:deb/debian/libzstd1@1%3A1.5.7%2Bdfsg-1?arch=amd64&distro=debian-13",
        "pkg:deb/debian/consul@1.8.7%2Bdfsg1-2",
    ]


def test_an_invalid_or_oversized_label_is_refused() -> None:
    assert decode_packages(encode_packages(["a", "b"])) == ["a", "b"]
    assert encode_packages(["a"]) == encode_packages(["a"])
    for label in ("!", "aGVsbG8=", encode_packages("x" * 100 for _ in range(100_000))):
        with pytest.raises(ValueError):
            decode_packages(label)


@pytest.mark.parametrize(
    "script",
    [
        *(f"consul/consul-{name}" for name in ("entrypoint", "health", "release")),
        "node/lab-machine",
    ],
)
def test_the_images_shell_scripts_have_valid_syntax(root: Path, script: str) -> None:
    file = root / "swarmbook" / "images" / script
    assert file.read_text().startswith("#!/bin/bash\n")
    subprocess.run(["bash", "-n", str(file)], check=True)


@pytest.mark.parametrize(
    ("version", "name", "base"),
    [
        ("11.8", "galera", "registry.example.com/debian:trixie"),
        ("10.11", "galera", "debian:bookworm-slim"),
        ("10.11", "haproxy", "registry.example.com/debian:trixie"),
    ],
)
def test_the_base_image_depends_on_the_mariadb_series(version: Any, name: str, base: str) -> None:
    params = Params(lab_base_image="registry.example.com/debian:trixie", mariadb_version=version)
    assert recipe_of(params, name).base == base


@pytest.mark.parametrize(("user", "words"), [(0, "lab_base_image"), (1001, "apt-get install uidmap")])
def test_the_advice_after_a_failed_base_bootstrap_depends_on_root_access(
    user: int, words: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without root, mmdebstrap needs uidmap to create root-owned files, so the mirror is not the cause."""
    failure = SimpleNamespace(returncode=1, stderr="E: unable to pick chroot mode automatically", stdout="")
    monkeypatch.setattr(bases.shutil, "which", lambda name: f"/usr/bin/{name}")
    monkeypatch.setattr(bases.subprocess, "run", lambda *_, **__: failure)
    monkeypatch.setattr(bases.os, "geteuid", lambda: user)
    with pytest.raises(WorldError) as caught:
        bases._bootstrap(SimpleNamespace(), "trixie", "swarmbook/base:trixie")  # type: ignore[arg-type]
    assert words in str(caught.value.next) and "chroot mode" in str(caught.value.seen)


@pytest.mark.parametrize(("source", "advised"), [("auto", True), ("hashicorp", True), ("debian", False)])
def test_a_failed_build_of_hashicorps_consul_names_the_other_source(
    monkeypatch: pytest.MonkeyPatch, source: str, advised: bool
) -> None:
    client = Mock()
    client.api.build.return_value = [{"error": "consul-release: no source has the signing key"}]
    monkeypatch.setattr("swarmbook.images.releases.download_problem", lambda _: "")
    monkeypatch.setattr(images, "_with_trusted_cas", lambda _, base, *__: base)
    recipe = Recipe("consul", "base", source)
    with pytest.raises(WorldError) as caught:
        images._build_and_tag(Engine(client, "here"), recipe, Base("base", pulled=True), fresh=False)
    assert caught.value.code is Code.BUILD_FAILED
    assert ("consul_source: debian" in str(caught.value.next)) is advised
