"""Probe a node for Consul's containers, data and ports."""

import base64
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from swarmbook.base.sanitize import sanitize_data
from swarmbook.components.consul.config import FOLDER, OUTDATED_CONTAINER, PUBLIC_CA, STACK
from swarmbook.components.host.resolver import RESOLV_CONF, nameservers
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, container_id, name

_HASHED_FILES = ("tokens.json", "ca.pem", "cert.pem", "key.pem", PUBLIC_CA)
_SHA256 = re.compile(r"[0-9a-f]{64}")


@dataclass(frozen=True)
class Listener:
    """A listening socket on a node, from one line of ``ss -Hltunp``."""

    address: str
    port: str
    line: str

    @classmethod
    def parse(cls, line: str) -> Listener:
        """Parse a line: protocol, state, queues, local address and port, peer, process."""
        address, _, port = line.split()[4].rpartition(":")
        return cls(address.partition("%")[0], port, line[:200])

    def conflicts_with(self, config: Mapping[str, Any]) -> bool:
        """Tell whether this socket occupies an address and port that an agent's configuration requires."""
        ports = config["ports"]
        addresses = config["addresses"]
        required = {
            str(ports["dns"]): {addresses["dns"]},
            str(ports["https"]): set(addresses["https"].split()),
        }
        # Only a wildcard address or the agent's own address conflicts. A resolver on 127.0.0.53, for example, does not.
        wildcards = {"0.0.0.0", "*", "[::]"}  # noqa: S104
        return self.port in required and self.address in {*wildcards, *required[self.port]}


@dataclass(frozen=True)
class NodeState:
    """The state of Consul on a node.

    Args:
        config: The contents of node.json; empty if it is missing.
        files: The hashes of the other files.
        label: The swarm node label ``consul``.
        image: Whether the engine has the image.
        drained: Whether an operator has drained or paused the node, so that the swarm starts no container on it.
        running: The name of the Consul service that has a container on the node; empty if none does.
        nameservers: The node's own name servers.
        listeners: The listening sockets; empty while Consul is running.
        container: The ID of the running agent's container.
        needs_restart: Whether that container started before the files last changed.
    """

    config: Mapping[str, Any] = field(default_factory=dict)
    files: Mapping[str, str] = field(default_factory=dict)
    label: str = ""
    image: bool = False
    drained: bool = False
    running: str = ""
    nameservers: tuple[str, ...] = ()
    listeners: tuple[Listener, ...] = ()
    container: str = ""
    needs_restart: bool = False


# List the sockets before the containers. Otherwise, an agent that starts in between would look like a port conflict.
_SCRIPT = sh(
    """cd @{folder} 2>/dev/null && for f in @{files}; do [ -e $f ] && sha256sum $f; done | as files
[ ! -d @{folder} ] || base64 -w0 @{folder}/node.json 2>/dev/null | as config
ss -Hltunp | as listeners
docker ps --filter @{stack} --format '{{.Label "com.docker.swarm.service.name"}} {{.ID}}' | head -n 1 | as running
cat @{outdated} 2>/dev/null | as outdated
@!{resolver}""",
    folder=FOLDER,
    files=_HASHED_FILES,
    outdated=f"{FOLDER}/{OUTDATED_CONTAINER}",
    stack=f"label=com.docker.stack.namespace={STACK}",
    resolver=RESOLV_CONF,
)


def node_probe(image: bool = False, label: str = "", drained: bool = False) -> Probe[NodeState]:
    """Return the probe for a node's Consul state.

    The arguments are values from the engine's API, which the probe copies into its result.
    """

    def read(facts: Facts) -> NodeState:
        files = {}
        for line in facts.get("files", ()):
            digest, _, file = line.partition("  ")
            if not _SHA256.fullmatch(digest) or file not in _HASHED_FILES:
                raise ValueError(f"invalid file hash: {line[:80]!r}")
            files[file] = digest
        config = "".join(facts.get("config", ()))
        running, _, container = "".join(facts["running"]).strip().partition(" ")
        return NodeState(
            config=sanitize_data(json.loads(base64.b64decode(config, validate=True))) if config else {},
            files=files,
            label=label,
            image=image,
            drained=drained,
            running=name(running) if running else "",
            nameservers=nameservers(facts),
            listeners=() if running else tuple(Listener.parse(line) for line in facts["listeners"] if line),
            container=container_id(container) if container else "",
            needs_restart=bool(container) and container in facts.get("outdated", ()),
        )

    return Probe(_SCRIPT, read)
