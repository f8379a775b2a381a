"""Rules that open the cluster's ports in a node's own firewall, ufw or firewalld.

swarmbook's nftables table can only drop packets: a packet that it accepts still passes through the host's firewall.
Each rule added here carries a marker, and rules without the marker are never changed.
"""

import shlex
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from swarmbook.base.sanitize import sanitize_text
from swarmbook.components.firewall.ports import AllowedSources, Port
from swarmbook.ssh.commands import Script, lines, sh
from swarmbook.ssh.probe import Facts, word

_UFW_MARKER = " comment 'swarmbook'"
#: Marks swarmbook's firewalld rules. These rules cannot have comments, so an unusual priority serves as the marker.
#: Because the priority is positive, the host owner's deny rules still take precedence.
_FIREWALLD_MARKER = 'rule priority="4567" '
#: The command that changes each of firewalld's rule stores. "offline" is the permanent store while the service is
#: stopped.
_FIREWALLD_STORES = {
    "runtime": ("firewall-cmd",),
    "permanent": ("firewall-cmd", "--permanent"),
    "offline": ("firewall-offline-cmd",),
}
#: ufw takes at most 15 ports in one rule.
_PORTS_PER_RULE = 15

#: Prints the name of the active firewall manager, if there is one.
ACTIVE_FIREWALL = sh(
    """if command -v firewall-cmd >/dev/null && systemctl is-active -q firewalld; then echo firewalld
elif command -v ufw >/dev/null && grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf; then echo ufw; fi"""
)

#: Prints the facts that :func:`read_host_firewall` parses. firewalld's rules are printed as ``STORE ZONE RULE``.
HOST_FIREWALL = sh(
    """zone_rules() { awk -v store=$1 '/^[^ \\t]/ { zone = $1 } $1 == "rule" || $1 == "interfaces:" { sub(/^[ \\t]+/, ""); print store, zone, $0 }'; }
manager=$(@!{active})
echo "$manager" | as manager
if [ "$manager" = firewalld ]; then
  firewall-cmd --get-default-zone | as zones
  ip -o -4 address show | awk '{ split($4, a, "/"); print a[1], $2 }' | as interfaces
fi
{ if [ "$manager" = firewalld ]; then
  firewall-cmd --list-all-zones | zone_rules runtime
  firewall-cmd --permanent --list-all-zones | zone_rules permanent
elif command -v firewall-offline-cmd >/dev/null; then
  firewall-offline-cmd --list-all-zones | zone_rules offline
fi
! command -v ufw >/dev/null || LC_ALL=C ufw show added | grep '^ufw '; } | as host_rules""",
    active=ACTIVE_FIREWALL,
)


@dataclass(frozen=True)
class HostFirewall:
    """A node's own firewall.

    Args:
        manager: ``ufw`` or ``firewalld``; empty if neither is active.
        zones: firewalld's zone for each of the node's addresses.
    """

    manager: str = ""
    rules: tuple[str, ...] = ()
    zones: tuple[tuple[str, str], ...] = ()

    @property
    def swarmbook_rules(self) -> tuple[str, ...]:
        """The rules that swarmbook added."""
        return tuple(rule for rule in self.rules if rule.endswith(_UFW_MARKER) or _FIREWALLD_MARKER in rule)

    def missing(self, required: Iterable[str]) -> list[str]:
        """List the required rules that the firewall lacks.

        An equivalent rule that the host's owner added counts as present, because swarmbook's copy would replace that
        rule.
        """
        bare = {rule.partition(" comment ")[0] for rule in self.rules}
        return [rule for rule in required if rule.partition(" comment ")[0] not in bare]


def read_host_firewall(facts: Facts) -> HostFirewall:
    """Parse the output of the script :data:`HOST_FIREWALL`."""
    listed = [sanitize_text(rule).strip() for rule in facts.get("host_rules", ())]
    bound = [rule.split() for rule in listed if rule.startswith("runtime ") and " interfaces:" in rule]
    zone_of = {interface: word(words[1]) for words in bound for interface in words[3:]}
    default = word("".join(facts.get("zones", ())))
    addresses = (entry.split() for entry in facts.get("interfaces", ()))
    return HostFirewall(
        word("".join(facts.get("manager", ()))),
        tuple(rule for rule in listed if " interfaces:" not in rule),
        tuple((address, zone_of.get(interface, default)) for address, interface in addresses),
    )


def required_rules(firewall: HostFirewall, own: str, peers: Sequence[str], ports: Sequence[Port]) -> tuple[str, ...]:
    """List the rules that a node's firewall needs, in the form in which the firewall prints them.

    Database clients need no rule, because Docker forwards published ports before ufw or firewalld filters them.

    Args:
        own: The node's private address.
        peers: The addresses that may use the cluster's ports.
    """
    node_ports = [port for port in ports if AllowedSources.NODES in port.users]
    # Containers need no firewalld rules, because Docker puts its bridges into a zone that accepts everything.
    if firewall.manager == "firewalld":
        allowed = [
            *(f'port port="{port.number}" protocol="{port.protocol}"' for port in node_ports),
            'protocol value="esp"',
        ]
        zone = dict(firewall.zones).get(own, "")
        rules = []
        for store in ("runtime", "permanent"):
            for peer in peers:
                prefix = f'{store} {zone} {_FIREWALLD_MARKER}family="ipv4" source address="{peer}"'
                rules += [f"{prefix} {match} accept" for match in allowed]
        return tuple(rules)
    if firewall.manager == "ufw":
        local = [port for port in ports if AllowedSources.CONTAINERS in port.users]
        targets = (*_ufw_targets(own, node_ports), f"to {own} proto esp")
        rules = [f"from {peer} {to}" for peer in peers for to in targets]
        for bridge in ("docker0", "docker_gwbridge"):
            rules += [f"in on {bridge} {to}" for to in _ufw_targets(own, local)]
        return tuple(f"ufw allow {rule}{_UFW_MARKER}" for rule in rules)
    return ()


def _ufw_targets(own: str, ports: Sequence[Port]) -> Iterable[str]:
    for protocol in ("tcp", "udp"):
        numbers = [str(number) for number in sorted({port.number for port in ports if port.protocol == protocol})]
        for start in range(0, len(numbers), _PORTS_PER_RULE):
            yield f"to {own} port {','.join(numbers[start : start + _PORTS_PER_RULE])} proto {protocol}"


def _change_rules_script(rules: Iterable[str], *, add: bool) -> Script:
    commands = [sh("set -e")]
    batches: dict[tuple[str, str], list[str]] = {}
    for rule in rules:
        if rule.startswith("ufw "):
            commands.append(sh("ufw @{words} >/dev/null", words=[*([] if add else ["delete"]), *shlex.split(rule)[1:]]))
        else:
            store, zone, text = rule.split(" ", 2)
            batches.setdefault((store, zone), []).append(f"--{'add' if add else 'remove'}-rich-rule={text}")
    # Change the runtime and permanent configurations separately instead of reloading. A reload would drop the runtime
    # rules of the host's owner and of Docker.
    for (store, zone), options in batches.items():
        commands.append(
            sh("@{command} @{options}", command=_FIREWALLD_STORES[store], options=[f"--zone={zone}", *options])
        )
    return lines(*commands)


def add_rules(rules: Iterable[str]) -> Script:
    """Return the script that adds rules."""
    return _change_rules_script(rules, add=True)


def remove_rules(rules: Iterable[str]) -> Script:
    """Return the script that removes rules."""
    return _change_rules_script(rules, add=False)
