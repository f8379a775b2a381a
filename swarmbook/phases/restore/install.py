"""Install restored data as the data directory, with a new cluster UUID."""

import uuid

from swarmbook.agent.paths import RESTORE_FOLDER
from swarmbook.book.book import Book
from swarmbook.components.backup.pipes import MYSQL_UID
from swarmbook.components.galera.data import RESTORED_FILE, RESTORED_GTIDS_FILE, RESTORED_UUID_FILE, data_folder
from swarmbook.model.pitr import parse_target
from swarmbook.model.snapshots import Snapshot
from swarmbook.ssh.commands import sh

#: A file in the data folder that describes how far the binary logs were replayed.
REPLAYED_TO_FILE = "restored.to"
#: Restored data starts a new Galera history with a new cluster UUID. Notebook 27 explains why.
_GRASTATE = "# GALERA saved state\nversion: 2.1\nuuid:    {uuid}\nseqno:   0\nsafe_to_bootstrap: 1\n"


def restore_marker(snapshot: Snapshot, restore_to: str) -> str:
    """Return the marker that identifies a restore by its snapshot and its target point in time."""
    return f"{snapshot.short_id}~{parse_target(restore_to).slug}" if restore_to else snapshot.id


def install_datadir(book: Book, node: str, mark: str, reached: str, gtid: str, backup_uuid: str) -> None:
    """Turn the staged data into the datadir with a new history, and write the marker that phase 07 reads.

    Args:
        mark: The result of :func:`restore_marker`.
        reached: How far the binary logs were replayed, or empty if they were not.
        gtid: The last GTIDs in the data, after which a standby resumes replication. Empty if unknown.
        backup_uuid: The cluster UUID of the backup.
    """
    cluster_uuid = str(uuid.uuid1())
    # Write the marker last, so that phase 27 starts over after an interruption.
    book.fleet[node].run(
        sh(
            """cd @{folder} && rm -f @{new}/mariadb_backup_* @{new}/xtrabackup_* @{new}/donor_galera_info @{new}/backup-my.cnf @{new}/binlog.*
printf %s @{state} > @{new}/grastate.dat && chown @{user}:@{user} @{new}/grastate.dat && chmod 0660 @{new}/grastate.dat || exit 1
[ ! -d data ] || rmdir data || exit 1
rm -f bootstrap recover recover.used restored.used @{to}
[ -z @{reached} ] || echo @{reached} > @{to}
echo @{gtid} > @{origin}
echo @{backup_uuid} > @{uuid_file}
mv -T @{new} data && echo @{mark} > restored.new && sync -f restored.new && mv -T restored.new @{restored}""",
            folder=data_folder(book.params),
            new=RESTORE_FOLDER,
            state=_GRASTATE.format(uuid=cluster_uuid),
            user=MYSQL_UID,
            mark=f"{mark} {cluster_uuid}:0",
            reached=reached,
            to=REPLAYED_TO_FILE,
            gtid=gtid,
            origin=RESTORED_GTIDS_FILE,
            backup_uuid=backup_uuid,
            uuid_file=RESTORED_UUID_FILE,
            restored=RESTORED_FILE,
        )
    )
