"""A script can exit even if it leaves a forwarded port open."""

import subprocess
import sys

LEFT = """
import socket
from swarmbook.ssh.forwarding import forward_local_port
left = forward_local_port(print)  # nothing closes it
with socket.create_connection(("127.0.0.1", left.__enter__())):
    pass
"""


def test_an_open_port_forward_does_not_block_interpreter_exit() -> None:
    subprocess.run([sys.executable, "-c", LEFT], check=True, timeout=60)
