"""Repeat a Docker command that lost a race with the swarm's own writes."""

import time

from swarmbook.base.errors import CommandFailed
from swarmbook.ssh.commands import Script
from swarmbook.ssh.hosts import Host

_CONFLICT = "update out of sequence"
_RETRY_PAUSES_S = (0.2, 0.5, 1.0, 2.0, 4.0)


def run_update(manager: Host, command: Script) -> None:
    """Run a command that updates a service, a node or the swarm, and repeat it after a version conflict.

    The Docker client reads an object's version and writes once, and each status report changes that version. The
    refused write has changed nothing. In a script, the commands before it must be safe to repeat.
    """
    for pause_s in _RETRY_PAUSES_S:
        try:
            manager.run(command)
        except CommandFailed as error:
            if _CONFLICT not in (error.seen or ""):
                raise
            time.sleep(pause_s)
        else:
            return
    manager.run(command)
