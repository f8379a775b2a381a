"""The ports that the cluster uses, and the sources that may connect to each."""

from dataclasses import dataclass
from enum import Flag, auto

from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh


class AllowedSources(Flag):
    """The parties that may connect to a node's port, apart from the node itself."""

    NODES = auto()
    CONTAINERS = auto()  # containers on the same node
    CLIENTS = auto()  # hosts of the networks in ``mariadb_clients``


#: The allowed sources of a port that both the other nodes and the local containers use.
NODES_AND_CONTAINERS = AllowedSources.NODES | AllowedSources.CONTAINERS


@dataclass(frozen=True)
class Port:
    """A port that the cluster opens on every node, with its purpose and the sources that may connect to it."""

    protocol: str
    number: int
    what: str
    users: AllowedSources = AllowedSources.NODES

    def __str__(self) -> str:
        return f"{self.number}/{self.protocol}"


def cluster_ports(params: Params) -> list[Port]:
    """List every port that the nodes use among themselves or publish to clients."""
    both = ("tcp", "udp")
    mariadb = (
        [Port("tcp", params.mariadb_port, "MariaDB", NODES_AND_CONTAINERS | AllowedSources.CLIENTS)]
        if params.mariadb_port
        else []
    )
    endpoints = {"the writer": params.endpoint_writer_port, "the readers": params.endpoint_reader_port}
    mariadb += [
        Port("tcp", port, what, NODES_AND_CONTAINERS | AllowedSources.CLIENTS)
        for what, port in endpoints.items()
        if port
    ]
    return [
        Port("tcp", params.docker_api_port, "the engine's API"),
        Port("tcp", 2377, "swarm"),
        *(Port(p, 7946, "swarm gossip") for p in both),
        Port("udp", 4789, "VXLAN"),
        Port("tcp", 8300, "Consul"),
        *(Port(p, port, "Consul gossip") for port in (8301, 8302) for p in both),
        Port("tcp", params.consul_https_port, "Consul's API", NODES_AND_CONTAINERS),
        *(
            Port(p, 53, "Consul's DNS", AllowedSources.CONTAINERS) for p in both
        ),  # Containers query only the Consul agent on their own node.
        *mariadb,
    ]


#: Identifies the process that listens on a port. If that process is docker-proxy, the script looks up the container
#: that publishes the port. There may be none, because docker-proxy starts before its container and stops after it.
_PORT_OWNER_SCRIPT = """ss -Hltnp "sport = :"@{port} | head -n 1 | while IFS= read -r listener; do
case "$listener" in
*'("docker-proxy",'*)
found=$(docker ps --filter publish=@{port} --format '{{.Names}} {{.Label "com.docker.swarm.service.name"}}') || { echo "$listener"; continue; }
[ -z "$found" ] || echo "$found" | while read -r container service; do [ "$service" = @{service} ] || echo "the container $container publishes it"; done ;;
*) echo "$listener" ;;
esac; done | head -n 1"""


def port_owner_script(port: int, service: str) -> Script:
    """Return the script that prints the listener on a TCP port, unless it is a container of ``service`` (full name)."""
    return sh(_PORT_OWNER_SCRIPT, port=port, service=service)
