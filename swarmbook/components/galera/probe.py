"""Probe each node for the state of its Galera member."""

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from typing import Any

from swarmbook.agent.positions import Position
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.firewall.ports import port_owner_script
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.components.galera.scripts import Progress
from swarmbook.components.galera.sizing import Machine
from swarmbook.components.swarm.stack import typed_container
from swarmbook.model.command import Excerpt
from swarmbook.model.health import ClusterStatus, GaleraState
from swarmbook.model.replaced_source import Replacement
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.probe import Facts, Probe, container_id, line, number, word

__all__ = ["Galera", "Member", "Position", "Wsrep", "member_probe", "no_serving_member_error", "read_wsrep"]

#: Log lines that show how and when a member got its data.
_STARTUP_LOG_PATTERN = "galera: (bootstrapping|joining|copied the data|resuming|continuing|founding|got the data|going on|starting mariadbd)|mariabackup [SI]ST completed on joiner|Synchronized with group"
_SERVER_START = "starting mariadbd .*"
_SHOWN_STATUS = ("state_comment", "cluster_status", "cluster_size", "waiting", "error")
_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
#: The maximum number of containers per service. Probe output that lists more is rejected as invalid.
_MAX_CONTAINERS = 200


@dataclass(frozen=True)
class Wsrep:
    """A member's Galera status.

    Args:
        state: ``wsrep_local_state_comment``.
        component: ``wsrep_cluster_status``.
        ready: Whether it accepts statements.
        size: The number of members in its component.
        series: MariaDB's series, such as ``11.8``.
        writer: Whether it is the elected writer.
        paused: The fraction of time for which flow control paused writes, if that was sampled.
    """

    state: str
    component: str
    ready: bool = False
    size: int = 0
    uuid: str = ""
    series: str = ""
    writer: bool = False
    paused: float = 0.0

    @property
    def serves(self) -> bool:
        """Whether the member is Synced and ready in a primary component."""
        state = GaleraState.read(self.state)
        component = ClusterStatus.read(self.component)
        return (state, component, self.ready) == (GaleraState.SYNCED, ClusterStatus.PRIMARY, True)


@dataclass(frozen=True)
class Member:
    """The observed state of one member.

    Args:
        image: Its node has the image.
        folder: Its data folder exists.
        data: It has a datadir.
        has_marker: The bootstrap marker exists, so the next start bootstraps a cluster.
        marker_consumed: A start has consumed the bootstrap marker.
        bootstrapped: The bootstrap was completed.
        restored: The snapshot that a restore installed, until a member has started on it.
        member_list: The configured members, as listed in its data folder.
        waiting: Why it cannot resume after an outage. Usually empty.
        position: The position in grastate.dat, or None without that file. The seqno is -1 after an unclean stop.
        spec: The specification hash on its service, or empty if there is no service.
        healthy: Its health check passes. Docker's DNS returns only healthy members.
        exited_containers: The IDs of its exited containers, including old ones that Swarm still keeps.
        port_taken: The other process that listens on its published port, if any.
        wsrep: Its Galera status, or None if the server does not respond.
        script: The progress of the running init script.
        transfer: The method and duration of its last state transfer, if known.
    """

    image: bool = False
    folder: bool = False
    data: bool = False
    has_marker: bool = False
    marker_consumed: bool = False
    bootstrapped: bool = False
    restored: str = ""
    member_list: tuple[str, ...] = ()
    waiting: str = ""
    position: Position | None = None
    spec: str = ""
    running: bool = False
    healthy: bool = False
    exited_containers: frozenset[str] = frozenset()
    port_taken: str = ""
    wsrep: Wsrep | None = None
    script: Progress | None = None
    transfer: str = ""

    @property
    def state(self) -> str:
        """The startup progress or Galera state, or the container's state if the server does not respond."""
        if self.script is not None:
            return str(self.script)
        return (
            self.waiting or (self.wsrep.state if self.wsrep else "") or ("starting" if self.running else "not running")
        )

    @property
    def synced(self) -> bool:
        """Whether the member is Synced and ready, so that it can be a donor."""
        return self.healthy and self.wsrep is not None and self.wsrep.serves


