"""Test the connections between nodes on the cluster's ports.

Nothing has to be installed: every machine has systemd, whose ``systemd-socket-activate`` listens, and bash, which
connects.

A slow machine is no closed port. No try has a time of its own: a node's tries end when nothing has come of any of them
for a while, and what has had no answer is tried again, as long as another round still brings something.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.base.wait import scaled, wait_for
from swarmbook.components.firewall.ports import Port
from swarmbook.model.node import Node
from swarmbook.phases.provision.link_results import Answers, Links, LinkTest, Received
from swarmbook.ssh.commands import lines, sh
from swarmbook.ssh.fleet import Fleet
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, number

#: Seconds in which nothing came of any try of a node: what a firewall drops is silent for longer.
_SILENCE_S = 3
#: Nodes of one computer that send at once, as lab machines do. Each starts a process for every try.
_SENDERS = 4
#: Listeners end by themselves where no one has looked at them for so long: of a run that was killed.
_FORGOTTEN_S = 60

_FOLDER = re.compile(r"/run/swarmbook-preflight-[A-Za-z0-9]{6}")
_END = re.compile(r"(?P<protocol>tcp|udp)/(?P<number>[0-9]{1,5})")


# -- what a node is asked ----------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class Listening:
    """A node's test listeners.

    Args:
        folder: Where what arrives is kept.
        ends: Protocol and port of those that have come up.
    """

    folder: str
    ends: frozenset[tuple[str, int]]


def _listen(own: str, free: Sequence[Port]) -> Probe[Listening]:
    """Listen at the free ports in the background.

    Args:
        own: The node's private address.
        free: Ports without a listener.
    """
    tcp = [port for port in free if port.protocol == "tcp"]
    script = [
        sh(
            """dir=$(mktemp -d /run/swarmbook-preflight-XXXXXX) || exit 1
listen() { setsid systemd-socket-activate "$@" </dev/null >/dev/null 2>&1 & echo $! >> $dir/pids; }
# It is up, or has ended: another process has taken its port.
up() { while kill -0 $3 2>/dev/null; do ss -H -ln$1 "sport = :$2" | grep -q . && echo "$4/$2" && return; sleep 0.05; done; }
setsid sh -c 'while sleep 5; [ -d "$0" ]; do
  [ $(($(date +%s) - $(stat -c %Y "$0"))) -lt "$1" ] || { for pid in $(cat "$0/pids"); do kill -- -$pid; done; rm -rf "$0"; }
done' $dir @{forgotten} </dev/null >/dev/null 2>&1 &
echo $dir | as folder""",
            forgotten=_FORGOTTEN_S,
        )
    ]
    if tcp:  # no one has to accept: the kernel completes connections as long as someone holds the sockets
        ends = [word for port in tcp for word in ("-l", f"{own}:{port.number}")]
        script.append(sh("listen @{ends} /bin/sleep infinity; holder=$!", ends=ends))
    waits = [sh("up t @{number} $holder tcp", number=port.number) for port in tcp]
    for port in free:
        if port.protocol == "udp":  # each of its own: they are handed over at the first datagram
            script.append(
                sh(
                    "listen -d -l @{end} /bin/sh -c 'exec cat <&3 >> '$dir/@{number}; pid_@!{word}=$!",
                    end=f"{own}:{port.number}",
                    number=port.number,
                    word=sh("@{number}", number=port.number),
                )
            )
            waits.append(
                sh("up u @{number} $pid_@!{word} udp", number=port.number, word=sh("@{number}", number=port.number))
            )
    script.append(sh("{ @!{waits}\n} | as up", waits=lines(*waits)) if waits else sh(": | as up"))
    return Probe(lines(*script), _read_listening)


def _read_listening(facts: Facts) -> Listening:
    folder = "".join(facts["folder"])
    if not _FOLDER.fullmatch(folder):
        raise ValueError(f"unexpected directory: {folder[:80]!r}")
    ends = set()
    for line in filter(None, facts["up"]):
        match = _END.fullmatch(line)
        if match is None:
            raise ValueError(f"invalid port: {line[:80]!r}")
        ends.add((match["protocol"], number(match["number"], 65535)))
    return Listening(folder, frozenset(ends))


#: One line a connection: name, address, port. What it comes to is said when it is known, so that the reader sees that
#: something goes on. A lost packet is reported before it is sent again: both pings together outlast the silence. A
#: later `through` overrules `split`.
_CONNECT = """while read -r name at port; do [ -z "$name" ] || (
  why=$( { exec 3<>"/dev/tcp/$at/$port"; } 2>&1 ) && said=through || case $why in *'Connection refused'*) said=refused ;; *'timed out'*) exit ;; *) said=barred ;; esac
  echo "$said $name tcp $port" ) & done <<< "$1"
