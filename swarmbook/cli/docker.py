"""The commands `env` and `tunnel`."""

import contextlib
import json
import shlex
import socket
import time

import click

from swarmbook.base.errors import OutOfOrder
from swarmbook.base.text import shell_quoted
from swarmbook.cli.common import example, json_option, say
from swarmbook.cli.completion import node_names
from swarmbook.cli.status import cluster_option, find_node, select_cluster
from swarmbook.docker.local import NODE_ENGINE_VARIABLE, OWN_ENGINE_VARIABLE, VARIABLES, local_engine_environment
from swarmbook.model.node import Node
from swarmbook.state.cluster import Cluster
lazy from swarmbook.base.files import write_atomic, write_private
lazy from swarmbook.components.engine.probe import API_PORT
lazy from swarmbook.docker.tunnel import serve, socket_path
lazy from swarmbook.model.transcript import Transcript
lazy from swarmbook.ssh.hosts import Host
lazy from swarmbook.state.pki import CertificateAuthority, Purpose, issue_operator_certificate


@click.command(epilog=example('eval "$(swarmbook env sw1)" && docker node ls'))
@click.argument("node", shell_complete=node_names)
@cluster_option
@click.option("--unset", is_flag=True, help="Print the commands that unset the variables.")
@json_option
def env(node: str, cluster: str | None, unset: bool, as_json: bool) -> None:
    """Print shell commands that point docker at a node.

    If the node's Docker API is reachable, docker connects over mutual TLS with a certificate that is valid for 12
    hours. If the API is not reachable, docker connects through SSH, and you must keep `swarmbook tunnel NODE` running.

    With --json, prints the variables and their values. A null value means that the variable must be unset.
    """
    before = local_engine_environment().get("DOCKER_HOST", "")
    hint = ""
    values: dict[str, str | None] = dict.fromkeys([*VARIABLES, NODE_ENGINE_VARIABLE, OWN_ENGINE_VARIABLE])
    if unset:
        values["DOCKER_HOST"] = before or None
    else:
        selected = select_cluster(cluster, node)
        target = find_node(selected, node)
        if not target.tunnel and _is_reachable(target, port := _api_port(selected, target)):
            docker_host = f"tcp://{target.private_address}:{port}"
            values |= {"DOCKER_TLS_VERIFY": "1", "DOCKER_CERT_PATH": str(_write_certificates(selected))}
        else:
            docker_host = f"unix://{socket_path(selected.name, node)}"
            hint = f"# first, in a separate terminal: swarmbook tunnel {node} --cluster {selected.name}\n"
        # The two extra variables record the node's DOCKER_HOST and the previous value, so that swarmbook itself can
        # keep using the local engine.
        values |= {"DOCKER_HOST": docker_host, NODE_ENGINE_VARIABLE: docker_host, OWN_ENGINE_VARIABLE: before}
        hint += f'# eval "$(swarmbook env {node})"'
    if as_json:
        say(json.dumps(values, indent=2))
        return
    if to_unset := [name for name, value in values.items() if value is None]:
        say(f"unset {' '.join(to_unset)}")
    for name, value in values.items():
        if value is not None:
            say(f"export {name}={shlex.quote(value)}")
    if hint:
        say(hint)


def _api_port(cluster: Cluster, node: Node) -> int:
    """Ask the node for its API port, because the cluster's folder does not store the parameters."""
    with contextlib.closing(Host(node, cluster, Transcript())) as host:
        port = host.ask(API_PORT)
    if port is None:
        raise OutOfOrder(
            f"the Docker API on {node.name} is not set up; run notebook 03 first",
            where=node.name,
            next="swarmbook run PARAMS --from 03",
        )
    return port


def _is_reachable(node: Node, port: int) -> bool:
    try:
        # Test the private address, because the engine's certificate is not valid for a lab's published address.
        socket.create_connection((node.private_address, port), timeout=1).close()
    except OSError:
        return False
    return True


def _write_certificates(cluster: Cluster) -> str:
    """Write the TLS files under the names that the docker command expects, and return their directory."""
    folder = cluster.folder / "pki" / Purpose.ENGINE.value
    if not CertificateAuthority.exists(folder):
        raise OutOfOrder(
            "the Docker API is not set up; run notebook 03 first",
            where=str(folder),
            next="swarmbook run PARAMS --from 03",
        )
    ca = CertificateAuthority(folder, "")
    client = issue_operator_certificate(ca)
    files = cluster.folder / "docker"
    write_atomic(files / "ca.pem", ca.bundle)
    write_private(files / "key.pem", client.key)
    write_atomic(files / "cert.pem", client.certificate)
    return str(files)


@click.command(epilog=example("swarmbook tunnel sw1"))
@click.argument("node", shell_complete=node_names)
@cluster_option
def tunnel(node: str, cluster: str | None) -> None:
    """Forward a node's Docker API to a local socket over SSH.

    Runs until you press Ctrl-C.
    """
    selected = select_cluster(cluster, node)
    host = Host(find_node(selected, node), selected, Transcript())
    path = socket_path(selected.name, node)
    with serve(path, host):
        say(f"forwarding the Docker API of {node}: export DOCKER_HOST=unix://{shell_quoted(path)}")
        say("Press Ctrl-C to stop.")
        try:
            while True:
                time.sleep(3600)
        except KeyboardInterrupt:
            say("stopped", err=True)
        finally:
            host.close()
