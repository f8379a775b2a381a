"""Find conflicts between the cluster's subnets and the networks that the nodes use. No I/O."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Network

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError

#: The ranges to search for a free subnet. They exclude the ranges that Docker uses for its bridges: most of
#: 172.16.0.0/12 and all of 192.168.0.0/16.
_CANDIDATE_RANGES = ("10.200.0.0/13", "172.16.0.0/16", "198.18.0.0/15", "100.64.0.0/10")
_SUBNET_PARAMETERS = ("overlay_subnet", "swarm_address_pool")


@dataclass(frozen=True)
class Networks:
    """The IPv4 networks that a node uses.

    Args:
        attached: The networks of its own interfaces.
        remote: Its other destinations: routed networks, gateways and name servers.
    """

    attached: tuple[str, ...] = ()
    remote: tuple[str, ...] = ()

    def conflict(self, subnet: str) -> str:
        """Return a network of the node that conflicts with ``subnet``, or an empty string.

        Containers in ``subnet`` would be unable to reach a conflicting network. A wider route, such as 10.0.0.0/8, is
        not a conflict, because it does not show that any host uses the subnet.

        Example:
            >>> networks = Networks(attached=("10.9.0.0/24",), remote=("10.0.0.0/8", "10.7.0.53"))
            >>> [networks.conflict(subnet) for subnet in ("10.200.0.0/24", "10.9.0.128/25", "10.7.0.0/24")]
            ['', '10.9.0.0/24', '10.7.0.53']
        """
        own = IPv4Network(subnet)
        overlapping = (network for network in self.attached if IPv4Network(network, strict=False).overlaps(own))
        contained = (network for network in self.remote if IPv4Network(network, strict=False).subnet_of(own))
        return next(overlapping, "") or next(contained, "")


def subnet_advice(parameter: str, subnets: Mapping[str, str], networks: Iterable[Networks]) -> str:
    """Suggest a free subnet of the same size for ``overlay_subnet`` or ``swarm_address_pool``.

    ``subnets`` has the current values of both parameters.
    """
    used = [*networks, Networks(tuple(subnets.values()))]
    # When suggesting an address pool, first reserve the overlay subnet that would be suggested, so that the two
    # suggestions do not overlap.
    for name in _SUBNET_PARAMETERS[: _SUBNET_PARAMETERS.index(parameter) + 1]:
        size = IPv4Network(subnets[name]).prefixlen
        free = _first_free_subnet(size, used)
        used.append(Networks((free,) if free else ()))
    return f"set {parameter}: {free}" if free else f"set {parameter} to a range that no node uses"


def _first_free_subnet(prefix_length: int, used: list[Networks]) -> str:
    for candidate_range in map(IPv4Network, _CANDIDATE_RANGES):
        if candidate_range.prefixlen > prefix_length:
            continue
        for subnet in candidate_range.subnets(new_prefix=prefix_length):
            if not any(networks.conflict(str(subnet)) for networks in used):
                return str(subnet)
    return ""


def refuse_conflict(parameter: str, subnets: Mapping[str, str], networks: Mapping[str, Networks]) -> None:
    """Raise a UsageError that names a free subnet if a parameter conflicts with the networks of a node."""
    for name, each in networks.items():
        if conflict := each.conflict(subnets[parameter]):
            raise UsageError(
                f"{parameter} conflicts with a network that {name} uses",
                where=name,
                wanted="networks that do not overlap",
                seen=f"{parameter} {subnets[parameter]}, and {name} uses {conflict}",
                next=subnet_advice(parameter, subnets, networks.values()),
                code=Code.SUBNET_TAKEN,
            )
