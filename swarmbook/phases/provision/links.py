"""Test the connections between nodes on the cluster's ports.

Nothing has to be installed: every machine has bash to connect and ``systemd-socket-activate`` to listen.

A slow machine must not be mistaken for a closed port, so a single test has no timeout. A node's round ends when none of
its tests has produced a result for a while. Unanswered tests are repeated as long as the rounds make progress.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.base.wait import scaled, wait_for
from swarmbook.components.firewall.ports import Port
from swarmbook.model.node import Node
from swarmbook.phases.provision.link_results import LinkResults, LinkTest, LinkTestTracker, RoundResults
from swarmbook.ssh.commands import lines, sh
from swarmbook.ssh.fleet import Fleet
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, number

#: A node's round ends after this many seconds without a result. Packets that a firewall drops never produce one.
_IDLE_TIMEOUT_S = 3
#: Maximum number of nodes on one computer (as in a lab) that run their tests at once. Each test starts a process.
_MAX_SENDERS = 4
#: Listeners exit after this many seconds without being polled, so a killed run does not leave them behind.
_LISTENER_TTL_S = 60

_LISTENER_FOLDER = re.compile(r"/run/swarmbook-preflight-[A-Za-z0-9]{6}")
_PROTOCOL_AND_PORT = re.compile(r"(?P<protocol>tcp|udp)/(?P<number>[0-9]{1,5})")


# -- probes ---


@dataclass(frozen=True)
class NodeListeners:
    """The folder in which a node stores received datagrams, and the protocol and port of each listener that started."""

    folder: str
    ports: frozenset[tuple[str, int]]


def _start_listeners_probe(address: str, free: Sequence[Port]) -> Probe[NodeListeners]:
    """Start background listeners on the free ports of the node's private address."""
    tcp = [port for port in free if port.protocol == "tcp"]
    script = [
        sh(
            """dir=$(mktemp -d /run/swarmbook-preflight-XXXXXX) || exit 1
listen() { setsid systemd-socket-activate "$@" </dev/null >/dev/null 2>&1 & echo $! >> $dir/pids; }
# Wait until the listener is up, or has exited because its port is in use.
up() { while kill -0 $3 2>/dev/null; do ss -H -ln$1 "sport = :$2" | grep -q . && echo "$4/$2" && return; sleep 0.05; done; }
setsid sh -c 'while sleep 5; [ -d "$0" ]; do
  [ $(($(date +%s) - $(stat -c %Y "$0"))) -lt "$1" ] || { for pid in $(cat "$0/pids"); do kill -- -$pid; done; rm -rf "$0"; }
done' $dir @{forgotten} </dev/null >/dev/null 2>&1 &
echo $dir | as folder""",
            forgotten=_LISTENER_TTL_S,
        )
    ]
    if tcp:  # The listener never calls accept(), because the kernel completes connections while the sockets are open.
        ends = [word for port in tcp for word in ("-l", f"{address}:{port.number}")]
        script.append(sh("listen @{ends} /bin/sleep infinity; holder=$!", ends=ends))
    waits = [sh("up t @{number} $holder tcp", number=port.number) for port in tcp]
    for port in free:
        # Start one process per UDP port, because systemd-socket-activate hands its sockets over when the first datagram
        # arrives.
        if port.protocol == "udp":
            script.append(
                sh(
                    "listen -d -l @{end} /bin/sh -c 'exec cat <&3 >> '$dir/@{number}; pid_@!{word}=$!",
                    end=f"{address}:{port.number}",
                    number=port.number,
                    word=sh("@{number}", number=port.number),
                )
            )
            waits.append(
                sh("up u @{number} $pid_@!{word} udp", number=port.number, word=sh("@{number}", number=port.number))
            )
    script.append(sh("{ @!{waits}\n} | as up", waits=lines(*waits)) if waits else sh(": | as up"))
    return Probe(lines(*script), _parse_listeners)


