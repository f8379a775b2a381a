"""Probe a node for everything that swarmbook installed."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from swarmbook.components.firewall.host_firewall import HOST_FIREWALL, read_host_firewall
from swarmbook.components.firewall.nftables import IS_INSTALLED as WALL_THERE
from swarmbook.components.galera.data import OWNER_FILE
from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.components.host.ownership import DROP_IN, PRINT_CLUSTER_NAME, SWARM_OWNERSHIP
from swarmbook.images.labels import PREFIX
from swarmbook.model.health import OriginalEngineState, SwarmState
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, name, names, word


@dataclass(frozen=True)
class Installation:
    """Everything that swarmbook installed on a node.

    Args:
        services: The names of all of the swarm's services. Only a manager lists them.
        engine_running: Whether the engine is running. The contents of a stopped engine cannot be listed.
        swarm: Whether the node is in a swarm that swarmbook created.
        containers: The containers that have the cluster's label, and those of the swarm's tasks.
        volumes: The volumes that have the cluster's label, and those of swarmbook's stacks.
        images: The tags of the images that swarmbook sent.
        data: The member's data folder, if it exists and has swarmbook's marker.
        saved_data: The paths of the set-aside data directories, and of the node's own backups.
        engine_before: The engine's state before swarmbook configured it; None if there is no record.
        disk: The second disk, if it has a swarmbook layout that is to be removed.
        user_objects: The host owner's containers, volumes and images in the engine.
        running: Whether one of the owner's containers is running.
        mounts: File systems below the engine's directories that the engine did not mount.
        firewall: Whether any part of swarmbook's firewall is installed.
        host_rules: Rules that swarmbook added to the host's own firewall.
        packages: The packages that swarmbook installed and will remove.
        keep_config_of: The packages whose configuration files are kept.
        retained_packages: The packages that stay installed, each with the reason.
        family: The OS family; empty if no packages are to be removed.
        other_cluster: The name of a different cluster that the node belongs to. Nothing is removed from such a node.
    """

    services: tuple[str, ...] = ()
    engine_running: bool = False
    swarm: bool = False
    containers: tuple[str, ...] = ()
    volumes: tuple[str, ...] = ()
    images: tuple[str, ...] = ()
    data: str = ""
    files: tuple[str, ...] = ()
    engine_before: OriginalEngineState | None = None
    disk: str = ""
    disk_contents: tuple[str, ...] = ()
    user_objects: tuple[str, ...] = ()
    running: bool = False
    mounts: tuple[str, ...] = ()
    firewall: bool = False
    host_rules: tuple[str, ...] = ()
    packages: tuple[str, ...] = ()
    keep_config_of: tuple[str, ...] = ()
    retained_packages: tuple[tuple[str, str], ...] = ()
    repository_files: tuple[str, ...] = ()
    family: str = ""
    other_cluster: str = ""
    saved_data: tuple[str, ...] = ()


#: This folder is removed last, because it records the engine's original state, which the other removals need.
STATE_FOLDER = "/etc/swarmbook"
#: The swarm states that mean that the engine is stopped or in no swarm. A locked swarm or an expired certificate still
#: counts as swarm membership.
_NOT_IN_SWARM = (SwarmState.INACTIVE, SwarmState.NONE)
ENGINE_FILES = ("/etc/docker/swarmbook", DROP_IN, STATE_FOLDER)
#: The data directories of the engine and containerd. They are emptied if they hold only swarmbook's objects.
ENGINE_DATA_DIRS = (MOUNT_POINT, "/var/lib/containerd", "/opt/containerd")


#: The mounts that the engine itself creates below its directories.
_ENGINE_MOUNTS = re.compile(
    r"/(overlay2|rootfs/overlayfs)/[^/]+(/merged)?|/containers/[^/]+/(mounts/.+|shm)|/btrfs(/.+)?|/io\.containerd\..+"
)
#: Separates a name from its labels in a listing. Names cannot contain a slash.
_LABEL_SEPARATOR = "/"


def installation_probe(cluster: str, data: str, stacks: Sequence[str] = ()) -> Probe[Installation]:
    """Build a probe that lists swarmbook's objects on a node, and the owner's objects in its engine.

    ``data`` is the members' data folder, or empty if there is none. ``stacks`` names swarmbook's stacks.
    """
    # The script fails if a running engine does not respond, so that a failed listing is not mistaken for an empty one.
    # The contents of a stopped engine are read from the disk.
    script = sh(
        """if systemctl is-active -q docker.service; then
  up=yes
  services=$(docker service ls --format '{{.Name}}' 2>/dev/null)  # a worker cannot list them
  swarm=$(docker info --format '{{.Swarm.LocalNodeState}}') || exit 1
  containers=$(docker ps -a --format '{{.Names}}/{{.State}}/{{.Label "swarmbook.cluster"}}/{{.Label "com.docker.swarm.service.name"}}') || exit 1
  volumes=$(docker volume ls --format '{{.Name}}/{{.Label "swarmbook.cluster"}}/{{.Label "com.docker.stack.namespace"}}') || exit 1
  images=$(docker images --format '{{.Repository}}:{{.Tag}}') || exit 1
