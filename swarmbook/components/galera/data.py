"""The location of a member's data on its node."""

from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh

#: A file in a data folder outside Docker's volumes. It holds the cluster's name, and shows that swarmbook may remove
#: the folder.
OWNER_FILE = ".swarmbook"
#: A file in the data folder that holds a restore's snapshot and position, until a member starts on the restored data.
RESTORED_FILE = "restored"
#: A file in the data folder that holds the restored data's last GTIDs, after which a standby starts replicating.
RESTORED_GTIDS_FILE = "restored.origin"
#: A file in the data folder that holds the cluster UUID of the restored backup.
RESTORED_UUID_FILE = "restored.uuid"


def volume_name(params: Params) -> str:
    """Return the name of a member's data volume, which is the same on every node."""
    return f"{params.mariadb_cluster_name}-data"


def data_folder(params: Params) -> str:
    """Return the path of a member's data folder on its node."""
    return (
        f"{params.mariadb_data_path}/{params.mariadb_cluster_name}"
        if params.mariadb_data_path
        else f"/var/lib/docker/volumes/{volume_name(params)}/_data"
    )


def create_folder_command(params: Params, label: str) -> Script:
    """Build the command that creates the data folder or its volume. ``label`` has the form ``KEY=CLUSTER``."""
    folder = data_folder(params)
    if params.mariadb_data_path:
        return sh(
            "mkdir -p @{folder} && echo @{cluster} > @{mark}",
            folder=folder,
            cluster=label.partition("=")[2],
            mark=f"{folder}/{OWNER_FILE}",
        )
    return sh("docker volume create --label @{label} @{volume} >/dev/null", label=label, volume=volume_name(params))
