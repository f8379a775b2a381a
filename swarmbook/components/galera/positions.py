"""Save each member's last known position, for recovery after an outage."""

from __future__ import annotations

import json
from collections.abc import Mapping

from swarmbook.base.files import write_atomic
from swarmbook.state.cluster import Cluster

_FILE = "positions.json"


def kept_positions(cluster: Cluster, database: str) -> dict[str, tuple[str, int]]:
    """Return uuid and seqno of each member, by node; none where none were kept.

    Args:
        cluster: The cluster.
        database: The parameter ``mariadb_cluster_name``.
    """
    try:
        data = json.loads((cluster.folder / _FILE).read_text(encoding="utf-8"))
        return {str(name): (str(uuid), int(seqno)) for name, (uuid, seqno) in data.get(database, {}).items()}
    except (OSError, ValueError, TypeError, AttributeError):
        return {}


def keep_positions(cluster: Cluster, database: str, positions: Mapping[str, tuple[str, int]]) -> None:
    """Write how far the members have got.

    Args:
        cluster: The cluster.
        database: The parameter ``mariadb_cluster_name``.
        positions: Of all that serve: uuid and seqno, by node.
    """
    try:
        data = dict(json.loads((cluster.folder / _FILE).read_text(encoding="utf-8")))
    except (OSError, ValueError, TypeError):
        data = {}
    write_atomic(cluster.folder / _FILE, json.dumps({**data, database: positions}) + "\n")


def forget_positions(cluster: Cluster, database: str = "") -> None:
    """Forget the positions of a database that was deliberately removed or replaced.

    Args:
        cluster: The cluster.
        database: The parameter ``mariadb_cluster_name``; all databases by default.
    """
    if not database:
        (cluster.folder / _FILE).unlink(missing_ok=True)
    elif kept_positions(cluster, database):
        keep_positions(cluster, database, {})
