"""Ownership records on a node, so that swarmbook removes only the resources that it created."""

from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.ssh.commands import Script, sh

#: swarmbook's drop-in for docker.service.
DROP_IN = "/etc/systemd/system/docker.service.d/swarmbook.conf"
_CLUSTER_RECORD = "/etc/swarmbook/cluster"
#: Holds the node's copies of the cluster's documents.
STATE_FOLDER = "/etc/swarmbook/state"
#: The ID of the cluster's swarm.
_SWARM_RECORD = "/etc/swarmbook/swarm"
_NO_SWARM = "no swarm"

#: Prints the name of the cluster that the node belongs to. Version 0.1.0 wrote no records; the next run of 03 adds
#: them.
PRINT_CLUSTER_NAME = sh("cat @{record} 2>/dev/null", record=_CLUSTER_RECORD)
#: Deletes a node's cluster record and documents, so that another cluster can use the node.
RELEASE_NODE = sh("rm -rf @{record} @{state}", record=_CLUSTER_RECORD, state=STATE_FOLDER)

#: Prints the fact ``ownership``: ``foreign`` if the node is in another swarm, or ``unrecorded`` if it is in the
#: cluster's swarm but has no record of that. The fact is empty if the node is in the recorded swarm or in no swarm.
#:
#: The node's swarm certificate contains the swarm's ID. Unlike ``docker info``, it also identifies the swarm on a
#: worker, without a quorum, and when the engine is locked or stopped. If there is no record, swarmbook's drop-in for
#: docker.service proves ownership, because swarmbook installs it only on an engine that is in no swarm. A swarm that
#: was formed by hand, as notebook 03 shows, belongs to the cluster once Consul is deployed on it.
SWARM_OWNERSHIP = sh(
    """{ crt=@{data}/@{crt}
[ -e "$crt" ] || ! systemctl is-active -q docker.service || crt=$(docker info -f '{{.DockerRootDir}}' 2>/dev/null)/@{crt}
if [ ! -e "$crt" ]; then :
elif [ ! -e @{record} ]; then [ -e @{drop_in} ] && echo unrecorded || echo foreign
elif grep -qxF @{none} @{record}; then [ -e /etc/swarmbook/consul ] && echo unrecorded || echo foreign
else awk '/^-----END/ { exit } !/^-/' "$crt" | base64 -d | grep -qaFf @{record} || echo foreign
fi; } | as ownership""",
    none=_NO_SWARM,
    data=MOUNT_POINT,
    crt="swarm/certificates/swarm-node.crt",
    record=_SWARM_RECORD,
    drop_in=DROP_IN,
)


def claim_node_script(cluster: str, swarm_id: str = _NO_SWARM) -> Script:
    """Return the script that records a node's cluster, and the swarm that it is in or is about to join."""
    return sh(
        "mkdir -p /etc/swarmbook && echo @{cluster} > @{first} && echo @{swarm} > @{second} && sync @{first} @{second}",
        cluster=cluster,
        swarm=swarm_id,
        first=_CLUSTER_RECORD,
        second=_SWARM_RECORD,
    )


def record_new_swarm(cluster: str, init: Script) -> Script:
    """Return the script that creates a swarm and records its ID.

    The ID is known only once the swarm exists, so the old record is deleted first. If the run is interrupted, the next
    run finds the swarm ``unrecorded`` instead of ``foreign``.
    """
    return sh(
        """@!{none} && rm @{record} || exit
@!{init} || { @!{none}; exit 1; }
id=$(docker info -f '{{.Swarm.Cluster.ID}}') && [ -n "$id" ] && echo "$id" > @{record} && sync @{record}""",
        record=_SWARM_RECORD,
        init=init,
        none=claim_node_script(cluster),
    )
