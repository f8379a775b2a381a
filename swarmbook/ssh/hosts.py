"""Run commands, upload files and forward ports over SSH, with strict host keys and timeouts.

Only the modules in this package use paramiko.
"""

import contextlib
import logging
import shlex
import socket
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

lazy import fabric
lazy import paramiko

from swarmbook.base.activity import doing
from swarmbook.base.calls import CallKind, timed_call
from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, HostKeyMismatch, HostUnreachable, SwarmbookError, WorldError
from swarmbook.base.external_errors import describe_error, translate_errors
from swarmbook.base.secrets import mask
from swarmbook.base.wait import scaled
from swarmbook.model.command import UNKNOWN_EXIT, Excerpt
from swarmbook.model.node import Endpoint, Identity, Jump, Node
from swarmbook.model.transcript import Request, Transcript
from swarmbook.ssh.channel import (
    MAX_OUTPUT_BYTES,
    CommandStreams,
    Output,
    OutputLeftOpen,
    OutputTooLarge,
    drop_messages_after_close,
    execute,
    read_chunks,
)
from swarmbook.ssh.commands import Script
from swarmbook.ssh.excerpts import command_excerpts, probe_excerpts
from swarmbook.ssh.forwarding import forward_local_port
from swarmbook.ssh.framing import Frame, FrameFilter, LoginStage
from swarmbook.ssh.identities import KeySequence
from swarmbook.ssh.keys import is_forwarding_prohibited, load_pinned_keys
from swarmbook.ssh.login_errors import (
    cannot_run_commands_error,
    describe_no_response,
    forwarding_refused_error,
    host_key_changed_error,
    key_refused_error,
    no_common_algorithms_error,
    sudo_error,
)
from swarmbook.ssh.probe import MOST_ANSWER, Probe, read_facts
from swarmbook.ssh.upload import receive_command
from swarmbook.state.cluster import Cluster

__all__ = ["DEFAULT_TIMEOUT_S", "ChangeRefused", "Host", "Output", "login_limit", "server_login_limit", "transport"]

#: The maximum number of concurrent logins to one server. It is well below sshd's MaxStartups of ten, because sshd is
#: slow to notice that a login has completed.
_LOGINS_PER_SERVER = 5
_server_limits: defaultdict[Endpoint, threading.Semaphore] = defaultdict(
    lambda: threading.Semaphore(_LOGINS_PER_SERVER)
)
_server_limits_lock = threading.Lock()
#: Limits the number of concurrent logins to all servers together. Each login takes about 10 ms of local CPU time, so
#: without a limit, logins could time out while they wait for the CPU.
login_limit = threading.BoundedSemaphore(32)

_CONNECT_TIMEOUT_S = 10
#: Extra seconds to wait after a command's timeout, so that timeout(1) on the node can end the command before the
#: channel is closed.
KILL_GRACE_S = 5.0
#: The default command timeout in seconds. A book uses its ``wait_timeout`` if that is longer.
DEFAULT_TIMEOUT_S = 60.0
#: The slowest upload rate that is tolerated, in bytes per second. The timeout for a large file is computed from it.
_MIN_UPLOAD_RATE = 64 << 10
_NO_EXIT_STATUS = -1  # paramiko's status for a command that was ended by a signal or a lost connection
#: The exit codes that a shell or timeout(1) uses for SIGINT, SIGKILL and SIGTERM. Depending on timing, a killed command
#: reports either one of these codes or _NO_EXIT_STATUS.
_SIGNAL_EXITS = (130, 137, 143)


class ChangeRefused(AssertionError):
    """Code tried to change something during a plan, a verification or a step's observation."""


