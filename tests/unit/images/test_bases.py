"""What happens when a base image cannot be pulled, or is pulled for another processor."""

from unittest.mock import Mock

import pytest
from docker.errors import APIError

from swarmbook.base.errors import WorldError
from swarmbook.docker.api import Engine
from swarmbook.images import bases

CAUSE = "toomanyrequests"


@pytest.fixture(
    params=[APIError("429", explanation=CAUSE), [[{"error": CAUSE}]]], ids=["refused", "during the download"]
)
def engine(monkeypatch, request):
    client = Mock()
    client.api.pull.side_effect = request.param
    monkeypatch.setattr(Engine, "has_image", lambda _, name: name == f"{bases.PREFIX}base:trixie")
    monkeypatch.setattr(Engine, "image_layers_hash", lambda *_: "a" * 64)
    monkeypatch.setattr("shutil.which", lambda _: None)
    return Engine(client, "here")


@pytest.mark.parametrize(
    "image", ["registry.example/debian:trixie", "ours/debian:trixie", "debian:sid", "debian:trixie@sha256:" + "0" * 64]
)
def test_a_users_base_image_is_never_replaced(engine, image):
    with pytest.raises(WorldError) as caught:
        bases.find_base(engine, image)
    assert caught.value.where == image
    assert CAUSE in caught.value.seen


@pytest.mark.parametrize("image", ["debian:trixie-slim", "library/debian:13"])
def test_debians_image_is_replaced_by_the_same_release(engine, image):
    assert bases.find_base(engine, image) == bases.Base(f"{bases.PREFIX}base:trixie-aaaaaaaaaaaa", pulled=False)


def test_the_cause_is_shown_if_debian_cannot_be_bootstrapped_either(engine):
    with pytest.raises(WorldError) as caught:
        bases.find_base(engine, "debian:bookworm-slim")
    assert CAUSE in caught.value.seen


@pytest.mark.parametrize("image", ["debian:13", "registry.example:5000/base"])
@pytest.mark.parametrize(
    ("before", "pulled", "removed"),
    [("", "foreign", ["foreign"]), ("own", "foreign", ["foreign"]), ("own", "own", [])],
    ids=["unused name", "the pull moves the name", "the pull adds a platform"],
)
def test_a_base_for_another_processor_leaves_the_users_image_under_its_name(
    monkeypatch, image, before, pulled, removed
):
    names = {image: before} if before else {}
    untagged = []

    def pull(name, **_):
        names[name] = pulled
        return []

    def tag(source, repository, version):
        assert "/" not in version
        names[f"{repository}:{version}".removesuffix(":latest")] = source

    client = Mock()
    client.api.pull = pull
    client.api.tag = tag
    client.api.remove_image = lambda name, **_: untagged.append(names.pop(name))
    monkeypatch.setattr(Engine, "has_image", lambda _, name: name in names)
    monkeypatch.setattr(Engine, "image_id", lambda _, name: names[name])
    monkeypatch.setattr(Engine, "image_layers_hash", lambda *_: "a" * 64)
    monkeypatch.setattr(bases, "copy_platform", Mock())
    assert bases.find_base(Engine(client, "here"), image, architecture="arm64").pulled
    assert names.get(image, "") == before
    assert untagged == removed
