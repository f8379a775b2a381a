"""Rebuilding images, and the `swarmbook images` command."""

import json
from collections.abc import Mapping
from typing import Any

import pytest
from click.testing import CliRunner

from swarmbook import images
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.cli import main
from swarmbook.components.images import refresh
from swarmbook.components.images.delivery import image_of
from swarmbook.components.images.refresh import refresh_images
from swarmbook.docker.images import Image
from swarmbook.images import Recipe, rebuild_images
from swarmbook.images.bases import Base
from swarmbook.images.labels import BASE, CONSUL_VERSION
from swarmbook.images.pins import pin
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster

CONTENT = "ab" * 32


class FakeEngine:
    name = "this computer"

    def __init__(self, version: str) -> None:
        self.version = version  # The version of the engine's Consul image, or empty if the engine has no images.

    def recording_to(self, transcript):
        return self

    def image_layers_hash(self, tag: str) -> str:
        return CONTENT if self.version else ""

    def image_labels(self, tag: str) -> Mapping[str, str]:
        return {CONSUL_VERSION: self.version}


@pytest.fixture
def book(cluster: Cluster) -> Book:
    book = Book("", Params(nodes=["sw1", "sw2"], swarm_managers=1), cluster=cluster)
    pin(cluster.folder, {name: f"{image_of(book, name)}-{CONTENT[:12]}" for name in ("consul", "galera")})
    return book


@pytest.fixture(autouse=True)
def _native_nodes(monkeypatch):
    monkeypatch.setattr(refresh, "architecture_to_emulate", lambda *_: "")
    monkeypatch.setattr(refresh, "ensure_tested", lambda *_: None)


@pytest.fixture
def built(monkeypatch: pytest.MonkeyPatch) -> dict[str, Recipe]:
    found: dict[str, Recipe] = {}

    def rebuild(engine: Any, recipes: Mapping[str, Recipe]) -> dict[str, str]:
        found.update(recipes)
        return {name: f"{recipe.tag}-{'cd' * 6}" for name, recipe in recipes.items()}

    monkeypatch.setattr(refresh, "rebuild_images", rebuild)
    return found


@pytest.mark.parametrize("version", ["1.8.7", "1.22.5"])
def test_rebuilt_images_are_pinned_and_consul_keeps_its_version(
    book: Book, built: dict[str, Recipe], monkeypatch: pytest.MonkeyPatch, version: str
) -> None:
    monkeypatch.setattr(refresh, "ensure_engine", lambda: FakeEngine(version))
    monkeypatch.setattr(book, "engines", lambda names=None: pytest.fail("the local engine has the image"))
    refresh_images(book)
    assert {name: recipe.current_version for name, recipe in built.items()} == {
        "consul": version,
        "galera": "",
        "node": "",
    }
    assert {image_of(book, name).rpartition("-")[2] for name in ("consul", "galera")} == {"cd" * 6}
    assert sorted(json.loads((book.cluster.folder / "images.json").read_text())["images"]) == ["consul", "galera"]


def test_the_consul_version_is_read_from_a_node_even_after_the_recipe_changes(
    book: Book, built: dict[str, Recipe], monkeypatch: pytest.MonkeyPatch
) -> None:
    pin(book.cluster.folder, {"consul": f"localhost:1/swarmbook/consul:an0lderrec1p-{CONTENT[:12]}"})
    monkeypatch.setattr(refresh, "ensure_engine", lambda: FakeEngine(""))
    monkeypatch.setattr(book, "engines", lambda names=None: {"sw1": FakeEngine("1.22.5")})
    refresh_images(book)
    assert built["consul"].current_version == "1.22.5"


def test_a_failed_build_keeps_the_pinned_images(book: Book, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: Any) -> dict[str, str]:
        raise WorldError("the image could not be built")

    monkeypatch.setattr(refresh, "rebuild_images", fail)
    monkeypatch.setattr(refresh, "ensure_engine", lambda: FakeEngine(""))
    monkeypatch.setattr(book, "engines", lambda names=None: {})
    with pytest.raises(WorldError):
        refresh_images(book)
    assert image_of(book, "consul").endswith(CONTENT[:12])


