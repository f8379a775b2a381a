"""A lock on a node that lasts as long as an SSH session.

The local lock prevents concurrent runs from one cluster folder. This lock also prevents concurrent runs from copies of
that folder on different computers. A process on the node holds an flock, and exits when the session closes or the
heartbeats stop. A suspended laptop therefore does not hold the lock for long, and no clocks need to agree.
"""

import contextlib
import threading
from typing import Any

from swarmbook.base.calls import CallKind, timed_call
from swarmbook.base.errors import HostUnreachable
from swarmbook.base.external_errors import describe_error
from swarmbook.ssh.commands import sh
from swarmbook.ssh.framing import Frame
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import line

_FOLDER = "/run"  # a reboot removes the lease files here, and also ends the processes that held them
_HEARTBEAT_S = 20.0
#: The node releases the lease after this many seconds without a heartbeat.
LEASE_TIMEOUT_S = 90
_RESPONSE_TIMEOUT_S = 30.0
#: The maximum number of bytes that the login shell may print, such as a banner, before the lease script responds.
_MAX_BANNER_BYTES = 1 << 20
#: The script that acquires and holds the lease. The file that describes the holder is briefly empty while a run
#: acquires or releases the lock, so the script retries if that file is empty.
_LEASE_SCRIPT = """exec 9>>@{file} || exit
tries=0
until flock -n 9; do
  holder=$(head -c 400 @{note} 2>/dev/null | tr -d '\\n')
  if [ -n "$holder" ] || ((++tries > 50)); then echo "busy $holder"; exit; fi
  sleep 0.1
done
printf '%s' @{holder} > @{note}
echo held
while read -t @{silence} -r beat; do :; done
: > @{note}"""


class Lease:
    """An attempt to acquire a node's lease. :attr:`holder` gives the result.

    Args:
        holder: A description of this run, which blocked runs display.
        folder: The ID of this run's cluster folder. The local lock allows only one run per folder.
        silence_s: The node releases the lease after this many seconds without a heartbeat.

    Raises:
        HostUnreachable: The node did not respond.
    """

    def __init__(
        self, host: Host, cluster: str, holder: str, folder: str = "", silence_s: int = LEASE_TIMEOUT_S
    ) -> None:
        self._released = threading.Event()
        path = f"{_FOLDER}/swarmbook-{cluster}.lease"
        script = sh(_LEASE_SCRIPT, file=path, note=f"{path}.holder", holder=f"{folder} {holder}", silence=silence_s)
        frame = Frame()
        command = frame.command(host.node.user, *frame.shell_arguments(data=True))
        connection = host.connection()
        try:
            self._channel = connection.transport.open_session(timeout=_RESPONSE_TIMEOUT_S)
            self._channel.settimeout(_RESPONSE_TIMEOUT_S)
            self._channel.exec_command(command)
            self._channel.sendall(b"".join(frame.stdin_chunks(sh("exec bash -c @{script}", script=script), ())))
            with timed_call(CallKind.SSH, host.name):
                answer = _first_line(self._channel, frame.start_marker)
        except Exception as error:  # paramiko raises many exception types, as when sshd refuses another session
            raise HostUnreachable(
                f"cannot check whether another run holds the lock on {host.name}",
                where=host.name,
                wanted=f"an additional SSH session that runs bash and flock and responds within {_RESPONSE_TIMEOUT_S:.0f} s",
                seen=describe_error(error),
                next=f"check that flock is installed: swarmbook ssh {host.name} flock --version; then run again",
            ) from None
        holder_folder, _, description = answer.removeprefix("busy ").partition(" ")
        #: The run that holds the lease; None if this run acquired it.
        self.holder: str | None = None if answer == "held" else line(description) or "an unidentified run"
        #: Whether the lease is stale. This is the case if its holder used the same cluster folder: this run now has
        #: that folder's local lock, so the holder must have exited.
        self.lost = self.holder is not None and bool(folder) and holder_folder == folder
        if self.holder is None:
            threading.Thread(target=self._send_heartbeats, daemon=True).start()
        else:
            self.release()

    @property
    def is_held(self) -> bool:
        """Whether this run has acquired the lease, and its session is still open."""
        return self.holder is None and not (self._channel.closed or self._channel.eof_received)

    def _send_heartbeats(self) -> None:
        with contextlib.suppress(OSError, EOFError):
            while not self._released.wait(_HEARTBEAT_S):
                self._channel.sendall(b"\n")

    def release(self) -> None:
        """Release the lease, and wait for the node to confirm, because the next step may acquire it at once."""
        self._released.set()
        with contextlib.suppress(OSError, EOFError):
            self._channel.shutdown_write()
            self._channel.status_event.wait(_RESPONSE_TIMEOUT_S)
            self._channel.close()


def _first_line(channel: Any, start_marker: bytes) -> str:
    """Return the first line after the start marker, skipping the login's own output."""
    received = bytearray()
    while b"\n" not in received.partition(start_marker)[2] and len(received) < _MAX_BANNER_BYTES:
        chunk = channel.recv(1000)
        if not chunk:
            raise EOFError("the session closed without a response")
        received += chunk
    answer = received.partition(start_marker)[2].partition(b"\n")[0].decode(errors="replace")
    if answer != "held" and not answer.startswith("busy "):
        raise EOFError("the session closed without a response")
    return answer
