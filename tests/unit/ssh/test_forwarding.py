"""A port that a script left open."""

from __future__ import annotations

import subprocess
import sys

LEFT = """
import socket
from swarmbook.ssh.forwarding import forwarded
left = forwarded(print)  # nothing closes it
with socket.create_connection(("127.0.0.1", left.__enter__())):
    pass
"""


def test_a_port_that_is_left_open_does_not_keep_python_from_its_end() -> None:
    subprocess.run([sys.executable, "-c", LEFT], check=True, timeout=60)
