"""Keep the backup password when the cluster's folder is deleted, if backups that need it may remain."""

from dataclasses import dataclass
from pathlib import Path

from swarmbook.base.files import write_private
from swarmbook.components.backup.repository import PASSWORD, repositories_used_by
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster

#: The folder in ``clusters/`` that holds the passwords of cancelled clusters.
_FOLDER = ".backup-passwords"
#: The password's files in a cluster's folder: a generated password, and a supplied password from a recovery kit.
_SOURCES = (f"secrets/{PASSWORD}", "kit/backup_password")


@dataclass(frozen=True)
class KeptPassword:
    """A password file in the cluster's folder, and the file that keeps it afterwards."""

    source: Path
    target: Path

    def save(self) -> None:
        write_private(self.target, self.source.read_bytes())


def remaining_backups(cluster: Cluster, params: Params) -> list[str]:
    """List the places that may still hold backups once the cluster is cancelled."""
    places = repositories_used_by(cluster)
    default = cluster.root / "backups" / cluster.name
    # Older releases did not record their repositories, and an operator can delete the record.
    if default.exists():
        places.append(str(default))
    if params.backup_repository and not places:
        places.append(params.backup_repository)
    # These hosts keep their disks, and a host that has left the cluster also keeps its data folder.
    if params.provider == "generic":
        places.append("any data folder that remains on your hosts")
    return list(dict.fromkeys(places))


def passwords_to_keep(cluster: Cluster) -> list[KeptPassword]:
    """Choose a file for each backup password in the cluster's folder. No file with another password is chosen."""
    kept: list[KeptPassword] = []
    for source in (cluster.folder / name for name in _SOURCES):
        if not source.exists():
            continue
        target = cluster.folder.parent / _FOLDER / cluster.name
        number = 1
        while target in (other.target for other in kept) or _holds_other_password(target, source):
            number += 1
            target = target.with_name(f"{cluster.name}.{number}")
        kept.append(KeptPassword(source, target))
    return kept


def _holds_other_password(target: Path, source: Path) -> bool:
    return target.exists() and target.read_bytes() != source.read_bytes()
