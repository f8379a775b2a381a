"""Consul versions: which allow clients to write to Raft, and which version changes are supported."""

from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.errors import WorldError
from swarmbook.components.consul.version import clients_can_write_raft, raft_check, refuse_version_change
from swarmbook.images.labels import CONSUL_VERSION
from swarmbook.params.reading import mistakes_in
from swarmbook.phases.consul.step import _deployed_version

SERVERS = {"sw1": {"server": True}}
WITH_CLIENT = {**SERVERS, "sw4": {"server": False}}


@pytest.mark.parametrize(
    ("version", "vulnerable"),
    [
        ((1, 8, 7), True), ((1, 8, 15), False), ((1, 9, 8), True), ((1, 9, 9), False), ((1, 10, 1), True), ((1, 10, 2), False), ((1, 7, 14), True),
        ((1, 12, 0), False), ((1, 22, 5), False), ((1, 8), True), ((), False),
    ],
)  # fmt: skip
def test_consul_versions_that_let_client_agents_write_to_raft_are_recognized(
    version: tuple[int, ...], vulnerable: bool
) -> None:
    assert clients_can_write_raft(version) is vulnerable


@pytest.mark.parametrize(
    ("version", "configs", "accepted", "ok", "reports_client"),
    [
        ((1, 8, 7), SERVERS, False, True, False),
        ((1, 8, 7), WITH_CLIENT, False, False, True),
        ((1, 8, 7), WITH_CLIENT, True, True, True),
        ((1, 22, 5), WITH_CLIENT, False, True, False),
    ],
)
def test_raft_write_access_for_client_agents_fails_the_check_unless_accepted(
    version: tuple[int, ...], configs: dict[str, dict[str, bool]], accepted: bool, ok: bool, reports_client: bool
) -> None:
    (check,) = raft_check(version, configs, accepted)
    assert (check.ok, "sw4" in check.seen) == (ok, reports_client)


def test_an_unknown_version_skips_the_raft_check() -> None:
    assert raft_check((), WITH_CLIENT, False) == []


def refusal(deployed: str, version: str, requested: bool) -> str:
    new, old = (tuple(int(part) for part in text.split(".") if part) for text in (version, deployed))
    try:
        refuse_version_change(new, old, requested)
    except WorldError as error:
        return f"{error.what} {error.next}"
    return ""


@pytest.mark.parametrize(
    ("deployed", "version", "requested"),
    [
        ("", "2.0.4", False), ("1.22.5", "", False), ("1.22.5", "1.22.5", False), ("1.8.7", "1.8.7", False),
        ("1.22.5", "1.22.7", True), ("1.22.5", "2.0.4", True), ("1.22.5", "2.1.0", True), ("2.0.4", "2.2.0", True),
    ],
)  # fmt: skip
def test_supported_version_changes_are_accepted(deployed: str, version: str, requested: bool) -> None:
    assert refusal(deployed, version, requested) == ""


@pytest.mark.parametrize(
    ("deployed", "version", "requested", "words"),
    [
        ("2.0.4", "1.22.5", True, ["downgrade", "consul_version: 2.0.4,"]),
        ("2.0.4", "2.0.3", True, ["downgrade"]),
        ("2.0.4", "1.8.7", False, ["downgrade", "consul_source: hashicorp"]),
        ("1.22.5", "2.2.0", True, ["2.1.x"]),
        ("1.8.7", "2.0.4", True, ["consul_source: debian", "swarmbook rebuild"]),
        ("1.22.5", "2.0.4", False, ["consul_version: 1.22.5", "consul_version: 2.0.4"]),
    ],
)
def test_unsupported_version_changes_are_refused(
    deployed: str, version: str, requested: bool, words: list[str]
) -> None:
    message = refusal(deployed, version, requested)
    assert all(each in message for each in words), message


def test_the_deployed_consul_version_is_read_from_any_node_that_has_the_server_image() -> None:
    tag = f"localhost:1/swarmbook/consul:0123456789ab-{'ab' * 6}"
    services = {"server": SimpleNamespace(labels={"com.docker.stack.image": tag})}
    engines: Any = {
        "sw1": SimpleNamespace(stack_services=lambda stack: services, image_layers_hash=lambda tag: ""),
        "sw2": SimpleNamespace(
            name="sw2", image_layers_hash={tag: "ab" * 32}.get, image_labels={tag: {CONSUL_VERSION: "1.22.5"}}.get
        ),
    }
    assert _deployed_version(engines, "sw1") == (1, 22, 5)
    services.clear()
    assert _deployed_version(engines, "sw1") == ()


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"consul_version": "1.21.0"}, "1.22.0"),
        ({"consul_version": "latest"}, "2.1.0"),
        ({"consul_version": "2.0.4", "consul_source": "debian"}, "only Consul 1.8.7"),
    ],
)
def test_an_unusable_version_is_a_parameter_error(values: dict[str, str], words: str) -> None:
    (mistake,) = mistakes_in(values)
    assert mistake.key == "consul_version" and words in f"{mistake.what} {mistake.fix}"