class Host:
    """A node's SSH connection, which is opened on first use and then reused."""

    #: The default command timeout, in seconds.
    timeout_s: float = DEFAULT_TIMEOUT_S
    #: Whether commands run as root by default. Otherwise they run as the login user.
    as_root = True

    def __init__(
        self,
        node: Node,
        cluster: Cluster,
        transcript: Transcript,
        known_hosts: Path | None = None,
        read_only: Callable[[], bool] = lambda: False,
        timeout_s: float = DEFAULT_TIMEOUT_S,
        identities: Sequence[Identity] = (),
    ) -> None:
        #: The login key. If there are several candidates, this is set to the key that the server accepted.
        self.identity = node.identity
        self._identities = list(identities) or [node.identity]
        self.node = node
        self.name = node.name
        self._cluster = cluster
        self.transcript = transcript
        self._known_hosts = known_hosts or cluster.known_hosts
        self._read_only = read_only
        self.timeout_s = timeout_s
        self._connect_timeout_s: float | None = None
        self._connection: Any = None
        self._opening = threading.Lock()

    # -- connection --------------------------------------------------------------------------------------------

    def connection(self) -> Any:
        """Return the fabric connection, and open it if necessary.

        Raises:
            HostUnreachable: The node does not respond or rejects the login.
            HostKeyMismatch: The node's host key differs from the pinned one.
        """
        with self._opening:
            if self._connection is None:
                self._connection = self._open()
            return self._connection

    def responds(self, timeout_s: float) -> bool:
        """Tell whether the node's SSH server responds in time. A refused login counts as a response."""
        self._connect_timeout_s = timeout_s
        try:
            self.connection()
        except WorldError as error:
            return error.code is not Code.HOST_UNREACHABLE
        finally:
            self._connect_timeout_s = None
        return True

    def _open(self) -> Any:
        keys = KeySequence(self.node.user, self._identities, self._cluster.key_file)
        with timed_call(CallKind.LOGIN, self.name):
            connection = self._connect_via(self.node.jump, self.name, self.node.ssh, keys)
        self.identity = keys.accepted or self.identity
        return connection

    def _connect_via(self, jump: Jump | None, name: str, endpoint: Endpoint, keys: KeySequence) -> Any:
        if jump is None:
            return self._connect(name, endpoint, keys)
        jump_keys = KeySequence(jump.user, [jump.identity], self._cluster.key_file)
        gateway = self._connect_via(jump.jump, f"{self.name}'s jump host", jump.ssh, jump_keys)
        try:
            return self._connect(name, endpoint, keys, gateway)
        except BaseException:
            _close(gateway)
            raise

    def _connect(self, name: str, endpoint: Endpoint, keys: KeySequence, gateway: Any = None) -> Any:
        user = keys.user
        # Silence paramiko, which logs a traceback for each refused handshake.
        logging.getLogger("paramiko.transport").setLevel(logging.CRITICAL)
        where = f"{name} ({user}@{endpoint})"
        with (
            translate_errors(f"cannot connect to {name} over SSH", where=where),
            server_login_limit(endpoint),
            login_limit,
        ):
            return self._log_in(name, endpoint=endpoint, keys=keys, gateway=gateway, where=where)

    def _log_in(self, name: str, endpoint: Endpoint, keys: KeySequence, gateway: Any, where: str) -> Any:
        user = keys.user
        connect_s = self._connect_timeout_s or scaled(_CONNECT_TIMEOUT_S, self.timeout_s)
        connection = fabric.Connection(
            endpoint.host,
            user=user,
            port=endpoint.port,
            gateway=gateway,
            # lazy=True skips the operator's fabric configuration files. They could set a gateway, and reading them
            # takes a sixth of the login time.
            config=fabric.Config(overrides={"load_ssh_configs": False}, lazy=True),
            connect_timeout=connect_s,
            connect_kwargs={
                "auth_strategy": keys,
                "banner_timeout": connect_s,
                "auth_timeout": connect_s,
                "transport_factory": transport,
            },
        )
        # fabric accepts unknown host keys by default. These two calls before open() make it strict.
        connection.client.set_missing_host_key_policy(paramiko.RejectPolicy())
        if self._known_hosts.exists():
            with translate_errors(
                "the file of pinned host keys cannot be read",
                where=str(self._known_hosts),
                next="restore the file; or, to pin the host keys again: swarmbook run PARAMS --only 01",
            ):
                load_pinned_keys(connection.client, self._known_hosts, endpoint)
        try:
            connection.open()
        except paramiko.BadHostKeyException as error:
            expected, actual = (f"{key.get_name()} {key.get_base64()}" for key in (error.expected_key, error.key))
            raise host_key_changed_error(
                name,
                user=user,
                endpoint=endpoint,
                expected=expected,
                actual=actual,
                known_hosts=self._cluster.known_hosts,
            ) from None
        except paramiko.AuthenticationException as error:
            # paramiko keeps the server's banner even if the server has since closed the connection.
            banner = getattr(getattr(connection.client.get_transport(), "auth_handler", None), "banner", None) or b""
            raise key_refused_error(
                name,
                user=user,
                endpoint=endpoint,
                keys=keys,
                banner=banner.decode(errors="replace"),
                allowed=", ".join(getattr(error, "allowed_types", ())),
            ) from None
        except FileNotFoundError as error:
            raise HostUnreachable(
                "the cluster's SSH key is missing" if keys.only_cluster_key else f"the SSH key for {name} is missing",
                where=str(error.filename),
                next="restore the key file from a copy; or, to delete the cluster: swarmbook cancel PARAMS",
                code=Code.KEY_GONE,
            ) from None
        except paramiko.ssh_exception.IncompatiblePeer as error:
            raise no_common_algorithms_error(name, user, endpoint, str(error)) from None
        except (OSError, EOFError, paramiko.SSHException) as error:
            if gateway is not None and is_forwarding_prohibited(error):
                raise forwarding_refused_error(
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
                seen=describe_no_response(error),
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
        most: int = MAX_OUTPUT_BYTES,
        flow: CommandStreams | None = None,
        root: bool | None = None,
        read_only: bool = False,
        unknown_effect: bool = False,
    ) -> Output:
        """Run a shell command.

        Args:
            command: The command, as typed at a root shell. Several lines form an ``sh`` script.
            check: Raise if the exit code is not zero.
            timeout_s: The timeout, after which the remote process is killed too; by default the host's timeout.
            quiet: Record neither its output nor an excerpt, and show no progress, as for polling.
            most: The output limit in bytes.
            flow: Streamed input and output.
            root: Overrides :attr:`as_root`.
            read_only: Record it as a query, so that its repetitions within a step become one entry.
            unknown_effect: Count and list it in the run's results, because no change describes it.

        Raises:
            CommandFailed: The command failed or timed out. Even without ``check``, this is raised if the command was
                killed or exceeded the output limit.
            HostUnreachable: The connection was lost.
            LoginRefused: The login cannot run commands, because of a forced command, an expired password or no shell.
            WorldError: The user cannot become root.
        """
        self.refuse_changes()
        limit_s = timeout_s or self.timeout_s

        def excerpts(output: Output) -> list[Excerpt]:
            return [] if quiet else command_excerpts(command, output.stdout)

        return self._run(
            Request(self.name, command, read_only=read_only, quiet=quiet, unknown_effect=unknown_effect),
            excerpts,
            check=check,
            timeout_s=limit_s,
            most=most,
            flow=flow or CommandStreams(),
            root=root,
        )

    @property
    def _login_command(self) -> str:
        return f"swarmbook ssh {self.name}"

    def refuse_changes(self) -> None:
        """Raise :class:`ChangeRefused` during a plan, a verification or a step's observation."""
        if self._read_only():
            raise ChangeRefused(f"{self.name} is read-only while a step observes; only probes are allowed")

    def _run(
        self,
        request: Request,
        excerpts: Callable[[Output], list[Excerpt]] = lambda output: [],
        *,
        check: bool = True,
        timeout_s: float,
        most: int = MAX_OUTPUT_BYTES,
        flow: CommandStreams = CommandStreams(),  # noqa: B008 - frozen
        root: bool | None = None,
    ) -> Output:
        started = time.monotonic()
        command = request.text
        channel = None
        output: Output | None = None
        request.exit = UNKNOWN_EXIT
        frame = Frame()
        bounded = ("timeout", "-k", "5", f"{timeout_s:g}", *frame.shell_arguments(data=flow.sent is not None))
        output_filter = FrameFilter(frame, flow.sink) if flow.sink else None
        stage = LoginStage.ROOT
        timeout_advice = "if the node is only slow, increase wait_timeout"
        progress = contextlib.nullcontext() if request.quiet else doing(self.name, command)
        try:
            with progress, timed_call(CallKind.SSH, self.name):
                channel = self.connection().transport.open_session(timeout=scaled(_CONNECT_TIMEOUT_S, self.timeout_s))
                line = frame.command(self.node.user, *bounded, root=self.as_root if root is None else root)
                stdin = frame.stdin_chunks(command, flow.sent)
                framed = execute(
                    channel,
                    command=line,
                    timeout_s=timeout_s + KILL_GRACE_S,
                    max_bytes=most,
                    sent=stdin,
                    sink=output_filter,
                    stall_s=flow.stall_s,
                )
            stage, received = frame.extract(output_filter.finish(framed) if output_filter else framed)
            if received.exit == _NO_EXIT_STATUS and not self.connection().transport.is_active():
                raise EOFError("the connection closed before the command finished")
            output = received
        except OutputTooLarge:
            raise CommandFailed(
                f"a command on {self.name} exceeded the output limit; its output was discarded",
                where=f"{self.name}: {mask(command)[:500]}",
                wanted=f"at most {most >> 10:,} KiB",
                seen=f"the limit was exceeded after {time.monotonic() - started:.1f} s",
                next=f"log in and find the source of the output: {self._login_command}",
                code=Code.OUTPUT_TOO_LONG,
            ) from None
        except OutputLeftOpen:
            output = Output(124, "", "the command ended, but a background program kept its output open")
            timeout_advice = "start the program with: PROGRAM > /dev/null 2>&1 &"
        except TimeoutError:
            output = Output(124, "", "no answer")
        except SwarmbookError:
            raise
        except Exception as error:  # paramiko raises many exception types when a transport dies
            self.close()
            raise HostUnreachable(
                f"the connection to {self.name} was lost",
                where=f"{self.name}: {mask(command)[:200]}",
                seen=describe_error(error),
                next="run it again",
                code=Code.CONNECTION_BROKE,
            ) from None
        finally:
            # Without a channel, nothing was sent. Without an output, the outcome is unknown.
            if channel is not None and output is None:
                self.transcript.add(request, time.monotonic() - started)
        if stage is not LoginStage.ROOT and output.exit != _NO_EXIT_STATUS:
            login_error = cannot_run_commands_error if stage is LoginStage.NOTHING_RAN else sudo_error
            raise login_error(self.name, self.node.user, self.node.ssh, output)
        request.exit = output.exit
        safe_stdout = "" if getattr(command, "is_user_command", False) else output.stdout
        request.error = "" if request.quiet else output.stderr or safe_stdout
        request.excerpts = excerpts(output)
        self.transcript.add(request, time.monotonic() - started)
        if output.exit in (
            _NO_EXIT_STATUS,
            *_SIGNAL_EXITS,
        ):
            # Always raise for a killed command. Otherwise its empty output would be mistaken for a valid result.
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
                seen=f"exit {output.exit}\n{mask(output.stderr.strip() or safe_stdout.strip())[-1500:]}",
                next=f"log in to investigate: {self._login_command}"
                + (f"; {timeout_advice}" if output.exit == 124 else ""),
                code=Code.COMMAND_TIMED_OUT if output.exit == 124 else None,
            )
        return output

    def ask[T](
        self, probe: Probe[T], *, timeout_s: float | None = None, quiet: bool = False, root: bool | None = None
    ) -> T:
        """Run a probe on the node, and return its parsed result.

        Args:
            timeout_s: The timeout; by default the host's timeout.
            quiet: Show no progress, as for polling. Outside a step, the probe is then not recorded.
            root: Overrides :attr:`as_root`.

        Raises:
            Refused: The output is invalid.
            CommandFailed: The probe timed out or exceeded the output limit.
        """
        limit_s = timeout_s or self.timeout_s

        def excerpts(output: Output) -> list[Excerpt]:
            with contextlib.suppress(ValueError):  # the probe reports an invalid output below
                return probe_excerpts(probe.script, probe.shown, read_facts(output.stdout) if probe.shown else {})
            return []

        request = Request(self.name, probe.command, read_only=True, quiet=quiet)
        output = self._run(request, excerpts, timeout_s=limit_s, most=MOST_ANSWER, root=root)
        return probe.answer(output.stdout, self.name)

    def read(self, command: Script, flow: CommandStreams, *, timeout_s: float) -> Output:
        """Run a command that changes nothing, with streamed input and output. It may fail."""
        request = Request(self.name, command, read_only=True, quiet=True)
        return self._run(request, check=False, timeout_s=timeout_s, flow=flow)

    def put(self, path: str, content: str | bytes | Path, mode: int = 0o644) -> None:
        """Write a file on the node atomically.

        Args:
            path: The absolute path on the node.
            content: Text or bytes, which are never logged; or a local file of any size.
            mode: The file's permissions.
        """
        self.refuse_changes()
        if isinstance(content, Path):
            size = content.stat().st_size
            chunks = read_chunks(content)
        else:
            data = content.encode() if isinstance(content, str) else content
            size = len(data)
            chunks = iter([data])
        # Use the command's standard input, because the server may not offer SFTP.
        self._run(
            Request(self.name, receive_command({path: (size, mode)})),
            timeout_s=self.timeout_s + size / _MIN_UPLOAD_RATE,
            flow=CommandStreams(chunks),
        )

    def put_all(self, files: Mapping[str, tuple[bytes, int]]) -> None:
        """Write small files as root, with one command.

        ``files`` maps each path to its content and mode. The content is not logged.
        """
        sizes = {path: (len(content), mode) for path, (content, mode) in files.items()}
        contents = [content for content, _ in files.values()]
        self.run(receive_command(sizes), flow=CommandStreams(contents))

    def forwarding_error(self, address: str, port: int) -> str:
        """Return the reason why the host's SSH server refuses to forward a connection.

        The result is empty if forwarding is allowed, whether or not anything listens at the destination.
        """
        try:
            channel = self.connection().transport.open_channel(
                "direct-tcpip", (address, port), ("127.0.0.1", 0), timeout=scaled(_CONNECT_TIMEOUT_S, self.timeout_s)
            )
        except Exception as error:  # paramiko raises many exception types
            return (str(error) or type(error).__name__) if is_forwarding_prohibited(error) else ""
        channel.close()
        return ""

    @contextlib.contextmanager
    def channel_to(self, address: str, port: int, timeout_s: float) -> Iterator[Any]:
        """Yield a socket-like connection from the node to an address. The timeout applies to each of its operations."""
        transport = self.connection().transport
        channel = transport.open_channel("direct-tcpip", (address, port), ("127.0.0.1", 0), timeout=timeout_s)
        with contextlib.closing(channel):
            channel.settimeout(timeout_s)
            yield channel

    @contextlib.contextmanager
    def forward(self, address: str, port: int) -> Iterator[int]:
        """Forward a local loopback port to an address that the node can reach.

        Forwarding continues after SSH reconnects.

        Yields:
            The local port on 127.0.0.1.
        """
        self.connection()

        # Look up the connection for each channel, so that forwarding uses the new transport after a reconnect.
        def open_channel() -> Any:
            return self.connection().transport.open_channel(
                "direct-tcpip", (address, port), ("127.0.0.1", 0), timeout=scaled(_CONNECT_TIMEOUT_S, self.timeout_s)
            )

        with forward_local_port(open_channel) as local:
            yield local

    @contextlib.contextmanager
    def stream(self, *words: str, is_relay: bool = False) -> Iterator[Any]:
        """Start a command, and yield a socket-like object for its standard input and output.

        Args:
            is_relay: The command only passes on requests that are recorded separately.
        """
        frame = Frame()
        request = Request(self.name, shlex.join(words), read_only=is_relay, quiet=True)
        started = time.monotonic()
        channel = self.connection().transport.open_session(timeout=scaled(_CONNECT_TIMEOUT_S, self.timeout_s))
        with contextlib.closing(channel):
            channel.settimeout(self.timeout_s)
            channel.exec_command(frame.command(self.node.user, *words, root=self.as_root))
            banner = b""
            while not banner.endswith(frame.start_marker):
                byte = channel.recv(1)
                if not byte or len(banner) > MOST_ANSWER:
                    raise sudo_error(
                        self.name, self.node.user, self.node.ssh, Output(1, "", "the command did not start")
                    )
                banner += byte
            # Record the start, because the requests that the stream carries come after it.
            request.text += "   # started"
            self.transcript.add(request, time.monotonic() - started)
            yield channel


def _close(connection: Any) -> None:
    """Close a connection and its jump host connections."""
    while connection is not None:
        connection.close()
        connection = getattr(connection, "gateway", None)


def transport(sock: Any, *args: Any, **kwargs: Any) -> Any:
    """Create a tuned ``paramiko.Transport`` on a socket or a jump host's channel.

    It prefers AES-GCM, which makes streams a third faster and uses a third less CPU. It also sets TCP_NODELAY, without
    which a command takes 48 ms instead of 12 ms. Both were measured.
    """
    if isinstance(sock, socket.socket):
        with contextlib.suppress(OSError):  # if the socket is already closed, the handshake reports it
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    result = paramiko.Transport(sock, *args, **kwargs)
    options = result.get_security_options()
    options.ciphers = sorted(options.ciphers, key=lambda name: "-gcm@" not in name)
    open_channel = result.open_channel
    result.open_channel = lambda *args, **kwargs: drop_messages_after_close(open_channel(*args, **kwargs))
    return result


def server_login_limit(endpoint: Endpoint) -> threading.Semaphore:
    """Return the semaphore that limits concurrent logins to an SSH server.

    A jump host receives one login for each node behind it.
    """
    with _server_limits_lock:
        return _server_limits[endpoint]
