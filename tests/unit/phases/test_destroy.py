"""The commands of phase 90 remove exactly the items of each change."""

import subprocess
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.host.disk_probe import Disk
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.health import OriginalEngineState
from swarmbook.params import Params
from swarmbook.phases.destroy import destroy
from swarmbook.phases.destroy import step as module
from swarmbook.phases.destroy.commands import REMOVAL_COMMANDS, _empty_folder_command
from swarmbook.phases.destroy.plan import (
    plan_destroy,
    refuse_foreign_mount,
    refuse_nested_mounts,
    refuse_stopped_engine,
)
from swarmbook.phases.destroy.probe import Installation, installation_probe
from swarmbook.render.changes import sentence
from swarmbook.ssh.probe import Probe
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises
from tests.unit.doubles import Fleet, Host

INSTALLED = Installation(
    services=("galera_sw1",),
    engine_running=True,
    swarm=True,
    containers=("galera_sw1.1.abc", "mine.2"),
    volumes=("galera-data",),
    images=("swarmbook/galera:1",),
    data="/srv/galera data",
    saved_data=(
        "/srv/galera data/backups",
        "/srv/galera data/forked-20261226T102000Z",
    ),
    files=("/etc/docker/swarmbook", "/etc/swarmbook"),
    engine_before=OriginalEngineState.ABSENT,
    disk="/dev/sdb",
    disk_contents=("gpt:swarmbook-docker", "btrfs:docker"),
    firewall=True,
    host_rules=("ufw allow from 10.0.0.2 comment 'swarmbook'",),
    packages=("docker.io", "lvm2"),
    keep_config_of=("lvm2",),
    repository_files=("/etc/apt/sources.list.d/docker.sources",),
    family="debian",
)


def commands(action: Action, *things: str, remains: Installation = INSTALLED) -> list[str]:
    return [str(command) for command in REMOVAL_COMMANDS[action](Change("sw1", action, things, Word.DESTROY), remains)]


def test_every_action_in_a_destroy_plan_has_commands_that_apply_it() -> None:
    planned = {change.action for change in plan_destroy({"sw1": INSTALLED})} - {Action.REMOVE_SERVICES}
    assert planned == set(REMOVAL_COMMANDS)
    assert all(change.word is Word.DESTROY for change in plan_destroy({"sw1": INSTALLED}))


def test_commands_name_only_the_approved_items() -> None:
    assert commands(Action.REMOVE_DATA, "/srv/galera data") == ["rm -rf --one-file-system '/srv/galera data'"]
    assert commands(Action.REMOVE_VOLUMES, "a", "b") == ["docker volume rm -f a b >/dev/null"]
    assert commands(Action.REMOVE_IMAGES, "swarmbook/galera:1") == ["docker rmi -f swarmbook/galera:1 >/dev/null"]
    assert commands(Action.REMOVE_FILES, "/etc/swarmbook") == ["rm -rf /etc/swarmbook"]
    # Containers are matched by service, because task IDs change after a restart. Only approved services match.
    assert commands(Action.REMOVE_CONTAINERS, "galera_sw1") == ["docker rm -f galera_sw1.1.abc >/dev/null 2>&1 || true"]
    (remove_packages,) = commands(Action.REMOVE_PACKAGES, "docker.io", "/etc/apt/sources.list.d/docker.sources")
    assert (
        "grep -xF \"$(printf '%s\\n' docker.io)\"" in remove_packages
        and "rm -f $nuke" in remove_packages
        and "lvm2" not in remove_packages
    ), "a package that became removable but was not approved must stay"
    assert "rm -rf /etc/apt/sources.list.d/docker.sources /etc/swarmbook-packages" in remove_packages
    undone = "\n".join(commands(Action.UNDO_LAYOUT, "/dev/sdb", "gpt:swarmbook-docker"))
    assert "/dev/sdb" in undone and "/dev/sda" not in undone


def test_the_data_directory_is_kept_if_the_engine_holds_data_from_before_swarmbook() -> None:
    emptied = ("/var/lib/docker", "/var/lib/containerd", "/opt/containerd")
    absent = "\n".join(commands(Action.SET_BACK_ENGINE, "absent", *emptied))
    running = "\n".join(commands(Action.SET_BACK_ENGINE, "running"))
    held = "\n".join(commands(Action.SET_BACK_ENGINE, "held"))
    for folder in emptied:
        assert f"find {folder} -xdev -mindepth 1 -delete" in absent
        assert f"find {folder}" not in running + held and f"{folder}/*" not in running + held
    assert "systemctl disable" in absent and "systemctl disable" in held and "systemctl disable" not in running
    assert "systemctl restart docker.service" in running and "restart" not in absent + held
    for script in (absent, running, held):
        assert "/etc/swarmbook" not in script.replace("/etc/docker/swarmbook", ""), "the record is removed last"


