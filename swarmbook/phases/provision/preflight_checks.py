"""Check that every machine meets the requirements. Nothing is changed."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.text import gib, many
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.firewall.outside import outside_checks
from swarmbook.components.firewall.ports import Port, Users, wanted_ports
from swarmbook.components.host.distros import family_of, lacks_engine_package
from swarmbook.components.host.engine_data import OLDEST_ENGINE, engine_too_old
from swarmbook.components.host.readiness import await_start
from swarmbook.components.images.delivery import images_to_build
from swarmbook.images.builder import require_builder
from swarmbook.model.checks import Check, CheckTable
from swarmbook.model.node import Node
from swarmbook.params import Params
from swarmbook.params.kinds import near_name
from swarmbook.phases.provision.link_results import Received
from swarmbook.phases.provision.links import try_links
from swarmbook.phases.provision.netfilter import netfilter_problems
from swarmbook.phases.provision.preflight_probe import RESOLVES_S, Facts, about_node
from swarmbook.ssh.hosts import Host

#: Free bytes that the system's own disk should have: packages, logs, and what a container writes beside its volumes.
_FREE = 2 * 2**30
#: Seconds that the clocks of two nodes may differ: certificates begin to hold at a moment, and logs are read side by
#: side.
_SKEW_S = 2.0
#: Seconds that a node's clock may differ from this computer's. Certificates are made here, and begin five minutes ago:
#: on nodes that are further behind, none of them would be valid yet.
_SKEW_FROM_HERE_S = 60.0
#: Who may hold a port on a node that the book has been on before; the kernel's VXLAN has no name.
_OURS = {"dockerd", "docker-proxy", "containerd", "consul", "mariadbd", ""}
_ANY = {"0.0.0.0", "*", "::"}  # noqa: S104 - read, not bound


def _ask(host: Host, nodes: Sequence[Node], params: Params) -> Facts:
    await_start(host, params.wait_timeout)  # which opens the connection: its time is not the clock's
    facts = host.ask(about_node([node.name for node in nodes if node.name != host.name]))
    ports = (params.docker_api_port, params.consul_https_port)
    tunnelled = [port for port in ports if host.node.tunnelled(port)]
    return replace(facts, barred=tuple((p, why) for p in tunnelled if (why := host.refuses_forward("127.0.0.1", p))))


def held(ports: Iterable[Port], facts: Facts, address: str) -> dict[Port, str]:
    """Return which of these ports are already taken where the nodes would listen, and by which process."""
    found = {}
    for port in ports:
        for listener in facts.listeners:
            if (listener.protocol, listener.port) == (port.protocol, port.number) and listener.address in {
                *_ANY,
                address,
            }:
                found[port] = listener.process or "the kernel"
    return found


def judge(
    params: Params, nodes: Sequence[Node], seen: Mapping[str, Facts], heard: Mapping[str, Received]
) -> list[Check]:
    """Compare what was found with what is needed; pure.

    Args:
        params: The parameters.
        nodes: The nodes.
        seen: What each says of itself.
        heard: What of it reached the others.
    """
    rows = []
    for node in nodes:
        rows += _alone(node, seen[node.name])
        rows += _platform(params, node, seen[node.name], seen[nodes[0].name].architecture)
        rows += _among(node, nodes, seen)
        rows += _ports(params, node, seen[node.name])
        later = {
            other.name
            for other in nodes
            if _shut_out(params, node, seen[other.name], heard[node.name].closed.get(other.name))
        }
        rows += _links(params, node, nodes, heard[node.name], later)
    return rows


def _shut_out(params: Params, node: Node, other: Facts, closed: Sequence[Port] | None) -> bool:
    """Tell whether another node's firewall blocks this node until notebook 03 admits it.

    This covers swarmbook's own firewall, and a ufw or firewalld that notebook 03 configures.
    """
    if other.host_firewall and closed and params.walled():
        return True
    return bool(other.admits) and node.private_address not in other.admits


def _platform(params: Params, node: Node, facts: Facts, architecture: str) -> list[Check]:
    """Check what would otherwise fail only after the disks are formatted."""
    netfilter = netfilter_problems(facts.netfilter, firewall=params.walled())
    engine, problem = _engine(params, facts)
    return [
        _row(
            node,
            "packet filtering",
            "supported by the kernel",
            "not supported" if netfilter else "nothing is known to be missing",
            not netfilter,
            "; ".join(netfilter),
        ),
        _row(node, "Docker version", f"{OLDEST_ENGINE} or later", engine, not problem, problem),
        _row(
            node,
            "CPU architecture",
            "the same on all nodes",
            facts.architecture,
            facts.architecture == architecture,
            f"all nodes run the same images, so replace this host with an {architecture} host",
        ),
        _row(
            node,
            "cluster on this host",
            f"none, or {params.cluster}",
            facts.owner or "no record",
            facts.owner in ("", params.cluster),
            f"use another host; if that cluster no longer uses this one: swarmbook ssh {node.name} rm /etc/swarmbook/cluster",
        ),
    ]


def _engine(params: Params, facts: Facts) -> tuple[str, str]:
    """Describe the engine that the node has or would get, and say how to fix it if it is unsupported."""
    if params.storage_driver == "devicemapper":
        return (
            f"Docker {OLDEST_ENGINE} removed the devicemapper driver",
            "set storage_driver: overlay2 and storage_layout: lvm-xfs",
        )
    if facts.engine:
        fix = "upgrade the engine, or remove its package and set docker_source: docker"
        return facts.engine, fix if engine_too_old(facts.engine) else ""
    if params.docker_source == "docker":
        return "to be installed from Docker's repository", ""
    if lacks_engine_package(facts.release, facts.candidate):
        return facts.candidate or "the system has no such package", "set docker_source: docker"
    return "to be installed from the system's packages", ""


def _among_nodes(params: Params) -> list[Port]:
    return [port for port in wanted_ports(params) if Users.NODES in port.users]


def _row(node: Node, name: str, wanted: str, seen: str, ok: bool, fix: str, code: Code = Code.CHECK_FAILED) -> Check:
    return Check(node.name, name, wanted, seen if ok else f"{seen}; {fix}", ok, code)


def _alone(node: Node, facts: Facts) -> list[Check]:
    system = facts.release.get("PRETTY_NAME", "unknown")
    try:
        family_of(node.name, facts.release)
        fine, fix = True, ""
    except WorldError as error:
        fine, fix = False, error.wanted or ""
    lacking = sorted({"overlay", "VXLAN"} - facts.kernel)
    without = {
        "IPVS": "no virtual IPs, which swarmbook does not use",
        "ESP": "no encrypted overlays",
        "device-mapper": "no LVM layouts",
    }
    notes = [f"{name} {'yes' if name in facts.kernel else f'no ({what})'}" for name, what in without.items()]
    return [
        _row(
            node,
            "system",
            "one that the book knows, with systemd",
            system,
            fine and facts.init == "systemd",
            fix or f"PID 1 is {facts.init}",
        ),
        _row(
            node,
            "kernel",
            "overlay, VXLAN",
            f"without {', '.join(lacking)}" if lacking else "overlay, VXLAN",
            not lacking,
            f"run modprobe -a {' '.join(name.lower() for name in lacking)}, "
            "or install a kernel with these modules (Ubuntu: linux-modules-extra-$(uname -r))",
        ),
        Check(node.name, "kernel, to know", "-", ", ".join(notes), True),
        *(
            [
                Check(
                    node.name,
                    "packages, to know",
                    "-",
                    f"{facts.packages} is running; notebooks 02 and 03 wait for it",
                    True,
                )
            ]
            if facts.packages
            else []
        ),
        _row(
            node,
            "free disk",
            "2 GiB or more on /",
            gib(facts.free),
            facts.free >= _FREE,
            "free some disk space",
        ),
    ]


def _among(node: Node, nodes: Sequence[Node], seen: Mapping[str, Facts]) -> list[Check]:
    facts, others = seen[node.name], [other for other in nodes if other.name != node.name]
    short = facts.hostname.split(".")[0]
    named = ", ".join(near_name(seen[n.name].hostname) for n in nodes)
    barred = ", ".join(f"{port} ({why})" for port, why in facts.barred)
    forwarded = [
        _row(
            node,
            "SSH forwards connections",
            "to the engine's API and Consul's",
            f"not to {barred}" if barred else "to both",
            not barred,
            "set AllowTcpForwarding local in sshd_config, remove any PermitOpen, "
            "restrict or no-port-forwarding that blocks these ports, then: systemctl reload ssh",
            code=Code.FORWARDING_REFUSED,
        )
    ]
    twins = [
        o.name
        for o in others
        if seen[o.name].machine == facts.machine
        or o.private_address == node.private_address
        or o.host_key == node.host_key
    ]
    wrong = {
        name: at for name, at in facts.names.items() if at not in _own(name, nodes, seen) and not at.startswith("127.")
    }
    ahead = {o.name: facts.clock[0] - seen[o.name].clock[0] for o in others}
    # More than the round trip can account for.
    far = abs(facts.clock[0]) > _SKEW_FROM_HERE_S + facts.clock[1]
    off = {name: by for name, by in ahead.items() if abs(by) > _SKEW_S + facts.clock[1] + seen[name].clock[1]}
    return [
        *(forwarded if node.tunnel else []),
        _row(
            node,
            "hostname",
            node.name,
            short,
            near_name(facts.hostname) == node.name,
            f"run hostnamectl set-hostname {node.name}, or set nodes: [{named}]",
            code=Code.NAME_DIFFERS,
        ),
        _row(
            node,
            "a machine of its own",
            "no other node's machine id, address or host key",
            f"the same as {', '.join(twins)}" if twins else f"shared with none of {many(len(others), 'node')}",
            not twins,
            "check whether the host is listed twice; if it is a clone: rm /etc/machine-id /etc/ssh/ssh_host_*; "
            "systemd-machine-id-setup; ssh-keygen -A",
        ),
        _row(
            node,
            "address among the nodes",
            "one of its own",
            f"{node.private_address} on {facts.addresses[node.private_address]}"
            if node.private_address in facts.addresses
            else f"{node.private_address} is not among {', '.join(facts.addresses)}",
            node.private_address in facts.addresses,
            f"private_addresses: [{node.name}=ADDRESS]",
        ),
        _row(
            node,
            "names of the others",
            "theirs, or unknown",
            ", ".join(f"{name} resolves to {at}" for name, at in wrong.items())
            or f"{len(facts.names)} theirs, {len(others) - len(facts.names)} unknown",
            not wrong,
            "correct /etc/hosts or the DNS records",
        ),
        Check(
            node.name,
            "name servers, to know",
            "-",
            f"no DNS response within {RESOLVES_S} s for {', '.join(facts.unanswered)}: downloads will fail; check /etc/resolv.conf"
            if facts.unanswered
            else f"{many(len(others), 'name')} asked, each answered within {RESOLVES_S} s",
            True,
        ),
        _row(
            node,
            "clock",
            f"within {_SKEW_S:g} s of the others'",
            ", ".join(f"{abs(by):.1f} s {'ahead of' if by > 0 else 'behind'} {name}" for name, by in off.items())
            or _apart(
                max(((abs(by), facts.clock[1] + seen[name].clock[1]) for name, by in ahead.items()), default=(0, 0))
            ),
            not off,
            "run timedatectl set-ntp true, or install chrony",
            code=Code.CLOCKS_DIFFER,
        ),
        _row(
            node,
            "clock, from here",
            f"within {_SKEW_FROM_HERE_S:g} s of this computer's",
            f"{abs(facts.clock[0]):.0f} s {'ahead of' if facts.clock[0] > 0 else 'behind'} this computer"
            if far
            else _apart(facts.clock),
            not far,
            "synchronize the clocks of this computer and the nodes: run timedatectl set-ntp true, or install chrony",
            code=Code.CLOCKS_DIFFER,
        ),
    ]


def _apart(clock: tuple[float, float]) -> str:
    """Return the largest difference between the clocks, in whole seconds.

    More precision is pointless, because reading a clock over SSH takes a variable amount of time.
    """
    by, trip = clock
    return f"{math.ceil(abs(by) + trip) or 1} s apart at most"


def _own(name: str, nodes: Sequence[Node], seen: Mapping[str, Facts]) -> set[str]:
    node = next(node for node in nodes if node.name == name)
    return {node.private_address, node.public_address, *seen[name].addresses}


def _ports(params: Params, node: Node, facts: Facts) -> list[Check]:
    taken = held(wanted_ports(params), facts, node.private_address)
    foreign = {port: who for port, who in taken.items() if not (facts.ours and who.replace("the kernel", "") in _OURS)}
    holders = ", ".join(f"{port} ({port.what}) by {who}" for port, who in foreign.items())
    free = len(wanted_ports(params)) - len(taken)
    seen = f"held: {holders}" if foreign else f"{free} free" + (f", {len(taken)} used by swarmbook" if taken else "")
    return [
        _row(
            node,
            "ports",
            "free, or the book's own",
            seen,
            not foreign,
            "stop the process that uses the port (ss -lntup lists it), or choose another port if it has a parameter",
            code=Code.PORT_HELD,
        )
    ]


def _links(params: Params, node: Node, nodes: Sequence[Node], heard: Received, later: Collection[str]) -> list[Check]:
    others = {
        other.name: other.private_address for other in nodes if other.name != node.name and other.name not in later
    }
    closed = {name: ", ".join(map(str, heard.closed[name])) for name in others if heard.closed.get(name)}
    split = [name for name in others if heard.full.get(name) is False]
    for_containers = [port for port in wanted_ports(params) if Users.CONTAINERS in port.users]
    all_ports = len(_among_nodes(params)) * len(others)
    tried = sum(heard.tried.get(name, 0) for name in others)
    # What was not tried is not said to be reached.
    fine = (
        f"{all_ports} of {all_ports} reached"
        if tried == all_ports
        else f"{tried} of {all_ports} reached; the others not tried: no test listener starts on a node in use"
    )
    if later:
        known = fine if others else "not tried"
        fine = f"{known}; the firewall of {', '.join(sorted(later))} allows the connections after notebook 03"
    rows = [
        _row(
            node,
            "ports of the others",
            "reached",
            "not reached: " + "; ".join(f"{ports} of {name}" for name, ports in closed.items()) if closed else fine,
            not closed,
            f"allow these ports from {node.private_address} to {', '.join(others[name] for name in closed)} in the "
            "hosts' firewalls and in any security group. "
            f"A host's firewall must also allow {', '.join(map(str, for_containers))} from docker0 and docker_gwbridge",
            code=Code.PORTS_CLOSED,
        )
    ]
    if others:
        unknown = [name for name in others if name not in heard.full]
        passes = f"{heard.mtu} bytes, to {many(len(others), 'node')}"
        if unknown:
            passes = (
                f"not tried to {len(unknown)} of {many(len(others), 'node')}: ping is missing, or too slow to answer"
            )
        rows.append(
            _row(
                node,
                "MTU to the others",
                f"{heard.mtu} bytes pass whole",
                f"not to {', '.join(split)}" if split else passes,
                not split or 0 < params.overlay_mtu < heard.mtu - 50,
                "fix the MTU of the link between the nodes, or set overlay_mtu to the path MTU minus 50",
                code=Code.PACKETS_TOO_LARGE,
            )
        )
    return rows


@look()
def preflight(book: Book) -> CheckTable:
    """Check every machine and the links between them, before anything is put on one.

    Raises:
        CheckFailed: A machine is not fit; each row names its fix.
    """
    nodes = book.nodes
    seen = book.fleet.each(lambda host: _ask(host, nodes, book.params))
    if images_to_build(book):
        require_builder(seen[nodes[0].name].architecture)
    ports = _among_nodes(book.params)
    busy = {node.name: frozenset(held(ports, seen[node.name], node.private_address)) for node in nodes}
    mtu = {
        node.name: seen[node.name].mtu.get(seen[node.name].addresses.get(node.private_address, ""), 1500)
        for node in nodes
    }
    # Where an address is not a node's own, nothing can listen at it: the row above says so.
    there = [node for node in nodes if node.private_address in seen[node.name].addresses]
    # Nor where the book has been before: an engine that is just starting would find its ports taken, and its swarm
    # would not come up.
    heard = try_links(
        book.fleet,
        there,
        ports,
        busy,
        mtu,
        {name: facts.boot for name, facts in seen.items()},
        [name for name, facts in seen.items() if facts.ours],
        timeout_s=book.params.wait_timeout,
    )
    rows = judge(book.params, nodes, seen, {node.name: heard.get(node.name, Received()) for node in nodes})
    return CheckTable([*rows, *outside_checks(book, before_wall=True)])
