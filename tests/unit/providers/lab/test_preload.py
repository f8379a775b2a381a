"""Machine images with preloaded container images, tested against a fake Docker Engine."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.docker.api import Engine
from swarmbook.images.pins import pin, pinned_tag, recipe_of
from swarmbook.model.change import Action, Change
from swarmbook.params import Params
from swarmbook.providers.lab import provider
from swarmbook.providers.lab.machines import Machines
from swarmbook.providers.lab.preload import preloaded_machine_image
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

IMAGES = ["swarmbook/consul:1-a", "swarmbook/galera:2-b"]


class Api:
    """Fake low-level Docker client that supports preloading and records its calls."""

    def __init__(self, exit: int = 0) -> None:
        self.exit = exit
        self.images: dict[str, dict[str, Any]] = {
            "node": {"Config": {"Cmd": ["/sbin/init"], "Labels": {"swarmbook.image": "node", "vendor": "x"}}}
        }
        self.calls: list[str] = []
        #: The container and the volume left by a killed run.
        self.leftovers: list[str] = []
        self.put: list[bytes] = []
        self.specs: list[dict[str, Any]] = []

    def volumes(self, filters: dict[str, list[str]]) -> dict[str, Any]:
        return {
            "Volumes": [{"Name": name} for name in self.leftovers[1:] if filters["label"] == ["swarmbook.packs=lab"]]
        }

    def list(self, filters: dict[str, list[str]], **_: Any) -> list[Any]:
        """List the containers, like the SDK's high-level client."""
        found = {"Id": "0" * 64, "State": {"Status": "running"}, "Config": {}, "NetworkSettings": {}}
        return [SimpleNamespace(attrs=found) for _ in self.leftovers[:1] if filters["label"] == ["swarmbook.packs=lab"]]

    def __getattr__(self, name: str) -> Any:
        def call(*_: Any, **kwargs: Any) -> Any:
            self.calls.append(name)
            return {"Id": "helper", "StatusCode": self.exit, **kwargs}

        return call

    def _get(self, *_: Any, **__: Any) -> Any:
        return SimpleNamespace(iter_content=lambda _: iter([b"one", b"two"]), close=lambda: None)

    def put_archive(self, name: str, folder: str, archive: Any) -> None:
        self.put += [folder.encode(), *archive]

    def create_container(self, image: str, command: list[str], **kwargs: Any) -> dict[str, str]:
        self.specs.append({"image": image, "command": command, **kwargs})
        return {"Id": "helper"}

    def logs(self, *_: Any, **__: Any) -> bytes:
        return b"overlay2: not supported"

    def commit(self, container: str, repository: str, tag: str, conf: dict[str, Any]) -> None:
        self.images[f"{repository}:{tag}"] = {"Config": conf}

    def inspect_image(self, name: str) -> dict[str, Any]:
        return self.images[name]


def machines(api: Api, folder: Path) -> Machines:
    engine = Engine(SimpleNamespace(api=api, containers=api), "this computer")
    engine.has_image = lambda tag: tag in api.images  # type: ignore[method-assign]
    return Machines(engine, "lab", folder)


def test_the_image_is_built_once_and_keeps_the_base_command(tmp_path: Path) -> None:
    api = Api()
    image_tag = preloaded_machine_image(machines(api, tmp_path), "node", IMAGES)
    assert api.put == [b"/srv", b"one", b"two"] and api.specs[0]["command"] == ["lab-machine", "pack"]
    assert api.images[image_tag]["Config"]["Cmd"] == ["/sbin/init"]
    labels = api.images[image_tag]["Config"]["Labels"]
    assert labels["swarmbook.image"] == "node-with-images" and labels["vendor"] == "x"
    assert labels["swarmbook.cluster"] == labels["swarmbook.folder"] == "", (
        "the image must not belong to the lab that built it"
    )
    assert {"remove_container", "remove_volume"} <= {*api.calls}
    api.calls.clear()
    assert preloaded_machine_image(machines(api, tmp_path), "node", IMAGES[::-1]) == image_tag and api.calls == []
    assert preloaded_machine_image(machines(api, tmp_path), "node", IMAGES[:1]) != image_tag


