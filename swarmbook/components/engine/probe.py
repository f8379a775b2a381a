"""Probe a node's Docker Engine."""

import base64
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from swarmbook.base.sanitize import sanitize_text
from swarmbook.components.engine.settings import DRIVER_FACTS, FOLDER, SETTINGS
from swarmbook.components.engine.unit import options_of, parse_exec_start
from swarmbook.components.host.distros import OS_RELEASE, read_os_release
from swarmbook.components.host.ownership import DROP_IN, SWARM_OWNERSHIP
from swarmbook.components.host.resolver import RESOLV_CONF, nameservers
from swarmbook.model.command import Excerpt
from swarmbook.model.health import SwarmState
from swarmbook.ssh.commands import lines, sh
from swarmbook.ssh.probe import Facts, Probe, name, number, word
from swarmbook.ssh.probe import line as one_line

__all__ = ["API_PORT", "DROP_IN", "ENGINE", "ROLLBACK_FOLDER", "TASKS", "EngineState", "Tasks"]

#: Holds the previous settings until the engine has started with the new ones.
ROLLBACK_FOLDER = "/etc/swarmbook/engine-undo"
_VERSION = re.compile(r"[0-9A-Za-z.+~:-]{0,60}")


@dataclass(frozen=True)
class EngineState:
    """The observed state of a node's engine.

    Args:
        version: The installed engine's version; empty if none is installed.
        active: Whether the service is running.
        enabled: Whether it starts at boot.
        start_line: ``ExecStart`` from the unit and its drop-ins, excluding swarmbook's.
        options: The command-line options, by their names in daemon.json.
        settings: The text of daemon.json.
        drop_in: The text of swarmbook's drop-in.
        certificate: The API's certificate, as PEM.
        authority: The CA that verifies the API's clients, as PEM.
        key: The SHA-256 of the certificate's key file.
        nameservers: The node's own name servers.
        driver: The running engine's storage driver.
        api: How the API responded to clients with and without a certificate; empty if it was not tested.
        release: The node's os-release.
        data_filesystem: The file system type of the data directory, followed by ``ftype=0`` for XFS without ftype.
        unloaded_changes: Evidence that an interrupted run wrote files which the engine has not loaded: newer certificate files,
            or the rollback directory.
        foreign_swarm: Whether the engine is in a swarm that swarmbook did not create.
    """

    version: str = ""
    active: bool = False
    enabled: bool = False
    start_line: str = ""
    options: frozenset[str] = frozenset()
    settings: str = ""
    drop_in: str = ""
    certificate: str = ""
    authority: str = ""
    key: str = ""
    nameservers: tuple[str, ...] = ()
    driver: str = ""
    labels: tuple[str, ...] = ()
    swarm: SwarmState = SwarmState.NONE
    api: str = ""
    release: Mapping[str, str] = field(default_factory=dict)
    data_filesystem: tuple[str, ...] = ()
    unloaded_changes: tuple[str, ...] = ()
    foreign_swarm: bool = False


_SHOW_UNIT = sh(
    "systemctl show -p FragmentPath -p DropInPaths -p MainPID -p ActiveState -p UnitFileState docker.service"
)
_SCRIPT = sh(
    """unit= drop_ins= pid=0 active= enabled= info=
while IFS== read -r what is; do
  case $what in
    FragmentPath) unit=$is ;; DropInPaths) drop_ins=$is ;; MainPID) pid=$is ;; ActiveState) active=$is ;; UnitFileState) enabled=$is ;;
  esac
done <<_
$(@!{show} 2>/dev/null)
_
[ "$active" != active ] || info=$(docker info --format '{{json .}}' 2>/dev/null)
# dockerd --version takes 0.1 s. If the installed binary is running, docker info already has the version.
if [ -n "$info" ] && [ "$(readlink -f "$(command -v dockerd)")" = "$(readlink "/proc/$pid/exe")" ]; then
  echo runs
else
  dockerd --version 2>/dev/null | sed -n 's/^Docker version \\([^,]*\\),.*/\\1/p'
fi | as version
echo "$active" | as active
echo "$enabled" | as enabled
for file in $unit $drop_ins; do
  [ "$file" = @{drop_in} ] || { base64 -w0 "$file" 2>/dev/null; echo; }
done | as unit
{ [ "$pid" = 0 ] || base64 -w0 "/proc/$pid/cmdline" 2>/dev/null; } | as started
base64 -w0 @{settings} 2>/dev/null | as settings
base64 -w0 @{drop_in} 2>/dev/null | as drop_in
base64 -w0 @{folder}/cert.pem 2>/dev/null | as certificate
base64 -w0 @{folder}/ca.pem 2>/dev/null | as authority
sha256sum @{folder}/key.pem 2>/dev/null | cut -d' ' -f1 | as key
{ [ ! -e /run/docker.pid ] || find @{folder} -type f -newer /run/docker.pid; ls -d @{undo}; } 2>/dev/null | as unread
@!{ownership}
printf '%s\\n' "$info" | as info""",
    ownership=SWARM_OWNERSHIP,
    settings=SETTINGS,
    show=_SHOW_UNIT,
    drop_in=DROP_IN,
    folder=FOLDER,
    undo=ROLLBACK_FOLDER,
)


