"""Read the state of the socket on which the server receives an incremental state transfer (IST)."""

from __future__ import annotations

import re
import subprocess

_PORT = 4568


def _sockets(state: str) -> bytes:
    command = ["ss", "--no-header", "--tcp", "--numeric", "--info", "state", state, "sport", "=", str(_PORT)]
    return subprocess.run(command, capture_output=True, check=False).stdout


def is_waiting_for_donor() -> bool:
    """Tell whether the server has requested an IST, and no donor has connected. Galera listens only until then."""
    return bool(_sockets("listening").strip())


def received_bytes() -> int:
    """Return the amount that the running IST has received, or 0 if there is none."""
    return sum(map(int, re.findall(rb"bytes_received:(\d+)", _sockets("connected"))))
