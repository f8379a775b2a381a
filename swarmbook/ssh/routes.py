"""Resolve each host's user, keys and jump hosts from the parameters and the SSH configuration."""

import difflib
import getpass
import ipaddress
import os
import re
import socket
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.text import shell_quoted
from swarmbook.model.node import Endpoint, Identity
from swarmbook.ssh.config_parser import HostConfig, Setting, config_error, expand_tokens, read_host_config
from swarmbook.ssh.identities import agent_error, list_agent_keys
from swarmbook.ssh.keys import find_public_key, read_private_key
from swarmbook.ssh.logins import Login
from swarmbook.state.ssh_config import AGENT_FROM_ENVIRONMENT

_LOGIN = re.compile(
    r"((?P<user>[^@]+)@)?(\[(?P<six>[^]]+)\]|(?P<host>[^:]+|[0-9A-Fa-f:]*:[0-9A-Fa-f:]*:[0-9A-Fa-f:]*))(:(?P<port>\d{1,5}))?"
)
_HOST = re.compile(r"[A-Za-z0-9_]([A-Za-z0-9._:-]*)")
_USER = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]*")
#: Matches `ProxyCommand ssh -W ...`, the older way to write ProxyJump.
_SSH_PROXY_COMMAND = re.compile(
    r"(exec )?(/usr/bin/)?ssh( -[aqxT]+)* (-W \[?%h\]?:%p (?P<last>[\w@.:-]+)|(?P<first>[\w@.:-]+) -W \[?%h\]?:%p)"
)
_MAX_JUMPS = 8


@dataclass(frozen=True)
class Route:
    """How to log in to a host.

    Args:
        files: The configured key files, each with the place that configures it.
        identities_only: Whether only those keys may be tried (``IdentitiesOnly``).
        agent: The SSH agent's socket; empty for no agent.
        config_origin: The host's alias and its location in the SSH configuration; empty if there is none.
        jump: The route to its jump host.
    """

    login: Login
    files: tuple[Setting, ...] = ()
    identities_only: bool = False
    agent: str = ""
    config_origin: str = ""
    jump: Route | None = None

    def __str__(self) -> str:
        by = f" ({self.config_origin})" if self.config_origin else ""
        return f"{self.login}{by}" + (f" via {self.jump}" if self.jump is not None else "")


