"""Which images a lab preloads. The live test of `make run` checks the preloading itself."""

from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.images.pins import pin, pinned_tag, recipe_of
from swarmbook.model.change import Action, Change
from swarmbook.params import Params
from swarmbook.providers.lab import provider
from swarmbook.state.cluster import Cluster


@pytest.mark.parametrize(
    ("action", "runs", "fails", "image"),
    [
        (Action.CREATE, "", False, "node with consul galera haproxy"),
        (Action.CREATE, "here", False, "node with consul galera haproxy"),
        # The cluster's image was built on another computer, so it is not preloaded. Existing nodes supply it.
        (Action.CREATE, "elsewhere", False, "node"),
        (Action.CREATE, "", True, "node"),
        (Action.START_MACHINE, "", False, "node"),
    ],
)
def test_the_lab_preloads_the_images_that_the_cluster_runs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, action: Action, runs: str, fails: bool, image: str
) -> None:
    def packed(_: object, machine: str, tags: list[str], timeout_s: float) -> str:
        if fails:
            raise WorldError("the images cannot be preloaded", seen="mount: bad option")
        return f" with {' '.join(tag.rpartition(':')[0].rpartition('/')[2] for tag in tags)}"

    monkeypatch.setattr(provider, "ensure_image", lambda _, recipe: ("node" if recipe.name == "node" else f"{recipe.tag}-new", False))  # fmt: skip
    monkeypatch.setattr(provider, "has_verified_image", lambda _, tag: tag.endswith("-here"))
    monkeypatch.setattr(provider, "_preloaded_volume", packed)
    engine = SimpleNamespace(info=lambda: SimpleNamespace(id="x", labels=()), recording_to=lambda transcript: engine)
    monkeypatch.setattr(provider, "ensure_engine", lambda: engine)
    params, cluster = Params(), Cluster("lab", tmp_path)
    recipe = recipe_of(params, "galera")
    if runs:
        pin(cluster.folder, {"galera": f"{recipe.tag}-{runs}"})
    with closing(Book("01", params, cluster=cluster)) as book:
        assert "".join(provider.LabProvider(book)._images([Change("sw1", action)])) == image
        assert ["mount: bad option" in each.tail for each in book.transcript.since(0)] == [True] * fails
        suffix = "" if image == "node" and not fails else "-new"
        assert pinned_tag(cluster.folder, recipe) == recipe.tag + (f"-{runs}" if runs else suffix)
