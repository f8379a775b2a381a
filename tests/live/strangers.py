"""Probe the nodes from a container that is on their network but is not a node."""

import base64
import ipaddress
import json
import struct
from collections.abc import Iterable

from swarmbook.images.labels import PREFIX

from .conftest import LABEL, Lab, Machine

#: Timeout for one attempt, in seconds. An attempt that the firewall drops takes this long.
_TRY_S = 2


def run_as_outsider(lab: Lab, script: str, network: str) -> str:
    """Run a script in a temporary container on a network, and return its output."""
    image = next(tag for image in lab.docker.images.list(f"{PREFIX}node") for tag in image.tags)
    output: bytes = lab.docker.containers.run(
        image, ["-c", script], entrypoint="bash", network=network, labels={LABEL: lab.name}, remove=True
    )
    return output.decode()


def reachable_ports(lab: Lab, addresses: Iterable[str], ports: Iterable[int], network: str = "") -> list[str]:
    """Return the TCP ports, as ``ADDRESS:PORT``, that respond to an outsider.

    A refused connection counts as a response.
    """
    tries = [
        f"(timeout {_TRY_S} bash -c 'exec 3<>/dev/tcp/{address}/{port}' 2>/dev/null; [ $? = 124 ] || echo {address}:{port}) &"
        for address in addresses
        for port in ports
    ]
    return sorted(run_as_outsider(lab, "\n".join([*tries, "wait"]), network or f"swarmbook-{lab.name}").split())


def dns_answers(lab: Lab, address: str) -> bool:
    """Tell whether a node's DNS server sends any response to an outsider."""
    name = b"".join(bytes([len(part)]) + part for part in (b"consul", b"service", b"consul"))
    query = base64.b64encode(struct.pack("!6H", 0x5742, 0x0100, 1, 0, 0, 0) + name + b"\0\0\1\0\1").decode()
    script = f"exec 3<>/dev/udp/{address}/53; base64 -d <<< {query} >&3; timeout {_TRY_S} dd bs=512 count=1 status=none <&3 | wc -c"
    return int(run_as_outsider(lab, script, f"swarmbook-{lab.name}")) > 0


def _checksum(data: bytes) -> int:
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    return ~((total & 0xFFFF) + (total >> 16)) & 0xFFFF


def frame(vni: int, mac: str, source: str, to: str) -> bytes:
    """Return a VXLAN datagram (RFC 7348) that carries a ping from one overlay address to another."""
    echo = struct.pack("!BBHHH", 8, 0, 0, 0x5742, 1)
    echo = echo[:2] + struct.pack("!H", _checksum(echo)) + echo[4:]
    head = struct.pack("!BBHHHBBH", 0x45, 0, 20 + len(echo), 1, 0, 64, 1, 0)
    head += ipaddress.ip_address(source).packed + ipaddress.ip_address(to).packed
    head = head[:10] + struct.pack("!H", _checksum(head)) + head[12:]
    ethernet = bytes.fromhex(mac.replace(":", "")) + bytes.fromhex("0242c0000201") + b"\x08\x00"
    return struct.pack("!BBHI", 8, 0, 0, vni << 8) + ethernet + head + echo


def count_pings(machine: Machine, id: str) -> int:
    """Return the number of pings that a container has received."""
    names, values = (
        line.split()[1:] for line in machine.sh(f"docker exec {id} grep ^Icmp: /proc/net/snmp").splitlines()
    )
    return int(values[names.index("InEchos")])


def count_injected_pings(
    lab: Lab, machine: Machine, id: str, address: str, overlay: str = "backend", copies: int = 5
) -> int:
    """Send VXLAN pings to a node's private ``address``, and return how many reach its container ``id``.

    Several copies are sent, because any of them may be lost.
    """
    network = json.loads(machine.sh(f"docker network inspect {overlay}"))[0]
    vni = int(network["Options"]["com.docker.network.driver.overlay.vxlanid_list"])
    inside = json.loads(machine.sh(f"docker inspect {id}"))[0]["NetworkSettings"]["Networks"][overlay]
    subnet = ipaddress.ip_network(network["IPAM"]["Config"][0]["Subnet"])
    sent = base64.b64encode(frame(vni, inside["MacAddress"], str(subnet[250]), inside["IPAddress"])).decode()
    before = count_pings(machine, id)
    run_as_outsider(
        lab,
        f"exec 3>/dev/udp/{address}/4789; for i in $(seq {copies}); do base64 -d <<< {sent} | dd bs=4096 iflag=fullblock status=none >&3; sleep 0.05; done",
        f"swarmbook-{lab.name}",
    )
    return count_pings(machine, id) - before