@dataclass(frozen=True)
class RouteSettings:
    """The parameters ``ssh_config``, ``ssh_key_file``, ``ssh_agent`` and ``ssh_jump``. Paths start at ``root``."""

    root: Path
    config: str = ""
    key: str = ""
    agent: str = ""
    jump: str = ""

    def routes(self, hosts: Iterable[str]) -> dict[str, Route]:
        """Resolve the route for each entry of the form ``NAME=[USER@]HOST[:PORT]``.

        Raises:
            UsageError: The SSH configuration cannot be read, or does not determine a route.
        """
        routes = {}
        for entry in hosts:
            name, _, login = entry.partition("=")
            routes[name] = self.route(login)
        return routes

    def route(self, login: str, jump: str | None = None, depth: int = 0) -> Route:
        """Resolve the route to one host.

        Args:
            login: ``[USER@]HOST[:PORT]``.
            jump: Overrides the configured jump host; empty for a direct connection, None for no override.
            depth: The position in a chain of jump hosts: 0 for the target, 1 for its jump host, and so on.
        """
        match = _LOGIN.fullmatch(login)
        assert match is not None, login  # the schema or the caller has already validated the login
        user = match["user"] or ""
        host = match["six"] or match["host"]
        port = match["port"]
        if depth == 0 and jump is None and self.jump:
            jump = self.jump
        if not self.config:
            route = Route(Login(user or "root", Endpoint(host, int(port or 22))), agent=self._agent)
            return self._with_key_and_jump(route, jump, depth)
        file = self._path(self.config)
        entry = read_host_config(file, host, user)
        number = int(port) if port else self._port(entry)
        user = user or _validated(entry.first("user"), _USER, "user name") or getpass.getuser()
        address = self._address(entry, file)
        files = tuple(
            Setting(
                os.path.expanduser(expand_tokens(setting, name=host, host=address, port=number, user=user)),
                setting.where,
            )
            for setting in entry.settings.get("identityfile", ())
            if setting.value != "none"
        )
        _check_certificates(
            entry, files, lambda setting: expand_tokens(setting, name=host, host=address, port=number, user=user)
        )
        only = (setting := entry.first("identitiesonly")) is not None and setting.value.lower() == "yes"
        by = f"{host} in {entry.matched_by}" if entry.matched_by else ""
        route = Route(
            login=Login(user, Endpoint(address, number)),
            files=files,
            identities_only=only,
            agent=self._agent_of(entry),
            config_origin=by,
        )
        if jump is None:
            jump = _jump_hosts(entry)
        route = self._with_key_and_jump(route, jump, depth)
        if route.jump is None and entry.first("hostname") is None:
            _refuse_unresolvable_alias(entry, file)
        return route

    def _with_key_and_jump(self, route: Route, jump: str | None, depth: int) -> Route:
        if not route.files and self.key:
            route = replace(route, files=(Setting(str(self._path(self.key)), "ssh_key_file"),))
        if not jump:
            return route
        if depth == _MAX_JUMPS:
            raise config_error(
                "the jump hosts form a loop",
                self.config or "ssh_jump",
                seen=jump,
                next="correct the ProxyJump lines",
            )
        *earlier, last = jump.split(",")
        return replace(route, jump=self.route(last, ",".join(earlier) or None, depth + 1))

    def _path(self, named: str) -> Path:
        return self.root / Path(named).expanduser()

    @property
    def _agent(self) -> str:
        return self.agent if self.agent in ("", AGENT_FROM_ENVIRONMENT) else str(self._path(self.agent))

    def _agent_of(self, entry: HostConfig) -> str:
        """Return the agent from ``ssh_agent``; empty for ``IdentityAgent none``. Refuse a conflicting IdentityAgent."""
        setting = entry.first("identityagent")
        if setting is None or not self.agent:
            return self._agent
        if setting.value == "none":
            return ""
        named = (
            AGENT_FROM_ENVIRONMENT
            if setting.value in (AGENT_FROM_ENVIRONMENT, f"${AGENT_FROM_ENVIRONMENT}")
            else os.path.expanduser(setting.value)
        )
        if named != self._agent:
            raise config_error(
                f"the SSH configuration for {entry.name} specifies a different agent from ssh_agent",
                setting.where,
                wanted=setting.value,
                seen=f"ssh_agent: {self.agent}",
                next=f"set ssh_agent: {setting.value} in the parameters, or remove that line",
            )
        return named

    @staticmethod
    def _port(entry: HostConfig) -> int:
        setting = entry.first("port")
        if setting is None:
            return 22
        if not setting.value.isdigit() or not 0 < int(setting.value) < 65536:
            raise config_error("invalid port", setting.where, seen=setting.value, next="correct that line")
        return int(setting.value)

    @staticmethod
    def _address(entry: HostConfig, file: Path) -> str:
        setting = entry.first("hostname")
        value = (
            expand_tokens(setting, name=entry.name, host=entry.name, port=0, user="", only="%h")
            if setting is not None
            else entry.name
        )
        canonical = entry.first("canonicalizehostname")
        if canonical is not None and canonical.value.lower() != "no":
            raise config_error(
                f"cannot resolve {entry.name}, because CanonicalizeHostname is not supported",
                canonical.where,
                wanted="CanonicalizeHostname no",
                seen=canonical.value,
                next=f"above that line, add a `Host {entry.name}` block with HostName and `CanonicalizeHostname no`",
            )
        return _validated(Setting(value, setting.where if setting is not None else str(file)), _HOST, "address")


def _validated(setting: Setting | None, pattern: re.Pattern[str], what: str) -> str:
    if setting is not None and not pattern.fullmatch(setting.value):
        raise config_error(
            f"invalid or unsupported {what}", setting.where, seen=setting.value, next="correct that line"
        )
    return setting.value if setting is not None else ""


def _check_certificates(entry: HostConfig, files: Iterable[Setting], fill: Callable[[Setting], str]) -> None:
    for setting in entry.settings.get("certificatefile", ()):
        expected = [f"{setting.value}-cert.pub" for setting in files]
        if setting.value != "none" and os.path.expanduser(fill(setting)) not in expected:
            raise config_error(
                "an SSH certificate must be stored next to its key",
                setting.where,
                wanted=" or ".join(expected) or "an IdentityFile line for the certificate's key",
                seen=setting.value,
                next="move the certificate next to its key, and name it KEY-cert.pub",
            )