def _parse_listeners(facts: Facts) -> NodeListeners:
    folder = "".join(facts["folder"])
    if not _LISTENER_FOLDER.fullmatch(folder):
        raise ValueError(f"unexpected directory: {folder[:80]!r}")
    ends = set()
    for line in filter(None, facts["up"]):
        match = _PROTOCOL_AND_PORT.fullmatch(line)
        if match is None:
            raise ValueError(f"invalid port: {line[:80]!r}")
        ends.add((match["protocol"], number(match["number"], 65535)))
    return NodeListeners(folder, frozenset(ends))


#: Runs the tests. Each input line for TCP has a name, an address and a port. Results are printed as soon as they are
#: known, so that the caller sees progress. A lost ping is reported before the retry, because two attempts without
#: output would exceed the idle timeout. If the retry succeeds, its result (`through`) overrides the earlier failure
#: (`split`).
_TEST_SCRIPT = """while read -r name at port; do [ -z "$name" ] || (
  why=$( { exec 3<>"/dev/tcp/$at/$port"; } 2>&1 ) && said=through || case $why in *'Connection refused'*) said=refused ;; *'timed out'*) exit ;; *) said=barred ;; esac
  echo "$said $name tcp $port" ) & done <<< "$1"
[ -z "$2" ] || (for pause in 0 0.1 0.1; do sleep $pause; while read -r at port; do [ -z "$at" ] || echo "$4" > "/dev/udp/$at/$port"; done <<< "$2"; done) 2>/dev/null &
command -v ping >/dev/null && while read -r name at; do [ -z "$name" ] ||
  ( for count in 1 3; do
      ping -q -W 2 -M do -s $5 -c $count -i 0.2 $at >/dev/null 2>&1 && { echo "through $name full 0"; break; }
      echo "split $name full 0"
    done ) & done <<< "$3"
wait"""


def _link_tests_probe(
    own_name: str,
    tests: Sequence[LinkTest],
    addresses: Mapping[str, str],
    mtu: int,
    idle_timeout_s: int = _IDLE_TIMEOUT_S,
) -> Probe[RoundResults]:
    """Run one node's tests concurrently.

    ``own_name`` is sent in each datagram, and ``mtu`` is the MTU of the node's link.
    """
    by_protocol = {kind: [test for test in tests if test.protocol == kind] for kind in ("tcp", "udp", "full")}
    script = sh(
        """export LC_ALL=C
exec 4< <(exec setsid bash -c @{connect} tries @{tcp} @{udp} @{full} @{own} @{size} 2>/dev/null)
group=$!
while read -r -t @{silence} -u 4 line; do echo "$line"; done
kill -KILL -- -$group 2>/dev/null
true""",
        connect=_TEST_SCRIPT,
        tcp="\n".join(f"{test.target} {addresses[test.target]} {test.port}" for test in by_protocol["tcp"]),
        udp="\n".join(f"{addresses[test.target]} {test.port}" for test in by_protocol["udp"]),
        full="\n".join(f"{test.target} {addresses[test.target]}" for test in by_protocol["full"]),
        own=own_name,
        size=mtu - 28,
        silence=idle_timeout_s,
    )
    sent = frozenset(tests)

    def read(facts: Facts) -> RoundResults:
        found: dict[str, set[LinkTest]] = {"through": set(), "refused": set(), "barred": set(), "split": set()}
        for outcome, name, protocol, port in (line.split() for line in facts["tries"] if line):
            test = LinkTest(name, protocol, number(port, 65535))
            if test in sent:
                found[outcome].add(test)
        # A connection that was rejected before it reached the target node ("barred") counts as unanswered.
        return RoundResults(*(frozenset(found[outcome]) for outcome in ("through", "refused", "split")))

    return Probe(sh("bash -c @{script} | as tries", script=script), read)


def _received_datagrams_probe(folder: str) -> Probe[frozenset[tuple[str, int]]]:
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


#: Kills the listeners recorded in ``$dir``, and removes the directory. Each process's command line is checked first,
#: because a PID recorded by a killed run may have been reused.
STOP_LISTENERS = sh("""for pid in $(cat "$dir/pids" 2>/dev/null); do
  case $(tr '\\0' ' ' < /proc/$pid/cmdline 2>/dev/null) in
    *systemd-socket-activate\\ *|/bin/sleep\\ infinity*|/bin/sh*cat*|cat*) kill -s KILL -- -$pid && while grep -q '^State:.[^Z]' /proc/$pid/status; do sleep 0.05; done ;;
  esac 2>/dev/null
done
rm -rf "$dir\"""")


