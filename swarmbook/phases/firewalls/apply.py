"""Apply firewall rules, with an automatic rollback unless a new SSH connection confirms them."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, HostUnreachable, SwarmbookError, WorldError
from swarmbook.book.book import Book
from swarmbook.components.firewall.nftables import (
    FOLDER,
    LISTED,
    LOADED,
    PULL_DOWN,
    RULES,
    TABLE,
    UNDO,
    UNIT,
    UNIT_FILE,
)
from swarmbook.components.firewall.ports import Port, Users
from swarmbook.model.node import Node
from swarmbook.ssh.commands import lines, sh
from swarmbook.ssh.fleet import HOSTS_AT_ONCE, fan_out
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, name, number

#: Seconds for the first attempt at a connection between two nodes. A dropped connection takes all of it.
_TRY_S = 2
_NEW = f"{RULES}.new"

#: Before anything listens, and before the network is up. A restart of Debian's own nftables.service flushes all tables:
#: ours comes back.
_UNIT = f"""[Unit]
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
ExecStart=/usr/sbin/nft -f {RULES}

[Install]
WantedBy=sysinit.target
"""

#: Brings back what was confirmed before, or nothing.
_FALL = sh(
    "rm -f @{new}; nft delete table inet @{table}; [ ! -e @{rules} ] || nft -f @{rules}",
    new=_NEW,
    table=TABLE,
    rules=RULES,
)


def put_up(host: Host, rules: str) -> None:
    """Load a node's rules; they are rolled back after the host's timeout unless they are confirmed.

    A run that was killed may have left a timer: what it guards falls first, so that nothing stands unguarded for a
    moment.

    Raises:
        CommandFailed: The kernel does not take them; nothing was loaded.
    """
    host.run(sh("install -d -m 700 @{folder}", folder=FOLDER))
    host.put(_NEW, rules, mode=0o600)
    host.run(
        lines(
            sh("set -e"),
            sh("nft -c -f @{new}", new=_NEW),
            sh(
                """if systemctl is-active -q @{timer}; then systemctl start @{service} || true; systemctl stop @{timer}; fi
