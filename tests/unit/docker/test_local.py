"""A node's engine is never mistaken for the local one, and an unreachable engine is not treated as empty."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from click.testing import CliRunner

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.cli import main
from swarmbook.docker import host_engine
from swarmbook.docker.local import local_engine_environment
from swarmbook.params import Params, load_params
from swarmbook.providers.lab import provider as lab
from swarmbook.providers.lab.provider import LabProvider
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

NODE = {
    "DOCKER_HOST": "tcp://172.20.0.2:2376",
    "DOCKER_TLS_VERIFY": "1",
    "DOCKER_CERT_PATH": "/x/docker",
    "HOME": "/root",
}


def test_variables_set_by_swarmbook_env_are_ignored() -> None:
    assert local_engine_environment({**NODE, "SWARMBOOK_NODE_ENGINE": NODE["DOCKER_HOST"], "SWARMBOOK_OWN_ENGINE": ""}).keys() == {
        "HOME", "SWARMBOOK_NODE_ENGINE", "SWARMBOOK_OWN_ENGINE",
    }  # fmt: skip


def test_the_original_docker_host_is_restored_after_swarmbook_env() -> None:
    before = local_engine_environment(
        {
            **NODE,
            "SWARMBOOK_NODE_ENGINE": NODE["DOCKER_HOST"],
            "SWARMBOOK_OWN_ENGINE": "unix:///run/user/1000/docker.sock",
        }
    )
    assert before["DOCKER_HOST"] == "unix:///run/user/1000/docker.sock" and "DOCKER_TLS_VERIFY" not in before


@pytest.mark.parametrize(
    "other", [{}, {"SWARMBOOK_NODE_ENGINE": ""}, {"SWARMBOOK_NODE_ENGINE": "tcp://172.20.0.3:2376"}]
)
def test_a_docker_host_set_by_the_user_is_kept(other: dict[str, str]) -> None:
    assert local_engine_environment({**NODE, **other}) == {**NODE, **other}


class Engine:
    """A fake engine that reports only its ID and labels."""

    def __init__(self, id: str, *labels: str) -> None:
        self.info = lambda: SimpleNamespace(id=id, labels=labels)
        self.recording_to = lambda transcript: self


@pytest.fixture
def provider(home: Path) -> LabProvider:
    return LabProvider(Book("91", Params(), cluster=Cluster("lab", home)))


def use_engine(monkeypatch: pytest.MonkeyPatch, engine: Any) -> None:
    for module in (lab, host_engine):
        monkeypatch.setattr(module, "local_engine", lambda: engine)
    monkeypatch.setattr(
        lab, "Machines", lambda engine, name, folder: SimpleNamespace(resources=lambda: ["machine sw1"])
    )


def test_machines_are_not_assumed_gone_when_the_engine_is_unreachable(
    provider: LabProvider, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    use_engine(monkeypatch, None)
    assert provider.doomed() == [] == provider.destroy(), "this cluster never had machines"
    (home / "clusters" / "lab").mkdir(parents=True)
    (home / "clusters" / "lab" / "engine").write_text("ONE\n")
    for what in (provider.doomed, provider.destroy):
        with raises(Code.ENGINE_NOT_THERE, "no-engine.sock"):
            what()


def test_a_lab_can_be_managed_only_on_the_engine_that_created_it(
    provider: LabProvider, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (home / "clusters" / "lab").mkdir(parents=True)
    (home / "clusters" / "lab" / "engine").write_text("ONE\n")
    use_engine(monkeypatch, Engine("ONE", "dc=lab1", "instance_type=lab"))
    assert provider.doomed() == ["machine sw1"]
    use_engine(monkeypatch, Engine("OTHER"))
    for what in (provider.doomed, provider.machines, provider.destroy):
        with raises(Code.UNEXPECTED, "ONE", "OTHER") as caught:
            what()
        assert (caught.value.wanted, caught.value.seen) == ("engine ONE", "engine OTHER")


def test_a_lab_is_not_created_on_a_cluster_node(provider: LabProvider, monkeypatch: pytest.MonkeyPatch) -> None:
    use_engine(monkeypatch, Engine("ONE", "dc=lab1", "instance_type=lab"))
    with raises(Code.UNEXPECTED, "dc=lab1", "DOCKER_CERT_PATH"):
        provider.machines()
    use_engine(monkeypatch, Engine("ONE", "dc=theirs"))
    assert provider.doomed() == ["machine sw1"]


@pytest.mark.parametrize(
    ("text", "subject"), [("", "cluster"), ("# nothing\n", "cluster"), ("\n\n", "cluster"), ("---\n", "cluster")]
)
def test_an_empty_parameter_file_is_refused(tmp_path: Path, text: str, subject: str) -> None:
    (tmp_path / "empty.yaml").write_text(text)
    with raises(Code.PARAMETERS_WRONG, "empty.yaml", f"line 1: {subject}:"):
        load_params(tmp_path / "empty.yaml")


@pytest.mark.parametrize("command", ["destroy", "cancel", "rebuild"])
def test_destructive_commands_require_an_explicit_cluster_name(tmp_path: Path, command: str) -> None:
    file = tmp_path / "some.yaml"
    file.write_text("nodes: [sw1]\nswarm_managers: 1\n")
    result = CliRunner().invoke(main, [command, str(file), "--yes"])
    assert result.exit_code == 2 and "line 1: cluster:" in result.output
    assert load_params(file).cluster == "lab"
