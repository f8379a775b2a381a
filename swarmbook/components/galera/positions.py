"""Save each member's last known position, for recovery after an outage."""

import json
from collections.abc import Mapping

from swarmbook.base.files import write_atomic
from swarmbook.state.cluster import Cluster

_POSITIONS_FILE = "positions.json"


def load_positions(cluster: Cluster, database: str) -> dict[str, tuple[str, int]]:
    """Return each member's saved UUID and seqno by node. ``database`` is the parameter ``mariadb_cluster_name``."""
    try:
        data = json.loads((cluster.folder / _POSITIONS_FILE).read_text(encoding="utf-8"))
        return {str(name): (str(uuid), int(seqno)) for name, (uuid, seqno) in data.get(database, {}).items()}
    except OSError, ValueError, TypeError, AttributeError:
        return {}


def save_positions(cluster: Cluster, database: str, positions: Mapping[str, tuple[str, int]]) -> None:
    """Save the UUID and seqno of the serving members, by node."""
    try:
        data = dict(json.loads((cluster.folder / _POSITIONS_FILE).read_text(encoding="utf-8")))
    except OSError, ValueError, TypeError:
        data = {}
    write_atomic(cluster.folder / _POSITIONS_FILE, json.dumps({**data, database: positions}) + "\n")


def forget_positions(cluster: Cluster, database: str = "") -> None:
    """Delete the saved positions of a database that was deliberately removed or replaced, or of all databases."""
    if not database:
        (cluster.folder / _POSITIONS_FILE).unlink(missing_ok=True)
    elif load_positions(cluster, database):
        save_positions(cluster, database, {})
