"""The preflight checks, computed from the facts that nodes report."""

from dataclasses import replace
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.firewall.ports import AllowedSources, Port, cluster_ports
from swarmbook.model.checks import Check
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.step_output import check_warning
from swarmbook.model.subnets import Networks
from swarmbook.params import Params
from swarmbook.phases.provision.link_results import LinkResults
from swarmbook.phases.provision.preflight_checks import preflight_checks
from swarmbook.phases.provision.preflight_probe import Listener, NodeFacts, node_facts_probe, read_facts
from swarmbook.ssh.probe import Refused
from swarmbook.ssh.probe import read_facts as parse_sections

NODES = [
    Node(f"s{n}", f"id{n}", f"10.0.0.{n}", f"10.0.0.{n}", Endpoint(f"10.0.0.{n}", 22), f"ssh-ed25519 K{n}")
    for n in (1, 2)
]
HEALTHY = NodeFacts(
    release={"ID": "debian", "VERSION_ID": "13", "PRETTY_NAME": "Debian 13"}, init_process="systemd", free_bytes=2**40, kernel_features=frozenset({"overlay", "VXLAN", "IPVS"}),
)  # fmt: skip
FACTS = {node.name: replace(HEALTHY, hostname=node.name, addresses={node.private_address: "eth0"}) for node in NODES}
PARAMS = Params(nodes=["s1", "s2"], swarm_managers=1)
PORT_COUNT = sum(AllowedSources.NODES in port.users for port in cluster_ports(PARAMS.view("01")))
LINKS = {
    node.name: LinkResults(
        {},
        {other.name: True for other in NODES if other is not node},
        1500,
        {o.name: PORT_COUNT for o in NODES if o is not node},
    )
    for node in NODES
}


def run_checks(links: Any = LINKS, params: Params = PARAMS, **changes: Any) -> list[Check]:
    """Run the checks with these changes to the first node's facts."""
    return preflight_checks(params.view("01"), NODES, {**FACTS, "s1": replace(FACTS["s1"], **changes)}, links)


def test_healthy_nodes_pass_the_preflight_checks() -> None:
    assert [check for check in run_checks() if not check.ok] == []
    assert {check.host for check in run_checks()} == {"s1", "s2"}


CASES: dict[str, tuple[dict[str, Any], str, str]] = {
    "too old": (
        {"release": {"ID": "debian", "VERSION_ID": "10", "PRETTY_NAME": "Debian 10"}},
        "system",
        "Debian 12",
    ),
    "another system": ({"release": {"ID": "alpine", "VERSION_ID": "3.20"}}, "system", "Debian 12"),
    "without systemd": ({"init_process": "runit"}, "system", "runit"),
    "no overlay": ({"kernel_features": frozenset({"VXLAN"})}, "kernel", "modprobe -a overlay"),
    "no VXLAN": ({"kernel_features": frozenset({"overlay"})}, "kernel", "modprobe -a vxlan"),
    "Docker 24": ({"engine_version": "24.0.7"}, "Docker version", "docker_source: docker"),
    "Debian 12 without package lists": (
        {"release": {"ID": "debian", "VERSION_ID": "12"}},
        "Docker version",
        "docker_source: docker",
    ),
    "Rocky": ({"release": {"ID": "rocky", "VERSION_ID": "10"}}, "Docker version", "docker_source: docker"),
    "no xt_addrtype": (
        {"missing_netfilter_features": frozenset({"modules"})},
        "packet filtering",
        "kernel-modules-extra",
    ),
    "no nftables for IPv4": (
        {"missing_netfilter_features": frozenset({"iptables-nft"})},
        "packet filtering",
        "iptables-legacy",
    ),
    "a node of another cluster": ({"owning_cluster": "shop"}, "cluster on this host", "shop"),
    "a full disk": ({"free_bytes": 2**29}, "free disk", "0.5 GiB"),
    "an interface in the overlay": (
        {"networks": Networks(("10.200.0.0/22",))},
        "overlay_subnet",
        "overlay_subnet: 10.200.4.0/24",
    ),
    "a name server in the pool": (
        {"networks": Networks(remote=("10.201.7.53",))},
        "swarm_address_pool",
        "swarm_address_pool: 10.202.0.0/16",
    ),
    "another address": (
        {"addresses": {"192.168.1.5": "eth0"}},
        "private address",
        "private_addresses: [s1=ADDRESS]",
    ),
    "a clock ahead": ({"clock_offset": (7.5, 0.1)}, "clock", "7.5 s ahead of s2"),
    "a clock behind": ({"clock_offset": (-7.5, 0.1)}, "clock", "7.5 s behind s2"),
    "a port on all addresses": (
        {"listeners": (Listener("tcp", "*", 2377, "nginx"),)},
        "ports",
        "2377/tcp (swarm) by nginx",
    ),
    "a port on its own address": (
        {"listeners": (Listener("udp", "10.0.0.1", 53, "dnsmasq"),)},
        "ports",
        "53/udp (Consul's DNS) by dnsmasq",
    ),
    "a foreign engine": (
        {"listeners": (Listener("tcp", "::", 2376, "dockerd"),)},
        "ports",
        "2376/tcp (the engine's API) by dockerd",
    ),
    "a foreign listener on a configured node": (
        {"set_up_before": True, "listeners": (Listener("tcp", "::", 2376, "nginx"),)},
        "ports",
        "by nginx",
    ),
}


