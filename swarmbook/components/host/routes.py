"""Read the networks that a node uses from its routing table."""

import json

from swarmbook.model.subnets import Networks
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, address, network

#: Prints the fact ``routes``, which :func:`read_routes` parses.
ROUTES = sh("ip -j -4 route | as routes")


def read_routes(facts: Facts) -> Networks:
    """Parse the routing table. The kernel adds the routes to the interfaces' own networks."""
    routes = json.loads("".join(facts["routes"]) or "[]")
    destinations = [(network(route["dst"]), route.get("protocol")) for route in routes if route["dst"] != "default"]
    gateways = [address(route["gateway"]) for route in routes if "gateway" in route]
    return Networks(
        tuple(destination for destination, protocol in destinations if protocol == "kernel"),
        (*(destination for destination, protocol in destinations if protocol != "kernel"), *dict.fromkeys(gateways)),
    )