def test_the_plan_names_the_folders_to_be_emptied() -> None:
    (change,) = (c for c in plan_destroy({"sw1": INSTALLED}) if c.action is Action.SET_BACK_ENGINE)
    assert change.state == "absent" and "/var/lib/docker, /var/lib/containerd, /opt/containerd" in sentence(change)
    held = replace(INSTALLED, engine_before=OriginalEngineState.HELD)
    (change,) = (c for c in plan_destroy({"sw1": held}) if c.action is Action.SET_BACK_ENGINE)
    assert change.state == "held" and "/var/lib" not in sentence(change)


@pytest.mark.parametrize("before", [OriginalEngineState.RUNNING, OriginalEngineState.HELD, None])
def test_a_stopped_engine_is_not_treated_as_empty(before: OriginalEngineState | None) -> None:
    down = Installation(files=("/etc/docker/swarmbook", "/etc/swarmbook"), engine_before=before)
    with raises(Code.UNEXPECTED, "swarmbook ssh sw1 systemctl start docker"):
        refuse_stopped_engine("sw1", down)
    refuse_stopped_engine("sw1", replace(down, engine_running=True))
    refuse_stopped_engine("sw1", replace(down, engine_before=OriginalEngineState.ABSENT))
    # An earlier run was killed after it had restored the engine.
    refuse_stopped_engine("sw1", replace(down, files=("/etc/swarmbook",)))
    refuse_stopped_engine("sw1", Installation())


def test_deletion_does_not_cross_a_mount_point() -> None:
    mounted = replace(INSTALLED, mounts=("/var/lib/docker/volumes/x/_data",))
    with raises(Code.UNEXPECTED, "sw1") as refused:
        refuse_nested_mounts("sw1", mounted)
    assert "umount /var/lib/docker/volumes/x/_data" in str(refused.value.next)
    refuse_nested_mounts("sw1", INSTALLED)
    # The mount is harmless here, because the engine holds data from before swarmbook and is not emptied.
    refuse_nested_mounts("sw1", replace(mounted, engine_before=OriginalEngineState.HELD))


def test_a_folder_with_a_mount_below_it_is_not_emptied(tmp_path: Path) -> None:
    """The fake findmnt reports a mount that appeared after the plan was made."""
    folder = tmp_path / "docker"
    for file in ("volumes/theirs/_data/x", "image/y"):
        (folder / file).parent.mkdir(parents=True)
        (folder / file).touch()
    (tmp_path / "findmnt").write_text(
        f'#!/bin/sh\n[ -z "$MOUNTED" ] || echo {folder}/volumes/theirs/_data\necho {folder}\n'
    )
    (tmp_path / "findmnt").chmod(0o755)

    def run(mounted: str) -> subprocess.CompletedProcess[str]:
        path = {"PATH": f"{tmp_path}:/usr/bin:/bin", "MOUNTED": mounted}
        return subprocess.run(
            ["sh", "-c", _empty_folder_command(str(folder))], env=path, capture_output=True, text=True, check=False
        )

    refused = run("yes")
    assert (
        refused.returncode == 1 and f"{folder}/volumes/theirs/_data" in refused.stderr and (folder / "image/y").exists()
    )
    assert run("").returncode == 0 and list(folder.iterdir()) == []


FAKES = {
    "systemctl": "exit 0",
    "docker": 'case "$*" in "$FAILS"*) echo "no answer" >&2; exit 1 ;; "ps -a "*) echo x/running/lab/ ;; volume*) echo x/lab/ ;; *) echo x ;; esac',
}


@pytest.fixture
def run_probe(tmp_path: Path) -> Callable[..., subprocess.CompletedProcess[str]]:
    """Return a function that runs a probe against a fake engine on which one command fails."""
    for name, body in FAKES.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name).chmod(0o755)
    environment = {"PATH": f"{tmp_path}:/usr/bin:/bin"}

    def ask(fails: str, probe: Probe[Any] | None = None) -> subprocess.CompletedProcess[str]:
        command = ["sh", "-c", (probe or installation_probe("lab", "")).command]
        return subprocess.run(command, env={**environment, "FAILS": fails}, capture_output=True, text=True, check=False)

    return ask


@pytest.mark.parametrize("fails", ["info", "ps", "volume", "images"])
def test_a_failed_listing_fails_the_probe(run_probe: Callable[[str], Any], fails: str) -> None:
    result = run_probe(fails)
    assert result.returncode == 1 and "no answer" in result.stderr and result.stdout == ""


def test_an_unresponsive_engine_is_not_treated_as_having_no_tasks(run_probe: Callable[..., Any]) -> None:
    result = run_probe("ps", module._RUNNING_TASKS)
    assert result.returncode == 1 and "no answer" in result.stderr
    assert module._RUNNING_TASKS.answer(run_probe("-", module._RUNNING_TASKS).stdout, "sw1") == ("x",)


def test_the_probe_succeeds_on_a_worker_that_cannot_list_services(run_probe: Callable[[str], Any]) -> None:
    result = run_probe("service")
    installation = installation_probe("lab", "").answer(result.stdout, "sw1")
    # swarmbook has not configured this engine, so all its objects are foreign.
    assert (
        result.returncode == 0
        and (installation.engine_running, installation.services) == (True, ())
        and "volume x" in installation.user_objects
    )


