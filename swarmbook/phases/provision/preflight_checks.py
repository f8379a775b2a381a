"""Check that every machine meets the requirements. Nothing is changed."""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.text import format_count, format_size
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.firewall.exposure import public_port_checks
from swarmbook.components.firewall.ports import AllowedSources, Port, cluster_ports
from swarmbook.components.host.distros import family_of, lacks_engine_package
from swarmbook.components.host.engine_data import (
    LOST_NAMES_FIX,
    LOST_NAMES_FIXED_IN,
    OLDEST_ENGINE,
    engine_loses_names,
    engine_too_old,
    version_of,
)
from swarmbook.components.host.ownership import RELEASE_NODE
from swarmbook.components.host.readiness import wait_for_first_boot
from swarmbook.components.images.delivery import needs_first_build, require_consul_release
from swarmbook.images.builder import require_builder
from swarmbook.model.checks import Check, CheckTable
from swarmbook.model.node import Node
from swarmbook.model.subnets import Networks, subnet_advice
from swarmbook.params import Params
from swarmbook.phases.provision.link_results import LinkResults
from swarmbook.phases.provision.links import check_links
from swarmbook.phases.provision.netfilter import netfilter_problems
from swarmbook.phases.provision.preflight_probe import DNS_TIMEOUT_S, NodeFacts, node_facts_probe
from swarmbook.ssh.hosts import Host

#: Minimum free bytes on the root disk, for packages, logs, and container data outside volumes.
_MIN_FREE_BYTES = 2 * 2**30
#: Maximum clock skew between two nodes, in seconds. Certificates have a start time, and logs are compared across nodes.
_MAX_SKEW_S = 2.0
#: Maximum clock skew between a node and this computer, in seconds. Certificates are issued here and backdated by five
#: minutes, so they would not be valid yet on a node that is further behind.
_MAX_LOCAL_SKEW_S = 60.0
#: Processes that may hold a port on a node that swarmbook has set up. The kernel's VXLAN socket has no process name.
_SWARMBOOK_PROCESSES = {"dockerd", "docker-proxy", "containerd", "consul", "mariadbd", ""}
_WILDCARD_ADDRESSES = {"0.0.0.0", "*", "::"}  # noqa: S104 - read, not bound


def _gather_facts(host: Host, nodes: Sequence[Node], params: Params) -> NodeFacts:
    # This wait also opens the SSH connection, so the login does not delay the clock reading that follows.
    wait_for_first_boot(host, params.wait_timeout)
    facts = host.ask(node_facts_probe([node.name for node in nodes if node.name != host.name]))
    ports = (params.docker_api_port, params.consul_https_port)
    tunnelled = [port for port in ports if host.node.tunnelled(port)]
    return replace(
        facts, forwarding_refused=tuple((p, why) for p in tunnelled if (why := host.forwarding_error("127.0.0.1", p)))
    )


def ports_in_use(ports: Iterable[Port], facts: NodeFacts, address: str) -> dict[Port, str]:
    """Return the ports that are already in use on ``address``, each with the process that holds it."""
    found = {}
    for port in ports:
        for listener in facts.listeners:
            if (listener.protocol, listener.port) == (port.protocol, port.number) and listener.address in {
                *_WILDCARD_ADDRESSES,
                address,
            }:
                found[port] = listener.process or "the kernel"
    return found


def preflight_checks(
    params: Params, nodes: Sequence[Node], all_facts: Mapping[str, NodeFacts], link_results: Mapping[str, LinkResults]
) -> list[Check]:
    """Compare each node's facts and link results with the requirements. This is a pure function."""
    rows = []
    for node in nodes:
        rows += _system_checks(node, all_facts[node.name])
        rows += _platform_checks(params, node, all_facts[node.name], all_facts[nodes[0].name].architecture)
        rows += _lost_names_warnings(params, node, all_facts[node.name])
        rows += _peer_checks(node, nodes, all_facts)
        rows += _subnet_checks(params, node, all_facts)
        rows += _port_checks(params, node, all_facts[node.name])
        not_yet_admitted = {
            other.name
            for other in nodes
            if _awaits_firewall_rules(
                params, node, all_facts[other.name], link_results[node.name].closed_ports.get(other.name)
            )
        }
        rows += _link_checks(
            params, node, nodes, link_results=link_results[node.name], not_yet_admitted=not_yet_admitted
        )
    return rows


