"""A node and its addresses."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

__all__ = ["Endpoint", "Identity", "Jump", "Node", "known_name"]

#: The ``disk`` of a lab machine without a second disk. None may be detected, because the machine sees the host's disks.
NO_DISK = "/dev/null"


@dataclass(frozen=True)
class Endpoint:
    """A host and port, as reached from this computer."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


@dataclass(frozen=True)
class Identity:
    """The SSH key for a login. An empty identity means the cluster's own key.

    Args:
        file: The path of the user's private key, which is not copied.
        public: The public half, as ``TYPE KEY``, of a key pair that an ssh-agent holds.
        agent: The path of that agent's socket, or ``SSH_AUTH_SOCK`` to read the path from that variable.
    """

    file: str = ""
    public: str = ""
    agent: str = ""

    @property
    def own(self) -> bool:
        """Whether this identity is the cluster's own SSH key."""
        return not self.file and not self.public


@dataclass(frozen=True)
class Jump:
    """A jump host through which a node is reached. Its host key is pinned too.

    Args:
        ssh: The address of its SSH server.
        host_key: The pinned host key, as type and key.
        user: The login user.
        identity: The login key.
        jump: The jump host through which this host is reached, if any.
    """

    ssh: Endpoint
    host_key: str
    user: str = "root"
    identity: Identity = Identity()
    jump: Jump | None = None

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> Jump:
        """Build a jump host from its entry in ``cluster.json``."""
        return cls(
            **{
                **data,
                "ssh": Endpoint(**data["ssh"]),
                "identity": Identity(**data.get("identity", {})),
                "jump": Jump.from_json(further) if (further := data.get("jump")) else None,
            }
        )


@dataclass(frozen=True)
class Node:
    """One machine, described independently of its provider.

    Args:
        name: Its name in the parameters, which is also its hostname.
        id: Its ID at the provider.
        private_address: The address at which the other nodes reach it.
        public_address: The address at which this computer reaches it.
        ssh: Its SSH server. Behind a jump host, this is the address that the jump host uses.
        host_key: The pinned host key, as type and key.
        user: The login user.
        disk: Its second disk, if the provider knows it.
        ports: The endpoints of ports that are not reached at the public address, by port.
        jump: Its jump host, if any.
        tunnel: Whether its other ports are reachable only through SSH.
        near: This computer's address in the nodes' private network, if it connects to the nodes from there.
        identity: The login key.
    """

    name: str
    id: str
    private_address: str
    public_address: str
    ssh: Endpoint
    host_key: str
    user: str = "root"
    disk: str = ""
    ports: Mapping[int, Endpoint] = field(default_factory=dict)
    jump: Jump | None = None
    tunnel: bool = False
    near: str = ""
    identity: Identity = Identity()

    def tunnelled(self, port: int) -> bool:
        """Tell whether a port is reached through an SSH tunnel, which :meth:`swarmbook.book.book.Book.reach` opens."""
        return self.tunnel and port not in self.ports

    @property
    def here(self) -> bool:
        """Whether the machine runs on this computer, with its ports published on the loopback interface."""
        return bool(self.ports) and all(end.host == "127.0.0.1" for end in self.ports.values())

    def reach(self, port: int) -> Endpoint:
        """Return the endpoint at which this computer reaches a port of the node without a tunnel."""
        return self.ports.get(port) or Endpoint(self.public_address, port)

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> Node:
        """Build a node from its entry in ``cluster.json``."""
        return cls(
            **{
                **data,
                "ssh": Endpoint(**data["ssh"]),
                "ports": {int(port): Endpoint(**end) for port, end in data["ports"].items()},
                "jump": Jump.from_json(jump) if (jump := data.get("jump")) else None,
                "identity": Identity(**data.get("identity", {})),
            }
        )


def known_name(end: Endpoint) -> str:
    """Return the name that OpenSSH looks up in ``known_hosts``: the host for port 22, otherwise ``[host]:port``."""
    return end.host if end.port == 22 else f"[{end.host}]:{end.port}"
