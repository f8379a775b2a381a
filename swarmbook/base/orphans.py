"""Stop a kernel when its runner exits.

ipykernel also watches its parent, but has a race. If the runner dies before that watch begins, ipykernel exits only
once PID 1 adopts the kernel. PID 1 never does so if a subreaper adopts orphans, as in a systemd user session.
"""

import os
import threading
import time

_POLL_S = 1.0


def exit_with_runner() -> None:
    """Exit this process when its parent exits. A kernel calls this before anything else."""
    runner = int(os.environ["JPY_PARENT_PID"])

    def watch_parent() -> None:
        while os.getppid() == runner:
            time.sleep(_POLL_S)
        os._exit(1)

    if os.getppid() != runner:
        os._exit(1)
    threading.Thread(target=watch_parent, name="end-with-runner", daemon=True).start()
