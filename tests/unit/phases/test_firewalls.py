"""The generated firewall rules, and the check for ports that are open from outside."""

import re
import socket
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.firewall import exposure
from swarmbook.components.firewall.nftables import FirewallState, rules_for, rules_hash
from swarmbook.components.firewall.ports import AllowedSources, Port, cluster_ports
from swarmbook.model.node import Endpoint, Jump, Node
from swarmbook.params import Params
from swarmbook.phases.firewalls.step import desired_firewalls, firewall_check

PARAMS = Params(firewall="always", nodes=["sw1", "sw2"], swarm_managers=1, mariadb_port=3306)


def machine(name: str = "sw1", address: str = "10.0.0.1", public: str = "198.51.100.1", **fields: Any) -> Node:
    return Node(name, name, address, public, Endpoint(public, 22), "ssh-ed25519 K", tunnel=True, **fields)


NODES = [machine(), machine("sw2", "10.0.0.2", "198.51.100.2")]


def rules(**changes: Any) -> list[str]:
    """Return the rules of sw1's entrance chain."""
    params = PARAMS.model_copy(update=changes)
    text = desired_firewalls(params.view("03"), NODES, {}).rules["sw1"]
    return [line.strip() for line in text.split("chain entrance {")[1].splitlines() if line.startswith("    ")]


def numbers(rule: str) -> set[int]:
    listed = re.search(r"dport (\{[^}]*\}|[0-9]+)", rule)
    return {int(found) for found in re.findall(r"[0-9]+", listed[1])} if listed else set()


@pytest.mark.parametrize("changes", [{}, {"mariadb_port": 0}, {"docker_api_port": 3376, "consul_https_port": 9501, "mariadb_port": 3307}])  # fmt: skip
def test_the_final_rules_drop_exactly_the_cluster_ports(changes: dict[str, Any]) -> None:
    ports = cluster_ports(PARAMS.model_copy(update=changes).view("03"))
    *_, tcp, udp = rules(**changes)
    for rule, protocol in ((tcp, "tcp"), (udp, "udp")):
        assert rule.startswith(f"{protocol} dport") and rule.endswith("counter drop")
        assert numbers(rule) == {port.number for port in ports if port.protocol == protocol}
    for rule in rules(**changes):
        assert 22 not in numbers(rule), "no rule mentions SSH"
        assert ("drop" in rule) == (rule in (tcp, udp))


def test_only_nodes_may_reach_all_cluster_ports() -> None:
    for rule in rules():
        if "@nodes" in rule:
            assert "fib saddr . iif oif exists" in rule, "a node's address must pass the reverse path check"
            assert 53 not in numbers(rule), "DNS is only for local containers"
        elif "iifname" in rule and '"lo"' not in rule:
            assert numbers(rule) <= {53, 8501, 3306}
        elif "@clients" in rule:
            assert numbers(rule) == {3306}


def test_the_allowed_client_networks_come_from_the_parameters() -> None:
    assert (
        "elements = { 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16 }"
        in desired_firewalls(PARAMS.view("03"), NODES, {}).rules["sw1"]
    )
    no_clients = desired_firewalls(PARAMS.model_copy(update={"mariadb_clients": []}).view("03"), NODES, {}).rules["sw1"]
    assert "set clients_3306 {\n    type ipv4_addr; flags interval; auto-merge\n  }" in no_clients


def test_a_name_server_on_another_address_is_not_filtered() -> None:
    assert "ip daddr != 10.0.0.1 meta l4proto { tcp, udp } th dport { 53 } accept" in rules()


def test_adding_a_node_changes_the_rules_of_existing_nodes() -> None:
    before, after = (desired_firewalls(PARAMS.view("03"), NODES[:count], {}).rules["sw1"] for count in (1, 2))
    assert rules_hash(before) != rules_hash(after) and "10.0.0.2" in after


def test_the_firewall_admits_a_control_host_that_connects_without_an_ssh_tunnel() -> None:
    near = rules_for("10.0.0.1", ["10.0.0.1"], ["10.0.0.254"], {}, cluster_ports(PARAMS.view("03")))
    assert "elements = { 10.0.0.1, 10.0.0.254 }" in near