def _parse_engine(facts: Facts) -> EngineState:
    def value(fact: str) -> str:
        return "".join(facts[fact]).strip()

    def decoded(data: str) -> str:
        return base64.b64decode(data, validate=True).decode(errors="replace")

    def text(fact: str) -> str:
        return sanitize_text(decoded(value(fact)))

    line = sanitize_text(parse_exec_start(decoded(each) for each in facts["unit"] if each))
    info = json.loads(value("info") or "null") or {}
    version = str(info["ServerVersion"]) if value("version") == "runs" else value("version")
    if not _VERSION.fullmatch(version):
        raise ValueError(f"invalid version: {version[:80]!r}")
    return EngineState(
        version=version,
        active=value("active") == "active",
        enabled=value("enabled") == "enabled",
        start_line=line,
        options=options_of([part for part in decoded(value("started")).split("\0") if part], line),
        settings=text("settings"),
        drop_in=text("drop_in"),
        certificate=text("certificate"),
        authority=text("authority"),
        key=word(value("key")),
        nameservers=nameservers(facts),
        driver=word(str(info.get("Driver") or "")),
        labels=tuple(one_line(str(label)) for label in info.get("Labels") or ()),
        swarm=SwarmState.read(str((info.get("Swarm") or {}).get("LocalNodeState") or "none")),
        release=read_os_release(facts["os"]),
        data_filesystem=tuple(one_line(each) for each in facts["under"] if each),
        unloaded_changes=tuple(one_line(each) for each in facts["unread"] if each),
        foreign_swarm="foreign" in facts.get("ownership", ()),
    )


def _show_state(state: Sequence[str]) -> list[Excerpt]:
    command = "systemctl show -p ActiveState docker.service"
    return [Excerpt(command, f"ActiveState={''.join(state)}", is_equivalent=True)]


#: Probes a node's engine, without contacting its API.
ENGINE: Probe[EngineState] = Probe(
    lines(OS_RELEASE, RESOLV_CONF, _SCRIPT, DRIVER_FACTS), _parse_engine, shown={"active": _show_state}
)

#: Probes the API port in swarmbook's drop-in; None if there is no drop-in yet.
API_PORT: Probe[int | None] = Probe(
    sh("sed -n 's/^ExecStart=.* -H tcp:[^ ]*:\\([0-9]*\\)$/\\1/p' @{drop_in} 2>/dev/null | as port", drop_in=DROP_IN),
    lambda facts: number("".join(facts["port"]), 65535) if any(facts["port"]) else None,
)

#: The swarm's tasks on a node: status by service.
Tasks = Mapping[str, str]


def _parse_tasks(facts: Facts) -> Tasks:
    # The service name comes from a label, which an image can set to anything. A label with newlines could pass for
    # several tasks. JSON keeps such a label on one line, and `name` then rejects it.
    pairs = (json.loads(each) for each in facts["tasks"] if each)
    return {name(service): one_line(status) for service, status in pairs}


TASKS: Probe[Tasks] = Probe(
    sh(
        "docker ps --filter label=com.docker.swarm.service.name "
        """--format '[{{json (.Label "com.docker.swarm.service.name")}},{{json .Status}}]' | as tasks"""
    ),
    _parse_tasks,
)
