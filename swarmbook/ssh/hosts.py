"""Run commands, upload files and forward ports over SSH, with strict host keys and timeouts.

``ssh_keys``, ``identities`` and ``transport`` know paramiko, too, and no one else does.
"""

from __future__ import annotations

import contextlib
import logging
import socket
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, TypeVar

from swarmbook.base.activity import doing
from swarmbook.base.calls import Kind, calling
from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, HostKeyMismatch, HostUnreachable, SwarmbookError
from swarmbook.base.secrets import mask
from swarmbook.base.translate import border, words
from swarmbook.base.wait import scaled
from swarmbook.model.node import Endpoint, Identity, Jump, Node
from swarmbook.model.transcript import Transcript
from swarmbook.ssh.channel import MOST, Flow, Output, OutputTooLarge, execute, pieces_of
from swarmbook.ssh.commands import Script
from swarmbook.ssh.forwarding import forwarded
from swarmbook.ssh.framing import Frame, FrameFilter, Stage
from swarmbook.ssh.identities import KeySequence
from swarmbook.ssh.keys import pin, prohibited
from swarmbook.ssh.login_errors import (
    another_host_key,
    forwarding_refused,
    key_refused,
    not_root,
    nothing_in_common,
    runs_nothing,
    unanswered,
)
from swarmbook.ssh.probe import MOST_ANSWER, Probe
from swarmbook.ssh.upload import taking
from swarmbook.state.cluster import Cluster

__all__ = ["PATIENCE_S", "ChangeRefused", "Host", "Output", "door", "logging_in", "transport"]

#: Fewer than ten: sshd takes a while to see that one is in.
_AT_A_DOOR = 5
_doors: defaultdict[Endpoint, threading.Semaphore] = defaultdict(lambda: threading.Semaphore(_AT_A_DOOR))
_opening = threading.Lock()
#: Who logs in at all at once. Each login takes some 10 ms of this computer, and a server waits for it no longer than we
#: for the server.
logging_in = threading.BoundedSemaphore(32)

T = TypeVar("T")
_CONNECT_S = 10
#: Seconds for `timeout` over there to end a command, before we hang up.
GRACE_S = 5.0
#: Seconds that a command may take where no one says otherwise; a book's ``wait_timeout``, where that is more.
PATIENCE_S = 60.0
#: Bytes a second that a large file is sent at least.
_SLOWEST = 64 << 10
_NO_EXIT = -1  # paramiko's word for a command that ended without an exit code: by a signal, or with its connection
#: What a shell, or timeout(1), says in that case of what it ran: ended by SIGINT, SIGKILL, SIGTERM. Which of the two
#: words comes is a race.
_ENDED = (130, 137, 143)


class ChangeRefused(AssertionError):
    """Code tried to change something during a plan, a verification or a step's observation."""