[ -z "$2" ] || (for pause in 0 0.1 0.1; do sleep $pause; while read -r at port; do [ -z "$at" ] || echo "$4" > "/dev/udp/$at/$port"; done <<< "$2"; done) 2>/dev/null &
command -v ping >/dev/null && while read -r name at; do [ -z "$name" ] ||
  ( for count in 1 3; do
      ping -q -W 2 -M do -s $5 -c $count -i 0.2 $at >/dev/null 2>&1 && { echo "through $name full 0"; break; }
      echo "split $name full 0"
    done ) & done <<< "$3"
wait"""


def _try(
    own: str, tries: Sequence[LinkTest], addresses: Mapping[str, str], mtu: int, silence_s: int = _SILENCE_S
) -> Probe[Answers]:
    """Send from one node to the others, all at once.

    Args:
        own: Its name, which its datagrams say.
        tries: What to try.
        addresses: Of the other nodes, by name.
        mtu: Of its link.
        silence_s: Seconds without any answer after which the round ends.
    """
    of = {kind: [one for one in tries if one.protocol == kind] for kind in ("tcp", "udp", "full")}
    script = sh(
        """export LC_ALL=C
exec 4< <(exec setsid bash -c @{connect} tries @{tcp} @{udp} @{full} @{own} @{size} 2>/dev/null)
group=$!
while read -r -t @{silence} -u 4 line; do echo "$line"; done
kill -KILL -- -$group 2>/dev/null
true""",
        connect=_CONNECT,
        tcp="\n".join(f"{one.to} {addresses[one.to]} {one.port}" for one in of["tcp"]),
        udp="\n".join(f"{addresses[one.to]} {one.port}" for one in of["udp"]),
        full="\n".join(f"{one.to} {addresses[one.to]}" for one in of["full"]),
        own=own,
        size=mtu - 28,
        silence=silence_s,
    )
    sent = frozenset(tries)

    def read(facts: Facts) -> Answers:
        found: dict[str, set[LinkTest]] = {"through": set(), "refused": set(), "barred": set(), "split": set()}
        for said, name, protocol, port in (line.split() for line in facts["tries"] if line):
            one = LinkTest(name, protocol, number(port, 65535))
            if one in sent:
                found[said].add(one)
        # One that is barred on the way has had no answer from the other node.
        return Answers(*(frozenset(found[said]) for said in ("through", "refused", "split")))

    return Probe(sh("bash -c @{script} | as tries", script=script), read)


def _arrived(folder: str) -> Probe[frozenset[tuple[str, int]]]:
    """Read the sender and the port of every datagram that has arrived so far."""
    script = sh(
        """touch @{folder} && cd @{folder} && for port in [0-9]*; do [ -e "$port" ] && sort -u "$port" | sed "s/^/$port /"; done | as arrived
true""",
        folder=folder,
    )

    def read(facts: Facts) -> frozenset[tuple[str, int]]:
        pairs = (line.split() for line in facts.get("arrived", ()))
        return frozenset((pair[1], number(pair[0], 65535)) for pair in pairs if len(pair) == 2)

    return Probe(script, read)


#: Ends the listeners of the folder ``$dir``, and takes it away. A number may be another process's by now, of a run that
#: was killed.
CLEAR = sh("""for pid in $(cat "$dir/pids" 2>/dev/null); do
  case $(tr '\\0' ' ' < /proc/$pid/cmdline 2>/dev/null) in
    *systemd-socket-activate\\ *|/bin/sleep\\ infinity*|/bin/sh*cat*|cat*) kill -s KILL -- -$pid && while grep -q '^State:.[^Z]' /proc/$pid/status; do sleep 0.05; done ;;
  esac 2>/dev/null