def _jump_hosts(entry: HostConfig) -> str | None:
    """Return an entry's comma-separated jump hosts; None for a direct connection."""
    setting = entry.first("proxyjump")
    if setting is None:
        setting = entry.first("proxycommand")
        if setting is None or setting.value == "none":
            return None
        match = _SSH_PROXY_COMMAND.fullmatch(" ".join(setting.value.split()))
        if match is None:
            raise config_error(
                f"{entry.name} uses an unsupported ProxyCommand",
                setting.where,
                wanted="ProxyJump, or ProxyCommand ssh -W %h:%p JUMP",
                seen=f"ProxyCommand {setting.value}",
                next="if the proxy is an SSH server, replace the line with ProxyJump JUMP",
            )
        setting = Setting(match["last"] or match["first"], setting.where)
    if setting.value == "none":
        return None
    each = [part.removeprefix("ssh://") for part in setting.value.split(",")]
    for part in each:
        match = _LOGIN.fullmatch(part)
        host = (match["six"] or match["host"]) if match is not None else ""
        if match is None or not _HOST.fullmatch(host) or not _USER.fullmatch(match["user"] or "u"):
            raise config_error("invalid jump host", setting.where, seen=setting.value, next="correct that line")
    return ",".join(each)


def _refuse_unresolvable_alias(entry: HostConfig, file: Path) -> None:
    """Refuse an alias without a HostName unless it is an address or resolves in DNS."""
    try:
        ipaddress.ip_address(entry.name)
        return
    except ValueError:
        # A name with a dot is probably a DNS name. If it is not, the connection attempt fails and reports that.
        if "." in entry.name:
            return
    try:
        socket.getaddrinfo(entry.name, None)
    except OSError as error:
        similar = difflib.get_close_matches(entry.name, entry.host_lines, 3)
        raise config_error(
            f"the address of {entry.name} cannot be resolved",
            entry.matched_by or str(file),
            wanted="a HostName line with the host's address"
            if entry.matched_by
            else f"a `Host {entry.name}` block with a HostName line",
            seen=str(error.strerror or error)
            + (f"; similar names in the file: {', '.join(similar)}" if similar else ""),
            next=(
                "add HostName, or correct hosts or ssh_jump in the parameters; "
                f"to see the effective settings: ssh -G -F {shell_quoted(file)} {entry.name}"
            ),
        ) from None


# -- keys --------------------------------------------------------------------------------------------------------------


def keys_to_try(route: Route, name: str) -> list[Identity]:
    """List the keys to try on a route: the configured ones first, then the agent's other keys.

    Raises:
        UsageError: There is no usable key.
        WorldError: The agent is unavailable, or has none of the configured keys.
    """
    identities: list[Identity] = []
    unusable: list[str] = []
    problem: WorldError | None = None
    try:
        agent_keys = [key.public for key in list_agent_keys(route.agent)] if route.agent else []
    except WorldError as error:
        agent_keys = []
        problem = error
    for setting in route.files:
        path = Path(setting.value)
        try:
            read_private_key(path)
            identities.append(Identity() if setting.where == "ssh_key_file" else Identity(str(path)))
            continue
        except UsageError as error:
            reason = error.seen or error.what
        public = find_public_key(path)
        if public in agent_keys:
            identities.append(Identity(public=public, agent=route.agent))
        elif not public:
            unusable.append(f"{path} ({setting.where}): {reason}")
        elif route.agent:
            unusable.append(f"{path} ({setting.where}): not loaded in the agent")
        else:
            unusable.append(f"{path} ({setting.where}): the key has a passphrase, or the file is only a public key")
    if not route.identities_only:
        offered = [Identity(public=key, agent=route.agent) for key in agent_keys]
        identities += [identity for identity in offered if identity not in identities]
    if identities:
        return identities
    if problem is not None:
        raise problem
    details = "; ".join(unusable) or "no key is configured"
    if route.agent:
        raise agent_error(
            f"the SSH agent has no key for {name}",
            route.agent,
            wanted="one of the configured keys: " + ", ".join(setting.value for setting in route.files)
            if route.files
            else "a key",
            seen=details,
            next=f"ssh-add {shell_quoted(route.files[0].value)}" if route.files else "ssh-add",
        )
    raise UsageError(
        f"no usable SSH key was found for {name}",
        where=f"{name} ({route})",
        wanted="a private key without a passphrase, or a key in an SSH agent",
        seen=details,
        next="set ssh_key_file, or IdentityFile in your SSH configuration; or run ssh-add FILE and set ssh_agent: SSH_AUTH_SOCK",
        code=Code.SSH_KEY_UNUSABLE,
    )
