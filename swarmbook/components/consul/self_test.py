"""Test a Consul image on the control host, with swarmbook's own configuration and client code.

Users download a Consul release that may be newer than any that swarmbook was tested with. Two temporary servers and a
client show whether that release forms a cluster, and answers every kind of request that swarmbook depends on.
"""

import contextlib
import json
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from swarmbook.base import secrets
from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import Secret
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.consul import acl, gossip, tokens
from swarmbook.components.consul.agents import verifies_servers, wait_for_agents
from swarmbook.components.consul.api import ConsulApi, retry_while_busy
from swarmbook.components.consul.config import FOLDER, DesiredConsul, desired_consul
from swarmbook.components.consul.container import ConsulContainer
from swarmbook.docker.api import Engine
from swarmbook.docker.images import tag_image
from swarmbook.images.labels import CONSUL_VERSION
from swarmbook.images.releases import DEBIAN_VERSION
from swarmbook.model.node import Endpoint, Node
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster
from swarmbook.state.pki import Purpose

#: Each agent has its own container. All containers share one loopback interface, so the test needs no network.
_ADDRESSES = {"server-1": "127.0.0.21", "server-2": "127.0.0.22", "client": "127.0.0.23"}
#: Every agent also listens on 127.0.0.1, so each needs its own HTTPS port.
_HTTPS_PORTS = {"server-1": 8521, "server-2": 8522, "client": 8523}
_SERVERS = ("server-1", "server-2")
_CLIENT = "client"
#: Another agent at this address stands in for the upstream name server.
_UPSTREAM_DNS = "127.0.0.11"
_SERVICE = "galera"
_SERVICE_ADDRESS = "127.0.0.12"


def ensure_tested(engine: Engine, image: str, timeout_s: int) -> None:
    """Test a Consul image unless it has passed before. An image that passes gets the name ``consul-tested`` too.

    Raises:
        WorldError: The test failed. The error names the request.
    """
    passed = image.replace("/consul:", "/consul-tested:")
    if engine.has_image(passed):
        return
    version = engine.image_labels(image)[CONSUL_VERSION]
    with doing("here", f"testing Consul {version}"), _temporary_book(timeout_s) as book:
        desired = desired_consul(
            book,
            nameservers=dict.fromkeys(_ADDRESSES, (_UPSTREAM_DNS,)),
            managers=_SERVERS,
            version=tuple(map(int, version.split("."))),
            image=image,
        )
        requests: list[str] = []
        # The self-test is not recorded: its requests would be stored with their headers and bodies.
        with _agent_containers(Engine(engine.client, engine.name), image, desired, requests) as agents:
            try:
                _run_tests(book, desired, agents)
            except (WorldError, LookupError, TypeError, ValueError, AttributeError) as error:
                raise _self_test_error(version, requests[-1], error) from None
    tag_image(engine, image, passed)


@contextlib.contextmanager
def _temporary_book(timeout_s: int) -> Iterator[Book]:
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as root:
        params = Params(cluster="self-test", nodes=list(_ADDRESSES), swarm_managers=1, wait_timeout=timeout_s)
        cluster = Cluster(params.cluster, Path(root))
        nodes = [
            Node(
                name=name,
                id=name,
                private_address=address,
                public_address=address,
                ssh=Endpoint(address, 22),
                host_key="",
            )
            for name, address in _ADDRESSES.items()
        ]
        cluster.save_nodes(nodes, "lab")
        with Book("", params, cluster=cluster) as book:
            yield book


@contextlib.contextmanager
def _agent_containers(
    engine: Engine, image: str, desired: DesiredConsul, requests: list[str]
) -> Iterator[dict[str, ConsulContainer]]:
    agents: dict[str, ConsulContainer] = {}
    with contextlib.ExitStack() as cleanup:
        for name in _ADDRESSES:
            files = _agent_files(desired, name)
            first = next(iter(agents.values()), None)
            agents[name] = ConsulContainer(engine, image, files, name, requests=requests, network_of=first)
            cleanup.callback(agents[name].close)
        yield agents