def _awaits_firewall_rules(params: Params, node: Node, other: NodeFacts, closed: Sequence[Port] | None) -> bool:
    """Tell whether another node's firewall blocks this node only because notebook 03 has not added its rules yet.

    This covers swarmbook's own firewall, and a ufw or firewalld that notebook 03 configures.
    """
    if other.host_firewall and closed and params.has_firewall():
        return True
    return bool(other.allowed_addresses) and node.private_address not in other.allowed_addresses


def _platform_checks(params: Params, node: Node, facts: NodeFacts, architecture: str) -> list[Check]:
    """Check the platform requirements early, before any disk is formatted."""
    netfilter = netfilter_problems(facts.missing_netfilter_features, firewall=params.has_firewall())
    engine, problem = _engine_version_and_fix(params, facts)
    return [
        _check_with_fix(
            node,
            "packet filtering",
            expected="supported by the kernel",
            actual="not supported" if netfilter else "no missing features detected",
            ok=not netfilter,
            fix="; ".join(netfilter),
        ),
        _check_with_fix(
            node, "Docker version", expected=f"{OLDEST_ENGINE} or later", actual=engine, ok=not problem, fix=problem
        ),
        _check_with_fix(
            node,
            "CPU architecture",
            expected="the same on all nodes",
            actual=facts.architecture,
            ok=facts.architecture == architecture,
            fix=f"all nodes run the same images, so replace this host with an {architecture} host",
        ),
        _check_with_fix(
            node,
            "cluster on this host",
            expected=f"none, or {params.cluster}",
            actual=facts.owning_cluster or "no record",
            ok=facts.owning_cluster in ("", params.cluster),
            fix=f"use another host; if that cluster no longer uses this one: swarmbook ssh {node.name} {RELEASE_NODE}",
        ),
    ]


def _engine_version_and_fix(params: Params, facts: NodeFacts) -> tuple[str, str]:
    """Describe the engine that the node has or would get, and say how to fix it if it is unsupported."""
    if params.storage_driver == "devicemapper":
        return (
            f"Docker {OLDEST_ENGINE} removed the devicemapper driver",
            "set storage_driver: overlay2 and storage_layout: lvm-xfs",
        )
    if facts.engine_version:
        fix = "upgrade the engine, or remove its package without purging it and set docker_source: docker"
        return facts.engine_version, fix if engine_too_old(facts.engine_version) else ""
    if params.docker_source == "docker":
        return "to be installed from Docker's repository", ""
    if lacks_engine_package(facts.release, facts.engine_package_version):
        return facts.engine_package_version or "the system has no such package", "set docker_source: docker"
    return "to be installed from the system's packages", ""


def _lost_names_warnings(params: Params, node: Node, facts: NodeFacts) -> list[Check]:
    engine = _engine_that_loses_names(params, facts)
    if not engine:
        return []
    actual = f"{engine} can lose service names after a network outage; {LOST_NAMES_FIX}"
    return [Check(node.name, "Docker's service discovery", "-", actual, ok=True, code=Code.ENGINE_LOSES_NAMES)]


def _engine_that_loses_names(params: Params, facts: NodeFacts) -> str:
    """Describe the engine that the node has or would get, if it is affected; otherwise return an empty string."""
    if facts.engine_version:
        return f"Docker {facts.engine_version}" if engine_loses_names(facts.engine_version) else ""
    if params.docker_source == "docker":
        return ""
    candidate = facts.engine_package_version
    if engine_loses_names(candidate):
        return f"the system's Docker {candidate}"
    # The package lists of a new machine may be empty, or predate the update that brought Docker 29 to Ubuntu.
    if facts.release.get("ID") == "ubuntu" and version_of(candidate) < LOST_NAMES_FIXED_IN:
        return "Ubuntu's Docker, if it is 29.0 to 29.7,"
    return ""


def _inter_node_ports(params: Params) -> list[Port]:
    return [port for port in cluster_ports(params) if AllowedSources.NODES in port.users]


def _check_with_fix(
    node: Node, name: str, expected: str, actual: str, ok: bool, fix: str, code: Code = Code.CHECK_FAILED
) -> Check:
    return Check(node.name, name, wanted=expected, seen=actual if ok else f"{actual}; {fix}", ok=ok, code=code)


