"""Test a Consul image on the control host, with swarmbook's own configuration and client code.

Users download a Consul release that may be newer than any that swarmbook was tested with. One temporary server shows
whether that release answers every kind of request that the cluster depends on.
"""

from __future__ import annotations

import contextlib
import json
import tempfile
from collections.abc import Iterator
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
from swarmbook.components.consul.api import ConsulApi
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

_NODE = "self-test"
_ADDRESS = "127.0.0.10"
#: A second agent at this address stands in for the upstream name server.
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
            nameservers={_NODE: (_UPSTREAM_DNS,)},
            managers=[_NODE],
            version=tuple(map(int, version.split("."))),
            image=image,
        )
        with contextlib.closing(ConsulContainer(engine, image, _agent_files(desired), _NODE)) as server:
            try:
                _run_tests(book, desired, server)
            except (WorldError, LookupError, TypeError, ValueError, AttributeError) as error:
                raise _self_test_error(version, server.last_request, error) from None
    tag_image(engine, image, passed)


@contextlib.contextmanager
def _temporary_book(timeout_s: int) -> Iterator[Book]:
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as root:
        params = Params(cluster=_NODE, nodes=[_NODE], swarm_managers=1, wait_timeout=timeout_s)
        cluster = Cluster(params.cluster, Path(root))
        cluster.save_nodes(
            [
                Node(
                    name=_NODE,
                    id=_NODE,
                    private_address=_ADDRESS,
                    public_address=_ADDRESS,
                    ssh=Endpoint(_ADDRESS, 22),
                    host_key="",
                )
            ],
            "lab",
        )
        with Book("", params, cluster=cluster) as book:
            yield book


def _agent_files(desired: DesiredConsul) -> dict[str, str | bytes]:
    """Return the files that an agent gets from its node and the swarm, plus the setting that its entrypoint adds."""
    files: dict[str, str | bytes] = {
        "node.json": json.dumps(desired.configs[_NODE], indent=2),
        **desired.private[_NODE],
    }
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


def _run_tests(book: Book, desired: DesiredConsul, server: ConsulContainer) -> None:
    server.run(f"consul validate {FOLDER}/node.json {FOLDER}/tokens.json /run/secrets/keys.json /tmp/paths.json")
    server.start("consul-entrypoint")
    upstream = f"-dev -node upstream -bind {_UPSTREAM_DNS} -client {_UPSTREAM_DNS} -dns-port 53 -domain test"
    server.start(f"CHECKPOINT_DISABLE=1 consul agent {upstream}")
    token = Secret("consul-self-test-token", secrets.token())
    consul = server.api(book.params.consul_https_port, book.authority(Purpose.CONSUL).file, token)
    _test_acls(book, desired, consul, token, server)
    wait_for_agents(book, {_NODE: consul})
    server.run("consul-health")
    _test_agent(consul)
    _test_services(book, consul, server)
    _test_keyring(book, desired, consul)
    response = consul.request("PUT", "agent/force-leave/absent?prune")
    _expect(response.ok or "No node found with name" in response.text or response.text, True)
    # Send `leave` with a token that lacks the permission. The denial proves that the API endpoint exists, and a real
    # leave would take ten seconds.
    _expect(consul.with_token(desired.tokens["dns"].secret).request("PUT", "agent/leave").status_code, 403)


def _test_acls(book: Book, desired: DesiredConsul, consul: ConsulApi, token: Secret, server: ConsulContainer) -> None:
    def bootstrap() -> tuple[bool, str]:
        server.require_running()
        try:
            response = consul.request_bootstrap_token() if consul.get("status/leader") else None
        except WorldError as error:
            return False, error.seen or error.what
        if response is None or not response.ok:
            return False, "no leader" if response is None else response.text
        acl.replace_bootstrap_token(consul, response.json(), token)
        return True, ""

    wait_for("Consul's ACL system is bootstrapped", bootstrap, timeout_s=book.params.wait_timeout)
    _expect(acl.token_accepted(consul), True)
    _expect(acl.parse_reset_index(consul.request_bootstrap_token().text) is not None, True)
    # Write the DNS token twice, to test updating an existing policy and token.
    for each in (*desired.tokens.values(), desired.tokens["dns"]):
        tokens.write_token(book, consul, each)
    _expect(tokens.known_tokens(consul) >= {each.fingerprint for each in desired.tokens.values()}, True)


def _test_agent(consul: ConsulApi) -> None:
    (member,) = consul.get("agent/members")
    _expect(member["Tags"]["role"], "consul")
    own = consul.get("agent/self")
    _expect(own["Config"]["Version"][:1].isdigit(), True)
    _expect({address.rpartition("://")[2] for address in own["DebugConfig"]["DNSAddrs"]}, {f"{_ADDRESS}:53"})
    _expect(verifies_servers(own["DebugConfig"]), True)
    metrics = consul.request("GET", "agent/metrics", format="prometheus")
    _expect((metrics.status_code, "# TYPE " in metrics.text), (200, True))
    consul.put("kv/key", b"value")
    _expect(consul.wait_for_key("key", "value"), "value")
    _expect(consul.anonymous_status("kv/key"), 403)
    consul.delete("kv/key")


def _test_services(book: Book, consul: ConsulApi, server: ConsulContainer) -> None:
    """Register a service as a member's agent would, then look it up as members, clients and Prometheus would."""

    def resolves(name: str, expected: str) -> None:
        def query() -> tuple[bool, str]:
            answer = server.run(f"getent ahostsv4 {name} | head -n 1").partition(" ")[0]
            return answer == expected, f"{name} resolves to {answer or 'nothing'} instead of {expected or 'nothing'}"

        wait_for(f"DNS answers for {name}", query, timeout_s=book.params.wait_timeout)

    check = {"CheckID": "service:member", "TTL": "3600s", "Status": "passing"}
    service = {"ID": "member", "Name": _SERVICE, "Tags": ["one"], "Address": _SERVICE_ADDRESS, "Port": 3306}
    consul.write("PUT", "agent/service/register", {**service, "Check": check})
    server.run(f"printf 'nameserver {_ADDRESS}\\nsearch service.consul\\n' > /etc/resolv.conf")
    resolves("consul.service.consul", _ADDRESS)
    resolves(f"{_SERVICE}.service.consul", _SERVICE_ADDRESS)
    resolves(_SERVICE, _SERVICE_ADDRESS)
    resolves("upstream.node.test.", _UPSTREAM_DNS)
    (entry,) = consul.get(f"catalog/service/{_SERVICE}")
    fields = ("Node", "ServiceID", "ServiceName", "ServiceAddress", "ServicePort")
    _expect([entry[field] for field in fields], [_NODE, "member", _SERVICE, _SERVICE_ADDRESS, 3306])
    (health,) = consul.get(f"health/service/{_SERVICE}")
    _expect((health["Node"]["Node"], {each["Status"] for each in health["Checks"]}), (_NODE, {"passing"}))
    consul.write("PUT", "agent/check/update/service:member", {"Status": "critical", "Output": "stopped"})
    resolves(f"{_SERVICE}.service.consul.", "")
    consul.write("PUT", "agent/service/deregister/member", None)


def _test_keyring(book: Book, desired: DesiredConsul, consul: ConsulApi) -> None:
    _expect(gossip.known_keys(consul), {gossip.key_fingerprint(desired.gossip.reveal())})
    key = Secret("consul-self-test-key", secrets.gossip_key())
    gossip.install_key(book, consul, key)
    gossip.remove_other_keys(book, consul, key)
    _expect(gossip.known_keys(consul), {gossip.key_fingerprint(key.reveal())})