@dataclass(frozen=True)
class Galera:
    """The observed state of the Galera cluster.

    Args:
        secrets: The names of the swarm's secrets.
        configs: The names of the swarm's configs.
        token: Whether Consul has the members' token, or None if Consul did not respond.
        unlisted_members: Nodes that run a member but are not listed in the parameters.
        left_out: Nodes that have a member but are excluded from this run.
        has_served: An earlier run saw this database serving.
        machines: The nodes' resources. Empty without automatic sizing.
        updating: Nodes on which an update has yet to stop the member's old container, as after an interrupted run.
        replacement: Whether a standby has taken over from this cluster.
        deferral: Why the members must not get the refusals that an earlier release lacked; empty if they can.
        refused_grants: Describes the accounts and programs whose GRANT statements the upgrade stops.
        mixed_writes: Names the tables that the upgrade stops a transaction from writing together with InnoDB.
        stopped_programs: Names the stored programs with a statement whose refusal the upgrade cannot defer.
    """

    members: Mapping[str, Member]
    secrets: frozenset[str] = frozenset()
    configs: frozenset[str] = frozenset()
    token: bool | None = None
    unlisted_members: tuple[str, ...] = field(default=())
    left_out: tuple[str, ...] = field(default=())
    has_served: bool = False
    machines: Mapping[str, Machine] = field(default_factory=dict)
    updating: frozenset[str] = frozenset()
    replacement: Replacement = field(default_factory=Replacement)
    deferral: str = ""
    refused_grants: str = ""
    mixed_writes: str = ""
    stopped_programs: str = ""

    @property
    def about_to_restart(self) -> list[str]:
        """The nodes whose members are Synced, but may still run in the container that the swarm is replacing."""
        return [name for name, member in self.members.items() if member.synced and name in self.updating]

    @property
    def outside_cluster(self) -> frozenset[str]:
        """The nodes whose members are not in the primary component. It is empty unless a member serves."""
        if not any(member.synced for member in self.members.values()):
            return frozenset()
        return frozenset(
            name for name, member in self.members.items() if member.wsrep is None or member.wsrep.component != "Primary"
        )

    @property
    def bootstrap_node(self) -> str:
        """The node that bootstrapped the cluster or began to. For a new cluster, it is the first node.

        The result is empty if no observed member shows signs of a bootstrap, but the cluster is running or some nodes
        are excluded from this run. The bootstrap node may then have been removed or excluded.
        """
        candidates = (
            name
            for name, member in self.members.items()
            if member.bootstrapped or member.marker_consumed or member.restored
        )
        ran_before = self.left_out or any(member.synced for member in self.members.values())
        return next(candidates, "" if ran_before else next(iter(self.members)))


def no_serving_member_error(members: Mapping[str, Member]) -> WorldError:
    """Build the error for a cluster with data but no serving member. It lists every member's position."""
    positions = "\n".join(
        f"{name}: {member.position or 'no position'}, {'running' if member.running else 'stopped'}"
        for name, member in members.items()
    )
    return WorldError(
        "no member is serving; a new cluster was not bootstrapped, because the members already have data",
        where=", ".join(members),
        wanted="a member that is Synced and Primary, or no data on any member",
        seen=positions,
        next="to restart the cluster from the most advanced member: swarmbook recover PARAMS",
        code=Code.NOBODY_SERVES,
    )


#: Reads the status before the log. If the status is Synced, the log then always shows how the member got its data.
_SCRIPT = """
d=@{folder}
{ [ -d "$d" ] && echo folder; [ -d "$d/data/mysql" ] || [ -e "$d/data/ibdata1" ] && echo data
for f in bootstrap bootstrap.used bootstrapped; do [ -e "$d/$f" ] && echo "$f"; done; } | as there
[ ! -e "$d/members" ] || head -n 200 "$d/members" | as listed
[ ! -e "$d/restored" ] || cut -d ' ' -f 1 "$d/restored" | as restored
[ ! -e "$d/data/grastate.dat" ] || sed -n 's/^\\(uuid\\|seqno\\): */\\1 /p' "$d/data/grastate.dat" | as position
found=$(@!{containers} -a --format '{{.ID}} {{.State}} {{.Status}}')
echo "$found" | sed -n 's/ exited .*//p' | as ended
running=$(echo "$found" | grep -E '^[^ ]+ (running|paused) ' | head -n 1)
c=${running%% *}
[ -n "$c" ] || { { @!{holder}; } | as port; exit 0; }
echo "$running" | sed 's/.*(\\(.*\\))$/\\1/' | as running
@!{status}
@!{log}
[ ! -e "$d/bootstrap.used" ] || [ -e "$d/bootstrapped" ] || docker exec "$c" galera-script 2>/dev/null | as script
"""
_STATUS_SCRIPT = sh('docker exec "$c" galera-status 2>/dev/null | as wsrep')
_LOG_SCRIPT = 'docker logs --timestamps "$c" 2>&1 | head -n 800 | grep -E @{milestones} | cut -c1-180 | as log'


def member_probe(
    params: Params,
    node: str,
    *,
    image: bool = True,
    spec: str = "",
    port: bool = True,
    transfer: bool = True,
    status: Script = _STATUS_SCRIPT,
) -> Probe[Member]:
    """Build a probe for the state of the member on a node.

    Args:
        image: Whether the node has the image. Copied to the result.
        spec: The specification hash on its service. Copied to the result.
        port: Whether to check for another process on the published port.
        transfer: Whether to read the last state transfer from its log.
        status: The script that prints the fact ``wsrep`` for the container ``$c``.
    """
    service = service_name(params, node)
    script = sh(
        _SCRIPT,
        folder=data_folder(params),
        containers=docker_ps_command(service),
        # Check the port only on request, because not every phase declares the parameter mariadb_port. The parameter is
        # 0 if the port is not published.
        holder=port_owner_script(params.mariadb_port, service) if port and params.mariadb_port else sh("true"),
        status=status,
        log=sh(_LOG_SCRIPT, milestones=_STARTUP_LOG_PATTERN) if transfer else sh("true"),
    )
    container = typed_container(params.mariadb_cluster_name)
    shown = {"log": partial(_show_starts, container), "wsrep": partial(_show_status, container)}
    return Probe(script, lambda facts: read_member(facts, image=image, spec=spec), shown=shown)