def test_the_rules_of_another_database_are_kept() -> None:
    states = {"sw1": FirewallState(databases={3307: ("10.1.0.0/16",), 3306: ("0.0.0.0/0",)})}
    desired = desired_firewalls(PARAMS.view("03"), NODES, states)
    assert desired.clients == {3306: tuple(PARAMS.mariadb_clients), 3307: ("10.1.0.0/16",)}
    assert all("# database 3307: 10.1.0.0/16\n" in text for text in desired.rules.values())


@pytest.mark.parametrize(
    ("firewall", "problem"),
    [
        (FirewallState(loaded=True, intact=True, enabled_at_boot=True), ""),
        (FirewallState(), "not loaded;"),
        (FirewallState(loaded=True, enabled_at_boot=True), "modified"),
        (FirewallState(loaded=True, intact=True), "boot"),
    ],
)
def test_a_broken_firewall_is_reported(firewall: FirewallState, problem: str) -> None:
    check = firewall_check("sw1", firewall)
    assert check.ok is not bool(problem) and problem in check.seen
    assert ("swarmbook run PARAMS --only 03" in check.seen) is bool(problem)


# -- from outside ------------------------------------------------------------------------------------------------------

OPEN = [Port("tcp", 2377, "swarm")]


def test_publicly_open_ports_fail_the_check_only_after_the_firewall_is_installed() -> None:
    def row(params: Params, opened: list[Port], *, before: bool = False) -> tuple[bool, Code, str]:
        check = exposure.evaluate_open_ports(params.view("05"), NODES[0], opened, before_wall=before)
        return check.ok, check.code, check.seen

    assert row(PARAMS, []) == (True, Code.CHECK_FAILED, "closed")
    ok, code, actual = row(PARAMS, OPEN)
    assert (ok, code) == (False, Code.PORTS_OPEN) and "198.51.100.1" in actual and "2377/tcp" in actual
    assert row(PARAMS, OPEN, before=True)[0] and "03" in row(PARAMS, OPEN, before=True)[2]
    without = PARAMS.model_copy(update={"firewall": "never"})
    assert row(without, OPEN)[0] and "disabled" in row(without, OPEN)[2]


@pytest.mark.parametrize(
    ("node", "why"),
    [
        (machine(near="10.0.0.254"), "own network"),
        (machine(jump=Jump(Endpoint("198.51.100.9", 22), "ssh-ed25519 J")), "jump host"),
        (machine(public="127.0.0.1"), "SSH port"),
    ],
)
def test_ports_that_cannot_be_scanned_are_not_reported_as_closed(node: Node, why: str) -> None:
    check = exposure.evaluate_open_ports(PARAMS.view("05"), node, OPEN, before_wall=False)
    assert check.ok and check.wanted == "-" and "2377" not in check.seen and why in check.seen


def test_the_scan_distinguishes_open_and_closed_ports() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        assert exposure._try_connect("127.0.0.1", port) == "127.0.0.1"
    assert exposure._try_connect("127.0.0.1", port) == ""


@pytest.mark.parametrize(
    ("source", "public", "networks", "is_client"),
    [
        ("10.5.0.1", "10.0.0.1", ["10.0.0.0/8"], True),
        ("10.5.0.1", "10.0.0.1", [], False),
        ("192.168.1.2", "8.8.8.8", ["10.0.0.0/8"], False),
        # NAT may give this computer any public source address, including an address in the client network.
        ("192.168.1.2", "8.8.8.8", ["9.9.9.0/24"], True),
    ],
)
def test_the_control_host_counts_as_a_database_client_if_its_address_is_in_a_client_network(
    source: str, public: str, networks: list[str], is_client: bool
) -> None:
    assert exposure._is_client(source, machine(public=public), networks) is is_client


def test_every_cluster_port_declares_who_may_connect() -> None:
    assert all(port.users in (AllowedSources.NODES, AllowedSources.CONTAINERS) or AllowedSources.NODES | AllowedSources.CONTAINERS in port.users for port in cluster_ports(PARAMS.view("03")))  # fmt: skip