def _agent_files(desired: DesiredConsul, node: str) -> dict[str, str | bytes]:
    """Return the files that an agent gets from its node and the swarm, plus the setting that its entrypoint adds."""
    config = dict(desired.configs[node])
    config["ports"] = {**config["ports"], "https": _HTTPS_PORTS[node]}
    files: dict[str, str | bytes] = {"node.json": json.dumps(config, indent=2), **desired.private[node]}
    keys = next(iter(desired.secrets.values()))
    return {
        "run/secrets/keys.json": keys,
        "tmp/paths.json": '{"data_dir": "/consul/data"}',
        **{f"{FOLDER[1:]}/{name}": content for name, content in files.items()},
    }


def _self_test_error(version: str, request: str, error: Exception) -> WorldError:
    detail = error.seen or error.what if isinstance(error, WorldError) else f"unexpected response: {error!r}"
    return WorldError(
        f"Consul {version} failed its self-test, so the image was not used",
        where=request,
        seen=detail,
        next="rebuild the image: swarmbook images PARAMS --refresh"
        if version == DEBIAN_VERSION
        else f"to use the tested version, {DEBIAN_VERSION}, set consul_source: debian and remove consul_version; "
        "or set consul_version to another release",
        code=Code.IMAGE_SELF_TEST_FAILED,
    )


def _expect(actual: Any, expected: Any) -> None:
    if actual != expected:
        raise WorldError("unexpected response", seen=f"{actual!r} instead of {expected!r}")


def _run_tests(book: Book, desired: DesiredConsul, agents: Mapping[str, ConsulContainer]) -> None:
    for name in _SERVERS:
        _start_agent(agents[name])
    upstream = f"-dev -node upstream -bind {_UPSTREAM_DNS} -client {_UPSTREAM_DNS} -dns-port 53 -domain test"
    agents[_CLIENT].start(f"CHECKPOINT_DISABLE=1 consul agent {upstream}")
    token = Secret("consul-self-test-token", secrets.token())
    ca = book.authority(Purpose.CONSUL).file
    apis = {name: agent.api(_HTTPS_PORTS[name], ca, token) for name, agent in agents.items()}
    consul = _bootstrap_acls(book, agents, apis, token)
    _test_acls(book, desired, consul)
    # An agent that starts before its token exists caches the token as unknown.
    _start_agent(agents[_CLIENT])
    for name, agent in agents.items():
        _wait_until_healthy(book, name, agent)
    wait_for_agents(book, {name: apis[name] for name in _SERVERS})
    # On a busy computer, the servers may hold another election.
    retry_while_busy(book, "the server responds", lambda: _test_server(consul))
    retry_while_busy(book, "the client responds", lambda: _test_services(book, apis[_CLIENT], agents[_CLIENT]))
    _test_keyring(book, desired, consul)
    response = consul.request("PUT", "agent/force-leave/absent?prune")
    _expect(response.ok or "No node found with name" in response.text or response.text, True)
    # Send `leave` with a token that lacks the permission. The denial proves that the API endpoint exists, and a real
    # leave would take ten seconds.
    _expect(consul.with_token(desired.tokens["dns"].secret).request("PUT", "agent/leave").status_code, 403)


def _start_agent(agent: ConsulContainer) -> None:
    agent.run(f"consul validate {FOLDER}/node.json {FOLDER}/tokens.json /run/secrets/keys.json /tmp/paths.json")
    agent.start("consul-entrypoint")


def _wait_until_healthy(book: Book, name: str, agent: ConsulContainer) -> None:
    def is_healthy() -> tuple[bool, str]:
        agent.require_running()
        try:
            agent.run("consul-health")
        except WorldError as error:
            return False, error.seen or error.what
        return True, ""

    wait_for(f"the agent {name} is healthy", is_healthy, timeout_s=book.params.wait_timeout)


def _bootstrap_acls(
    book: Book, agents: Mapping[str, ConsulContainer], apis: Mapping[str, ConsulApi], token: Secret
) -> ConsulApi:
    """Install the management token, and return the leader's API. Only the leader knows a new token at once."""
    names = {address: name for name, address in _ADDRESSES.items()}

    def bootstrap() -> tuple[bool, str]:
        for name in _SERVERS:
            agents[name].require_running()
        try:
            address = apis[_SERVERS[0]].get("status/leader")
            if not address:
                return False, "no leader"
            leader = names[address.rpartition(":")[0]]
            response = apis[leader].request_bootstrap_token()
        except WorldError as error:
            return False, error.seen or error.what
        if not response.ok:
            return False, response.text
        acl.replace_bootstrap_token(apis[leader], response.json(), token)
        return True, leader

    return apis[wait_for("Consul's ACL system is bootstrapped", bootstrap, timeout_s=book.params.wait_timeout)]


