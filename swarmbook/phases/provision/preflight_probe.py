"""Probe a node before anything is installed on it."""

import re
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from swarmbook.components.firewall.host_firewall import ACTIVE_FIREWALL
from swarmbook.components.firewall.nftables import ADMITTED_NODES
from swarmbook.components.host.distros import ENGINE_PACKAGES, OS_RELEASE, read_os_release
from swarmbook.components.host.engine_data import INSTALLED_VERSION, candidate_version_script
from swarmbook.components.host.esp import HAS_ESP
from swarmbook.components.host.ownership import PRINT_CLUSTER_NAME
from swarmbook.components.host.readiness import LOCK_HOLDERS_SCRIPT, PACKAGE_LOCK_HOLDERS
from swarmbook.components.host.resolver import RESOLV_CONF, nameservers
from swarmbook.components.host.routes import ROUTES, read_routes
from swarmbook.docker.types import docker_architecture
from swarmbook.model.subnets import Networks
from swarmbook.phases.provision.links import STOP_LISTENERS
from swarmbook.phases.provision.netfilter import NETFILTER_SCRIPT
from swarmbook.ssh.commands import lines, sh
from swarmbook.ssh.probe import Facts as Answer
from swarmbook.ssh.probe import Probe, address, number, word

_UNIX_TIMESTAMP = re.compile(r"[0-9]{1,12}(\.[0-9]{1,9})?")
#: Timeout for resolving a name, in seconds. The resolver tries each of three servers twice, for 5 s each. A working
#: server usually answers within a few milliseconds.
DNS_TIMEOUT_S = 12
#: The clock is read first, because the other commands can be slow.
_FACTS_SCRIPT = """date +%s.%N | as now
# Stop the listeners of a killed preflight run, which would look like port conflicts.
for dir in /run/swarmbook-preflight-*; do [ ! -d "$dir" ] || { @!{clear}
}; done
cat /proc/1/comm | as init
cat /proc/sys/kernel/hostname | as hostname
cat /proc/sys/kernel/random/boot_id | as boot
df --output=avail -B1 / | tail -n 1 | as free
{ [ ! -e /etc/swarmbook ] || echo yes; } | as ours
ip -o -4 address show | awk '{ split($4, a, "/"); print $2, a[1] }' | as addresses
for link in /sys/class/net/*; do echo "${link##*/} $(cat "$link/mtu")"; done | as mtu
modules=/lib/modules/$(uname -r)
loads() { [ -d "$modules" ] && modprobe -n -q "$1" 2>/dev/null; }
# If no module shows VXLAN support, try to create and delete a VXLAN link.
{ { grep -qw overlay /proc/filesystems || loads overlay; } && echo overlay
{ [ -d /sys/module/vxlan ] || loads vxlan || { ip link add swbprobe type vxlan id 42 dstport 0 2>/dev/null && ip link delete swbprobe; }; } && echo VXLAN
{ [ -e /proc/net/ip_vs ] || loads ip_vs; } && echo IPVS
@!{esp} && echo ESP
{ grep -qw device-mapper /proc/misc || loads dm_mod; } && echo device-mapper; } | as kernel
{ @!{netfilter}; } | as netfilter
uname -m | as architecture
@!{installed} | as engine
{ command -v dockerd >/dev/null || @!{candidate}; } | as candidate
@!{owner} | as owner
@!{host_firewall} | as host_firewall
ss -H -lntup | awk '{ print $1, $5, $7 }' | as listeners
@!{admits} | as admits
resolve() {
  found=$(timeout @{within} getent ahostsv4 "$1")
  case $? in 0) echo "$1 ${found%%[ 	]*}" | head -n 1 ;; 124) echo "$1 -" ;; esac
}
{ for other in @{others}; do resolve "$other" & done; wait; } | as names
{ @!{packages}; } | as users
"""


@dataclass(frozen=True)
class Listener:
    """A process that listens on a node."""

    protocol: str
    address: str
    port: int
    process: str


