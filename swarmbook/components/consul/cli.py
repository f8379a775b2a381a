"""Show requests to Consul's API as the ``consul`` commands that a reader can type on a node."""

import contextlib
import shlex
from collections.abc import Mapping, Sequence
from typing import Any

import requests

from swarmbook.base.text import align_columns, natural_sort_key
from swarmbook.components.swarm import stack
from swarmbook.model.command import Excerpt
from swarmbook.ssh.probe import Refused, understood

#: The key with which replication is tested. The value of no other key is recorded.
TEST_KEY = "swarmbook/verify"
#: Serf's member states.
MEMBER_STATES = {1: "alive", 2: "leaving", 3: "left", 4: "failed"}


def setup_lines(https_port: int) -> tuple[str, ...]:
    """Return the lines that define the command ``consul`` on a node, which has the program only in a container."""
    options = (
        f"-e CONSUL_HTTP_TOKEN -e CONSUL_HTTP_ADDR=https://127.0.0.1:{https_port} "
        "-e CONSUL_CACERT=/run/consul/ca.pem -e CONSUL_TLS_SERVER_NAME=consul.service.consul"
    )
    container = stack.typed_container(stack.CONSUL)
    return (
        "read -rs token  # paste Consul's management token",
        f'consul() {{ CONSUL_HTTP_TOKEN=$token docker exec {options} {container} consul "$@"; }}',
    )


def _members_table(members: Sequence[Mapping[str, Any]]) -> str:
    rows = [("Node", "Address", "Status", "Type")]
    for member in sorted(members, key=lambda member: natural_sort_key(member["Name"])):
        address = f"{member['Addr']}:{member['Port']}"
        role = "server" if member["Tags"]["role"] == "consul" else "client"
        rows.append((member["Name"], address, MEMBER_STATES.get(member["Status"], "unknown"), role))
    return align_columns(rows)


def _peers_table(peers: Sequence[Mapping[str, Any]]) -> str:
    rows = [("Node", "Address", "State", "Voter")]
    for peer in peers:
        state = "leader" if peer["Leader"] else "follower"
        rows.append((peer["Node"], peer["Address"], state, str(peer["Voter"]).lower()))
    return align_columns(rows)


def _command_of(request: str, body: Any, response: requests.Response) -> Excerpt | None:
    if request == "GET agent/members":
        return Excerpt("consul members", _members_table(response.json()) if response.ok else "", is_emphasized=True)
    if request == "GET operator/raft/configuration":
        peers = _peers_table(response.json()["Servers"]) if response.ok else ""
        return Excerpt("consul operator raft list-peers", peers)
    if request == f"PUT kv/{TEST_KEY}":
        return Excerpt(shlex.join(["consul", "kv", "put", TEST_KEY, body.decode()]))
    if request == f"GET kv/{TEST_KEY}":
        stale = "-stale " if "stale=" in response.url else ""
        return Excerpt(f"consul kv get {stale}{TEST_KEY}", response.text if response.ok else "")
    if request == f"DELETE kv/{TEST_KEY}":
        return Excerpt(f"consul kv delete {TEST_KEY}")
    if request == "PUT agent/reload":
        return Excerpt("consul reload")
    return None


def cli_excerpts(
    request: str, body: Any, response: requests.Response, *, setup: tuple[str, ...], is_anonymous: bool
) -> list[Excerpt]:
    """Return the command for a request such as ``GET agent/members``, or nothing if a transcript does not show it."""
    with contextlib.suppress(Refused), understood(""):  # the caller reports an invalid response
        if excerpt := _command_of(request, body, response):
            if is_anonymous:
                excerpt = excerpt._replace(text=f"token= {excerpt.text}", note="without a token")
            return [excerpt._replace(setup=setup)]
    return []