systemctl reset-failed @{timer} @{service} 2>/dev/null || true""",
                timer=f"{UNDO}.timer",
                service=f"{UNDO}.service",
            ),
            sh(
                "systemd-run --quiet --collect --unit=@{undo} --on-active=@{seconds} --timer-property=AccuracySec=1s /bin/sh -c @{fall}",
                undo=UNDO,
                seconds=int(host.patience_s),
                fall=_FALL,
            ),
            sh("nft -f @{new}", new=_NEW),
        )
    )


def take_back(host: Host) -> None:
    """Let a wall fall now; where the node cannot be asked, its timer does it."""
    with contextlib.suppress(SwarmbookError):
        host.run(
            sh(
                "if systemctl is-active -q @{timer}; then systemctl start @{service} || true; systemctl stop @{timer}; fi; rm -f @{new}",
                timer=f"{UNDO}.timer",
                service=f"{UNDO}.service",
                new=_NEW,
            ),
            timeout_s=10,
        )


def confirm_all(book: Book, names: Sequence[str]) -> None:
    """Make walls stay, over a boot as well.

    Raises:
        WorldError: One has fallen meanwhile.
    """

    def one(host: Host) -> None:
        host.put(UNIT_FILE, _UNIT)
        if not host.run(sh("systemctl is-active -q @{timer}", timer=f"{UNDO}.timer"), check=False).ok:
            raise _taken_back(
                host.name,
                f"the new rules are confirmed within {host.patience_s:g} s",
                "the rollback timer expired first",
            )
        host.run(
            lines(
                sh("set -e"),
                sh(
                    'systemctl is-active -q @{timer} || { echo "the rollback timer expired: the rules were not confirmed within "@{seconds}" s" >&2; exit 1; }',
                    timer=f"{UNDO}.timer",
                    seconds=int(host.patience_s),
                ),
                sh("mv -f @{new} @{rules}", new=_NEW, rules=RULES),
                sh("@!{listed} > @{loaded}", listed=LISTED, loaded=LOADED),
                sh("systemctl daemon-reload && systemctl enable -q @{unit}", unit=UNIT),
                sh("systemctl restart @{unit}", unit=UNIT),
                sh("systemctl stop @{timer}", timer=f"{UNDO}.timer"),
            )
        )

    book.fleet.each(one, names)


def pull_down(host: Host) -> None:
    """Remove a wall with all that belongs to it."""
    host.run(PULL_DOWN)


# -- what must go on working -------------------------------------------------------------------------------------------


def unanswered_from(
    others: Sequence[Node], ports: Sequence[Port], within_s: int = _TRY_S
) -> Probe[frozenset[tuple[str, int]]]:
    """Ask a node from which ports of the others nothing at all comes back; a refusal is an answer, too.

    Args:
        others: The other nodes.
        ports: Which ports are tried: those of TCP.
        within_s: Seconds that a connection may take.
    """
    tries = [
        sh(
            "(timeout @{within} bash -c @{open} >/dev/null 2>&1; [ $? != 124 ] || echo @{name} @{number}) &",
            within=within_s,
            open=sh("exec 3<>@{end}", end=f"/dev/tcp/{other.private_address}/{port.number}"),
            name=other.name,
            number=port.number,
        )
        for other in others
        for port in ports
        if port.protocol == "tcp"
    ]

    def read(facts: Facts) -> frozenset[tuple[str, int]]:
        pairs = [line.split() for line in facts["silent"] if line]
        return frozenset((name(other), number(port, 65535)) for other, port in pairs)

    return Probe(sh("bash -c @{inner} | as silent", inner=lines(*tries, sh("wait"))), read)


def unanswered(book: Book, ports: Sequence[Port], within_s: int = _TRY_S) -> dict[str, frozenset[tuple[str, int]]]:
    """Ask every node from which ports of the others nothing comes back."""
    nodes = book.nodes
    among = [port for port in ports if Users.NODES in port.users]

    def one(host: Host) -> frozenset[tuple[str, int]]:
        return host.ask(unanswered_from([node for node in nodes if node.name != host.name], among, within_s))

    return book.fleet.each(one)


def still_reached(book: Book, ports: Sequence[Port], before: Mapping[str, frozenset[tuple[str, int]]]) -> None:
    """Log in to every node once more, and try the ways between them.

    Args:
        book: The open book.
        ports: The cluster's.
        before: What did not answer before the walls stood: that is not their doing.

    Raises:
        WorldError: Something is shut that must not be.
    """

    def log_in(node: Node) -> None:
        host = Host(node, book.cluster, book.transcript, patience_s=book.fleet[node.name].patience_s)
        try:
            host.run(sh("true"), quiet=True)
        finally:
            host.close()

    try:
        fan_out(log_in, {node.name: node for node in book.nodes}, HOSTS_AT_ONCE)
        lost = {one: silent - before[one] for one, silent in unanswered(book, ports).items()}
        if any(
            lost.values()
        ):  # a slow node is not a closed port; half of the time until the rollback is left for confirming
            again = unanswered(book, ports, book.params.wait_timeout // 2)
            lost = {one: silent & again[one] for one, silent in lost.items()}
    except (HostUnreachable, CommandFailed) as error:
        raise _taken_back(error.where or "", "a new SSH login succeeds", error.seen or error.what) from None
    if any(lost.values()):
        said = [
            f"{one} cannot reach {port}/tcp on {other}" for one, ways in lost.items() for other, port in sorted(ways)
        ]
        raise _taken_back(
            ", ".join(sorted({other for ways in lost.values() for other, _ in ways})),
            "all previously open connections between the nodes still work",
            "\n".join(said[:20]),
        )


def _taken_back(where: str, wanted: str, seen: str) -> WorldError:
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
