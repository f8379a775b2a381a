"""Keep the backup password when the cluster's folder is deleted, if backups that need it may remain."""

from dataclasses import dataclass
from pathlib import Path

from swarmbook.base.files import write_private
from swarmbook.components.backup.node_repository import NODE_PASSWORD
from swarmbook.components.backup.repository import PASSWORD, repositories_used_by
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster

#: The folder in ``clusters/`` that holds the passwords of cancelled clusters.
_FOLDER = ".backup-passwords"
#: The password's files in a cluster's folder: a generated password, and a supplied password from a recovery kit.
_SOURCES = (f"secrets/{PASSWORD}", "kit/backup_password")
#: The password of the backups in the members' data folders.
_NODE_SOURCE = f"secrets/{NODE_PASSWORD}"


@dataclass(frozen=True)
class KeptPassword:
    """A password file in the cluster's folder, the file that keeps it afterwards, and the places of its backups."""

    source: Path
    target: Path
    places: str

    def __str__(self) -> str:
        return f"the password of the backups in {self.places} is kept as {self.target}"

    def save(self) -> None:
        write_private(self.target, self.source.read_bytes())


def _repositories(cluster: Cluster, params: Params) -> list[str]:
    """List the repositories outside the nodes that may hold the cluster's backups."""
    places = repositories_used_by(cluster)
    default = cluster.root / "backups" / cluster.name
    # Older releases did not record their repositories, and an operator can delete the record.
    if default.exists():
        places.append(str(default))
    if params.backup_repository and not places:
        places.append(params.backup_repository)
    return list(dict.fromkeys(places))


def passwords_to_keep(cluster: Cluster, params: Params) -> list[KeptPassword]:
    """Choose a file for each password whose backups may outlive the cluster. No file with another password is chosen."""
    places = dict.fromkeys(_SOURCES, ", ".join(_repositories(cluster, params)))
    # These hosts keep their disks, and a host that has left the cluster also keeps its data folder.
    if params.provider == "generic":
        places[_NODE_SOURCE] = "any data folder that remains on your hosts"
    kept: list[KeptPassword] = []
    for path, place in places.items():
        source = cluster.folder / path
        if not place or not source.exists():
            continue
        name = f"{cluster.name}.nodes" if path == _NODE_SOURCE else cluster.name
        target = cluster.folder.parent / _FOLDER / name
        number = 1
        while target in (other.target for other in kept) or _holds_other_password(target, source):
            number += 1
            target = target.with_name(f"{name}.{number}")
        kept.append(KeptPassword(source, target, place))
    return kept


def _holds_other_password(target: Path, source: Path) -> bool:
    return target.exists() and target.read_bytes() != source.read_bytes()