def _system_checks(node: Node, facts: NodeFacts) -> list[Check]:
    system = facts.release.get("PRETTY_NAME", "unknown")
    try:
        family_of(node.name, facts.release)
        supported = True
        fix = ""
    except WorldError as error:
        supported = False
        fix = error.wanted or ""
    lacking = sorted({"overlay", "VXLAN"} - facts.kernel_features)
    consequences = {
        "IPVS": "no virtual IPs, which swarmbook does not use",
        "ESP": "no encrypted overlays",
        "device-mapper": "no LVM layouts",
    }
    notes = [
        f"{name} {'yes' if name in facts.kernel_features else f'no ({consequence})'}"
        for name, consequence in consequences.items()
    ]
    return [
        _check_with_fix(
            node,
            "system",
            expected="supported, with systemd",
            actual=system,
            ok=supported and facts.init_process == "systemd",
            fix=fix or f"PID 1 is {facts.init_process}",
        ),
        _check_with_fix(
            node,
            "kernel",
            expected="overlay, VXLAN",
            actual=f"without {', '.join(lacking)}" if lacking else "overlay, VXLAN",
            ok=not lacking,
            fix=f"run modprobe -a {' '.join(name.lower() for name in lacking)}, "
            "or install a kernel with these modules (Ubuntu: linux-modules-extra-$(uname -r))",
        ),
        Check(node.name, "optional kernel features", wanted="-", seen=", ".join(notes), ok=True),
        *(
            [
                Check(
                    node.name,
                    "package manager activity",
                    wanted="-",
                    seen=f"{facts.package_manager_user} is running; notebooks 02 and 03 wait for it",
                    ok=True,
                )
            ]
            if facts.package_manager_user
            else []
        ),
        _check_with_fix(
            node,
            "free disk",
            expected="2 GiB or more on /",
            actual=format_size(facts.free_bytes),
            ok=facts.free_bytes >= _MIN_FREE_BYTES,
            fix="free some disk space",
        ),
    ]


def _peer_checks(node: Node, nodes: Sequence[Node], all_facts: Mapping[str, NodeFacts]) -> list[Check]:
    facts = all_facts[node.name]
    others = [other for other in nodes if other.name != node.name]
    barred = ", ".join(f"{port} ({why})" for port, why in facts.forwarding_refused)
    forwarded = [
        _check_with_fix(
            node,
            "SSH port forwarding",
            expected="to the Docker API and the Consul API",
            actual=f"not to {barred}" if barred else "to both",
            ok=not barred,
            fix="set AllowTcpForwarding local in sshd_config, remove any PermitOpen, "
            "restrict or no-port-forwarding that blocks these ports, then: systemctl reload ssh",
            code=Code.FORWARDING_REFUSED,
        )
    ]
    duplicates = [o.name for o in others if o.private_address == node.private_address or o.host_key == node.host_key]
    # A node's name may resolve to an unrelated host. That is harmless, because the nodes connect to each other by
    # address.
    elsewhere = {
        name: address
        for name, address in facts.resolved_names.items()
        if address not in _addresses_of(name, nodes, all_facts) and not address.startswith("127.")
    }
    ahead = {o.name: facts.clock_offset[0] - all_facts[o.name].clock_offset[0] for o in others}
    # Allow for the uncertainty of the round trip.
    skewed_from_here = abs(facts.clock_offset[0]) > _MAX_LOCAL_SKEW_S + facts.clock_offset[1]
    skewed = {
        name: offset
        for name, offset in ahead.items()
        if abs(offset) > _MAX_SKEW_S + facts.clock_offset[1] + all_facts[name].clock_offset[1]
    }
    if node.private_address in facts.addresses:
        own_address = f"{node.private_address} on {facts.addresses[node.private_address]}"
    else:
        own_address = f"{node.private_address} is not among {', '.join(facts.addresses)}"
    if skewed:
        peer_skew = ", ".join(
            f"{abs(offset):.1f} s {'ahead of' if offset > 0 else 'behind'} {name}" for name, offset in skewed.items()
        )
    else:
        skews = [
            (abs(offset), facts.clock_offset[1] + all_facts[name].clock_offset[1]) for name, offset in ahead.items()
        ]
        peer_skew = _describe_skew(max(skews, key=sum, default=(0, 0)), _MAX_SKEW_S)
    if skewed_from_here:
        direction = "ahead of" if facts.clock_offset[0] > 0 else "behind"
        local_skew = f"{abs(facts.clock_offset[0]):.0f} s {direction} this computer"
    else:
        local_skew = _describe_skew(facts.clock_offset, _MAX_LOCAL_SKEW_S)
    return [
        *(forwarded if node.tunnel else []),
        Check(node.name, "hostname", wanted="-", seen=facts.hostname.split(".")[0], ok=True),
        _check_with_fix(
            node,
            "unique machine identity",
            expected="unique address and host key",
            actual=f"the same as {', '.join(duplicates)}"
            if duplicates
            else f"unique, compared with {format_count(len(others), 'node')}",
            ok=not duplicates,
            fix="check whether the host is listed twice; if it is a clone: rm /etc/ssh/ssh_host_*; ssh-keygen -A",
        ),
        _check_with_fix(
            node,
            "private address",
            expected="assigned to this node",
            actual=own_address,
            ok=node.private_address in facts.addresses,
            fix=f"private_addresses: [{node.name}=ADDRESS]",
        ),
        Check(
            node.name,
            "addresses that other nodes' names resolve to",
            wanted="-",
            seen=", ".join(f"{name} resolves to {address}" for name, address in elsewhere.items())
            or f"{len(facts.resolved_names)} correct, {len(others) - len(facts.resolved_names)} not resolvable",
            ok=True,
        ),
        Check(
            node.name,
            "DNS response time",
            wanted="-",
            seen=f"no DNS response within {DNS_TIMEOUT_S} s for {', '.join(facts.timed_out_names)}: downloads will fail; check /etc/resolv.conf"
            if facts.timed_out_names
            else f"{format_count(len(others), 'name')} looked up, each with a response within {DNS_TIMEOUT_S} s",
            ok=True,
        ),
        _check_with_fix(
            node,
            "clock",
            expected=f"within {_MAX_SKEW_S:g} s of the other nodes",
            actual=peer_skew,
            ok=not skewed,
            fix="run timedatectl set-ntp true, or install chrony",
            code=Code.CLOCKS_DIFFER,
        ),
        _check_with_fix(
            node,
            "clock, compared with this computer",
            expected=f"within {_MAX_LOCAL_SKEW_S:g} s of this computer",
            actual=local_skew,
            ok=not skewed_from_here,
            fix="synchronize the clocks of this computer and the nodes: run timedatectl set-ntp true, or install chrony",
            code=Code.CLOCKS_DIFFER,
        ),
    ]


