"""Bootstrap Consul's ACLs through the API, so that no configuration file holds the management token."""

import re
from collections.abc import Mapping

from swarmbook.base import secrets
from swarmbook.base.secrets import Secret
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi, ConsulBusy, ConsulUnreachable, api
from swarmbook.components.consul.config import STACK
from swarmbook.ssh.commands import sh

#: The ID of Consul's built-in global-management policy.
_GLOBAL_MANAGEMENT_POLICY_ID = "00000000-0000-0000-0000-000000000001"
_BOOTSTRAP_DESCRIPTION = "Bootstrap Token"
_MANAGEMENT_DESCRIPTION = "swarmbook management"
#: Consul issues the bootstrap token only once. If that response was lost, a second bootstrap requires the reset index.
#: This pattern extracts the index from Consul's error message.
#: https://developer.hashicorp.com/consul/docs/security/acl/acl-rules#reset-the-acl-system
_RESET_INDEX = re.compile(r"reset index: (\d{1,19})\b")


def bootstrap_acl(book: Book, server: str) -> str:
    """Install the cluster's management token in Consul, unless it is already installed.

    Returns:
        The leader's node. The other servers may need a few more seconds to enable ACLs (observed with Consul 1.8).
    """
    consuls = {server: api(book, server)}
    names = {node.private_address: node.name for node in book.nodes}
    leader_node = server
    token = book.cluster.secret("consul-management-token", book.params.consul_management_token, secrets.token)

    def bootstrapped() -> tuple[bool, str]:
        try:
            return attempt()
        except (ConsulBusy, ConsulUnreachable) as error:
            return False, error.seen or error.what

    def attempt() -> tuple[bool, str]:
        nonlocal leader_node
        leader = consuls[server].leader()
        if not leader:
            return False, "no leader"
        leader_node = names.get(leader.rpartition(":")[0], server)
        if leader_node not in consuls:
            consuls[leader_node] = api(book, leader_node)
        consul = consuls[leader_node]
        if token_accepted(consul):
            _delete_other_management_tokens(consul)
            return True, ""
        response = consul.request_bootstrap_token()
        if not response.ok:
            # For a moment after the election a new cluster answers "the ACL system is currently in legacy mode".
            if index := parse_reset_index(response.text):
                _reset_bootstrap(book, leader, index)
            return False, f"{response.status_code} {response.text.strip()[:200]}"
        replace_bootstrap_token(consul, response.json(), token)
        return True, ""

    wait_for(
        "Consul's ACL system is bootstrapped",
        bootstrapped,
        timeout_s=book.params.wait_timeout,
        where=server,
        next=f"swarmbook ssh {server} docker service logs --tail 30 {STACK}_server",
    )
    return leader_node


def parse_reset_index(error: str) -> str | None:
    """Return the index with which a second bootstrap can be allowed, if Consul's error message has one."""
    match = _RESET_INDEX.search(error)
    return match[1] if match else None


def replace_bootstrap_token(consul: ConsulApi, bootstrap_token: Mapping[str, str], token: Secret) -> None:
    """Use the bootstrap token to create the management token, and then delete the bootstrap token."""
    secrets.register(bootstrap_token["SecretID"])
    policies = [{"ID": _GLOBAL_MANAGEMENT_POLICY_ID}]
    management_token = {"SecretID": token.reveal(), "Description": _MANAGEMENT_DESCRIPTION, "Policies": policies}
    consul.with_token(Secret("consul-first-token", bootstrap_token["SecretID"])).put("acl/token", management_token)
    _delete_other_management_tokens(consul)


def token_accepted(consul: ConsulApi) -> bool:
    """Tell whether Consul accepts the client's token."""
    return consul.get_if_allowed("acl/token/self") is not None


def _delete_other_management_tokens(consul: ConsulApi) -> None:
    """Delete all management tokens except the current one.

    This deletes Consul's bootstrap tokens and swarmbook's earlier management tokens.
    """
    current_id = consul.get("acl/token/self")["AccessorID"]
    for entry in consul.get("acl/tokens"):
        replaced = entry["Description"] == _MANAGEMENT_DESCRIPTION and entry["AccessorID"] != current_id
        if replaced or entry["Description"].startswith(_BOOTSTRAP_DESCRIPTION):
            consul.delete(f"acl/token/{entry['AccessorID']}")


def _reset_bootstrap(book: Book, leader: str, index: str) -> None:
    address = leader.rpartition(":")[0]
    host = next(book.fleet[node.name] for node in book.nodes if node.private_address == address)
    host.run(
        sh(
            "docker exec $(docker ps -q --filter @{server}) sh -c @{write}",
            server=f"label=com.docker.swarm.service.name={STACK}_server",
            write=sh("echo @{index} > /consul/data/acl-bootstrap-reset", index=index),
        )
    )
