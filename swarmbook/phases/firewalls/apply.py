"""Apply firewall rules, with an automatic rollback unless a new SSH connection confirms them."""

import contextlib
from collections.abc import Mapping, Sequence

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, HostUnreachable, SwarmbookError, WorldError
from swarmbook.book.book import Book
from swarmbook.components.firewall.nftables import (
    CONFIRMED_HASH_FILE,
    FOLDER,
    REMOVE_FIREWALL,
    ROLLBACK_UNIT,
    RULES_FILE,
    TABLE,
    TABLE_HASH,
    UNIT,
    UNIT_FILE,
)
from swarmbook.components.firewall.ports import AllowedSources, Port
from swarmbook.model.command import Excerpt
from swarmbook.model.node import Node
from swarmbook.ssh.commands import lines, sh, shown_as
from swarmbook.ssh.fleet import MAX_CONCURRENT_HOSTS, fan_out
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, name, number

#: Timeout for the first attempt at a connection between two nodes. A blocked port always takes this long.
_CONNECT_TIMEOUT_S = 2
_NEW_RULES_FILE = f"{RULES_FILE}.new"
_LOAD_RULES = Excerpt(
    f"nft -f {RULES_FILE}",
    note="the uploaded file ends in .new until the rules are confirmed",
    is_equivalent=True,
    is_emphasized=True,
)

#: Loads the rules before the network is up and before any service listens. Restarting Debian's nftables.service flushes
#: all tables, so this unit restarts with it.
_SYSTEMD_UNIT = f"""[Unit]
Description=swarmbook's wall: the cluster's ports are for its nodes
DefaultDependencies=no
After=nftables.service
PartOf=nftables.service
Wants=network-pre.target
Before=network-pre.target docker.service shutdown.target
Conflicts=shutdown.target
RequiresMountsFor={FOLDER}

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/sbin/nft -f {RULES_FILE}

[Install]
WantedBy=sysinit.target
"""

#: Restores the last confirmed rules, or removes the table if there are none.
_ROLLBACK_SCRIPT = sh(
    "rm -f @{new}; nft delete table inet @{table}; [ ! -e @{rules} ] || nft -f @{rules}",
    new=_NEW_RULES_FILE,
    table=TABLE,
    rules=RULES_FILE,
)


def load_rules(host: Host, rules: str) -> None:
    """Load a node's rules. They are rolled back after the host's timeout unless they are confirmed.

    If a killed run left a rollback pending, that rollback runs first. Unconfirmed rules therefore always have a
    rollback timer.

    Raises:
        CommandFailed: The kernel rejected the rules. Nothing was loaded.
    """
    host.run(sh("install -d -m 700 @{folder}", folder=FOLDER))
    host.put(_NEW_RULES_FILE, rules, mode=0o600)
    host.run(
        lines(
            sh("set -e"),
            sh("nft -c -f @{new}", new=_NEW_RULES_FILE),
            sh(
                """if systemctl is-active -q @{timer}; then systemctl start @{service} || true; systemctl stop @{timer}; fi
systemctl reset-failed @{timer} @{service} 2>/dev/null || true""",
                timer=f"{ROLLBACK_UNIT}.timer",
                service=f"{ROLLBACK_UNIT}.service",
            ),
            sh(
                "systemd-run --quiet --collect --unit=@{undo} --on-active=@{seconds} --timer-property=AccuracySec=1s /bin/sh -c @{fall}",
                undo=ROLLBACK_UNIT,
                seconds=int(host.timeout_s),
                fall=_ROLLBACK_SCRIPT,
            ),
            shown_as(sh("nft -f @{new}", new=_NEW_RULES_FILE), _LOAD_RULES),
        )
    )


def roll_back(host: Host) -> None:
    """Roll back the unconfirmed rules now. An unreachable node rolls back when its timer expires."""
    with contextlib.suppress(SwarmbookError):
        host.run(
            sh(
                "if systemctl is-active -q @{timer}; then systemctl start @{service} || true; systemctl stop @{timer}; fi; rm -f @{new}",
                timer=f"{ROLLBACK_UNIT}.timer",
                service=f"{ROLLBACK_UNIT}.service",
                new=_NEW_RULES_FILE,
            ),
            timeout_s=10,
        )