def _describe_skew(clock: tuple[float, float], limit_s: float) -> str:
    """Describe a difference between clocks that passed the check, in whole seconds.

    More precision is pointless, because reading a clock over SSH takes a variable amount of time.
    """
    offset, uncertainty = clock
    largest = math.ceil(abs(offset) + uncertainty) or 1
    if largest > limit_s:
        return f"no difference above {limit_s:g} s detected; the reading is accurate to {math.ceil(uncertainty) or 1} s"
    return f"at most {largest} s apart"


def _addresses_of(name: str, nodes: Sequence[Node], all_facts: Mapping[str, NodeFacts]) -> set[str]:
    node = next(node for node in nodes if node.name == name)
    return {node.private_address, node.public_address, *all_facts[name].addresses}


def _subnet_checks(params: Params, node: Node, all_facts: Mapping[str, NodeFacts]) -> list[Check]:
    """Check the subnets of a new cluster. An existing cluster is not checked, because its subnets cannot be changed."""
    if any(facts.set_up_before for facts in all_facts.values()):
        return []
    configured = (*params.mariadb_clients, params.dns_primary, params.dns_secondary)
    outside = Networks(remote=tuple(each for each in configured if each and ":" not in each))
    everywhere = [outside, *(facts.networks for facts in all_facts.values())]
    subnets = params.subnets()
    rows = []
    for parameter, subnet in subnets.items():
        conflict = all_facts[node.name].networks.conflict(subnet) or outside.conflict(subnet)
        actual = f"{subnet} conflicts with {conflict}" if conflict else f"{subnet} is free"
        advice = subnet_advice(parameter, subnets, everywhere) if conflict else ""
        rows.append(
            _check_with_fix(
                node,
                parameter,
                expected="not used by other hosts",
                actual=actual,
                ok=not conflict,
                fix=advice,
                code=Code.SUBNET_TAKEN,
            )
        )
    return rows


def _port_checks(params: Params, node: Node, facts: NodeFacts) -> list[Check]:
    taken = ports_in_use(cluster_ports(params), facts, node.private_address)
    foreign = {
        port: process
        for port, process in taken.items()
        if not (facts.set_up_before and process.replace("the kernel", "") in _SWARMBOOK_PROCESSES)
    }
    holders = ", ".join(f"{port} ({port.what}) by {process}" for port, process in foreign.items())
    free = len(cluster_ports(params)) - len(taken)
    if foreign:
        summary = f"held: {holders}"
    elif taken:
        summary = f"{free} free, {len(taken)} used by swarmbook"
    else:
        summary = f"{free} free"
    return [
        _check_with_fix(
            node,
            "ports",
            expected="free, or used by swarmbook",
            actual=summary,
            ok=not foreign,
            fix="stop the process that uses the port (ss -lntup lists it), or choose another port if it has a parameter",
            code=Code.PORT_HELD,
        )
    ]