def test_only_the_planned_removals_are_run(home: Path) -> None:
    fleet = Fleet({"sw1": Host("sw1", ("galera_sw1.1.x",), ()), "sw2": Host("sw2", ()), "sw3": Host("sw3")})
    book: Any = SimpleNamespace(fleet=fleet, params=Params(), cluster=Cluster("lab"))
    changes = [
        Change("cluster", Action.REMOVE_SERVICES, ("galera_sw1",), Word.DESTROY),
        Change("sw1", Action.REMOVE_VOLUMES, ("galera-data",), Word.DESTROY),
    ]
    destroy.apply(
        book, None, {"sw1": INSTALLED, "sw2": Installation(engine_running=True), "sw3": Installation()}, changes
    )
    service, volume = fleet["sw1"].ran
    assert service == "docker service rm galera_sw1 >/dev/null"
    assert volume == "docker volume rm -f galera-data >/dev/null"
    # On nodes with a running engine, phase 90 polls until the tasks have stopped.
    assert [len(host.asked) for host in fleet.values()] == [2, 1, 0]
    assert fleet["sw2"].ran == fleet["sw3"].ran == []


def test_a_timeout_lists_the_tasks_that_did_not_stop(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "_STOP_TIMEOUT_S", 0)
    fleet = Fleet({"sw1": Host("sw1", ("galera_sw1.1.x",))})
    book: Any = SimpleNamespace(fleet=fleet, params=Params(), cluster=Cluster("lab"))
    changes = [
        Change("cluster", Action.REMOVE_SERVICES, ("galera_sw1",), Word.DESTROY),
        Change("sw1", Action.LEAVE_SWARM, (), Word.DESTROY),
    ]
    with raises(Code.WAIT_TIMEOUT, "sw1") as caught:
        destroy.apply(book, None, {"sw1": INSTALLED}, changes)
    assert caught.value.seen == "galera_sw1.1.x"
    assert len(fleet["sw1"].ran) == 1


def test_containers_that_the_engine_is_removing_are_awaited(home: Path) -> None:
    """They still use the volumes, which are removed next."""
    fleet = Fleet({"sw1": Host("sw1", ("galera_sw1.1.x",), ("galera_sw1.1.x",), ())})
    book: Any = SimpleNamespace(fleet=fleet, params=Params(), cluster=Cluster("lab"))
    changes = [
        Change("sw1", Action.LEAVE_SWARM, (), Word.DESTROY),
        Change("sw1", Action.REMOVE_VOLUMES, ("galera-data",), Word.DESTROY),
    ]
    destroy.apply(book, None, {"sw1": INSTALLED}, changes)
    leave, remove, volumes = fleet["sw1"].ran
    assert leave.startswith("docker swarm leave --force") and remove.endswith("|| true")
    assert volumes == "docker volume rm -f galera-data >/dev/null"
    assert len(fleet["sw1"].asked) == 3 and all("docker ps --all " in command for command in fleet["sw1"].asked)


def test_an_unsupported_action_is_refused_before_any_command_runs(home: Path) -> None:
    fleet = Fleet({"sw1": Host("sw1")})
    book: Any = SimpleNamespace(fleet=fleet, params=Params(), cluster=Cluster("lab"))
    with pytest.raises(AssertionError, match=r"wipe-disk$"):
        destroy.apply(book, None, {"sw1": INSTALLED}, [Change("sw1", Action.WIPE_DISK, ("/dev/sda",), Word.DESTROY)])
    assert fleet["sw1"].ran == []


def test_a_disk_layout_is_not_removed_if_another_file_system_uses_its_mount_point() -> None:
    refuse_foreign_mount("sw1", Disk("/dev/sdb"))
    with raises(Code.MOUNT_POINT_TAKEN, "sw1", "nfs files:/export", "undo_storage: false"):
        refuse_foreign_mount("sw1", Disk("/dev/sdb", foreign_mount="nfs files:/export"))


@pytest.mark.parametrize("before", OriginalEngineState)
def test_an_engine_is_reverted_to_its_original_state(before: OriginalEngineState) -> None:
    (script,) = commands(Action.SET_BACK_ENGINE, before.value)
    assert "mv -f /etc/docker/daemon.json.before-swarmbook /etc/docker/daemon.json;" in script
    # An engine with data from before swarmbook loses only the swarm's bridge. An engine that is emptied loses all of
    # its network interfaces.
    assert ("docker network rm docker_gwbridge" in script) is not before.is_absent_or_empty
    assert ("systemctl restart docker.service" in script) is (before is OriginalEngineState.RUNNING)
    assert ("systemctl disable -q --now docker.service" in script) is (before is not OriginalEngineState.RUNNING)


def test_undoing_the_layout_restarts_an_enabled_engine_on_the_system_disk() -> None:
    assert "systemctl start docker.service" in commands(Action.UNDO_LAYOUT, "/dev/sdb", "btrfs:docker")[-1]
