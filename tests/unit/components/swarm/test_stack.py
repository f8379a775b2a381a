"""Agent configurations for old and new Consul, and stack files. Both must be consistent and free of secrets."""

import json
import re
from collections.abc import Callable
from typing import Any

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.book.book import Book
from swarmbook.components.consul import config as consul_config
from swarmbook.components.consul.agent_tokens import agent_rules
from swarmbook.components.galera import stack as galera_stack
from swarmbook.components.swarm import stack
from swarmbook.model.node import Node
from swarmbook.params import Params

MakeNode = Callable[..., Node]
NAMES = ["sw1", "sw2", "sw3", "sw4"]


def assert_valid_stack(document: dict[str, Any]) -> None:
    """Assert that `docker stack deploy` would accept the document: names are declared and types are right."""
    again = yaml.safe_load(stack.render_file("lab", "x", document))
    assert again == document
    assert re.fullmatch(r"3\.\d+", document["version"])
    assert set(document) <= {"version", "services", "networks", "secrets", "configs", "volumes", "x-swarmbook"}
    for service in document["services"].values():
        assert set(service["networks"]) <= set(document["networks"])
        assert {s["source"] for s in service["secrets"]} <= set(document["secrets"])
        assert {c["source"] for c in service.get("configs", [])} <= set(document.get("configs", {}))
        for volume in service["volumes"]:
            source = volume.split(":")[0] if isinstance(volume, str) else volume.get("source", "/")
            assert source.startswith("/") or source in document["volumes"], source
        assert all(isinstance(v, str) for v in service.get("environment", {}).values())
        assert all(isinstance(v, str) for v in service["deploy"]["labels"].values())
    for secret in document["secrets"].values():
        assert secret == {"external": True}


@pytest.mark.parametrize("role", ["server", "client"])
@pytest.mark.parametrize("modern", [True, False])
def test_the_agent_configuration_matches_its_role_and_version(node: MakeNode, role: str, modern: bool) -> None:
    params = Params(datacenter="ams3").view("04")
    config = consul_config.agent_config(
        params, node("sw2"), role, ["10.9.0.3", "10.9.0.1", "10.9.0.2"], ("192.0.2.53",), modern
    )
    assert config["server"] is (role == "server")
    assert config["retry_join"] == ["10.9.0.1", "10.9.0.2", "10.9.0.3"]
    assert config.get("bootstrap_expect") == (3 if role == "server" else None)
    assert config["acl"]["default_policy"] == "deny"
    assert config["ports"]["http"] == -1, "no cleartext API"
    assert config["addresses"]["dns"] == "10.9.0.2", "DNS on the private address only"
    assert config["recursors"] == ["192.0.2.53"]
    assert config["leave_on_terminate"] is False
    flat = {"ca_file", "cert_file", "key_file", "verify_outgoing", "verify_incoming_rpc", "verify_server_hostname"}
    if modern:
        assert config["tls"]["internal_rpc"] == {"verify_incoming": True, "verify_server_hostname": True}
        assert config["tls"]["defaults"]["verify_outgoing"] is True
        assert not flat & set(config)
    else:
        assert flat <= set(config)
        assert config["verify_server_hostname"] is True
        assert "tls" not in config
        assert "grpc_tls" not in config["ports"]
    json.dumps(config)


@pytest.mark.parametrize("role", ["server", "client"])
def test_hashicorps_consul_gets_no_service_mesh_and_no_peering(node: MakeNode, role: str) -> None:
    config = consul_config.agent_config(Params().view("04"), node("sw2"), role, ["10.9.0.1"], (), modern=True)
    assert config["connect"] == {"enabled": False}
    assert config["peering"] == {"enabled": False}


def test_name_servers_from_the_parameters_take_precedence(node: MakeNode) -> None:
    params = Params(dns_primary="9.9.9.9", dns_secondary="1.1.1.1").view("04")
    assert consul_config.agent_config(params, node(), "client", [], ("192.0.2.53",), True)["recursors"] == [
        "9.9.9.9",
        "1.1.1.1",
    ]


