"""Whether a lab is possible is decided before anything is installed, started or built."""

import platform
from types import SimpleNamespace
from unittest.mock import Mock

import docker
import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.docker import capabilities, host_engine
from swarmbook.docker.api import Engine, Info
from swarmbook.model.change import Action, Change
from swarmbook.providers.lab import provider, requirements
from swarmbook.testing.errors import raises

WITHOUT_SYS_RESOURCE = 0x1FFFEFFFFFF
DOCKER_DEFAULT = 0xA80425FB


def running(*security):
    info = Info.from_json({"KernelVersion": platform.release(), "OSType": "linux", "SecurityOptions": security})
    return Mock(info=lambda: info, is_remote=False)


@pytest.fixture
def computer(monkeypatch, tmp_path):
    """Describe this computer. The default is root on Debian, with only Docker's client."""

    def describe(**changes):
        facts = SimpleNamespace(
            system="Linux",
            user=0,
            engine=None,
            programs=["apt-get", "docker"],
            modules=["loop", "btrfs"],
            bounding_set=WITHOUT_SYS_RESOURCE,
            uid_map="0 0 4294967295",
        )
        vars(facts).update(changes)
        (tmp_path / "uid_map").write_text(facts.uid_map)
        monkeypatch.setattr("platform.system", lambda: facts.system)
        monkeypatch.setattr("os.geteuid", lambda: facts.user)
        monkeypatch.setattr("shutil.which", lambda name: name if name in facts.programs else None)
        monkeypatch.setattr(host_engine, "local_engine", lambda: facts.engine)
        monkeypatch.setattr(capabilities, "_bounding_set", lambda: facts.bounding_set)
        monkeypatch.setattr(requirements, "_module_available", lambda name: name in facts.modules)
        monkeypatch.setattr(requirements, "_UID_MAP", tmp_path / "uid_map")

    return describe


@pytest.mark.parametrize(
    "facts",
    [
        {},
        {"engine": running()},
        {"engine": running(), "user": 1000},
        {"programs": ["dockerd"]},
        {"programs": ["apt-get", "podman"]},
    ],
)
def test_a_lab_is_possible(computer, facts):
    computer(**facts)
    requirements.require_lab_host()
    assert requirements.check_lab_host().ok


@pytest.mark.parametrize(
    ("facts", "named", "needs_engine"),
    [
        ({"user": 1000}, "Docker", True),
        ({"programs": []}, "Docker", True),
        ({"user": 1000, "programs": ["podman"]}, "Podman", True),
        ({"bounding_set": DOCKER_DEFAULT}, "SYS_ADMIN", True),
        ({"uid_map": "0 1000 1"}, "namespace", False),
        ({"system": "Darwin"}, "Darwin", False),
        ({"system": "Darwin", "engine": running()}, "Darwin", False),
        ({"engine": running("name=rootless")}, "rootless", False),
    ],
)
def test_an_impossible_lab_is_refused_before_docker_is_installed(
    computer, open_book, monkeypatch, facts, named, needs_engine
):
    lab = provider.LabProvider(open_book("01"))
    computer(**facts)
    monkeypatch.setattr(provider, "running_engine", lambda: None)
    monkeypatch.setattr(provider, "ensure_engine", pytest.fail)
    with pytest.raises(WorldError, match=named) as caught:
        lab.provision([Change("sw1", Action.CREATE)])
    assert (caught.value.code is Code.ENGINE_NOT_THERE) is needs_engine
    assert requirements.RUNBOOK_WITHOUT_LAB in caught.value.next
    assert [check.ok for check in lab.prerequisites()] == [False]


def test_only_a_second_disk_requires_btrfs(computer):
    computer(modules=["loop"])
    assert requirements.find_lab_problem() is None
    assert "btrfs" in requirements.find_lab_problem(second_disk=True)[0]


@pytest.mark.parametrize(
    ("docker_host", "files", "possible"),
    [
        ("ssh://builder.example", [], False),
        ("ssh://me@localhost:2222", [], True),
        ("tcp://builder.example:2375", [], False),
        ("tcp://127.0.0.1:2375", [], True),
        ("unix:///no-engine.sock", [], True),
        ("unix:///no-engine.sock", ["container"], False),
        ("unix:///no-engine.sock", ["container", "bridge"], True),
    ],
)
@pytest.mark.parametrize("variable", ["DOCKER_HOST", "DOCKER_CONTEXT"])
def test_the_engine_must_share_the_loopback(computer, monkeypatch, tmp_path, variable, docker_host, files, possible):
    (tmp_path / "config.json").write_text("{}")
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    docker.ContextAPI.create_context("chosen", host=docker_host)
    monkeypatch.delenv("DOCKER_HOST")
    monkeypatch.setenv(variable, docker_host if variable == "DOCKER_HOST" else "chosen")
    # With these options, the client does not connect before its first request.
    engine = Engine(docker.from_env(version="1.44", use_ssh_client=True), "here")
    monkeypatch.setattr(engine, "info", lambda: Info.from_json({"Name": "another-host"}))
    computer(engine=engine)
    monkeypatch.setattr(requirements, "_CONTAINER_MARK", tmp_path / "container")
    monkeypatch.setattr(requirements, "_DOCKER_BRIDGE", tmp_path / "bridge")
    for name in files:
        (tmp_path / name).touch()
    assert (requirements.find_lab_problem() is None) is possible


def test_docker_is_not_installed_where_it_cannot_start(computer):
    computer(bounding_set=DOCKER_DEFAULT)
    with raises(Code.ENGINE_NOT_THERE, "SYS_ADMIN"):
        host_engine.ensure_engine()


@pytest.mark.parametrize("facts", [{}, {"user": 1000}, {"uid_map": "0 1000 1"}, {"modules": []}])
def test_an_unresponsive_docker_host_makes_a_lab_impossible(computer, open_book, monkeypatch, facts):
    lab = provider.LabProvider(open_book("01"))
    computer(**facts)
    monkeypatch.setattr(host_engine, "local_engine_environment", lambda: {"DOCKER_HOST": "unix:///no-engine.sock"})
    reason, _ = requirements.find_lab_problem(second_disk=True)
    assert "unix:///no-engine.sock" in reason
    with raises(Code.ENGINE_NOT_THERE, "unix:///no-engine.sock") as caught:
        lab.provision([Change("sw1", Action.CREATE)])
    assert requirements.RUNBOOK_WITHOUT_LAB in caught.value.next
