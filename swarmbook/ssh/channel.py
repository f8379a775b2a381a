"""Run one command on an SSH channel, with limits on output size and time."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from swarmbook.base.sanitize import sanitize_text

#: The maximum output of a command in bytes, for both streams together. The longest output of a healthy node is less
#: than a hundredth of this size.
MAX_OUTPUT_BYTES = 16 << 20
#: The size of one read, which equals paramiko's whole channel window. After each smaller read, paramiko would copy the
#: rest of its buffer.
_CHUNK_BYTES = 2 << 20
_SSH_MSG_CHANNEL_CLOSE = 97


@dataclass(frozen=True)
class Output:
    """A command's exit code and output."""

    exit: int
    stdout: str
    stderr: str

    @property
    def ok(self) -> bool:
        return self.exit == 0


class Sink(Protocol):
    """Receives a command's standard output in chunks."""

    def __call__(self, chunk: bytes, /) -> object:
        """Receive the next chunk."""


@dataclass(frozen=True)
class CommandStreams:
    """A command's streamed input and output, of any size.

    Args:
        sent: The chunks for its standard input; None for no input.
        sink: Receives its standard output instead of :class:`Output`.
        stall_s: The command times out if it accepts no input for this many seconds.
    """

    sent: Iterable[bytes] | None = None
    sink: Sink | None = None
    stall_s: float | None = None


class OutputTooLarge(Exception):
    """A command's output exceeded the limit."""


class OutputLeftOpen(TimeoutError):
    """A command exited, but another process kept its output open until the timeout."""


class _CloseGuard:
    """Wraps the transport of one channel, and sends nothing after that channel's close message."""

    def __init__(self, transport: Any) -> None:
        self._transport = transport
        self._lock = threading.Lock()
        self._closed = False

    def __getattr__(self, name: str) -> Any:
        return getattr(self._transport, name)

    def _send_user_message(self, message: Any) -> None:
        with self._lock:
            if not self._closed:
                self._closed = message.asbytes()[0] == _SSH_MSG_CHANNEL_CLOSE
                self._transport._send_user_message(message)


def drop_messages_after_close(channel: Any) -> Any:
    """Protect a new channel against paramiko issue 1115, and return it.

    If the server closes a channel while a thread is sending on it, paramiko can send the close message first. sshd then
    receives a message for a channel that no longer exists, and ends the whole connection.
    """
    channel.transport = _CloseGuard(channel.transport)
    return channel


class _OutputReader:
    """Reads both streams of a channel, with a shared size limit and a deadline on the monotonic clock."""

    def __init__(self, channel: Any, deadline: float, max_bytes: int) -> None:
        self._channel = channel
        self._deadline = deadline
        self._max_bytes = max_bytes
        self._lock = threading.Lock()
        self._size = 0
        self._failures: list[Exception] = []

    def drain(self, read: Callable[[int], bytes], into: bytearray | Sink) -> None:
        """Read a stream to its end.

        On an error, save the error for later and close the channel, which ends the other stream too.
        """
        try:
            while chunk := read(_CHUNK_BYTES):
                # Check the deadline here, because the channel's own timeout applies only while it is idle, and would
                # never stop a command that keeps printing.
                if time.monotonic() > self._deadline:
                    raise TimeoutError
                if not isinstance(into, bytearray):
                    into(chunk)
                    continue
                with self._lock:
                    self._size += len(chunk)
                    if self._size > self._max_bytes:
                        raise OutputTooLarge
                into += chunk
        except Exception as error:
            self._failures.append(error)
            # Closing fails if the transport has died. Ignore that, because the first failure is already saved and an
            # error in a thread would be printed on the terminal.
            with contextlib.suppress(EOFError, OSError):
                self._channel.close()

    def raise_first_error(self) -> None:
        if self._failures:
            raise self._failures[0]


def execute(
    channel: Any,
    command: str,
    timeout_s: float,
    max_bytes: int,
    sent: Iterable[bytes] = (),
    sink: Sink | None = None,
    stall_s: float | None = None,
) -> Output:
    """Run a command on a newly opened paramiko session. fabric's own runner polls, which adds 9 ms per command.

    ``sent``, ``sink`` and ``stall_s`` are as in :class:`CommandStreams`. An exception from the sink ends the command.

    Args:
        command: The command line for the remote login shell.
        timeout_s: The total timeout, even if the command keeps printing.

    Raises:
        TimeoutError: The command did not finish in time.
        OutputLeftOpen: The command finished, but a background program held its output until the timeout.
        OutputTooLarge: The command exceeded the output limit and was cut off.
    """
    deadline = time.monotonic() + timeout_s
    channel.settimeout(min(stall_s or timeout_s, timeout_s))
    with contextlib.closing(channel):
        channel.exec_command(command)
        try:
            for chunk in sent:
                # Pass a memoryview, because with bytes paramiko copies the remaining data for each packet.
                channel.sendall(memoryview(chunk))
                if time.monotonic() > deadline:
                    raise TimeoutError
            channel.shutdown_write()
        except TimeoutError:
            raise
        except OSError:  # the command exited without reading its input; its output explains why
            pass
        channel.settimeout(timeout_s)
        streams = _OutputReader(channel, deadline, max_bytes)
        out = bytearray()
        err = bytearray()
        reader = threading.Thread(target=streams.drain, args=(channel.recv_stderr, err), daemon=True)
        reader.start()
        streams.drain(channel.recv, sink or out)
        reader.join(max(deadline - time.monotonic(), 0))
        try:
            streams.raise_first_error()
        except TimeoutError:
            # Closing a channel sets its status event too, so test the status itself. 124 comes from timeout(1).
            if channel.exit_status not in (-1, 124) and sink is None:
                raise OutputLeftOpen from None
            raise
        if not channel.status_event.wait(max(deadline - time.monotonic(), 0)):
            raise TimeoutError
        return Output(channel.recv_exit_status(), _decode_output(out), _decode_output(err))


def _decode_output(data: bytearray) -> str:
    return sanitize_text(data.decode(errors="replace"))


def read_chunks(file: Path) -> Iterator[bytes]:
    """Read a file in chunks, because it may be larger than memory."""
    with file.open("rb") as stream:
        while chunk := stream.read(_CHUNK_BYTES):
            yield chunk