def test_only_server_certificates_carry_the_server_name(node: MakeNode) -> None:
    assert "server.ams3.consul" in consul_config.certificate_names(node(), "server", "ams3")
    assert not any(name.startswith("server.") for name in consul_config.certificate_names(node(), "client", "ams3"))


def test_the_consul_stack_is_valid_repeatable_and_free_of_secrets(open_book: Callable[..., Book]) -> None:
    book = open_book("04")
    resolvers = dict.fromkeys(NAMES, ("192.0.2.53",))
    parts = consul_config.desired_consul(book, resolvers, ["sw1", "sw2", "sw3"], (1, 20), "swarmbook/consul:x")
    assert_valid_stack(dict(parts.document))
    assert [c["server"] for c in parts.configs.values()] == [True, True, True, False]
    secret_values = [path.read_text().strip() for path in (book.cluster.folder / "secrets").iterdir()]
    assert len(secret_values) >= 7
    for shown in (yaml.safe_dump(dict(parts.document)), json.dumps(parts.configs), repr(parts)):
        assert not [value for value in secret_values if value in shown]
    again = consul_config.desired_consul(book, resolvers, ["sw1", "sw2", "sw3"], (1, 20), "swarmbook/consul:x")
    assert (again.document, again.configs, again.private) == (parts.document, parts.configs, parts.private)
    token = json.loads(parts.private["sw4"]["tokens.json"])["acl"]["tokens"]
    assert set(token) == {"agent", "dns"}, "anonymous requests get no access"
    before = consul_config.desired_consul(book, resolvers, ["sw1", "sw2", "sw3"], (1, 8), "swarmbook/consul:x")
    old = json.loads(before.private["sw4"]["tokens.json"])["acl"]["tokens"]
    assert (set(old), old["default"]) == ({"agent", "default"}, token["dns"]), "Consul 1.8 has no separate DNS token"
    rules = parts.tokens["dns"].rules
    assert rules.split() == [
        "node_prefix",
        '""',
        "{",
        "policy",
        "=",
        '"read"',
        "}",
        "service_prefix",
        '""',
        "{",
        "policy",
        "=",
        '"read"',
        "}",
    ]
    assert token["agent"] != json.loads(parts.private["sw1"]["tokens.json"])["acl"]["tokens"]["agent"]
    management = book.cluster.secret("consul-management-token").reveal()
    deployed = [
        *parts.secrets.values(),
        *(content.decode() for files in parts.private.values() for content in files.values()),
    ]
    assert not [content for content in deployed if management in content], "the management token is never deployed"


def test_a_client_token_can_write_only_its_own_node(open_book: Callable[..., Book]) -> None:
    rules = agent_rules("sw4", "client")
    assert 'node "sw4" { policy = "write" }' in rules
    assert "prefix" not in rules.replace('service_prefix "" { policy = "read" }', "")


@pytest.mark.parametrize(
    "other",
    [
        {},
        {"mariadb_port": 3306},
        {"mariadb_data_path": "/srv/db"},
        {"mariadb_user": "", "mariadb_database": ""},
        {"galera_nodes": ["sw2", "sw4"]},
    ],
)
def test_the_galera_stack_is_valid_repeatable_and_free_of_secrets(
    open_book: Callable[..., Book], other: dict[str, Any]
) -> None:
    book = open_book("07", **other)
    parts = galera_stack.build_stack(book)
    members = book.params.members()
    full_stack = galera_stack.stack_document(parts)
    assert_valid_stack(full_stack)
    assert list(full_stack["services"]) == members
    text = yaml.safe_dump(full_stack) + repr(parts)
    secret_values = [path.read_text().strip() for path in (book.cluster.folder / "secrets").iterdir()]
    assert len(secret_values) >= 2
    assert not [value for value in secret_values if value in text]
    assert "PRIVATE KEY" not in text
    for name, service in full_stack["services"].items():
        assert service["deploy"]["placement"]["constraints"] == [f"node.labels.name == {name}"]
        assert service["deploy"]["endpoint_mode"] == "dnsrr"
        assert int(service["stop_grace_period"].removesuffix("s")) >= 120
        assert ("ports" in service) == ("mariadb_port" in other)
        assert all(port["mode"] == "host" for port in service.get("ports", []))
        assert not [key for key in service["environment"] if re.search("PASS|TOKEN|SECRET|KEY", key)]
    assert galera_stack.build_stack(book) == parts
    single_member = galera_stack.stack_document(parts, members[:1])
    assert_valid_stack(single_member)
    assert single_member["services"][members[0]] == full_stack["services"][members[0]], (
        "adding members changes no existing service"
    )


