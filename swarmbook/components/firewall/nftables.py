"""Generate and probe swarmbook's nftables table.

The table filters incoming packets before Docker redirects published ports to containers. It matches only the cluster's
ports, so other traffic, such as SSH, is unaffected. A drop is final, whatever other tables accept. The host's own
firewall may still drop a packet that this table accepts.
"""

import hashlib
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from swarmbook.components.firewall.host_firewall import HOST_FIREWALL, HostFirewall, read_host_firewall
from swarmbook.components.firewall.ports import AllowedSources, Port
from swarmbook.model.command import Excerpt
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, address, line, network, number

#: The name of the nftables table. The name is fixed, because a host belongs to only one cluster. A table left by an
#: earlier cluster is replaced.
TABLE = "swarmbook"
FOLDER = "/etc/swarmbook-wall"
RULES_FILE = f"{FOLDER}/rules.nft"
#: Holds the hash of the kernel's listing of the table, taken when the rules were confirmed. Later runs use the hash to
#: detect changes.
CONFIRMED_HASH_FILE = f"{FOLDER}/loaded.sha256"
UNIT = "swarmbook-wall.service"
UNIT_FILE = f"/etc/systemd/system/{UNIT}"
#: The files that phase 90 removes along with the table.
FILES = (FOLDER, UNIT_FILE)
#: The systemd timer that rolls back firewall rules unless they are confirmed.
ROLLBACK_UNIT = "swarmbook-wall-undo"

#: Prints the hash of the kernel's listing of the table, without counters.
TABLE_HASH = sh("nft -s list table inet @{table} | sha256sum | cut -c1-64", table=TABLE)
#: Prints the addresses in the table's ``nodes`` set.
ADMITTED_NODES = sh("nft list set inet @{table} nodes 2>/dev/null | grep -oE '[0-9]+(\\.[0-9]+){3}'", table=TABLE)

#: Removes the table, timer, unit and files, including the leftovers of an interrupted run.
REMOVE_FIREWALL = sh(
    """systemctl stop @{timer} 2>/dev/null || true
systemctl disable -q --now @{unit} 2>/dev/null || true
rm -rf @{files}
systemctl daemon-reload
systemctl reset-failed @{unit} 2>/dev/null || true
nft list tables 2>/dev/null | grep -qx @{line} || exit 0
nft delete table inet @{table}""",
    timer=f"{ROLLBACK_UNIT}.timer",
    unit=UNIT,
    files=FILES,
    table=TABLE,
    line=f"table inet {TABLE}",
)
#: Exits with 0 if any part of the firewall is installed.
IS_INSTALLED = sh(
    "{ nft list tables 2>/dev/null | grep -qx @{line} || ls -d @{files} 2>/dev/null | grep -q .; }",
    line=f"table inet {TABLE}",
    files=FILES,
)

_SHA256 = re.compile(r"[0-9a-f]{64}")
#: The interfaces on which a node's containers appear: the engine's bridges, and those of user-defined networks.
_BRIDGES = ("docker0", "docker_gwbridge", "br-*")


def rules_for(
    own: str, nodes: Iterable[str], near: Iterable[str], clients: Mapping[int, Sequence[str]], ports: Sequence[Port]
) -> str:
    """Render a node's rules for ``nft -f``, which replaces the table in one transaction.

    Args:
        own: The node's private address.
        nodes: The private addresses of all nodes.
        near: This computer's addresses, if it reaches the nodes' ports directly instead of through SSH.
        clients: The networks that may use each client port, by port number.
    """

    def port_list(users: AllowedSources, protocol: str) -> str:
        return ", ".join(str(port.number) for port in ports if port.users & users and port.protocol == protocol)

    def address_set(name: str, kind: str, elements: Iterable[str]) -> list[str]:
        listed = ", ".join(elements)
        inside = [f"    elements = {{ {listed} }}"] if listed else []
        return [f"  set {name} {{", f"    type ipv4_addr{kind}", *inside, "  }"]

    accepted = []
    for protocol in ("tcp", "udp"):
        if allowed := port_list(AllowedSources.NODES, protocol):
            # The reverse path check rejects a packet that spoofs a node's address on another interface.
            accepted.append(f"ip saddr @nodes fib saddr . iif oif exists {protocol} dport {{ {allowed} }} accept")
        if allowed := port_list(AllowedSources.CONTAINERS, protocol):
            accepted += [
                f'iifname "{bridge}" fib saddr . iif oif exists {protocol} dport {{ {allowed} }} accept'
                for bridge in _BRIDGES
            ]
    accepted += [f"ip saddr @clients_{port} tcp dport {port} accept" for port in clients]
    # Ports that only containers use, such as DNS, are filtered only on the node's private address. The user's own DNS
    # server may listen on another address of the node.
    local = [port.number for port in ports if port.users == AllowedSources.CONTAINERS]
    exempt = ", ".join(str(number) for number in sorted(set(local)))
    dropped = []
    for protocol in ("tcp", "udp"):
        all_ports = ", ".join(str(port.number) for port in ports if port.protocol == protocol)
        dropped.append(f"{protocol} dport {{ {all_ports} }} counter drop")
    body = [
        'iifname "lo" accept',
        "ct direction reply accept",
        "fib daddr type unicast accept",
        *(
            f"{elsewhere} meta l4proto {{ tcp, udp }} th dport {{ {exempt} }} accept"
            for elsewhere in (f"ip daddr != {own}", "meta nfproto ipv6")
            if exempt
        ),
        *accepted,
        *dropped,
    ]
    client_sets: list[str] = []
    for client_port, networks in clients.items():
        client_sets += address_set(f"clients_{client_port}", "; flags interval; auto-merge", networks)
    return "\n".join(
        [
            "# Made by swarmbook's phase 03; 90 removes it. The next run puts back what is changed here.",
            *(f"# database {port}: {' '.join(networks)}".rstrip() for port, networks in clients.items()),
            f"table inet {TABLE}",
            f"delete table inet {TABLE}",
            f"table inet {TABLE} {{",
            *address_set("nodes", "", sorted({*nodes, *near})),
            *client_sets,
            "  chain entrance {",
            "    type filter hook prerouting priority mangle; policy accept;",
            *(f"    {rule}" for rule in body),
            "  }",
            "}",
            "",
        ]
    )


