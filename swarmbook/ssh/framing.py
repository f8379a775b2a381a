"""Wrap commands in delimiters that separate their output from the login shell's.

The login shell can be any shell (fish and csh quote differently). It may print text (``.bashrc``, ``sshrc``), refuse
commands (``nologin``, a forced command, an expired password), or be unable to use sudo. The login shell therefore gets
one simple line that all shells parse alike. That line starts ``sh``, which prints one marker when it starts, a second
marker once it runs as root, and a third at the end. The script is sent on standard input, so only ``sh`` parses it and
command-line length limits do not apply.
"""

import base64
import secrets
import shlex
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from enum import Enum

from swarmbook.ssh.channel import Output, Sink

_PRINT_MARKER = 'echo "$0"; echo "$0" >&2; exec "$@"'
_RUN_STDIN = 's=$(cat); (eval "$s") </dev/null; r=$?; echo "$0"; exit $r'
#: Runs the script in the first input line. `read` does not read ahead, so the script receives the rest of the input.
_RUN_FIRST_LINE = 'IFS= read -r s; s=$(printf %s "$s" | base64 -d); (eval "$s"); r=$?; echo "$0"; exit $r'


class LoginStage(Enum):
    """How far a login got towards running the command."""

    NOTHING_RAN = "its login ran nothing of ours"
    NOT_ROOT = "it ran, and did not become root"
    ROOT = "it ran as root"


@dataclass(frozen=True)
class Frame:
    """The markers around one command's output. ``mark`` is random, so a login shell cannot print it by accident."""

    mark: str = field(default_factory=lambda: f"swarmbook-{secrets.token_hex(8)}")

    def command(self, user: str, *words: str, root: bool = True) -> str:
        """Return the login shell's command line that runs ``words``. With ``root``, it uses sudo if necessary.

        The words may contain only characters that every shell treats literally inside quotes.
        """
        sudo = () if user == "root" or not root else ("sudo", "-n")
        arguments = (
            "sh",
            "-c",
            _PRINT_MARKER,
            f"{self.mark}-in",
            *sudo,
            "sh",
            "-c",
            _PRINT_MARKER,
            f"{self.mark}-root",
            *words,
        )
        return " ".join(map(shlex.quote, arguments))

    def shell_arguments(self, *, data: bool = False) -> tuple[str, ...]:
        """Return the arguments of a shell that runs the script from its standard input; see :meth:`stdin_chunks`."""
        return ("sh", "-c", _RUN_FIRST_LINE if data else _RUN_STDIN, f"{self.mark}-end")

    @staticmethod
    def stdin_chunks(script: str, data: Iterable[bytes] | None = None) -> Iterator[bytes]:
        """Yield the standard input for :meth:`shell_arguments`: the script, and then the chunks of its own input ``data``."""
        encoded = script.encode(errors="surrogateescape")
        if data is None:
            yield encoded
            return
        yield base64.b64encode(encoded) + b"\n"
        yield from data

    @property
    def start_marker(self) -> bytes:
        """The marker immediately before the command's output."""
        return f"{self.mark}-root\n".encode()

    @property
    def end_marker(self) -> bytes:
        """The marker immediately after the command's output."""
        return f"{self.mark}-end\n".encode()

    def extract(self, output: Output) -> tuple[LoginStage, Output]:
        """Return the stage that the login reached, and the command's output without the login shell's own text.

        If the command did not run, the login shell's output is returned instead.
        """
        root = f"{self.mark}-root\n"
        logged_in = f"{self.mark}-in\n"
        if root in output.stdout:
            out = output.stdout.partition(root)[2]
            before_end, end, _ = out.rpartition(f"{self.mark}-end\n")
            # Standard error has no end marker, so keep everything after its start marker.
            err = output.stderr.partition(root)[2] if root in output.stderr else output.stderr
            # The end marker is also the shell's $0, with which the shell starts its error messages.
            out, err = (text.replace(f"{self.mark}-end: ", "sh: ") for text in (before_end if end else out, err))
            return LoginStage.ROOT, Output(output.exit, out, err)
        if logged_in in output.stdout:
            out, err = (
                text.partition(logged_in)[2] if logged_in in text else text for text in (output.stdout, output.stderr)
            )
            return LoginStage.NOT_ROOT, Output(output.exit, out, err)
        return LoginStage.NOTHING_RAN, output


class FrameFilter:
    """Passes a command's output to a sink, and keeps the markers and the login shell's output for :meth:`finish`."""

    #: The maximum number of bytes that the login shell may print before the command, and again after it.
    _MAX_LOGIN_BYTES = 64 << 10

    def __init__(self, frame: Frame, sink: Sink) -> None:
        self._start_marker = frame.start_marker
        self._end_marker = frame.end_marker
        self._sink = sink
        self._head = bytearray()
        self._tail = deque[bytes]()
        self._tail_bytes = 0
        self._started = False

    def __call__(self, chunk: bytes) -> None:
        """Process the next chunk of output."""
        if not self._started:
            self._head += chunk
            before, mark, chunk = bytes(self._head).partition(self._start_marker)
            if not mark:
                del self._head[self._MAX_LOGIN_BYTES :]
                return
            self._head[:] = before + mark
            self._started = True
        # Hold back the tail, because it may contain the end marker.
        self._tail.append(chunk)
        self._tail_bytes += len(chunk)
        while self._tail_bytes - len(self._tail[0]) >= self._MAX_LOGIN_BYTES:
            self._tail_bytes -= len(self._tail[0])
            self._sink(self._tail.popleft())

    def finish(self, output: Output) -> Output:
        """Flush the buffered data to the sink.

        Return the remaining output, which is the markers and the login shell's text.
        """
        own, mark, after = b"".join(self._tail).rpartition(self._end_marker)
        if self._started:
            self._sink(own if mark else after)
        surrounding = bytes(self._head) + (mark + after if mark else b"")
        return Output(output.exit, surrounding.decode(errors="replace"), output.stderr)
