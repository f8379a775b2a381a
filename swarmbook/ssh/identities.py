"""SSH login keys: the cluster's own, a key file, or a key in an ssh-agent."""

import base64
import contextlib
import hashlib
import os
import re
import socket
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

lazy import paramiko
lazy from paramiko.agent import AgentSSH

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.external_errors import describe_error, is_external
from swarmbook.base.text import format_count, shell_quoted
from swarmbook.model.node import Identity
from swarmbook.state.ssh_config import AGENT_FROM_ENVIRONMENT

#: The agent timeout in seconds. It is long enough for an agent that asks its owner for confirmation.
_AGENT_TIMEOUT_S = 60


@dataclass(frozen=True)
class AgentKey:
    """A key in an SSH agent. ``public`` is the key type and the base64 key."""

    public: str
    comment: str


def sha256_fingerprint(public: str) -> str:
    """Return a key's fingerprint as ``ssh-keygen -l`` and ``ssh-add -l`` write it."""
    digest = hashlib.sha256(base64.b64decode(public.split()[1])).digest()
    return f"SHA256:{base64.b64encode(digest).decode().rstrip('=')}"


def describe_identity(identity: Identity) -> str:
    """Describe a key for a message."""
    if identity.own:
        return "the cluster's key"
    if identity.file:
        return identity.file
    location = f"${AGENT_FROM_ENVIRONMENT}" if identity.agent == AGENT_FROM_ENVIRONMENT else identity.agent
    return f"{identity.public.split()[0]} {sha256_fingerprint(identity.public)} of the agent at {location}"


def agent_error(what: str, agent: str, *, wanted: str, seen: str, next: str) -> WorldError:
    """Build the error for an SSH agent that cannot supply the required key."""
    named = (
        f"{agent} ({os.environ.get(AGENT_FROM_ENVIRONMENT) or 'empty'})" if agent == AGENT_FROM_ENVIRONMENT else agent
    )
    return WorldError(what, where=named, wanted=wanted, seen=seen, next=next, code=Code.SSH_AGENT_LACKS_KEY)


def list_agent_keys(agent: str) -> list[AgentKey]:
    """List the keys in an agent.

    Raises:
        WorldError: The agent is unavailable or has no keys.
    """
    with _agent_keys(agent) as keys:
        agent_keys = [AgentKey(f"{key.get_name()} {base64.b64encode(key.blob).decode()}", key.comment) for key in keys]
    if not agent_keys:
        raise agent_error(
            "the SSH agent has no keys",
            agent,
            wanted="a key that your hosts accept",
            seen="no keys",
            next="add your default key with ssh-add, or another key with ssh-add FILE",
        )
    return agent_keys


@contextlib.contextmanager
def _agent_keys(agent: str) -> Iterator[Sequence[Any]]:
    """Yield an agent's keys, which can sign until the context exits."""

    class SocketAgent(AgentSSH):  # type: ignore[misc]  # paramiko's Agent can use only SSH_AUTH_SOCK
        def __init__(self, connection: socket.socket) -> None:
            super().__init__()
            self._connect(connection)

    path = os.environ.get(AGENT_FROM_ENVIRONMENT, "") if agent == AGENT_FROM_ENVIRONMENT else os.path.expanduser(agent)
    if not path:
        raise agent_error(
            "no SSH agent was found",
            agent,
            wanted="an environment with an SSH agent",
            seen=f"{AGENT_FROM_ENVIRONMENT} is not set; cron, sudo and new terminals do not inherit it",
            next='start an agent: eval "$(ssh-agent)" && ssh-add; or set ssh_agent to the path of an agent\'s socket',
        )
    with contextlib.closing(socket.socket(socket.AF_UNIX)) as connection:
        connection.settimeout(_AGENT_TIMEOUT_S)
        try:
            connection.connect(path)
            keys = SocketAgent(connection).get_keys()
        except Exception as error:
            if not is_external(error):
                raise
            raise agent_error(
                "the SSH agent does not respond",
                agent,
                wanted=f"an agent at {path}",
                seen=describe_error(error),
                next='check the agent with ssh-add -l; to start a new agent: eval "$(ssh-agent)" && ssh-add',
            ) from None
        yield keys


class KeySequence:
    """SSH keys that are tried in turn within one connection, because a server may penalize failed connections."""

    def __init__(self, user: str, identities: Sequence[Identity], cluster_key_file: Path) -> None:
        self.user = user
        self._identities = identities
        self.cluster_key_file = cluster_key_file
        self.accepted: Identity | None = None
        self.tried_count = 0

    @property
    def only_cluster_key(self) -> bool:
        """Whether the cluster's own key is the only one."""
        return all(identity.own for identity in self._identities)

    def __str__(self) -> str:
        return "; ".join(map(describe_identity, self._identities))

    def authenticate(self, transport: Any) -> list[str]:
        """Log in. paramiko calls this instead of its default authentication.

        Raises:
            AuthenticationException: No key was accepted, or the server requires more than a key.
            FileNotFoundError: A key file is missing.
            WorldError: An agent is unavailable or no longer has the key.
        """
        refused: Exception = paramiko.AuthenticationException("no key")
        with contextlib.ExitStack() as stack:
            agents: dict[str, dict[str, Any]] = {}
            for identity in self._identities:
                self.tried_count += 1
                try:
                    further_methods = transport.auth_publickey(self.user, self._key(identity, agents, stack))
                except paramiko.AuthenticationException as error:
                    refused = error
                    if not transport.is_active():
                        break
                    continue
                except paramiko.SSHException as error:
                    if identity.public and re.search("agent|sign", str(error)):  # the agent's owner declined to confirm
                        raise agent_error(
                            "the SSH agent did not sign the login request",
                            identity.agent,
                            wanted=f"a signature by {describe_identity(identity)}",
                            seen=str(error),
                            next="check whether the agent is waiting for a confirmation (ssh-add -c) or a security key, then run again",
                        ) from None
                    raise
                if further_methods:
                    raise paramiko.BadAuthenticationType(
                        "the server requires more than a key to log in", further_methods
                    )
                self.accepted = identity
                return []
        raise refused

    def _key(self, identity: Identity, agents: dict[str, dict[str, Any]], stack: contextlib.ExitStack) -> Any:
        if not identity.public:
            return paramiko.PKey.from_path(Path(identity.file) if identity.file else self.cluster_key_file)
        if identity.agent not in agents:
            keys = stack.enter_context(_agent_keys(identity.agent))
            agents[identity.agent] = {base64.b64encode(key.blob).decode(): key for key in keys}
        key = agents[identity.agent].get(identity.public.split()[1])
        if key is None:
            raise agent_error(
                "the key is no longer loaded in the SSH agent",
                identity.agent,
                wanted=describe_identity(identity),
                seen=f"the agent has only {format_count(len(agents[identity.agent]), 'other key')}",
                next=f"load the key with ssh-add FILE, and check that ssh-add -l lists {shell_quoted(sha256_fingerprint(identity.public))}",
            )
        return key