def rules_hash(rules: str) -> str:
    """Return the hash that identifies a node's rules."""
    return hashlib.sha256(rules.encode()).hexdigest()


@dataclass(frozen=True)
class FirewallState:
    """The state of swarmbook's firewall on a node.

    Args:
        rules: The hash of the rules file; empty if it is missing.
        loaded: Whether swarmbook's table is loaded.
        intact: Whether the table is unchanged since it was confirmed.
        files: Those of :data:`FILES` that exist.
        allowed_addresses: The addresses in the ``nodes`` set.
        error: The error from listing the kernel's tables; empty on success, or if ``nft`` is missing.
        tool: Whether ``nft`` is installed.
        databases: Each database's client networks, by published port. Several databases with their own parameters may
            share a swarm.
    """

    rules: str = ""
    loaded: bool = False
    intact: bool = False
    enabled_at_boot: bool = False
    files: tuple[str, ...] = ()
    allowed_addresses: tuple[str, ...] = ()
    error: str = ""
    tool: bool = True
    databases: Mapping[int, tuple[str, ...]] = field(default_factory=dict)
    host_firewall: HostFirewall = field(default_factory=HostFirewall)

    @property
    def installed(self) -> bool:
        """Whether any part of the firewall is installed."""
        return self.loaded or bool(self.files)


def _parse_hash(lines: Sequence[str]) -> str:
    text = "".join(lines).strip()
    if text and not _SHA256.fullmatch(text):
        raise ValueError(f"invalid hash: {text[:80]!r}")
    return text


def _show_admitted(addresses: Sequence[str]) -> list[Excerpt]:
    # Without a firewall, the command fails.
    return [Excerpt(ADMITTED_NODES, " ".join(addresses))] if any(addresses) else []


def _parse_firewall(facts: Facts) -> FirewallState:
    listed = _parse_hash(facts["listed"])
    confirmed = _parse_hash(facts["confirmed"])
    return FirewallState(
        rules=_parse_hash(facts["rules"]),
        loaded=bool(listed),
        intact=bool(listed) and listed == confirmed,
        enabled_at_boot=any(facts["boots"]),
        files=tuple(path for path in FILES if path in facts["files"]),
        allowed_addresses=tuple(address(item) for item in facts["admits"] if item),
        error=line(" ".join(facts["trouble"])),
        tool=any(facts["tool"]),
        databases=dict(_parse_database(item) for item in facts["databases"] if item),
        host_firewall=read_host_firewall(facts),
    )


def _parse_database(entry: str) -> tuple[int, tuple[str, ...]]:
    port, _, networks = entry.partition(":")
    return number(port, 65535), tuple(network(item) for item in networks.split())


#: Probes a node's firewall.
FIREWALL: Probe[FirewallState] = Probe(
    sh(
        """{ command -v nft >/dev/null && echo yes; } | as tool
{ command -v nft >/dev/null && nft list tables 2>&1 >/dev/null | head -n 3; } | as trouble
{ ! nft list table inet @{table} >/dev/null 2>&1 || @!{listed}; } | as listed
cat @{loaded} 2>/dev/null | as confirmed
{ [ ! -e @{rules} ] || sha256sum @{rules} | cut -c1-64; } | as rules
sed -n 's/^# database //p' @{rules} 2>/dev/null | as databases
{ systemctl is-enabled -q @{unit} 2>/dev/null && echo yes; } | as boots
ls -d @{files} 2>/dev/null | as files
@!{host_firewall}
@!{admits} | as admits
true""",
        host_firewall=HOST_FIREWALL,
        table=TABLE,
        listed=TABLE_HASH,
        admits=ADMITTED_NODES,
        loaded=CONFIRMED_HASH_FILE,
        rules=RULES_FILE,
        unit=UNIT,
        files=FILES,
    ),
    _parse_firewall,
    shown={"admits": _show_admitted},
)