def test_leftovers_of_a_killed_run_are_removed(tmp_path: Path) -> None:
    api = Api()
    image_tag = preloaded_machine_image(machines(api, tmp_path), "node", IMAGES)
    api.calls.clear()
    api.leftovers = ["helper", "swarmbook-lab-images"]
    assert preloaded_machine_image(machines(api, tmp_path), "node", IMAGES) == image_tag
    assert api.calls == ["remove_container", "remove_volume"]


def test_a_failed_preload_leaves_nothing_behind(tmp_path: Path) -> None:
    api = Api(exit=1)
    with raises(Code.UNEXPECTED) as caught:
        preloaded_machine_image(machines(api, tmp_path), "node", IMAGES)
    assert caught.value.seen == "overlay2: not supported" and [*api.images] == ["node"]
    assert {"remove_container", "remove_volume"} <= {*api.calls}


@pytest.mark.parametrize(
    ("action", "runs", "fails", "image"),
    [
        (Action.CREATE, "", False, "node with consul galera"),
        (Action.CREATE, "here", False, "node with consul galera"),
        # The cluster's image was built on another computer, so it is not preloaded. Existing nodes supply it.
        (Action.CREATE, "elsewhere", False, "node"),
        (Action.CREATE, "", True, "node"),
        (Action.START_MACHINE, "", False, "node"),
    ],
)
def test_the_lab_preloads_the_images_that_the_cluster_runs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, action: Action, runs: str, fails: bool, image: str
) -> None:
    def packed(_: object, machine: str, tags: list[str]) -> str:
        if fails:
            raise WorldError("the images cannot be preloaded", seen="mount: bad option")
        return f"{machine} with {' '.join(tag.rpartition(':')[0].rpartition('/')[2] for tag in tags)}"

    monkeypatch.setattr(provider, "ensure_image", lambda _, recipe: ("node" if recipe.name == "node" else f"{recipe.tag}-new", False))  # fmt: skip
    monkeypatch.setattr(provider, "has_verified_image", lambda _, tag: tag.endswith("-here"))
    monkeypatch.setattr(provider, "preloaded_machine_image", packed)
    monkeypatch.setattr(provider, "ensure_engine", lambda: SimpleNamespace(info=lambda: SimpleNamespace(id="x", labels=())))  # fmt: skip
    params, cluster = Params(), Cluster("lab", tmp_path)
    recipe = recipe_of(params, "galera")
    if runs:
        pin(cluster.folder, {"galera": f"{recipe.tag}-{runs}"})
    with closing(Book("01", params, cluster=cluster)) as book:
        assert provider.LabProvider(book)._image([Change("sw1", action)]) == image
        assert ["mount: bad option" in each.tail for each in book.transcript.since(0)] == [True] * fails
        suffix = "" if image == "node" and not fails else "-new"
        assert pinned_tag(cluster.folder, recipe) == recipe.tag + (f"-{runs}" if runs else suffix)


@pytest.mark.parametrize(("built", "count", "image"), [(True, 3, "node"), (True, 7, "packed"), (False, 3, "packed")])
def test_preloading_is_skipped_for_a_small_lab_with_newly_built_images(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, built: bool, count: int, image: str
) -> None:
    engine = SimpleNamespace(info=lambda: SimpleNamespace(id="x", labels=()))
    monkeypatch.setattr(provider, "ensure_engine", lambda: engine)
    monkeypatch.setattr(provider, "ensure_image", lambda _, recipe: (recipe.name, built))
    monkeypatch.setattr(provider, "preloaded_machine_image", lambda *_: "packed")
    with closing(Book("01", Params(), cluster=Cluster("lab", tmp_path))) as book:
        assert provider.LabProvider(book)._image([Change(f"sw{at}", Action.CREATE) for at in range(count)]) == image