def _link_checks(
    params: Params, node: Node, nodes: Sequence[Node], link_results: LinkResults, not_yet_admitted: Collection[str]
) -> list[Check]:
    others = {
        other.name: other.private_address
        for other in nodes
        if other.name != node.name and other.name not in not_yet_admitted
    }
    closed = {
        name: ", ".join(map(str, link_results.closed_ports[name]))
        for name in others
        if link_results.closed_ports.get(name)
    }
    split = [name for name in others if link_results.full_size_arrived.get(name) is False]
    for_containers = [port for port in cluster_ports(params) if AllowedSources.CONTAINERS in port.users]
    all_ports = len(_inter_node_ports(params)) * len(others)
    tried = sum(link_results.ports_tested.get(name, 0) for name in others)
    # Do not report untested ports as reached.
    summary = (
        f"{all_ports} of {all_ports} reached"
        if tried == all_ports
        else f"{tried} of {all_ports} reached; the rest were not tested, because the nodes are in use"
    )
    if not_yet_admitted:
        known = summary if others else "not tried"
        summary = (
            f"{known}; the firewall of {', '.join(sorted(not_yet_admitted))} allows the connections after notebook 03"
        )
    rows = [
        _check_with_fix(
            node,
            "ports on the other nodes",
            expected="reached",
            actual="not reached: " + "; ".join(f"{ports} of {name}" for name, ports in closed.items())
            if closed
            else summary,
            ok=not closed,
            fix=f"allow these ports from {node.private_address} to {', '.join(others[name] for name in closed)} in the "
            "hosts' firewalls and in any security group. "
            f"A host's firewall must also allow {', '.join(map(str, for_containers))} from docker0 and docker_gwbridge",
            code=Code.PORTS_CLOSED,
        )
    ]
    if others:
        unknown = [name for name in others if name not in link_results.full_size_arrived]
        passes = f"{link_results.mtu} bytes, to {format_count(len(others), 'node')}"
        if unknown:
            passes = f"not tested for {len(unknown)} of {format_count(len(others), 'node')}: ping is not installed, or timed out"
        rows.append(
            _check_with_fix(
                node,
                "MTU to the other nodes",
                expected=f"{link_results.mtu} bytes without fragmentation",
                actual=f"not to {', '.join(split)}" if split else passes,
                ok=not split or 0 < params.overlay_mtu < link_results.mtu - 50,
                fix="fix the MTU of the link between the nodes, or set overlay_mtu to the path MTU minus 50",
                code=Code.PACKETS_TOO_LARGE,
            )
        )
    return rows


@look()
def preflight(book: Book) -> CheckTable:
    """Check every machine, and the links between the machines, before anything is installed.

    Raises:
        CheckFailed: A machine does not meet a requirement. Each failed row gives the fix.
    """
    nodes = book.nodes
    all_facts = book.fleet.each(lambda host: _gather_facts(host, nodes, book.params))
    if needs_first_build(book):
        architecture = all_facts[nodes[0].name].architecture
        require_builder(architecture)
        require_consul_release(book, architecture)
    ports = _inter_node_ports(book.params)
    busy = {node.name: frozenset(ports_in_use(ports, all_facts[node.name], node.private_address)) for node in nodes}
    mtu = {
        node.name: all_facts[node.name].mtu.get(all_facts[node.name].addresses.get(node.private_address, ""), 1500)
        for node in nodes
    }
    # A node cannot listen on an address that it does not have. The address check reports such nodes.
    testable = [node for node in nodes if node.private_address in all_facts[node.name].addresses]
    # Start no listeners on nodes that swarmbook has set up: an engine that is starting would find its ports taken, and
    # its swarm would not come up.
    link_results = check_links(
        book.fleet,
        nodes=testable,
        ports=ports,
        busy=busy,
        mtu=mtu,
        kernels={name: facts.boot_id for name, facts in all_facts.items()},
        used=[name for name, facts in all_facts.items() if facts.set_up_before],
        timeout_s=book.params.wait_timeout,
    )
    rows = preflight_checks(
        book.params, nodes, all_facts, {node.name: link_results.get(node.name, LinkResults()) for node in nodes}
    )
    return CheckTable([*rows, *public_port_checks(book, before_wall=True)])