@pytest.mark.parametrize(("changes", "name", "words"), CASES.values(), ids=CASES)
def test_an_unmet_requirement_is_reported_with_its_fix(changes: dict[str, Any], name: str, words: str) -> None:
    failed = [check for check in run_checks(**changes) if not check.ok and check.host == "s1"]
    assert [check.name for check in failed] == [name] and words in failed[0].seen, failed


HARMLESS_CASES: dict[str, dict[str, Any]] = {
    "swarmbook's listeners": {"set_up_before": True, "listeners": (Listener("tcp", "*", 2376, "dockerd"), Listener("udp", "0.0.0.0", 4789, ""), Listener("tcp", "10.0.0.1", 8501, "consul"))},
    "Ubuntu's lists before their first update": {"release": {"ID": "ubuntu", "VERSION_ID": "22.04"}, "engine_package_version": "20.10.12-0ubuntu4"},
    "Debian 12 with a newer engine": {"release": {"ID": "debian", "VERSION_ID": "12"}, "engine_version": "28.5.2"},
    "no inet tables, and no firewall": {"missing_netfilter_features": frozenset({"nftables"})},
    "a hostname in capitals, with a domain": {"hostname": "S1.Example.COM"},
    "EC2's hostname": {"hostname": "ip-172-31-1-5"},
    "another node's name as its hostname": {"hostname": "s2"},
    "a node's name that belongs to another host": {"resolved_names": {"s2": "10.9.9.9"}},
    "a route for the company's network": {"networks": Networks(("10.0.0.0/24",), ("10.0.0.0/8",))},
    "a conflict in a cluster that exists": {"set_up_before": True, "networks": Networks(remote=("10.200.0.53",))},
    "systemd-resolved": {"listeners": (Listener("udp", "127.0.0.53", 53, "systemd-resolve"),)},
    "another address of the node": {"listeners": (Listener("tcp", "10.8.0.1", 2377, "vpn"),)},
    "an imprecise clock reading": {"clock_offset": (2.6, 1.0)},
    "names as in a cloud image": {"resolved_names": {"s2": "127.0.1.1"}},
    "the other's public address": {"resolved_names": {"s2": "10.0.0.2"}},
}  # fmt: skip


@pytest.mark.parametrize("changes", HARMLESS_CASES.values(), ids=HARMLESS_CASES)
def test_unusual_but_harmless_node_configurations_pass_the_preflight_checks(changes: dict[str, Any]) -> None:
    assert [check for check in run_checks(**changes) if not check.ok] == []


UBUNTU = {"ID": "ubuntu", "VERSION_ID": "24.04"}