done
rm -rf "$dir\"""")


def _clear(folder: str) -> Probe[None]:
    """End a node's listeners."""
    return Probe(sh("dir=@{folder}\n@!{clear}", folder=folder, clear=CLEAR), lambda facts: None)


# -- the tries ---------------------------------------------------------------------------------------------------------


def _groups(names: Iterable[str], kernels: Mapping[str, str]) -> list[list[str]]:
    """Return who sends at once: every machine, but only some of those that share a computer.

    Example:
        >>> _groups(["sw1", "sw2"], {"sw1": "a", "sw2": "b"})
        [['sw1', 'sw2']]

    Args:
        names: Who has something to send.
        kernels: The boot id of each one's kernel; containers on one computer have the same.
    """
    groups: dict[int, list[str]] = defaultdict(list)
    senders: Counter[str] = Counter()
    for name in names:
        groups[senders[kernels[name]] // _SENDERS].append(name)
        senders[kernels[name]] += 1
    return list(groups.values())


def try_links(
    fleet: Fleet,
    nodes: Sequence[Node],
    ports: Sequence[Port],
    busy: Mapping[str, frozenset[Port]],
    mtu: Mapping[str, int],
    kernels: Mapping[str, str],
    used: Collection[str] = (),
    *,
    timeout_s: float,
) -> dict[str, Received]:
    """Try every port between every two nodes.

    Args:
        fleet: SSH to them.
        nodes: Which.
        ports: Which ports.
        busy: Ports that already have a listener, by node: a connection to it is tried, and no datagram.
        mtu: Of each node's link, bytes.
        kernels: The boot id of each node's kernel.
        used: Nodes on which no test listener is started: what runs there may be about to start, and would find its port
            taken.
        timeout_s: Seconds that all of it may take.

    Returns:
        What each node's tries came to.

    Raises:
        WaitTimeout: The tries still make headway when the time is over.
    """
    if len(nodes) < 2:
        return {node.name: Received(mtu=mtu[node.name]) for node in nodes}
    addresses = {node.name: node.private_address for node in nodes}
    free = {name: [port for port in ports if port not in busy[name] and name not in used] for name in addresses}
    listeners: dict[str, Listening] = {}

    def listen(host: Host) -> None:
        listeners[host.name] = host.ask(_listen(addresses[host.name], free[host.name]), timeout_s=timeout_s)

    def clear(host: Host) -> None:
        host.ask(_clear(listeners[host.name].folder))

    try:
        fleet.each(listen, [name for name in addresses if free[name]])
        links = Links(
            addresses,
            {name: listener.ends for name, listener in listeners.items()},
            {name: [(port.protocol, port.number) for port in ports if port in busy[name]] for name in addresses},
        )

        def send(host: Host) -> Answers:
            probe = _try(
                host.name, sorted(links.open[host.name]), addresses, mtu[host.name], int(scaled(_SILENCE_S, timeout_s))
            )
            return host.ask(probe, timeout_s=timeout_s, quiet=True)

        def one_round() -> tuple[bool, str]:
            answers: dict[str, Answers] = {}
            for group in _groups((name for name in addresses if links.open[name]), kernels):
                answers |= fleet.each(send, group)
            links.take(
                answers, fleet.each(lambda host: host.ask(_arrived(listeners[host.name].folder), quiet=True), listeners)
            )
            return links.over, str(links)

        wait_for(
            "the port tests between the nodes have finished",
            one_round,
            timeout_s=timeout_s,
            where=", ".join(addresses),
            next="the nodes are responding slowly; increase wait_timeout in the parameters",
        )
    finally:
        fleet.each(clear, listeners)
    return {name: links.heard(name, ports, mtu[name]) for name in addresses}
