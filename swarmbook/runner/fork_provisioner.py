"""The jupyter_client provisioner for forked kernels."""

import asyncio
import os
from pathlib import Path
from typing import Any, cast

from jupyter_client.provisioning.local_provisioner import LocalProvisioner

from swarmbook.runner.forks import ForkServer

_CANCEL_TIMEOUT_S = 10.0


class ForkProvisioner(LocalProvisioner):
    """A local provisioner that forks the kernel instead of starting a new interpreter."""

    server: ForkServer
    log_path: Path

    async def launch_kernel(self, cmd: list[str], **kwargs: Any) -> Any:
        """Request a kernel from the fork server, and wait until it exists.

        ``cmd`` is an interpreter, ``-c``, a program, and then ipykernel's arguments. Of the ``Popen`` options in
        ``kwargs``, only ``env`` and ``cwd`` are used.
        """
        self.cwd = kwargs.get("cwd") or os.getcwd()
        fork = self.server.request_kernel(cmd[3:], kwargs["env"], str(self.cwd), self.log_path)
        try:
            await fork.wait_until_forked()
        except asyncio.CancelledError:
            # The server forks the kernel anyway, which would then recreate its folder after the run has removed it.
            await asyncio.wait_for(fork.wait_until_forked(), _CANCEL_TIMEOUT_S)
            fork.kill()
            raise
        self.process = cast(Any, fork)
        self.pid = self.pgid = fork.pid  # the kernel leads its own process group
        return self.connection_info