@pytest.mark.parametrize(
    ("changes", "source", "warns"),
    [
        ({"engine_version": "28.5.2+dfsg1"}, "system", False),
        ({"engine_version": "29.0.0"}, "system", True),
        ({"engine_version": "29.7.2"}, "docker", True),
        ({"engine_version": "29.8.0"}, "system", False),
        ({"engine_package_version": "26.1.5+dfsg1-9"}, "system", False),
        ({"engine_package_version": "29.1.3-1"}, "system", True),
        ({"engine_package_version": "29.1.3-1"}, "docker", False),
        ({"release": UBUNTU}, "system", True),
        ({"release": UBUNTU, "engine_package_version": "24.0.7-0ubuntu4"}, "system", True),
        ({"release": UBUNTU, "engine_package_version": "29.8.2-0ubuntu1"}, "system", False),
        ({"release": UBUNTU, "engine_version": "28.2.2"}, "system", False),
        ({"release": UBUNTU}, "docker", False),
    ],
)
def test_an_engine_that_loses_service_names_gets_a_warning(changes: dict[str, Any], source: str, warns: bool) -> None:
    checks = run_checks(params=PARAMS.model_copy(update={"docker_source": source}), **changes)
    assert all(check.ok for check in checks)
    assert [check.host for check in checks if check.code is Code.ENGINE_LOSES_NAMES] == (["s1"] if warns else [])
    assert ("swarmbook explain engine-loses-names" in check_warning(checks)) is warns


def test_informational_checks_do_not_fail() -> None:
    actual = {
        check.name: check.seen
        for check in run_checks(timed_out_names=("s2",), package_manager_user="apt-get (process 7)")
        if check.host == "s1"
    }
    assert all(detail in actual["DNS response time"] for detail in ("s2", "/etc/resolv.conf"))
    assert "apt-get (process 7)" in actual["package manager activity"]
    assert all(check.ok for check in run_checks(timed_out_names=("s2",), package_manager_user="apt-get (process 7)"))


def test_forwarding_is_checked_only_for_tunnelled_nodes() -> None:
    tunnelled = [replace(node, tunnel=True) for node in NODES]

    def row(**changes: Any) -> Check:
        found = preflight_checks(PARAMS.view("01"), tunnelled, {**FACTS, "s1": replace(FACTS["s1"], **changes)}, LINKS)
        return next(check for check in found if (check.host, check.name) == ("s1", "SSH port forwarding"))

    assert row().ok
    barred = row(forwarding_refused=((2376, "Administratively prohibited"),))
    assert not barred.ok and barred.code is Code.FORWARDING_REFUSED
    assert "2376 (Administratively prohibited)" in barred.seen and "AllowTcpForwarding local" in barred.seen
    assert not any(check.name == "SSH port forwarding" for check in run_checks())


def test_closed_ports_and_mtu_problems_are_reported() -> None:
    links = {**LINKS, "s1": LinkResults({"s2": (Port("udp", 4789, "VXLAN"),)}, {"s2": False}, 9000)}
    failed = {check.name: check.seen for check in run_checks(links) if not check.ok}
    assert set(failed) == {"ports on the other nodes", "MTU to the other nodes"}
    assert all(detail in failed["ports on the other nodes"] for detail in ("4789/udp", "s2", "10.0.0.1", "10.0.0.2"))
    assert "overlay_mtu" in failed["MTU to the other nodes"]
    small = PARAMS.model_copy(update={"overlay_mtu": 1400})
    assert [check.name for check in run_checks(links, small) if not check.ok] == ["ports on the other nodes"], (
        "overlay_mtu is below the path's MTU"
    )


def test_untested_ports_are_not_reported_as_reached() -> None:
    def reported(links: LinkResults) -> Check:
        return next(
            check
            for check in run_checks({**LINKS, "s1": links})
            if (check.host, check.name) == ("s1", "ports on the other nodes")
        )

    assert reported(LINKS["s1"]).seen.startswith("11 of 11")
    for tried in (0, 5):
        row = reported(LinkResults({}, {}, 1500, {"s2": tried}))
        assert row.ok and row.seen.startswith(f"{tried} of {PORT_COUNT}")