class Host:
    """One node over one SSH connection, opened at first use and kept."""

    #: Seconds that a command may take where no one says otherwise.
    patience_s: float = PATIENCE_S

    def __init__(
        self,
        node: Node,
        cluster: Cluster,
        transcript: Transcript,
        known_hosts: Path | None = None,
        only_asked: Callable[[], bool] = lambda: False,
        patience_s: float = PATIENCE_S,
        identities: Sequence[Identity] = (),
    ) -> None:
        #: With which key; of several to try, the one that was accepted once it is open.
        self.identity = node.identity
        self._identities = list(identities) or [node.identity]
        self.node = node
        self.name = node.name
        self._cluster = cluster
        self._transcript = transcript
        self._known_hosts = known_hosts or cluster.known_hosts
        self._only_asked = only_asked
        self.patience_s = patience_s
        self._connection: Any = None
        self._opening = threading.Lock()

    # -- connection --------------------------------------------------------------------------------------------

    def connection(self) -> Any:
        """Return the fabric connection, opened if it is not open yet.

        Raises:
            HostUnreachable: It does not answer or refuses our login.
            HostKeyMismatch: It is not the machine that answered before.
        """
        with self._opening:
            if self._connection is None:
                self._connection = self._open()
            return self._connection

    def _open(self) -> Any:
        tries = KeySequence(self.node.user, self._identities, self._cluster.key_file)
        with calling(Kind.LOGIN, self.name):
            connection = self._by_way_of(self.node.jump, self.name, self.node.ssh, tries)
        self.identity = tries.accepted or self.identity
        return connection

    def _by_way_of(self, jump: Jump | None, name: str, end: Endpoint, tries: KeySequence) -> Any:
        if jump is None:
            return self._connect(name, end, tries)
        own = KeySequence(jump.user, [jump.identity], self._cluster.key_file)
        gateway = self._by_way_of(jump.jump, f"{self.name}'s jump host", jump.ssh, own)
        try:
            return self._connect(name, end, tries, gateway)
        except BaseException:
            _close(gateway)
            raise

    def _connect(self, name: str, end: Endpoint, tries: KeySequence, gateway: Any = None) -> Any:
        user = tries.user
        logging.getLogger("paramiko.transport").setLevel(logging.CRITICAL)  # it logs tracebacks of refused handshakes
        where = f"{name} ({user}@{end})"
        with border(f"cannot connect to {name} over SSH", where=where), door(end), logging_in:
            return self._opened(name, end, tries, gateway, where)

    def _opened(self, name: str, end: Endpoint, tries: KeySequence, gateway: Any, where: str) -> Any:
        import fabric
        import paramiko

        user, connect_s = tries.user, scaled(_CONNECT_S, self.patience_s)
        connection = fabric.Connection(
            end.host,
            user=user,
            port=end.port,
            gateway=gateway,
            # Lazy: the operator's own files for fabric are not read. They could name a gateway, and take a sixth of a
            # login.
            config=fabric.Config(overrides={"load_ssh_configs": False}, lazy=True),
            connect_timeout=connect_s,
            connect_kwargs={
                "auth_strategy": tries,
                "banner_timeout": connect_s,
                "auth_timeout": connect_s,
                "transport_factory": transport,
            },
        )
        # fabric adds unknown host keys by itself; these two calls, before open(), are what makes it strict.
        connection.client.set_missing_host_key_policy(paramiko.RejectPolicy())
        if self._known_hosts.exists():
            with border(
                "the file of pinned host keys cannot be read",
                where=str(self._known_hosts),
                next="restore the file; or, to pin the host keys again: swarmbook run PARAMS --only 01",
            ):
                pin(connection.client, self._known_hosts, end)
        try:
            connection.open()
        except paramiko.BadHostKeyException as error:
            wanted, seen = (f"{key.get_name()} {key.get_base64()}" for key in (error.expected_key, error.key))
            raise another_host_key(name, user, end, wanted, seen, self._cluster.known_hosts) from None
        except paramiko.AuthenticationException as error:
            # A server that closes the connection after its last words leaves them here.
            banner = getattr(getattr(connection.client.get_transport(), "auth_handler", None), "banner", None) or b""
            raise key_refused(
                name,
                user,
                end,
                tries,
                banner.decode(errors="replace"),
                ", ".join(getattr(error, "allowed_types", ())),
            ) from None
        except FileNotFoundError as error:
            raise HostUnreachable(
                "the cluster's SSH key is missing" if tries.own_key else f"the SSH key for {name} is missing",
                where=str(error.filename),
                next="restore the key file from a copy; or, to delete the cluster: swarmbook cancel PARAMS",
                code=Code.KEY_GONE,
            ) from None
        except paramiko.ssh_exception.IncompatiblePeer as error:
            raise nothing_in_common(name, user, end, str(error)) from None
        except (OSError, EOFError, paramiko.SSHException) as error:
            if gateway is not None and prohibited(error):
                raise forwarding_refused(
                    f"{self.name}'s jump host", gateway.user, Endpoint(gateway.host, gateway.port), str(error)
                ) from None
            if "not found in known_hosts" in str(error):
                raise HostKeyMismatch(
                    f"{name} has no pinned host key",
                    where=where,
                    wanted=f"a line in {self._cluster.known_hosts}",
                    next="swarmbook run PARAMS --only 01",
                    code=Code.HOST_KEY_NOT_PINNED,
                ) from None
            raise HostUnreachable(
                f"{name} does not respond over SSH",
                where=where,
                wanted=f"a response from the SSH server within {connect_s:g} s",
                seen=unanswered(error),
                next="check the node: swarmbook status PARAMS; to start stopped machines: swarmbook run PARAMS --only 01",
            ) from None
        return connection

    def close(self) -> None:
        """Close the connection, if it is open."""
        if self._connection is not None:
            _close(self._connection)
            self._connection = None

    # -- commands ----------------------------------------------------------------------------------------------

    def run(
        self,
        command: Script,
        *,
        check: bool = True,
        timeout_s: float | None = None,
        quiet: bool = False,
        most: int = MOST,
        flow: Flow | None = None,
    ) -> Output:
        """Run a shell command as root.

        Args:
            command: What a person would type at a root shell; several lines are a script for ``sh``.
            check: Raise when it exits non-zero.
            timeout_s: Seconds after which it is ended, over there too; by default the host's patience.
            quiet: Leave it out of the transcript (polls).
            most: Bytes that it may print.
            flow: What streams through it.

        Raises:
            CommandFailed: It exited non-zero, or ran out of time; or it was killed or printed too much, also where
                ``check`` is off: it has given no answer.
            HostUnreachable: The connection broke.
            LoginRefused: The login runs nothing: a forced command, an expired password, no shell.
            WorldError: Its user may not become root.
        """
        self._refuse_changes()
        limit_s = timeout_s or self.patience_s
        return self._run(command, check=check, timeout_s=limit_s, quiet=quiet, most=most, flow=flow or Flow())

    def _refuse_changes(self) -> None:
        if self._only_asked():
            raise ChangeRefused(f"{self.name} is read-only while a step observes; only probes are allowed")

    def _run(
        self,
        command: Script,
        *,
        check: bool = True,
        timeout_s: float,
        quiet: bool,
        most: int = MOST,
        flow: Flow = Flow(),  # noqa: B008 - frozen
    ) -> Output:
        started = time.monotonic()
        marked = Frame()
        bounded = ("timeout", "-k", "5", f"{timeout_s:g}", *marked.reader(data=flow.sent is not None))
        strained = FrameFilter(marked, flow.sink) if flow.sink else None
        stage = Stage.ROOT
        shown = contextlib.nullcontext() if quiet else doing(self.name, command)
        try:
            with shown, calling(Kind.SSH, self.name):
                channel = self.connection().transport.open_session(timeout=scaled(_CONNECT_S, self.patience_s))
                line = marked.command(self.node.user, *bounded)
                output = execute(channel, line, timeout_s + GRACE_S, most, marked.sent(command, flow.sent), strained)
            stage, output = marked.own(strained.rest(output) if strained else output)
            if output.exit == _NO_EXIT and not self.connection().transport.is_active():
                raise EOFError("the connection closed before the command finished")
        except OutputTooLarge:
            raise CommandFailed(
                f"a command on {self.name} exceeded the output limit; its output was discarded",
                where=f"{self.name}: {mask(command)[:500]}",
                wanted=f"at most {most >> 10:,} KiB",
                seen=f"the limit was exceeded after {time.monotonic() - started:.1f} s",
                next=f"log in and find the source of the output: swarmbook ssh {self.name}",
                code=Code.OUTPUT_TOO_LONG,
            ) from None
        except TimeoutError:
            output = Output(124, "", "no answer")
        except SwarmbookError:
            raise
        except Exception as error:  # paramiko raises what it likes when a transport dies
            self.close()
            raise HostUnreachable(
                f"the connection to {self.name} was lost",
                where=f"{self.name}: {mask(command)[:200]}",
                seen=words(error),
                next="run it again",
                code=Code.CONNECTION_BROKE,
            ) from None
        seconds = time.monotonic() - started
        if stage is not Stage.ROOT and output.exit != _NO_EXIT:
            turned_away = runs_nothing if stage is Stage.NOT_IN else not_root
            raise turned_away(self.name, self.node.user, self.node.ssh, output)
        if not quiet:
            self._transcript.record(self.name, command, output.exit, seconds, output.stderr or output.stdout)
        if output.exit in (_NO_EXIT, *_ENDED):  # an empty answer would be taken for one: nothing there, nothing running
            raise CommandFailed(
                f"a command on {self.name} was killed before it finished",
                where=f"{self.name}: {mask(command)[:500]}",
                wanted="an exit code",
                seen="terminated by a signal",
                next="run it again",
                code=Code.COMMAND_KILLED,
            )
        if check and not output.ok:
            raise CommandFailed(
                f"a command failed on {self.name}"
                if output.exit != 124
                else f"a command on {self.name} timed out after {timeout_s:g} s",
                where=f"{self.name}: {mask(command)[:500]}",
                wanted="exit 0",
                seen=f"exit {output.exit}\n{mask(output.stderr.strip() or output.stdout.strip())[-1500:]}",
                next=f"log in to investigate: swarmbook ssh {self.name}"
                + ("; if the node is only slow, increase wait_timeout" if output.exit == 124 else ""),
                code=Code.COMMAND_TIMED_OUT if output.exit == 124 else None,
            )
        return output

    def ask(self, probe: Probe[T], *, timeout_s: float | None = None, quiet: bool = False) -> T:
        """Ask the node, and read what it says.

        Args:
            probe: The question.
            timeout_s: Seconds after which it is ended; by default the host's patience.
            quiet: Leave it out of the transcript (polls).

        Raises:
            Refused: The answer is not what it should be.
            CommandFailed: It ran out of time, or said too much.
        """
        return probe.answer(
            self._run(probe.command, timeout_s=timeout_s or self.patience_s, quiet=quiet, most=MOST_ANSWER).stdout,
            self.name,
        )

    def put(self, path: str, content: str | bytes | Path, mode: int = 0o644) -> None:
        """Write a file on the node as root: sent aside, given its mode, renamed.

        Args:
            path: Absolute path over there.
            content: Text or bytes, never shown; or a file of this computer, of any size.
            mode: Permissions.
        """
        self._refuse_changes()
        if isinstance(content, Path):
            size, pieces = content.stat().st_size, pieces_of(content)
        else:
            data = content.encode() if isinstance(content, str) else content
            size, pieces = len(data), iter([data])
        # Over the command's own channel: a server may have no SFTP.
        self._run(
            taking({path: (size, mode)}), timeout_s=self.patience_s + size / _SLOWEST, quiet=False, flow=Flow(pieces)
        )

    def refuses_forward(self, address: str, port: int) -> str:
        """Return the reason why the host's SSH server refuses to forward a connection.

        The result is empty if forwarding is allowed, whether or not anything listens at the destination.
        """
        try:
            channel = self.connection().transport.open_channel(
                "direct-tcpip", (address, port), ("127.0.0.1", 0), timeout=scaled(_CONNECT_S, self.patience_s)
            )
        except Exception as error:  # paramiko raises what it likes
            return (str(error) or type(error).__name__) if prohibited(error) else ""
        channel.close()
        return ""

    @contextlib.contextmanager
    def forward(self, address: str, port: int) -> Iterator[int]:
        """Forward a local loopback port to an address that the node can reach.

        Forwarding continues after SSH reconnects.

        Yields:
            The local port on 127.0.0.1.
        """
        self.connection()

        def opened() -> Any:  # a transport that died has been replaced
            return self.connection().transport.open_channel(
                "direct-tcpip", (address, port), ("127.0.0.1", 0), timeout=scaled(_CONNECT_S, self.patience_s)
            )

        with forwarded(opened) as local:
            yield local

    @contextlib.contextmanager
    def stream(self, *words: str) -> Iterator[Any]:
        """Start a command as root, and yield a socket-like object for its standard input and output."""
        frame = Frame()
        channel = self.connection().transport.open_session(timeout=scaled(_CONNECT_S, self.patience_s))
        with contextlib.closing(channel):
            channel.settimeout(self.patience_s)
            channel.exec_command(frame.command(self.node.user, *words))
            banner = b""
            while not banner.endswith(frame.begins):
                byte = channel.recv(1)
                if not byte or len(banner) > MOST_ANSWER:
                    raise not_root(self.name, self.node.user, self.node.ssh, Output(1, "", "the command did not start"))
                banner += byte
            yield channel


def _close(connection: Any) -> None:
    """Close a connection, and those by way of which it was opened."""
    while connection is not None:
        connection.close()
        connection = getattr(connection, "gateway", None)


def transport(way: Any, *args: Any, **kwargs: Any) -> Any:
    """Build a transport.

    It prefers AES-GCM, with which a stream is faster by a third, and costs a third less CPU; and it waits for no
    acknowledgement before it sends the next packet, else every command takes 48 ms instead of 12 (both measured).

    Args:
        way: A socket, or a channel of the gateway.
        args: As ``paramiko.Transport`` takes them.
        kwargs: As well.
    """
    import paramiko

    if isinstance(way, socket.socket):
        with contextlib.suppress(OSError):  # it is gone again: the handshake says so
            way.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    built = paramiko.Transport(way, *args, **kwargs)
    options = built.get_security_options()
    options.ciphers = sorted(options.ciphers, key=lambda name: "-gcm@" not in name)
    return built


def door(end: Endpoint) -> threading.Semaphore:
    """Return the semaphore that limits concurrent logins to an SSH server.

    A jump host receives one login for each node behind it.

    Args:
        end: Where the server listens.
    """
    with _opening:
        return _doors[end]
