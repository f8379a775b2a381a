"""Read the last transaction of a stopped data directory from InnoDB."""

from __future__ import annotations

from swarmbook.components.backup.fetch import AT, SMALL_ADDRESS_SPACE, container
from swarmbook.components.galera.option_files import server
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh


def last_transaction(params: Params, name: str, folder: str, image: str, include: str = "") -> Script:
    """Build the command that prints it: ``UUID:SEQNO,GTID``; nothing where InnoDB does not say.

    The server applies its log to the data, as at each start after a crash, and ends. Without Galera's library and an
    address it would leave the position out.

    Args:
        params: The parameters.
        name: Of the container that asks.
        folder: The data, on the node.
        image: The members' image.
        include: An option file that overrides the operator's settings.
    """
    options = [
        f"--datadir={AT}", "--tmpdir=/tmp", "--pid-file=/tmp/recover.pid", "--socket=/tmp/recover.sock",
        "--skip-networking", "--innodb-buffer-pool-size=128M",
        "--binlog-format=ROW", "--wsrep-on=ON", "--wsrep-provider=/usr/lib/galera/libgalera_smm.so",
        "--wsrep-cluster-address=gcomm://", "--wsrep-gtid-mode=ON", "--wsrep-recover", SMALL_ADDRESS_SPACE,
    ]  # fmt: skip
    return sh(
        "@!{run} 2>&1 </dev/null | sed -n 's/.*WSREP: Recovered position: *//p' | tail -n 1",
        run=container(name, folder, image, "sh", ["-c", server(params, options, include)]),
    )
