"""Find blocked ports and a wrong MTU between the nodes of a running cluster."""

from collections.abc import Mapping
from dataclasses import dataclass
from ipaddress import IPv4Address

from swarmbook.base.codes import Code
from swarmbook.base.wait import scaled
from swarmbook.book.book import Book
from swarmbook.model.checks import Check
from swarmbook.ssh.commands import Script, lines, sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, number

#: The TCP ports on which the swarm and Consul connect between nodes.
_PORTS = (2377, 7946, 8300, 8301)
_TIMEOUT_S = 10
#: Size of the IP and ICMP headers, in bytes.
_HEADER_BYTES = 28
_CONNECT_COMMAND = """timeout @{seconds} bash -c 'until : <> /dev/tcp/$0/$1; do sleep 0.5; done' @{address} @{port}"""
_PING_COMMAND = "nsenter --net --target @{pid} ping -q -c 1 -i 0.2 -w @{seconds} -M do -s @{size} @{address}"
_INTERFACE_SCRIPT = """command -v nsenter >/dev/null && command -v ping >/dev/null || exit 0
pid=$(@!{running} -q | head -n 1 | xargs -r docker inspect -f '{{.State.Pid}}')
inside() { nsenter --net --target "$pid" "$@"; }
inside ip route flush cache 2>/dev/null  # the kernel would remember a wrong MTU for ten minutes after its repair
describe() { awk '$2 ~ /:$/ { mtu = $5 } $1 == "inet" { sub("/.*", "", $2); print $2, mtu; exit }'; }
echo $pid $(inside ip -4 addr show to @{subnet} 2>/dev/null | describe) $(ip -4 addr show to @{address} | describe) | as interface"""


@dataclass(frozen=True)
class _Interface:
    """A container's interface on the overlay network, and the MTU of its node's link."""

    pid: int
    address: str
    mtu: int
    link_mtu: int


def _failures_probe(tests: Mapping[tuple[str, int], Script]) -> Probe[list[tuple[str, int]]]:
    """Build a probe that runs commands concurrently, and gives the keys of those that did not succeed."""
    started = (
        sh("(@!{test} >/dev/null 2>&1 && echo @{index}) &", test=test, index=index)
        for index, test in enumerate(tests.values())
    )
    script = sh("{\n@!{tests}\nwait; } | as passed", tests=lines(*started))
    return Probe(script, lambda facts: [key for index, key in enumerate(tests) if str(index) not in facts["passed"]])


_LISTENING_PORTS: Probe[list[int]] = Probe(
    sh("ss -Hltn | awk '{ print $4 }' | as listening"),
    lambda facts: [port for port in _PORTS if any(each.endswith(f":{port}") for each in facts["listening"])],
)


def port_checks(book: Book) -> list[Check]:
    """Check that every node can connect to the ports on which the other nodes' swarm and Consul listen."""
    addresses = {node.name: node.private_address for node in book.nodes}
    listening = book.fleet.each(lambda host: host.ask(_LISTENING_PORTS, quiet=True))
    seconds = int(scaled(_TIMEOUT_S, book.params.wait_timeout))

    def check(host: Host) -> Check:
        tests = {}
        for name, ports in listening.items():
            for port in ports:
                if name != host.name:
                    tests[(name, port)] = sh(_CONNECT_COMMAND, seconds=seconds, address=addresses[name], port=port)
        blocked = ", ".join(f"{port}/tcp of {name}" for name, port in host.ask(_failures_probe(tests), quiet=True))
        return Check(
            host.name, "blocked ports", wanted="none", seen=blocked or "none", ok=not blocked, code=Code.PORTS_CLOSED
        )

    return list(book.fleet.each(check).values()) if len(listening) > 1 else []


def _parse_interface(facts: Facts) -> _Interface | None:
    match "".join(facts.get("interface", ())).split():
        case [pid, address, mtu, _, link_mtu]:
            return _Interface(number(pid), str(IPv4Address(address)), number(mtu), number(link_mtu))
    return None


def _interface_probe(running: Script, subnet: str, address: str) -> Probe[_Interface | None]:
    return Probe(sh(_INTERFACE_SCRIPT, running=running, subnet=subnet, address=address), _parse_interface)


def overlay_checks(book: Book, containers: Mapping[str, Script]) -> list[Check]:
    """Check that small and full-sized packets pass between containers on the overlay network.

    ``containers`` holds a ``docker ps`` command for each node. A node without that container, or without ``ping``, gets
    no check.
    """
    addresses = {node.name: node.private_address for node in book.nodes}
    seconds = int(scaled(_TIMEOUT_S, book.params.wait_timeout))

    def locate(host: Host) -> _Interface | None:
        probe = _interface_probe(containers[host.name], book.params.overlay_subnet, addresses[host.name])
        return host.ask(probe, quiet=True)

    found = {name: each for name, each in book.fleet.each(locate, containers).items() if each}

    def check(host: Host) -> Check:
        own = found[host.name]
        title = "packets on the overlay network"
        tests = {}
        for name, other in found.items():
            for size in (0, own.mtu - _HEADER_BYTES):
                if name != host.name:
                    tests[(name, size)] = sh(
                        _PING_COMMAND, pid=own.pid, seconds=seconds, size=size, address=other.address
                    )
        lost = host.ask(_failures_probe(tests), quiet=True)
        if blocked := ", ".join(name for name, size in lost if not size):
            actual = f"none reach {blocked}; check that 4789/udp, 7946/udp and, with encryption, ESP are not blocked"
            return Check(host.name, title, wanted="delivered", seen=actual, ok=False, code=Code.PORTS_CLOSED)
        too_large = ", ".join(f"{name} (MTU {found[name].link_mtu})" for name, _ in lost)
        actual = f"{own.mtu} bytes are lost between this node (MTU {own.link_mtu}) and {too_large}"
        return Check(
            host.name,
            title,
            wanted="delivered",
            seen=actual if lost else "delivered",
            ok=not lost,
            code=Code.PACKETS_TOO_LARGE,
        )

    return list(book.fleet.each(check, found).values()) if len(found) > 1 else []