else
  kept=$(cd @{engine}/volumes 2>/dev/null && find . -mindepth 1 -maxdepth 1 -type d | cut -c3-
    cd @{engine}/containers 2>/dev/null && grep -L -e '"com.docker.swarm.service.name"' -e @{marked} */config.v2.json | cut -d/ -f1)
fi
echo "$up" | as up
echo "$services" | as services
echo "$swarm" | as swarm
echo "$containers" | sort | as containers
echo "$volumes" | sort | as volumes
echo "$images" | grep -v '<none>' | as images
echo "$kept" | as kept
{ [ -n @{data} ] && [ "$(cat @{mark} 2>/dev/null)" = @{cluster} ] && echo yes; } | as data
ls -d @{files} 2>/dev/null | as files
findmnt -rn -o TARGET | as mounts
{ @!{wall} && echo yes; } | as wall
@!{ownership}
@!{owner} | as owner
@!{host_firewall}
cat /etc/swarmbook/engine-before 2>/dev/null | as engine""",
        cluster=cluster,
        marked=f'"swarmbook.cluster":"{cluster}"',
        engine=MOUNT_POINT,
        data=data,
        mark=f"{data}/{OWNER_FILE}",
        files=ENGINE_FILES,
        wall=WALL_THERE,
        ownership=SWARM_OWNERSHIP,
        owner=PRINT_CLUSTER_NAME,
        host_firewall=HOST_FIREWALL,
    )

    def read(facts: Facts) -> Installation:
        engine = "".join(facts["engine"]).strip()
        if (owner := word("".join(facts.get("owner", ())))) not in ("", cluster):
            return Installation(other_cluster=owner)
        foreign = "foreign" in facts.get("ownership", ())
        # Attribute objects to swarmbook by name or label only if swarmbook configured the engine. On any other engine,
        # the host's owner may have a stack that is also called "consul".
        configured = bool(engine) or DROP_IN in facts["files"]
        our_swarm = configured and not foreign
        ours: dict[str, list[str]] = {"container": [], "volume": [], "image": []}
        theirs = ["swarm"] if foreign else []

        def add_by_owner(kind: str, found: str, is_ours: bool) -> bool:
            is_ours = is_ours and configured
            if is_ours:
                ours[kind].append(name(found))
            else:
                theirs.append(f"{kind} {name(found)}")
            return is_ours

        running = foreign and any(facts["up"])
        for line in filter(None, facts["containers"]):
            found, state, label, service = line.split(_LABEL_SEPARATOR, 3)
            is_ours = add_by_owner("container", found, label == cluster or (our_swarm and bool(service)))
            running = running or (state == "running" and not is_ours)
        for line in filter(None, facts["volumes"]):
            found, label, stack = line.split(_LABEL_SEPARATOR, 2)
            add_by_owner("volume", found, label == cluster or (our_swarm and stack in stacks))
        for tag in filter(None, facts["images"]):
            # Earlier versions tagged their images with the prefix "swarmbook/".
            add_by_owner("image", tag, tag.startswith((PREFIX, "swarmbook/")))
        # A stopped engine's labels are not listed, so recognize the stacks' volumes by name.
        known = {f"{stack}{separator}data" for stack in stacks for separator in "-_"}
        theirs += [f"{name(kept)} in {MOUNT_POINT}" for kept in facts["kept"] if kept and kept not in known]
        return Installation(
            services=names(facts["services"]) if our_swarm else (),
            engine_running=any(facts["up"]),
            swarm=SwarmState.read("".join(facts["swarm"]) or "none") not in _NOT_IN_SWARM and our_swarm,
            # Sort every list: an approval covers exactly the listed items, whatever order the engine returns.
            containers=tuple(sorted(ours["container"])),
            volumes=tuple(sorted(ours["volume"])),
            images=tuple(sorted(ours["image"])),
            data=data if facts["data"] else "",
            files=tuple(path for path in ENGINE_FILES if path in facts["files"]),
            engine_before=OriginalEngineState(engine) if engine else None,
            user_objects=tuple(sorted(theirs)),
            running=running,
            mounts=tuple(mount for mount in facts["mounts"] if _is_foreign_mount(mount)),
            firewall=any(facts["wall"]),
            host_rules=read_host_firewall(facts).swarmbook_rules,
        )

    return Probe(script, read)


def _is_foreign_mount(mount: str) -> bool:
    """Tell whether a mount is below one of the engine's directories, and was not created by the engine."""
    folder = next((folder for folder in ENGINE_DATA_DIRS if mount.startswith(f"{folder}/")), None)
    return folder is not None and not _ENGINE_MOUNTS.fullmatch(mount.removeprefix(folder))