def test_two_galera_clusters_share_nothing_but_the_network(open_book: Callable[..., Book]) -> None:
    documents = []
    for name in ("shop", "blog"):
        book = open_book("07", mariadb_cluster_name=name)
        documents.append(galera_stack.stack_document(galera_stack.build_stack(book)))
    one, other = documents
    assert not set(one["secrets"]) & set(other["secrets"])
    assert not set(one["configs"]) & set(other["configs"]) or one["configs"] == other["configs"]
    assert one["volumes"]["data"]["name"] != other["volumes"]["data"]["name"]
    hosts = [{service["hostname"] for service in document["services"].values()} for document in documents]
    assert not hosts[0] & hosts[1]


def test_the_spec_hash_depends_on_content_and_not_on_key_order() -> None:
    one = stack.with_spec_labels("lab", {"image": "a", "deploy": {"mode": "global", "replicas": 1}})
    same = stack.with_spec_labels("lab", {"deploy": {"replicas": 1, "mode": "global"}, "image": "a"})
    assert one["deploy"]["labels"] == same["deploy"]["labels"]
    assert (
        stack.with_spec_labels("lab", {"image": "b"})["deploy"]["labels"]
        != stack.with_spec_labels("lab", {"image": "a"})["deploy"]["labels"]
    )
    assert one["deploy"]["mode"] == "global"


def test_a_secret_name_is_a_salted_hash_of_its_content(open_book: Callable[..., Book]) -> None:
    book = open_book("04")
    salt = stack.salt_of(book.cluster)
    name = stack.secret_name(salt, "db", "hunter2")
    assert re.fullmatch(r"db-[0-9a-f]{10}", name)
    assert stack.secret_name(salt, "db", b"hunter2") == name
    assert stack.secret_name(salt, "db", "hunter3") != name
    (book.cluster.folder / "secrets" / "secret-name-salt").unlink()
    salt = stack.salt_of(book.cluster)
    assert stack.secret_name(salt, "db", "hunter2") != name


#: The strings that go-yaml parses as numbers (see its resolve.go). PyYAML does not quote all of them.
_GO_NUMBER = re.compile(
    r"[-+]?(\.[0-9]+|[0-9][0-9_]*(\.[0-9]*)?)([eE][-+]?[0-9]+)?|0[xob][0-9a-fA-F_]+|[-+]?\.(inf|nan)", re.IGNORECASE
)


@pytest.mark.parametrize(
    "text",
    ["8915993665174e15", "123e4", "1E3", "+5e7", ".5e3", "0o17", "0x1f", "1_0", "007", "-0", "12", "3.12", ".inf"],
)
def test_a_string_that_docker_would_parse_as_a_number_is_quoted(text: str) -> None:
    """About one hash in a thousand looks like `123e4`. Docker read it as a float, so a rerun updated the service."""
    assert _GO_NUMBER.fullmatch(text)
    assert f"'{text}'" in stack.render_file("lab", "x", {"labels": {"swarmbook.spec": text}})


@given(st.text("0123456789abcdef", min_size=1, max_size=16))
def test_a_hash_in_a_stack_file_is_never_written_as_a_yaml_number(text: str) -> None:
    (line,) = stack.render_file("lab", "x", {"spec": text}).splitlines()[1:]
    written = line.removeprefix("spec: ")
    assert yaml.safe_load(line) == {"spec": text}
    assert written == f"'{text}'" or not _GO_NUMBER.fullmatch(written)
