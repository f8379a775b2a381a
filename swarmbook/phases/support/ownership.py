"""Records on a node that show what swarmbook created there, so that it removes nothing else."""

from __future__ import annotations

from swarmbook.access.commands import Script, sh
from swarmbook.phases.support.engine_data import MOUNT_POINT

__all__ = ["DROP_IN", "IN_FOREIGN_SWARM", "OWNER", "SWARM_RECORD", "claim", "record_new_swarm", "record_swarm"]

#: swarmbook's drop-in for docker.service.
DROP_IN = "/etc/systemd/system/docker.service.d/swarmbook.conf"
#: The ID of the swarm that swarmbook created or joined on this node.
SWARM_RECORD = "/etc/swarmbook/swarm"
_CLUSTER_RECORD = "/etc/swarmbook/cluster"
_NO_SWARM = "no swarm"

#: Prints the name of the cluster that the node belongs to. Nodes set up by version 0.1.0 have no such record.
OWNER = sh("cat @{record} 2>/dev/null", record=_CLUSTER_RECORD)

#: Succeeds if the node is in a swarm that swarmbook did not create.
#:
#: The node's swarm certificate contains the swarm's ID. Unlike ``docker info``, it also identifies the swarm on a worker, without a
#: quorum, and when the engine is locked or stopped. Without a record, the drop-in decides, because it is written only to an engine
#: that is in no swarm. A swarm that was formed by hand, as notebook 03 shows, belongs to the cluster once Consul is deployed on it.
IN_FOREIGN_SWARM = sh(
    """{ crt=@{data}/@{crt}
[ -e "$crt" ] || ! systemctl is-active -q docker.service || crt=$(docker info -f '{{.DockerRootDir}}' 2>/dev/null)/@{crt}
[ -e "$crt" ] && if [ ! -e @{record} ]; then [ ! -e @{drop_in} ]
elif grep -qxF @{none} @{record}; then [ ! -e /etc/swarmbook/consul ]
else ! awk '/^-----END/ { exit } !/^-/' "$crt" | base64 -d | grep -qaFf @{record}; fi; }""",
    none=_NO_SWARM,
    data=MOUNT_POINT,
    crt="swarm/certificates/swarm-node.crt",
    record=SWARM_RECORD,
    drop_in=DROP_IN,
)


def _write(path: str, value: str) -> Script:
    return sh("mkdir -p /etc/swarmbook && echo @{value} > @{path} && sync @{path}", value=value, path=path)


def claim(cluster: str) -> Script:
    """Return the script that records a node's cluster before its engine is configured for the first time."""
    return sh("@!{name} && @!{swarm}", name=_write(_CLUSTER_RECORD, cluster), swarm=record_swarm(_NO_SWARM))


def record_swarm(swarm_id: str) -> Script:
    """Return the script that records the swarm that a node is about to join."""
    return _write(SWARM_RECORD, swarm_id)


def record_new_swarm(init: Script) -> Script:
    """Return the script that creates a swarm and records its ID.

    The ID is known only afterwards. The record is absent in between, so an interrupted run still recognizes the swarm as its own.
    """
    return sh(
        """rm -f @{record}
@!{init} || { @!{none}; exit 1; }
id=$(docker info -f '{{.Swarm.Cluster.ID}}') && [ -n "$id" ] && echo "$id" > @{record} && sync @{record}""",
        record=SWARM_RECORD,
        init=init,
        none=record_swarm(_NO_SWARM),
    )