def _stop_listeners_probe(folder: str) -> Probe[None]:
    return Probe(sh("dir=@{folder}\n@!{clear}", folder=folder, clear=STOP_LISTENERS), lambda facts: None)


# -- running the tests ---


def _sender_groups(names: Iterable[str], kernels: Mapping[str, str]) -> list[list[str]]:
    """Split the nodes into groups, so that only a few nodes on the same computer run their tests at once.

    ``kernels`` holds each node's boot ID, which is the same for all containers on one computer.

    Example:
        >>> _sender_groups(["sw1", "sw2"], {"sw1": "a", "sw2": "b"})
        [['sw1', 'sw2']]
    """
    groups: dict[int, list[str]] = defaultdict(list)
    senders: Counter[str] = Counter()
    for name in names:
        groups[senders[kernels[name]] // _MAX_SENDERS].append(name)
        senders[kernels[name]] += 1
    return list(groups.values())


def check_links(
    fleet: Fleet,
    nodes: Sequence[Node],
    ports: Sequence[Port],
    busy: Mapping[str, frozenset[Port]],
    mtu: Mapping[str, int],
    kernels: Mapping[str, str],
    used: Collection[str] = (),
    *,
    timeout_s: float,
) -> dict[str, LinkResults]:
    """Test every port between every pair of nodes, and return the results by node.

    Args:
        busy: Ports that are already in use, by node. Only the TCP ports among them are tested.
        mtu: The MTU of each node's link, in bytes.
        kernels: The boot ID of each node's kernel.
        used: Nodes that get no test listeners, because a service that is starting there could find its port taken.
        timeout_s: The timeout for all rounds together.

    Raises:
        WaitTimeout: The tests were still making progress at the timeout.
    """
    if len(nodes) < 2:
        return {node.name: LinkResults(mtu=mtu[node.name]) for node in nodes}
    addresses = {node.name: node.private_address for node in nodes}
    free = {}
    for name in addresses:
        free[name] = [port for port in ports if port not in busy[name] and name not in used]
    listeners: dict[str, NodeListeners] = {}

    def listen(host: Host) -> None:
        listeners[host.name] = host.ask(
            _start_listeners_probe(addresses[host.name], free[host.name]), timeout_s=timeout_s
        )

    def stop_listening(host: Host) -> None:
        host.ask(_stop_listeners_probe(listeners[host.name].folder))

    try:
        fleet.each(listen, [name for name in addresses if free[name]])
        links = LinkTestTracker(
            addresses,
            {name: listener.ports for name, listener in listeners.items()},
            {name: [(port.protocol, port.number) for port in ports if port in busy[name]] for name in addresses},
        )

        def run_tests(host: Host) -> RoundResults:
            probe = _link_tests_probe(
                host.name,
                tests=sorted(links.pending[host.name]),
                addresses=addresses,
                mtu=mtu[host.name],
                idle_timeout_s=int(scaled(_IDLE_TIMEOUT_S, timeout_s)),
            )
            return host.ask(probe, timeout_s=timeout_s, quiet=True)

        def one_round() -> tuple[bool, str]:
            answers: dict[str, RoundResults] = {}
            for group in _sender_groups((name for name in addresses if links.pending[name]), kernels):
                answers |= fleet.each(run_tests, group)
            links.record_round(
                answers,
                fleet.each(
                    lambda host: host.ask(_received_datagrams_probe(listeners[host.name].folder), quiet=True), listeners
                ),
            )
            return links.finished, str(links)

        wait_for(
            "the port tests between the nodes have finished",
            one_round,
            timeout_s=timeout_s,
            where=", ".join(addresses),
            next="the nodes are responding slowly; increase wait_timeout in the parameters",
        )
    finally:
        fleet.each(stop_listening, listeners)
    return {name: links.results_of(name, ports, mtu[name]) for name in addresses}