def confirm_rules(book: Book, names: Sequence[str]) -> None:
    """Confirm the new rules, and make them persistent across reboots.

    Raises:
        WorldError: A node has already rolled back.
    """

    def confirm(host: Host) -> None:
        host.put(UNIT_FILE, _SYSTEMD_UNIT)
        if not host.run(sh("systemctl is-active -q @{timer}", timer=f"{ROLLBACK_UNIT}.timer"), check=False).ok:
            raise _rolled_back_error(
                host.name,
                f"the new rules are confirmed within {host.timeout_s:g} s",
                "the rollback timer expired first",
            )
        host.run(
            lines(
                sh("set -e"),
                sh(
                    'systemctl is-active -q @{timer} || { echo "the rollback timer expired: the rules were not confirmed within "@{seconds}" s" >&2; exit 1; }',
                    timer=f"{ROLLBACK_UNIT}.timer",
                    seconds=int(host.timeout_s),
                ),
                sh("mv -f @{new} @{rules}", new=_NEW_RULES_FILE, rules=RULES_FILE),
                sh("@!{listed} > @{loaded}", listed=TABLE_HASH, loaded=CONFIRMED_HASH_FILE),
                sh("systemctl daemon-reload && systemctl enable -q @{unit}", unit=UNIT),
                sh("systemctl restart @{unit}", unit=UNIT),
                shown_as(sh("systemctl stop @{timer}", timer=f"{ROLLBACK_UNIT}.timer")),
            )
        )

    book.fleet.each(confirm, names)


def remove_firewall(host: Host) -> None:
    """Remove the firewall's table, unit and files."""
    host.run(REMOVE_FIREWALL)


# -- connectivity checks ---


def unreachable_ports_probe(
    others: Sequence[Node], ports: Sequence[Port], within_s: int = _CONNECT_TIMEOUT_S
) -> Probe[frozenset[tuple[str, int]]]:
    """Build a probe for the other nodes' TCP ports that time out. A refused connection counts as a response."""
    attempts = []
    for other in others:
        for port in ports:
            if port.protocol == "tcp":
                attempts.append(
                    sh(
                        "(timeout @{within} bash -c @{open} >/dev/null 2>&1; [ $? != 124 ] || echo @{name} @{number}) &",
                        within=within_s,
                        open=sh("exec 3<>@{end}", end=f"/dev/tcp/{other.private_address}/{port.number}"),
                        name=other.name,
                        number=port.number,
                    )
                )

    def read(facts: Facts) -> frozenset[tuple[str, int]]:
        pairs = [line.split() for line in facts["silent"] if line]
        return frozenset((name(other), number(port, 65535)) for other, port in pairs)

    return Probe(sh("bash -c @{inner} | as silent", inner=lines(*attempts, sh("wait"))), read)


def timed_out_ports(
    book: Book, ports: Sequence[Port], within_s: int = _CONNECT_TIMEOUT_S
) -> dict[str, frozenset[tuple[str, int]]]:
    """Return, for each node, the other nodes' ports that time out."""
    nodes = book.nodes
    inter_node_ports = [port for port in ports if AllowedSources.NODES in port.users]

    def probe_host(host: Host) -> frozenset[tuple[str, int]]:
        return host.ask(
            unreachable_ports_probe([node for node in nodes if node.name != host.name], inter_node_ports, within_s)
        )

    return book.fleet.each(probe_host)


def require_connectivity(book: Book, ports: Sequence[Port], before: Mapping[str, frozenset[tuple[str, int]]]) -> None:
    """Check that new SSH logins and the connections between the nodes still work.

    ``before`` lists the connections that already timed out before the rules were loaded. They are ignored.

    Raises:
        WorldError: The rules block a required connection.
    """

    def log_in(node: Node) -> None:
        host = Host(node, book.cluster, book.transcript, timeout_s=book.fleet[node.name].timeout_s)
        try:
            host.run(sh("true"), quiet=True)
        finally:
            host.close()

    try:
        fan_out(log_in, {node.name: node for node in book.nodes}, MAX_CONCURRENT_HOSTS)
        lost = {source: blocked - before[source] for source, blocked in timed_out_ports(book, ports).items()}
        # Retry, so that a slow node is not mistaken for a closed port. Use at most half of the time before the
        # automatic rollback, which leaves the rest for confirming the rules.
        if any(lost.values()):
            retried = timed_out_ports(book, ports, book.params.wait_timeout // 2)
            lost = {source: blocked & retried[source] for source, blocked in lost.items()}
    except (HostUnreachable, CommandFailed) as error:
        raise _rolled_back_error(error.where or "", "a new SSH login succeeds", error.seen or error.what) from None
    if any(lost.values()):
        failures = [
            f"{source} cannot reach {port}/tcp on {other}"
            for source, blocked_ports in lost.items()
            for other, port in sorted(blocked_ports)
        ]
        raise _rolled_back_error(
            ", ".join(sorted({other for blocked_ports in lost.values() for other, _ in blocked_ports})),
            "all previously open connections between the nodes still work",
            "\n".join(failures[:20]),
        )


def _rolled_back_error(where: str, wanted: str, seen: str) -> WorldError:
    return WorldError(
        "the new firewall rules blocked required connections and were rolled back; "
        "unreachable nodes roll back automatically within wait_timeout",
        where=where,
        wanted=wanted,
        seen=seen,
        next=(
            "check that the nodes connect to each other from the listed addresses: swarmbook ls; "
            "if they do not, set private_addresses; to disable the firewall, set firewall: never"
        ),
        code=Code.WALL_TAKEN_BACK,
    )
