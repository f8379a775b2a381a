"""Lab machines that simulate your own hosts, with a sudo user and a known SSH key."""

import contextlib
import shlex
from collections.abc import Mapping
from pathlib import Path

from swarmbook.base.errors import UsageError
from swarmbook.base.wait import wait_for
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import Recipe, ensure_image, node_image
from swarmbook.params import Params
from swarmbook.providers.lab.machines import Machines
from swarmbook.providers.lab.requirements import require_lab_host
from swarmbook.ssh.fleet import fan_out
from swarmbook.ssh.keys import derive_public_key, generate_key
from swarmbook.ssh.logins import Login, parse_logins

_SSH_PORT = 22
#: Identifies an SSH key that was generated for the lab hosts.
_KEY_COMMENT = "swarmbook-lab-hosts"


def _machines(params: Params, root: Path) -> Machines:
    # Use a separate lab name and directory for the machines. The cluster's own name and directory are used by the
    # generic provider, which does not manage machines.
    return Machines(ensure_engine(), f"{params.cluster}-hosts", root / "hosts" / params.cluster)


def _logins(params: Params) -> Mapping[str, Login]:
    if params.provider != "generic":
        raise UsageError(
            "lab hosts can be created only for the generic provider",
            wanted="provider: generic",
            seen=f"provider: {params.provider}",
            next="swarmbook lab-hosts params/generic.yaml",
        )
    logins = parse_logins(params.hosts)
    for name, login in logins.items():
        if login.endpoint.host != "127.0.0.1":
            raise UsageError(
                f"the address of {name} is not on this computer",
                where=f"hosts: {name}={login}",
                wanted="127.0.0.1 and a free port",
                seen=login.endpoint.host,
                next="remote hosts must already exist; to deploy to them: swarmbook run PARAMS",
            )
    return logins


def create_hosts(params: Params, root: Path) -> list[str]:
    """Create the missing hosts of a generic-provider configuration, and return a description of each new host.

    Args:
        params: Every host must be at 127.0.0.1, on its own port.
        root: The project directory.

    Raises:
        UsageError: The parameters use another provider or a remote host.
    """
    logins = _logins(params)
    key = root / Path(params.ssh_key_file).expanduser()
    generate_key(key, _KEY_COMMENT)
    public = f"{derive_public_key(key)} {_KEY_COMMENT}\n"
    require_lab_host()
    machines = _machines(params, root)
    image, _ = ensure_image(machines.engine, Recipe("node", params.lab_base_image))
    machines.ensure_network()
    existing = {machine.name for machine in machines.all()}
    new = [name for name in logins if name not in existing]
    addresses = machines.addresses(new)

    def start_host(name: str) -> None:
        login = logins[name]
        if name in new:
            machines.create(
                name,
                address=addresses[name],
                image=image,
                disk_gb=params.lab_disk_gb,
                login=public,
                ports={_SSH_PORT: login.endpoint.port},
            )
        else:
            machines.start(name, public)
        _create_sudo_user(machines, name, login.user, params.wait_timeout)

    fan_out(start_host, {name: name for name in logins})
    return [f"{name} at {logins[name]}, private address {addresses[name]}" for name in new]


def _create_sudo_user(machines: Machines, name: str, user: str, timeout_s: float) -> None:
    """Create a sudo user and move root's authorized key to that user."""
    machines.node(name, timeout_s=timeout_s)  # wait until the machine has booted
    if user == "root":
        return
    quoted_user = shlex.quote(user)
    home = f"/home/{shlex.quote(user)}"
    script = (
        f"id -u {quoted_user} >/dev/null 2>&1 || useradd --create-home --shell /bin/bash {quoted_user}; "
        f"install -d -m 700 -o {quoted_user} -g {quoted_user} {home}/.ssh && install -m 600 -o {quoted_user} -g {quoted_user} /root/.ssh/authorized_keys {home}/.ssh/ && rm -r /root/.ssh && "
        f"printf '%s ALL=(ALL) NOPASSWD: ALL\\n' {quoted_user} > /etc/sudoers.d/50-host && chmod 440 /etc/sudoers.d/50-host && echo done"
    )

    def try_create() -> tuple[bool, str]:
        result = machines.run(
            name, ["sh", "-c", f"[ ! -d /root/.ssh ] && id {quoted_user} >/dev/null && echo done || {{ {script}; }}"]
        )
        return result.output.strip().endswith("done"), result.output

    wait_for(f"the user {user} exists on {name}", try_create, timeout_s=timeout_s, where=machines.container(name))


def remove_hosts(params: Params, root: Path) -> list[str]:
    """Remove the lab hosts, and return the names of the removed resources."""
    _logins(params)
    machines = _machines(params, root)
    removed = machines.destroy(node_image(machines.engine))
    key = root / Path(params.ssh_key_file).expanduser()
    public = key.with_suffix(".pub")
    if public.exists() and public.read_text().split()[2:] == [_KEY_COMMENT]:  # never delete the user's own key
        key.unlink(missing_ok=True)
        public.unlink()
        removed.append(f"key {params.ssh_key_file}")
        with contextlib.suppress(OSError):  # keep the directory if it holds other files
            key.parent.rmdir()
    return removed
