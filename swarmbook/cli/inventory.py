"""The commands `hosts` and `export`."""

import json
from pathlib import Path
from typing import Any

import click
import yaml

from swarmbook.base.errors import ForeignData, UsageError
from swarmbook.base.files import write_atomic
from swarmbook.cli.common import example, json_option, require_machines, say, with_parameters
from swarmbook.inventory import FORMATS, read_hosts
from swarmbook.model.rundir import home
from swarmbook.params import Params, mistakes_in
from swarmbook.params.kinds import suggest_node_name
from swarmbook.ssh.config_parser import read_host_config
from swarmbook.state.cluster import Cluster
lazy from swarmbook.ssh.keys import derive_public_key, find_public_key


@click.command(epilog=example("swarmbook hosts --from inventory.ini --only database"))
@click.option(
    "--from",
    "source",
    type=click.Path(path_type=Path, dir_okay=False),
    required=True,
    metavar="FILE",
    help="An Ansible inventory (INI or YAML), the output of `ansible-inventory --list` or `tofu output -json`, an "
    "SSH configuration file, or a CSV file.",
)
@click.option(
    "--format", type=click.Choice(FORMATS), help="Format of FILE.  [default: detected from its name and content]"
)
@click.option(
    "--only",
    default="",
    metavar="NAME",
    help="Import only this host, group or OpenTofu output. Host names can contain the wildcards * and ?.",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="PARAMS",
    help="Write a new parameter file. The cluster is named after the file.",
)
@json_option
def hosts(source: Path, format: str | None, only: str, out: Path | None, as_json: bool) -> None:
    """Import hosts from an existing inventory.

    Prints the parameters that run your notebooks or build a cluster on these hosts (`provider: generic`).
    """
    values = read_hosts(source, format=format or "", only=only, note=lambda text: say(f"note: {text}", err=True))
    if out is not None:
        if out.exists():
            raise ForeignData(
                "the file already exists and was not overwritten",
                where=str(out),
                next="choose a different file with --out",
            )
        values = {"cluster": suggest_node_name(out.stem), **values}
        write_atomic(out, f"# Hosts from: {source}\n{_params_yaml(values)}")
        say(f"wrote {out}", err=as_json)
    if as_json or out is None:
        say(json.dumps(values, indent=2) if as_json else _params_yaml(values), nl=as_json)
    for mistake in mistakes_in(values):
        say(f"still to do: {mistake.key}: {mistake.what}\n    fix: {mistake.fix}", err=True)


def _params_yaml(values: dict[str, Any]) -> str:
    return yaml.safe_dump(values, sort_keys=False, default_flow_style=None, width=120, allow_unicode=True)


@click.command(epilog=example("swarmbook export params/lab.yaml --as ansible > inventory.yaml"))
@with_parameters
@click.option("--as", "what", type=click.Choice(["ansible", "cloud-init"]), required=True, help="Output format.")
def export(params: Params, what: str) -> None:
    """Print an Ansible inventory or cloud-init user data.

    The Ansible inventory lists the nodes of the existing cluster. The cloud-init user data prepares new machines so
    that swarmbook can use them as nodes. Neither contains secrets: the inventory refers to local files, and the user
    data contains only the public SSH key.
    """
    say(_ansible_inventory(params) if what == "ansible" else _user_data(params), nl=False)


def _ansible_inventory(params: Params) -> str:
    """Return an inventory with which Ansible uses the same keys, host keys and jump hosts as swarmbook."""
    require_machines(params, "export")
    cluster = Cluster(params.cluster)
    names = [node.name for node in cluster.nodes]
    groups = {
        "managers": [name for name in names if name in params.managers()],
        "workers": [name for name in names if name not in params.managers()],
        "members": [name for name in names if name in params.members()],
    }
    inventory = {
        "all": {
            "hosts": {name: {} for name in names},
            "vars": {"ansible_ssh_common_args": f"-F '{cluster.ssh_config}'"},
            "children": {
                group: {"hosts": {name: {} for name in members}} for group, members in groups.items() if members
            },
        }
    }
    return _to_yaml(inventory)


def _user_data(params: Params) -> str:
    """Return user data that authorizes the key for the configured users, with sudo for those other than root."""
    file = home() / Path(params.ssh_key_file).expanduser() if params.ssh_key_file else Cluster(params.cluster).key_file
    if not file.is_file():
        raise UsageError(
            "there is no SSH key to put in the user data",
            where=str(file),
            wanted="the path of your private key in ssh_key_file",
            next="run ssh-keygen -t ed25519 -f KEY, and set ssh_key_file to that file",
        )
    key = find_public_key(file) or derive_public_key(file)
    users = sorted({_login_user(entry.partition("=")[2], params) for entry in params.hosts} or {"root"})
    data: dict[str, Any] = {"ssh_pwauth": False}
    if "root" in users:
        data |= {"disable_root": False, "ssh_authorized_keys": [key]}
    if others := [user for user in users if user != "root"]:
        account = {
            "shell": "/bin/bash",
            "lock_passwd": True,
            "sudo": "ALL=(ALL) NOPASSWD:ALL",
            "ssh_authorized_keys": [key],
        }
        data["users"] = ["default", *({"name": user, **account} for user in others)]
    return f"#cloud-config\n{_to_yaml(data)}"


def _login_user(login: str, params: Params) -> str:
    user, at, _ = login.partition("@")
    if not at and params.ssh_config:
        setting = read_host_config(home() / Path(params.ssh_config).expanduser(), login).first("user")
        return setting.value if setting else "root"
    return user if at else "root"


def _to_yaml(data: dict[str, Any]) -> str:
    class NoAliasDumper(yaml.SafeDumper):
        """Writes repeated values in full instead of as YAML aliases."""

        def ignore_aliases(self, data: Any) -> bool:
            return True

    return yaml.dump(data, Dumper=NoAliasDumper, sort_keys=False, width=1000)