def test_an_untested_mtu_is_not_reported_as_working() -> None:
    found = run_checks({**LINKS, "s1": LinkResults({}, {}, 1500, {"s2": PORT_COUNT})})
    results = {check.host: check.seen for check in found if check.name == "MTU to the other nodes"}
    assert "ping" in results["s1"] and "1500" not in results["s1"]
    assert "1500" in results["s2"]


def test_a_firewall_that_does_not_admit_a_new_node_yet_is_not_a_failure() -> None:
    """Phase 01 runs before phase 03 updates the firewalls, so the connection tests cannot succeed yet."""
    blocked = {**LINKS, "s1": LinkResults({"s2": (Port("tcp", 2377, "swarm"),)}, {}, 1500, {"s2": PORT_COUNT})}

    def row(admits: set[str]) -> Check:
        facts = {**FACTS, "s2": replace(FACTS["s2"], allowed_addresses=frozenset(admits))}
        found = preflight_checks(PARAMS.view("01"), NODES, facts, blocked)
        return next(check for check in found if (check.host, check.name) == ("s1", "ports on the other nodes"))

    postponed = row({"10.0.0.2"})
    assert postponed.ok and "s2" in postponed.seen and "03" in postponed.seen
    for admits in (set[str](), {"10.0.0.1", "10.0.0.2"}):
        assert not row(admits).ok and row(admits).code is Code.PORTS_CLOSED


def test_the_cluster_ports_use_the_configured_numbers() -> None:
    reported = {
        str(port)
        for port in cluster_ports(Params(docker_api_port=3376, consul_https_port=9501, mariadb_port=3307).view("01"))
    }
    assert {
        "3376/tcp",
        "9501/tcp",
        "3307/tcp",
        "2377/tcp",
        "7946/udp",
        "4789/udp",
        "8300/tcp",
        "8301/udp",
        "8302/tcp",
        "53/udp",
    } <= reported


def test_probe_output_is_parsed() -> None:
    facts = read_facts(parse_sections(ANSWER), 1000.0, 1000.5)
    assert (
        facts.clock_offset == (5.0 - 0.25, 0.25)
        and facts.init_process == "systemd"
        and facts.hostname == "s1"
        and facts.set_up_before
    )
    assert facts.addresses == {"10.0.0.1": "eth0", "172.17.0.1": "docker0"} and facts.mtu["eth0"] == 1500
    assert (
        facts.kernel_features == {"overlay", "device-mapper"}
        and facts.free_bytes == 123456
        and facts.resolved_names == {"s2": "10.0.0.2"}
    )
    assert facts.listeners[:2] == (
        Listener("udp", "127.0.0.53", 53, "systemd-resolve"),
        Listener("tcp", "::", 22, "sshd"),
    )
    assert facts.listeners[2] == Listener("udp", "0.0.0.0", 4789, "") and facts.release["ID"] == "ubuntu"
    assert facts.allowed_addresses == {"10.0.0.1", "10.0.0.2"} and facts.timed_out_names == ("s3",)
    assert facts.networks == Networks(("10.0.0.0/24",), ("10.0.0.0/8", "10.0.0.254", "10.0.80.11"))
    assert facts.package_manager_user == "unattended-upgr (process 431)"
    assert (facts.missing_netfilter_features, facts.architecture, facts.host_firewall) == ({"nftables"}, "arm64", "ufw")


ANSWER = """now
 1005.0
init
 systemd
hostname
 s1
boot
 5c5e9f4e-0d0b-4b5c-9b0e-3f1d2c4b5a69
free
     123456
ours
 yes
addresses
 eth0 10.0.0.1
 docker0 172.17.0.1
mtu
 eth0 1500
kernel
 overlay
 device-mapper
netfilter
 nftables
architecture
 aarch64
engine
candidate
 20.10.24+dfsg1-1+deb12u1
owner
host_firewall
 ufw
listeners
 udp 127.0.0.53%lo:53 users:(("systemd-resolve",pid=1,fd=3))
 tcp [::]:22 users:(("sshd",pid=9,fd=4),("systemd",pid=1,fd=5))
 udp 0.0.0.0:4789
admits
 10.0.0.1
 10.0.0.2
names
 s2 10.0.0.2
 s3 -
routes
 [{"dst":"10.0.0.0/24","protocol":"kernel"},{"dst":"10.0.0.0/8","gateway":"10.0.0.254"}]
resolver
 nameserver 10.0.80.11
 nameserver ::1
users
 431 unattended-upgr
os
 ID=ubuntu
 PRETTY_NAME="Ubuntu 24.04"
"""