def _test_acls(book: Book, desired: DesiredConsul, consul: ConsulApi) -> None:
    _expect(acl.token_accepted(consul), True)
    _expect(acl.parse_reset_index(consul.request_bootstrap_token().text) is not None, True)
    # Write the DNS token twice, to test updating an existing policy and token.
    for each in (*desired.tokens.values(), desired.tokens["dns"]):
        tokens.write_token(book, consul, each)
    _expect(tokens.known_tokens(consul) >= {each.fingerprint for each in desired.tokens.values()}, True)


def _test_server(consul: ConsulApi) -> None:
    roles = {member["Name"]: member["Tags"]["role"] for member in consul.get("agent/members")}
    _expect(roles, {**dict.fromkeys(_SERVERS, "consul"), _CLIENT: "node"})
    own = consul.get("agent/self")
    _expect(own["Config"]["Version"][:1].isdigit(), True)
    _expect(
        {address.rpartition("://")[2] for address in own["DebugConfig"]["DNSAddrs"]}, {f"{_ADDRESSES[consul.name]}:53"}
    )
    _expect(verifies_servers(own["DebugConfig"]), True)
    metrics = consul.request("GET", "agent/metrics", format="prometheus")
    _expect((metrics.status_code, "# TYPE " in metrics.text), (200, True))
    consul.put("kv/key", b"value")
    _expect(consul.wait_for_key("key", "value"), "value")
    _expect(consul.anonymous_status("kv/key"), 403)
    consul.delete("kv/key")


def _test_services(book: Book, consul: ConsulApi, client: ConsulContainer) -> None:
    """Register a service as a member's agent would, then look it up as members, clients and Prometheus would."""

    def resolves(name: str, *expected: str) -> None:
        def query() -> tuple[bool, str]:
            answer = client.run(f"getent ahostsv4 {name} | cut -d ' ' -f 1 | sort -u").split()
            return answer == sorted(expected), f"{name} resolves to {answer} instead of {sorted(expected)}"

        wait_for(f"DNS answers for {name}", query, timeout_s=book.params.wait_timeout)

    check = {"CheckID": "service:member", "TTL": "3600s", "Status": "passing"}
    service = {"ID": "member", "Name": _SERVICE, "Tags": ["one"], "Address": _SERVICE_ADDRESS, "Port": 3306}
    consul.write("PUT", "agent/service/register", {**service, "Check": check})
    client.run(f"printf 'nameserver {_ADDRESSES[_CLIENT]}\\nsearch service.consul\\n' > /etc/resolv.conf")
    resolves("consul.service.consul", *(_ADDRESSES[name] for name in _SERVERS))
    resolves(f"{_SERVICE}.service.consul", _SERVICE_ADDRESS)
    resolves(_SERVICE, _SERVICE_ADDRESS)
    resolves("upstream.node.test.", _UPSTREAM_DNS)
    (entry,) = consul.get(f"catalog/service/{_SERVICE}")
    fields = ("Node", "ServiceID", "ServiceName", "ServiceAddress", "ServicePort")
    _expect([entry[field] for field in fields], [_CLIENT, "member", _SERVICE, _SERVICE_ADDRESS, 3306])
    (health,) = consul.get(f"health/service/{_SERVICE}")
    _expect((health["Node"]["Node"], {each["Status"] for each in health["Checks"]}), (_CLIENT, {"passing"}))
    consul.write("PUT", "agent/check/update/service:member", {"Status": "critical", "Output": "stopped"})
    resolves(f"{_SERVICE}.service.consul.")
    consul.write("PUT", "agent/service/deregister/member", None)


def _test_keyring(book: Book, desired: DesiredConsul, consul: ConsulApi) -> None:
    def expect_only(key: Secret) -> None:
        # The result is empty if an agent responds too slowly.
        def listed() -> tuple[bool, frozenset[str]]:
            known = gossip.known_keys(consul)
            return bool(known), known

        known = wait_for("all agents list their gossip keys", listed, timeout_s=book.params.wait_timeout)
        _expect(known, {gossip.key_fingerprint(key.reveal())})

    expect_only(desired.gossip)
    key = Secret("consul-self-test-key", secrets.gossip_key())
    gossip.install_key(book, consul, key)
    gossip.remove_other_keys(book, consul, key)
    expect_only(key)
