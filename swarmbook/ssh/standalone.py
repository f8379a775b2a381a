"""Connect to the hosts that a runbook's parameters list. Nothing is installed or stored on these hosts."""

import contextlib
import os
import threading
from dataclasses import replace
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostKeyMismatch, HostUnreachable, LoginRefused
from swarmbook.base.files import write_private
from swarmbook.base.text import shell_quoted
from swarmbook.base.wait import scaled
from swarmbook.model.node import Jump, Node, known_name
from swarmbook.model.transcript import Transcript
from swarmbook.ssh.config_parser import Setting
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.keys import scan_host_key
from swarmbook.ssh.routes import Route, RouteSettings, keys_to_try
from swarmbook.state.cluster import Cluster
from swarmbook.state.ssh_config import AGENT_FROM_ENVIRONMENT

_DEFAULT_KEY_FILES = ("id_ed25519", "id_ecdsa", "id_rsa")
_SCAN_TIMEOUT_S = 10
_known_hosts_lock = threading.Lock()


def with_openssh_defaults(settings: RouteSettings) -> RouteSettings:
    """Use the user's SSH configuration and agent, unless the parameters specify how to log in."""
    if settings.config or settings.key or settings.agent:
        return settings
    config = Path.home() / ".ssh" / "config"
    return replace(
        settings,
        config=str(config) if config.is_file() else "",
        agent=AGENT_FROM_ENVIRONMENT if os.environ.get(AGENT_FROM_ENVIRONMENT) else "",
    )


class StandaloneHost(Host):
    """A host outside any cluster. Its host key is pinned at the first connection."""

    as_root = False

    def __init__(self, name: str, route: Route, cluster: Cluster, transcript: Transcript, **options: Any) -> None:
        end = route.login.endpoint
        node = Node(
            name=name,
            id="",
            private_address="",
            public_address=end.host,
            ssh=end,
            host_key="",
            user=route.login.user,
            tunnel=True,
        )
        super().__init__(node, cluster, transcript, **options)
        defaults = [str(Path.home() / ".ssh" / key) for key in _DEFAULT_KEY_FILES]
        # A runbook reads ssh_key_file from its original location. A cluster, in contrast, copies the key into its
        # folder.
        paths = [setting.value for setting in route.files] or defaults
        files = tuple(Setting(path, "key file") for path in paths)
        self._route = replace(route, files=files)

    @property
    def _login_command(self) -> str:
        jump = f"-J {self._route.jump.login} " if self._route.jump else ""
        return f"ssh {jump}-p {self.node.ssh.port} {self.node.user}@{self.node.ssh.host}"

    def _open(self) -> Any:
        self._identities = keys_to_try(self._route, self.name)
        with contextlib.ExitStack() as stack:
            jump = self.node.jump
            transport = None
            if self._route.jump is not None and jump is None:
                name = f"{self.name}'s jump host"
                via = StandaloneHost(name, self._route.jump, self._cluster, self.transcript, timeout_s=self.timeout_s)
                transport = stack.enter_context(contextlib.closing(via)).connection().transport
                jump = Jump(
                    ssh=via.node.ssh,
                    host_key=via.node.host_key,
                    user=via.node.user,
                    identity=via.identity,
                    jump=via.node.jump,
                )
            try:
                self.node = replace(self.node, jump=jump, host_key=self._pin_host_key(transport))
                return super()._open()
            except HostKeyMismatch as error:
                forget = f"ssh-keygen -f {shell_quoted(self._known_hosts)} -R '{known_name(self.node.ssh)}'"
                error.next = f"verify which machine is at {self.node.ssh}; if you reinstalled the machine: {forget}"
                raise
            except HostUnreachable as error:
                if not isinstance(error, LoginRefused) or error.code is Code.LOGIN_REFUSED:
                    error.where = f"{self.name} ({self._route})"
                    error.next = f"check hosts and ssh_key_file, and test the login: {self._login_command}"
                raise

    def _pin_host_key(self, transport: Any) -> str:
        name = known_name(self.node.ssh)
        for line in self._cluster.read_known_hosts().splitlines():
            if line.startswith(f"{name} "):
                return line.removeprefix(f"{name} ")
        key = scan_host_key(self.node.ssh, scaled(_SCAN_TIMEOUT_S, self.timeout_s), by=transport)
        with _known_hosts_lock:
            lines = dict.fromkeys([*self._cluster.read_known_hosts().splitlines(), f"{name} {key}"])
            write_private(self._known_hosts, "\n".join(lines) + "\n")
        return key