def _show_starts(container: str, log: Sequence[str]) -> list[Excerpt]:
    starts = [start[0] for entry in log if (start := re.search(_SERVER_START, entry))]
    command = f"docker logs {container} 2>&1 | grep -o '{_SERVER_START}'"
    excerpt = Excerpt(command, "\n".join(starts), note="read from each member's log", is_equivalent=True)
    return [excerpt] if starts else []


def _show_status(container: str, lines: Sequence[str]) -> list[Excerpt]:
    status = json.loads("".join(lines))
    selected = ", ".join(f'"{key}": {json.dumps(status[key])}' for key in _SHOWN_STATUS if key in status)
    return [Excerpt(f"docker exec {container} galera-status", selected, is_equivalent=True)]


def read_member(facts: Facts, *, image: bool, spec: str) -> Member:
    """Parse the output of :func:`member_probe`, or raise ValueError if it is malformed."""
    files = set(facts["there"])
    ended = frozenset(container_id(line) for line in facts["ended"] if line)
    if len(ended) > _MAX_CONTAINERS:
        raise ValueError(f"{len(ended)} containers")
    running = "running" in facts
    return Member(
        image=image,
        folder="folder" in files,
        data="data" in files,
        has_marker="bootstrap" in files,
        marker_consumed="bootstrap.used" in files,
        bootstrapped="bootstrapped" in files,
        restored=word("".join(facts.get("restored", ()))),
        member_list=tuple(word(each) for each in facts.get("listed", ()) if each),
        waiting=_parse_wait_reason("".join(facts.get("wsrep", ()))),
        position=_parse_position(facts.get("position", ())),
        spec=spec,
        running=running,
        healthy=running and list(facts["running"]) == ["healthy"],
        exited_containers=ended,
        port_taken="" if running else line("".join(facts.get("port", ()))),
        wsrep=read_wsrep("".join(facts.get("wsrep", ()))),
        script=_parse_script_progress(facts.get("script", ())),
        transfer=_describe_transfer(facts.get("log", ())),
    )


def _parse_position(lines: Sequence[str]) -> Position | None:
    if not lines:
        return None
    values = dict(line.split(" ", 1) for line in lines)
    if not _UUID.fullmatch(values["uuid"]):
        raise ValueError(f"invalid UUID: {values['uuid'][:80]!r}")
    seqno = values["seqno"]
    return Position(values["uuid"], -1 if seqno == "-1" else number(seqno))


def read_wsrep(text: str) -> Wsrep | None:
    """Parse the output of ``galera-status``, or return None if the server did not respond."""
    if not text.startswith("{"):
        return None
    data: dict[str, Any] = json.loads(text)
    if "error" in data:
        return None
    return Wsrep(
        state=line(str(data["state_comment"])),
        component=line(str(data["cluster_status"])),
        ready=data["ready"] is True,
        size=number(data["cluster_size"] or 0),
        uuid=line(str(data["cluster_state_uuid"])),
        series=".".join(line(str(data.get("version", ""))).split(".")[:2]),
        writer=data.get("writer") is True,
        paused=min(float(data.get("paused") or 0), 1.0),
    )


def _parse_wait_reason(text: str) -> str:
    return line(str(json.loads(text).get("waiting", ""))) if text.startswith("{") else ""


def _parse_script_progress(lines: Sequence[str]) -> Progress | None:
    if len(lines) < 4:
        return None
    name, read, size, seconds, *statement = lines
    return Progress(
        name=line(name),
        read=number(read),
        size=number(size),
        seconds=number(seconds),
        statement=line("".join(statement)),
    )


def _describe_transfer(log: Sequence[str]) -> str:
    """Describe how a member got its data and how long that took, from the milestones in its log."""
    supervisor_lines = [index for index, line in enumerate(log) if "galera: " in line]
    # Use the member's last start. The bootstrap member becomes Synced twice: first alone, and then with the other
    # members.
    end = (
        next((line for line in log[supervisor_lines[-1] :] if "Synchronized with group" in line), None)
        if supervisor_lines
        else None
    )
    if end is None:
        return ""
    start = log[supervisor_lines[0]]
    started, synced = (datetime.fromisoformat(line.partition(" ")[0]) for line in (start, end))
    # The server logs "SST received" for both SST and IST, so use the transfer script's message.
    method = "its existing data"
    for marker, name in (
        ("SST completed", "SST by mariadb-backup"),
        ("IST completed", "IST"),
        ("founding", "bootstrap"),
        ("got the data", "copy of the bootstrap node's data"),
        # Release 0.1.0 logged the two messages above. Later releases log the two below.
        ("bootstrapping", "bootstrap"),
        ("copied the data", "copy of the bootstrap node's data"),
    ):
        if any(marker in line for line in log):
            method = name
    return f"{method}, {(synced - started).total_seconds():.1f} s"
