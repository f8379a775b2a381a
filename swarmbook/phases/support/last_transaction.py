"""The last transaction in data on which no server runs, as InnoDB says."""

from __future__ import annotations

from swarmbook.access.commands import Script, sh
from swarmbook.phases.support.unpacking import AT, SMALL_ADDRESS_SPACE, container

__all__ = ["last_transaction"]


def last_transaction(name: str, folder: str, image: str, settings: str = "--no-defaults") -> Script:
    """Build the command that prints it: ``UUID:SEQNO,GTID``; nothing where InnoDB does not say.

    The server applies its log to the data, as at each start after a crash, and ends. Without Galera's library and an address
    it would leave the position out.

    Args:
        name: Of the container that asks.
        folder: The data, on the node.
        image: The members' image.
        settings: The option that names the server's settings.
    """
    options = [
        settings, f"--datadir={AT}", "--tmpdir=/tmp", "--pid-file=/tmp/recover.pid", "--socket=/tmp/recover.sock", "--skip-networking", "--plugin-load-add=auth_ed25519",
        "--binlog-format=ROW", "--wsrep-on=ON", "--wsrep-provider=/usr/lib/galera/libgalera_smm.so", "--wsrep-cluster-address=gcomm://", "--wsrep-gtid-mode=ON", "--wsrep-recover", SMALL_ADDRESS_SPACE,
    ]  # fmt: skip
    return sh(
        "@!{run} 2>&1 </dev/null | sed -n 's/.*WSREP: Recovered position: *//p' | tail -n 1",
        run=container(name, folder, image, "mariadbd", options),
    )
