"""Generate the OpenSSH configuration for a cluster's nodes."""

from collections.abc import Callable, Iterable
from pathlib import Path

from swarmbook.model.node import Identity, Jump, Node

#: With ``ssh_agent`` set to this value, each login reads the agent's socket path from $SSH_AUTH_SOCK.
AGENT_FROM_ENVIRONMENT = "SSH_AUTH_SOCK"


def render_ssh_config(nodes: Iterable[Node], key_of: Callable[[Identity], Path], known_hosts: Path) -> str:
    """Return the content of a file for ``ssh -F``, with an entry for each node and each jump host.

    ``key_of`` returns a key's file, which is a public key file for a key in an agent.
    """
    return "".join(_host_and_jump_blocks(node.name, node, key_of, known_hosts) for node in nodes)


def _host_and_jump_blocks(name: str, target: Node | Jump, key_of: Callable[[Identity], Path], known_hosts: Path) -> str:
    jump_alias = f"{name}.jump"  # cannot collide with a node's name, which has no dot
    jump_blocks = _host_and_jump_blocks(jump_alias, target.jump, key_of, known_hosts) if target.jump is not None else ""
    extra = {"IdentityFile": _quoted(key_of(target.identity)), "UserKnownHostsFile": _quoted(known_hosts)}
    if agent := target.identity.agent:
        extra["IdentityAgent"] = agent if agent == AGENT_FROM_ENVIRONMENT else _quoted(Path(agent))
    if target.jump is not None:
        extra["ProxyJump"] = jump_alias
    return jump_blocks + _host_block(name, target, extra)


def _host_block(name: str, target: Node | Jump, extra: dict[str, str]) -> str:
    options = {
        "HostName": target.ssh.host,
        "Port": target.ssh.port,
        "User": target.user,
        "IdentitiesOnly": "yes",
        "GlobalKnownHostsFile": "none",
        "StrictHostKeyChecking": "yes",
        **extra,
    }
    return f"Host {name}\n" + "".join(f"  {key} {value}\n" for key, value in options.items())


def _quoted(path: Path) -> str:
    """Quote a path, and escape its percent signs, backslashes and quotes."""
    return '"' + str(path).replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%") + '"'