def test_malformed_probe_output_is_refused() -> None:
    probe = node_facts_probe(["s2"])
    corruptions = {
        "an address that is a command": ("10.0.0.1", "10.0.0.1;id"),
        "a name that leads to a command": ("s2 10.0.0.2", "s2 $(id)"),
        "a port that is none": ("0.0.0.0:4789", "0.0.0.0:99999"),
        "no clock": (" 1005.0", " tomorrow"),
        "no MTU": ("eth0 1500", "eth0 x"),
    }
    for original, replacement in corruptions.values():
        with pytest.raises(Refused):
            probe.answer(ANSWER.replace(original, replacement), "s1")
    for cut in (0, 40, 200):
        with pytest.raises(Refused):
            probe.answer(ANSWER[:cut], "s1")


def test_all_nodes_need_the_same_architecture():
    facts = {"s1": replace(FACTS["s1"], architecture="amd64"), "s2": replace(FACTS["s2"], architecture="arm64")}
    failed = [
        (check.host, check.name) for check in preflight_checks(PARAMS.view("01"), NODES, facts, LINKS) if not check.ok
    ]
    assert failed == [("s2", "CPU architecture")]


@pytest.mark.parametrize(("firewall", "passes"), [("always", True), ("never", False)])
def test_ports_blocked_by_ufw_pass_only_if_swarmbook_will_open_them(firewall, passes):
    links = {**LINKS, "s2": replace(LINKS["s2"], closed_ports={"s1": (Port("tcp", 2377, "swarm"),)})}
    checks = run_checks(links, PARAMS.model_copy(update={"firewall": firewall}), host_firewall="ufw")
    assert all(check.ok for check in checks) is passes


def test_a_shared_host_key_is_refused():
    clones = [replace(node, host_key="ssh-ed25519 K") for node in NODES]
    failed = {check.name for check in preflight_checks(PARAMS.view("01"), clones, FACTS, LINKS) if not check.ok}
    assert failed == {"unique machine identity"}


def test_a_client_network_inside_the_overlay_subnet_is_a_conflict():
    checks = run_checks(params=PARAMS.model_copy(update={"mariadb_clients": ["10.200.0.128/25"]}))
    assert {(check.name, check.code) for check in checks if not check.ok} == {("overlay_subnet", Code.SUBNET_TAKEN)}


def test_a_single_node_cluster_passes_the_preflight_checks() -> None:
    only = [NODES[0]]
    assert [
        check
        for check in preflight_checks(PARAMS.view("01"), only, {"s1": FACTS["s1"]}, {"s1": LinkResults(mtu=1500)})
        if not check.ok
    ] == []


def test_clocks_that_agree_with_each_other_are_also_compared_with_this_computer() -> None:
    """This computer backdates certificates by only five minutes, so nodes 15 minutes behind it would reject them."""
    all_behind = {name: replace(facts, clock_offset=(-900.0, 0.1)) for name, facts in FACTS.items()}
    failed = [check for check in preflight_checks(PARAMS.view("01"), NODES, all_behind, LINKS) if not check.ok]
    assert {(check.host, check.name) for check in failed} == {
        ("s1", "clock, compared with this computer"),
        ("s2", "clock, compared with this computer"),
    }
    assert "900" in failed[0].seen and "behind" in failed[0].seen and failed[0].code is Code.CLOCKS_DIFFER


def test_a_clock_check_that_passes_shows_no_difference_above_its_limit() -> None:
    slow = {name: replace(facts, clock_offset=(0.0, 2.5)) for name, facts in FACTS.items()}
    checks = [check for check in preflight_checks(PARAMS.view("01"), NODES, slow, LINKS) if check.name == "clock"]
    assert {(check.ok, check.seen) for check in checks} == {
        (True, "no difference above 2 s detected; the reading is accurate to 5 s")
    }