def test_a_rebuild_pulls_the_base_once_and_uses_no_cache(monkeypatch: pytest.MonkeyPatch) -> None:
    bases, builds = [], []

    def base(engine: Any, base_name: str, fresh: bool = False, architecture: str = "") -> Base:
        bases.append((base_name, fresh))
        return Base("debian@sha256:" + "0" * 64, True)

    def build(engine: Any, tag: str, context: bytes, dockerfile: str, **options: Any) -> None:
        builds.append((tag.rpartition(":")[0], dockerfile, options["arguments"], options.get("fresh", False)))

    monkeypatch.setattr(images, "_with_trusted_cas", lambda _, base, *__: base)
    monkeypatch.setattr(images, "find_base", base)
    monkeypatch.setattr(images, "proxy_arguments", dict)
    monkeypatch.setattr(images, "build_image", build)
    monkeypatch.setattr(images, "read_contents", lambda engine, tag: "-")
    for name in ("tag_image", "untag_image"):
        monkeypatch.setattr(images, name, lambda *_: None)
    engine: Any = FakeEngine("1.22.5")
    recipes = {
        "consul": Recipe("consul", "debian:x", "auto", current_version="1.22.5"),
        "galera": Recipe("galera", "debian:x"),
    }
    tags = rebuild_images(engine, recipes)
    assert tags == {name: f"{recipe.tag}-{CONTENT[:12]}" for name, recipe in recipes.items()}
    assert bases == [("debian:x", True)]
    arguments = {"BASE": "debian@sha256:" + "0" * 64}
    assert [build for build in builds if build[2]] and all(build[3] for build in builds if build[2])
    assert ("localhost:1/swarmbook/consul", "Dockerfile", {**arguments, "CONSUL_VERSION": "1.22.5"}, True) in builds
    assert ("localhost:1/swarmbook/galera", "Dockerfile", arguments | {"CORRECTIONS": "yes"}, True) in builds


def test_the_images_command_lists_local_and_pinned_images(
    book: Book, monkeypatch: pytest.MonkeyPatch, tmp_path: Any
) -> None:
    consul, galera = image_of(book, "consul"), image_of(book, "galera")
    listed = [
        Image("1", (consul,), 1764000000, 157 << 20, {BASE: "debian@sha256:0"}),
        Image("2", ("swarmbook/node:1-2",)),
    ]
    monkeypatch.setattr("swarmbook.cli.images.open_book", lambda params: book)
    monkeypatch.setattr("swarmbook.docker.host_engine.local_engine", lambda: FakeEngine(""))
    monkeypatch.setattr("swarmbook.cli.images.labelled_images", lambda engine, label: listed)
    file = tmp_path / "lab.yaml"
    file.write_text("cluster: lab\n")
    result = CliRunner().invoke(main, ["images", str(file), "--json"])
    assert result.exit_code == 0, result.output
    rows = {row["image"]: row for row in json.loads(result.output)}
    assert rows[consul]["of cluster lab"] == "yes" and rows[consul]["size"] == "157 MiB"
    assert rows["swarmbook/node:1-2"]["of cluster lab"] == ""
    missing = rows[galera]
    assert (missing["of cluster lab"], missing["size"], missing["base"]) == ("yes", "", "")
    assert missing["built (UTC)"][:1].isalpha(), "a missing image has a note instead of a date"


def test_new_images_are_built_for_the_nodes_architecture(book, built, monkeypatch):
    monkeypatch.setattr(refresh, "ensure_engine", lambda: FakeEngine("1.8.7"))
    monkeypatch.setattr(refresh, "architecture_to_emulate", lambda *_: "arm64")
    refresh_images(book)
    assert built["galera"].architecture == built["consul"].architecture == "arm64"
