"""Read the last transaction that InnoDB recorded in a stopped server's data directory."""

from swarmbook.components.backup.fetch import MOUNT_POINT, container_command
from swarmbook.components.backup.server_options import DATADIR_SERVER_OPTIONS
from swarmbook.components.galera.option_files import temporary_server_script
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh


def last_transaction_command(params: Params, name: str, folder: str, image: str, include: str = "") -> Script:
    """Build the command that prints a datadir's last transaction as ``UUID:SEQNO,GTID``, or nothing if unknown.

    The server runs InnoDB crash recovery and exits. It reports the position only if the Galera library and a cluster
    address are configured.

    Args:
        name: The name of the temporary container.
        folder: The datadir on the node.
        include: An option file that overrides the operator's settings.
    """
    options = [
        f"--datadir={MOUNT_POINT}", "--tmpdir=/tmp", "--pid-file=/tmp/recover.pid", "--socket=/tmp/recover.sock",
        *DATADIR_SERVER_OPTIONS,
        "--binlog-format=ROW", "--wsrep-on=ON", "--wsrep-provider=/usr/lib/galera/libgalera_smm.so",
        "--wsrep-cluster-address=gcomm://", "--wsrep-gtid-mode=ON", "--wsrep-recover",
    ]  # fmt: skip
    return sh(
        "@!{run} 2>&1 </dev/null | sed -n 's/.*WSREP: Recovered position: *//p' | tail -n 1",
        run=container_command(
            name, folder, image, program="sh", options=["-c", temporary_server_script(params, options, include)]
        ),
    )
