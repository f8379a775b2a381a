"""Bootstrap Consul's ACLs through the API, so that no configuration file holds the management token."""

from __future__ import annotations

import re

from swarmbook.base import secrets
from swarmbook.base.secrets import Secret
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi, ConsulBusy, ConsulUnreachable, api
from swarmbook.components.consul.config import STACK
from swarmbook.ssh.commands import sh

#: Consul's own policy, which may do everything.
_EVERYTHING = "00000000-0000-0000-0000-000000000001"
#: How Consul describes the first token.
_FIRST = "Bootstrap Token"
#: How we describe ours.
_OURS = "swarmbook management"
#: Consul hands the first token out once. If that answer was lost, this index lets it do so again.
#: https://developer.hashicorp.com/consul/docs/security/acl/acl-rules#reset-the-acl-system
_AGAIN = re.compile(r"reset index: (\d{1,19})\b")


def begin(book: Book, server: str) -> str:
    """Give Consul the cluster's management token, unless it has it.

    Args:
        book: The open book.
        server: A node with a server.

    Returns:
        The leader's node: the other servers may take some seconds more to notice that access control has begun (seen
        with 1.8).

    Raises:
        WaitTimeout: No leader was elected, or it does not take the token.
    """
    consuls = {server: api(book, server)}
    names = {node.private_address: node.name for node in book.nodes}
    asked = server
    token = book.cluster.secret("consul-management-token", book.params.consul_management_token, secrets.token)

    def begun() -> tuple[bool, str]:
        try:
            return attempt()
        except (ConsulBusy, ConsulUnreachable) as error:
            return False, error.seen or error.what

    def attempt() -> tuple[bool, str]:
        nonlocal asked
        leader = consuls[server].leader()
        if not leader:
            return False, "no leader"
        asked = names.get(leader.rpartition(":")[0], server)
        if asked not in consuls:
            consuls[asked] = api(book, asked)
        consul = consuls[asked]
        if let_in(consul):
            _forget_others(consul)
            return True, ""
        answer = consul.begin_acl()
        if not answer.ok:
            # For a moment after the election a new cluster answers "the ACL system is currently in legacy mode".
            if again := _AGAIN.search(answer.text):
                _let_begin_again(book, leader, again[1])
            return False, f"{answer.status_code} {answer.text.strip()[:200]}"
        first = answer.json()
        secrets.register(first["SecretID"])
        ours = {"SecretID": token.reveal(), "Description": _OURS, "Policies": [{"ID": _EVERYTHING}]}
        consul.holding(Secret("consul-first-token", first["SecretID"])).put("acl/token", ours)
        _forget_others(consul)
        return True, ""

    wait_for(
        "Consul's ACL system is bootstrapped",
        begun,
        timeout_s=book.params.wait_timeout,
        where=server,
        next=f"swarmbook ssh {server} docker service logs --tail 30 {STACK}_server",
    )
    return asked


def let_in(consul: ConsulApi) -> bool:
    """Tell whether Consul knows the token that it is asked with.

    Raises:
        ConsulBusy: It cannot say just now.
    """
    return consul.allowed("acl/token/self") is not None


def _forget_others(consul: ConsulApi) -> None:
    """Delete all management tokens except the current one.

    These are the tokens that Consul issued initially and the tokens that the current one replaced.
    """
    own = consul.get("acl/token/self")["AccessorID"]
    for entry in consul.get("acl/tokens"):
        ours = entry["Description"] == _OURS and entry["AccessorID"] != own
        if ours or entry["Description"].startswith(_FIRST):
            consul.delete(f"acl/token/{entry['AccessorID']}")


def _let_begin_again(book: Book, leader: str, index: str) -> None:
    address = leader.rpartition(":")[0]
    host = next(book.fleet[node.name] for node in book.nodes if node.private_address == address)
    host.run(
        sh(
            "docker exec $(docker ps -q --filter @{server}) sh -c @{write}",
            server=f"label=com.docker.swarm.service.name={STACK}_server",
            write=sh("echo @{index} > /consul/data/acl-bootstrap-reset", index=index),
        )
    )