@dataclass(frozen=True)
class NodeFacts:
    """The facts that a node reports before installation.

    Args:
        release: The contents of its os-release file.
        free_bytes: Free bytes on the root disk.
        addresses: Interface names, by IPv4 address.
        mtu: MTUs in bytes, by interface.
        kernel_features: The supported features among overlay, VXLAN, IPVS, ESP and device-mapper.
        clock_offset: Its clock's offset from this computer's clock, and the uncertainty of that offset, in seconds.
        resolved_names: The addresses to which it resolves the other nodes' names.
        package_manager_user: The process that is using the package manager; empty if there is none.
        forwarding_refused: Ports to which its SSH server refuses to forward, each with the reason.
        allowed_addresses: The node addresses that swarmbook's firewall admits; empty if the firewall is not installed.
        architecture: Its CPU architecture, by Docker's name.
        engine_version: Empty if no Docker Engine is installed.
        engine_package_version: The Docker version in the system's package lists; empty if unknown or installed.
        owning_cluster: The cluster that it belongs to; empty if there is no record.
        host_firewall: The active firewall manager, ufw or firewalld; empty if there is none.
        networks: The networks that it uses, including its name servers.
    """

    release: Mapping[str, str] = field(default_factory=dict)
    init_process: str = ""
    hostname: str = ""
    boot_id: str = ""
    free_bytes: int = 0
    addresses: Mapping[str, str] = field(default_factory=dict)
    mtu: Mapping[str, int] = field(default_factory=dict)
    kernel_features: frozenset[str] = frozenset()
    listeners: tuple[Listener, ...] = ()
    set_up_before: bool = False
    clock_offset: tuple[float, float] = (0.0, 0.0)
    resolved_names: Mapping[str, str] = field(default_factory=dict)
    timed_out_names: tuple[str, ...] = ()
    package_manager_user: str = ""
    forwarding_refused: tuple[tuple[int, str], ...] = ()
    allowed_addresses: frozenset[str] = frozenset()
    missing_netfilter_features: frozenset[str] = frozenset()
    architecture: str = ""
    engine_version: str = ""
    engine_package_version: str = ""
    owning_cluster: str = ""
    host_firewall: str = ""
    networks: Networks = field(default_factory=Networks)


def read_facts(output: Answer, sent_at: float, received_at: float) -> NodeFacts:
    """Parse the output of :func:`node_facts_probe`, or raise ValueError if it is malformed.

    ``sent_at`` and ``received_at`` are times on this computer's clock.
    """

    def value_of(name: str) -> str:
        return "".join(output[name]).strip()[:200]

    def pairs_of(name: str) -> list[list[str]]:
        return [line.split() for line in output[name] if len(line.split()) == 2]

    listeners = []
    for protocol, end, *process in (line.split() for line in output["listeners"] if line):
        address_part, _, port = end.rpartition(":")
        name = process[0].split('"')[1] if process and '"' in process[0] else ""
        address_part = address_part.partition("%")[0].strip("[]")
        listeners.append(Listener(word(protocol), address_part[:60], number(port, 65535), name[:60]))
    routes = read_routes(output)
    resolvers = [server for server in nameservers(output) if ":" not in server]
    return NodeFacts(
        release=read_os_release(output["os"]),
        init_process=word(value_of("init")),
        hostname=word(value_of("hostname")),
        boot_id=word(value_of("boot")),
        free_bytes=number(value_of("free") or "0"),
        addresses={address(found): word(interface) for interface, found in pairs_of("addresses")},
        mtu={word(interface): number(mtu, 1 << 20) for interface, mtu in pairs_of("mtu")},
        kernel_features=frozenset(word(line) for line in output["kernel"]),
        listeners=tuple(listeners),
        set_up_before=value_of("ours") == "yes",
        # The node read its clock at some time between `sent_at` and `received_at`.
        clock_offset=(_parse_timestamp(value_of("now")) - (sent_at + received_at) / 2, (received_at - sent_at) / 2),
        resolved_names={word(name): address(found) for name, found in pairs_of("names") if found != "-"},
        timed_out_names=tuple(sorted(word(name) for name, found in pairs_of("names") if found == "-")),
        package_manager_user=PACKAGE_LOCK_HOLDERS.read(output),
        allowed_addresses=frozenset(address(found) for found in output["admits"] if found),
        missing_netfilter_features=frozenset(word(line) for line in output["netfilter"]),
        architecture=docker_architecture(word(value_of("architecture"))),
        engine_version=word(value_of("engine")),
        engine_package_version=word(value_of("candidate")),
        owning_cluster=word(value_of("owner")),
        host_firewall=word(value_of("host_firewall")),
        networks=Networks(routes.attached, (*routes.remote, *resolvers)),
    )


def _parse_timestamp(text: str) -> float:
    """Parse a Unix timestamp. ``float`` alone would accept ``nan``, which passes every skew comparison."""
    if not _UNIX_TIMESTAMP.fullmatch(text):
        raise ValueError(f"invalid time: {text[:80]!r}")
    return float(text)


def node_facts_probe(others: Sequence[str], clock: Callable[[], float] = time.time) -> Probe[NodeFacts]:
    """Build the probe that gathers a node's facts and resolves the names of the other nodes."""
    sent_at = clock()
    script = lines(
        sh(
            _FACTS_SCRIPT,
            others=others,
            within=DNS_TIMEOUT_S,
            esp=HAS_ESP,
            admits=ADMITTED_NODES,
            clear=STOP_LISTENERS,
            netfilter=NETFILTER_SCRIPT,
            installed=INSTALLED_VERSION,
            candidate=candidate_version_script(ENGINE_PACKAGES["system"]),
            owner=PRINT_CLUSTER_NAME,
            host_firewall=ACTIVE_FIREWALL,
            packages=LOCK_HOLDERS_SCRIPT,
        ),
        OS_RELEASE,
        ROUTES,
        RESOLV_CONF,
    )
    return Probe(
        script,
        lambda output: read_facts(output, sent_at, clock()),
        shown=dict.fromkeys(("init", "architecture", "free"), ""),
    )
