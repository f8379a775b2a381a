"""The commands that carry out each approved removal."""

from collections.abc import Callable, Mapping

from swarmbook.components.firewall.host_firewall import remove_rules
from swarmbook.components.firewall.nftables import REMOVE_FIREWALL
from swarmbook.components.host import layouts
from swarmbook.components.host.packages import removal_script
from swarmbook.model.change import Action, Change
from swarmbook.model.health import OriginalEngineState
from swarmbook.phases.destroy.probe import ENGINE_FILES, Installation
from swarmbook.ssh.commands import Script, lines, sh

# -- commands for each change; they remove exactly what the approved change lists ---

#: Removes the rules and bridges that a stopped engine leaves behind. DOCKER_OUTPUT and DOCKER_POSTROUTING are kept: on
#: a machine that is itself a container, they provide its DNS.
_REMOVE_DOCKER_NETWORKING = sh(
    """for link in docker0 docker_gwbridge; do ip link delete $link 2>/dev/null || true; done
iptables-save 2>/dev/null | grep -vE '(DOCKER|DOCKER-[A-Z0-9-]+)( |$)|docker0|docker_gwbridge' | iptables-restore 2>/dev/null || true"""
)
_DAEMON_JSON = "/etc/docker/daemon.json"


def _leave_swarm(change: Change, installation: Installation) -> list[Script]:
    return [
        sh("docker swarm leave --force >/dev/null"),
        # Ignore a failure, which occurs if the engine is already removing the containers. `apply` waits until they are
        # gone.
        sh("docker ps -aq --filter label=com.docker.swarm.service.name | xargs -r docker rm -f >/dev/null || true"),
    ]


def _remove_containers(change: Change, installation: Installation) -> list[Script]:
    chosen = [container for container in installation.containers if container.partition(".")[0] in change.names]
    return [sh("docker rm -f @{names} >/dev/null 2>&1 || true", names=chosen)]


def _remove_volumes(change: Change, installation: Installation) -> list[Script]:
    return [sh("docker volume rm -f @{names} >/dev/null", names=change.names)]


def _remove_data(change: Change, installation: Installation) -> list[Script]:
    return [sh("rm -rf --one-file-system @{path}", path=change.path)]


def _leave_to_later_changes(change: Change, installation: Installation) -> list[Script]:
    return []


def _remove_images(change: Change, installation: Installation) -> list[Script]:
    return [sh("docker rmi -f @{tags} >/dev/null", tags=change.names)]


def _restore_engine(change: Change, installation: Installation) -> list[Script]:
    script = [
        sh(
            # Keep a daemon.json that does not mention swarmbook's certificates. It is the host owner's file, which
            # swarmbook never changed or has already restored.
            "if [ -e @{before} ]; then mv -f @{before} @{settings}; elif grep -qsF @{ours} @{settings}; then rm -f @{settings}; fi",
            ours=f"{ENGINE_FILES[0]}/",
            before=f"{_DAEMON_JSON}.before-swarmbook",
            settings=_DAEMON_JSON,
        ),
        sh("rm -rf @{files}", files=ENGINE_FILES[:2]),
        sh("rmdir /etc/systemd/system/docker.service.d /etc/cni/net.d /etc/cni 2>/dev/null || true"),
        sh("systemctl daemon-reload"),
    ]
    before = change.state
    emptied = change.paths
    # The engine's data is kept, so remove the swarm's bridge network explicitly.
    if not OriginalEngineState(before).is_absent_or_empty:
        script.append(sh("docker network rm docker_gwbridge >/dev/null 2>&1 || true"))
    if before == OriginalEngineState.RUNNING:
        script.append(sh("systemctl restart docker.service"))
    else:
        script += [
            sh("systemctl disable -q --now docker.service docker.socket containerd.service 2>/dev/null || true"),
            sh("umount -q /var/lib/docker/overlay2/*/merged /var/run/docker/netns/* 2>/dev/null || true"),
            *(_empty_folder_command(folder) for folder in emptied),
            sh("rmdir /opt/containerd 2>/dev/null || true"),
            _REMOVE_DOCKER_NETWORKING,
        ]
    return [lines(*script)]


def _empty_folder_command(folder: str) -> Script:
    """Empty one of the engine's directories. Fail before deleting anything if a file system is mounted below it."""
    return sh(
        """left=$(findmnt -rn -o TARGET | awk -v below=@{below} 'index($0, below) == 1')
[ -z "$left" ] || { echo "still mounted: $left" >&2; exit 1; }
btrfs subvolume delete @{folder}/btrfs/subvolumes/* >/dev/null 2>&1 || true
[ ! -d @{folder} ] || find @{folder} -xdev -mindepth 1 -delete""",
        below=f"{folder}/",
        folder=folder,
    )


def _remove_files(change: Change, installation: Installation) -> list[Script]:
    return [sh("rm -rf @{files}", files=change.paths)]


def _close_ports(change: Change, installation: Installation) -> list[Script]:
    return [remove_rules(change.rules)]


def _remove_firewall(change: Change, installation: Installation) -> list[Script]:
    return [REMOVE_FIREWALL]


def _undo_layout(change: Change, installation: Installation) -> list[Script]:
    commands = list(layouts.undo_commands(change.device))
    # If the engine is still enabled, it was running before swarmbook's setup, so start it again on the system disk.
    commands.append(
        sh("if systemctl is-enabled -q docker.service 2>/dev/null; then systemctl start docker.service; fi")
    )
    return commands


def _remove_packages(change: Change, installation: Installation) -> list[Script]:
    # Remove only the approved packages, even if more have become removable since.
    packages = [package for package in installation.packages if package in change.names]
    return [
        removal_script(
            installation.family,
            packages,
            installation.keep_config_of,
            [file for file in installation.repository_files if file in change.names],
        )
    ]


#: Maps each action to the function that builds its commands, in plan order. The disk layout is removed late, so that a
#: repeated run can still find the disk.
REMOVAL_COMMANDS: Mapping[Action, Callable[[Change, Installation], list[Script]]] = {
    Action.LEAVE_SWARM: _leave_swarm,
    Action.REMOVE_CONTAINERS: _remove_containers,
    # These directories are removed with the volume, the folder or the disk that holds them.
    Action.REMOVE_SET_ASIDE: _leave_to_later_changes,
    Action.REMOVE_BACKUPS: _leave_to_later_changes,
    Action.REMOVE_VOLUMES: _remove_volumes,
    Action.REMOVE_DATA: _remove_data,
    Action.REMOVE_IMAGES: _remove_images,
    Action.SET_BACK_ENGINE: _restore_engine,
    Action.REMOVE_FILES: _remove_files,
    Action.CLOSE_PORTS: _close_ports,
    Action.REMOVE_WALL: _remove_firewall,
    Action.UNDO_LAYOUT: _undo_layout,
    Action.REMOVE_PACKAGES: _remove_packages,
}
