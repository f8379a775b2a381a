"""The jupyter_client provisioner for forked kernels."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any, cast

from jupyter_client.provisioning.local_provisioner import LocalProvisioner

from swarmbook.runner.forks import ForkServer


class ForkProvisioner(LocalProvisioner):
    """Has a kernel forked where jupyter_client would start one; everything else stays as it is there."""

    server: ForkServer
    log_path: Path

    async def launch_kernel(self, cmd: list[str], **kwargs: Any) -> Any:
        """Order a kernel, and wait until it is there.

        Args:
            cmd: An interpreter, ``-c``, a program, and from there on what ipykernel is given.
            kwargs: Of ``Popen``; of these, environment and folder.
        """
        self.cwd = kwargs.get("cwd") or os.getcwd()
        fork = self.server.order(cmd[3:], kwargs["env"], str(self.cwd), self.log_path)
        await fork.born()
        self.process = cast(Any, fork)
        self.pid = self.pgid = fork.pid  # it leads a session of its own
        return self.connection_info
