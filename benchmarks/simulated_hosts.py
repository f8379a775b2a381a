"""Simulated hosts: one SSH server each on the loopback, with the response delay of a real machine.

Their answers are either recorded, or come from one real machine and are rewritten with each host's name. This lets the
runner be measured with a hundred hosts on a computer that has room for ten.
"""

import contextlib
import logging
import multiprocessing
import re
import resource
import socket
import subprocess
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from multiprocessing.connection import Connection
from typing import Protocol

import paramiko


class Responder(Protocol):
    """Produces a simulated host's answers."""

    def __call__(self, host: int, script: str) -> tuple[int, str]:
        """Return the exit code and standard output of a script on a host. Hosts are numbered from 1."""


@dataclass(frozen=True)
class ReplayResponder:
    """Replays the same recorded answer to each script on every host."""

    answers: Mapping[str, str]

    def __call__(self, host: int, script: str) -> tuple[int, str]:
        return 0, self.answers[script]


class MirroringResponder:
    """Makes every host imitate one real machine, which runs each script once. Only read-only scripts are supported.

    Answers that depend on the other hosts are invented: all names resolve, and all ports are open.

    Args:
        container: The real machine's container on this computer.
        name: Its host name.
    """

    #: Matches the other nodes' names in phase 01's ``for other in sw2 sw3; do resolve ...``.
    _OTHER_NODE_NAMES = re.compile(r"(?<=for other in )[^;]*(?=;)")
    _TIMESTAMP_LINE = re.compile(r"(?m)^ [0-9]{10}\.[0-9]{9}$")
    _RESOLVED_NAMES_SECTION = re.compile(r"(?m)^names\n(?: .*\n)*")
    _LISTENER_COMMAND = re.compile(r"(?m)^(?:\{ )?up ([tu]) ([0-9]+)")

    def __init__(self, container: str, name: str) -> None:
        self._container, self._name = container, name
        output = self._run("cat /etc/machine-id /proc/sys/kernel/random/boot_id; hostname -I | cut -d' ' -f1")[1]
        self._machine, self._boot, self._address = output.split()
        self._cache: dict[str, tuple[int, str]] = {}
        self._lock = threading.Lock()
        self._arrived: defaultdict[str, set[str]] = defaultdict(set)

    def _run(self, script: str) -> tuple[int, str]:
        result = subprocess.run(
            ["docker", "exec", "-i", self._container, "sh"], input=script, capture_output=True, text=True, check=False
        )
        return result.returncode, result.stdout

    @staticmethod
    def _address_of(host: int) -> str:
        return f"198.18.{host >> 8}.{host & 255}"  # RFC 2544: for benchmarks

    def __call__(self, host: int, script: str) -> tuple[int, str]:
        if "as tries" in script or ("swarmbook-preflight-" in script and "as hostname" not in script):
            return 0, self._answer_link_probe(host, script)
        others = self._OTHER_NODE_NAMES.search(script)
        code, output = self._run_cached(self._OTHER_NODE_NAMES.sub(self._name, script))
        output = self._TIMESTAMP_LINE.sub(f" {time.time():.9f}", output)
        if others is not None:
            found = "".join(f" {name} {self._address_of(int(name[1:]))}\n" for name in others[0].split())
            output = self._RESOLVED_NAMES_SECTION.sub(f"names\n{found}", output)
        replacements = {
            self._machine: f"{host:032x}",
            self._boot: f"boot-{host}",
            self._address: self._address_of(host),
        }
        for original, replacement in replacements.items():
            output = output.replace(original, replacement)
        return code, re.sub(rf"\b{self._name}\b", f"h{host}", output)

    def _run_cached(self, script: str) -> tuple[int, str]:
        with self._lock:  # a hundred hosts send the same script at once
            if script not in self._cache:
                self._cache[script] = self._run(script)
            return self._cache[script]

    def _answer_link_probe(self, host: int, script: str) -> str:
        """Answer the connectivity probes of :mod:`swarmbook.phases.provision.links` as if all ports were open."""
        if "mktemp" in script:
            self._arrived.pop(self._address_of(host), None)
            ends = (
                f" {'tcp' if kind == 't' else 'udp'}/{port}\n" for kind, port in self._LISTENER_COMMAND.findall(script)
            )
            return f"folder\n /run/swarmbook-preflight-{host:06d}\nup\n{''.join(ends)}\n"
        if "as arrived" in script:
            return f"arrived\n{''.join(sorted(self._arrived[self._address_of(host)]))}\n"
        if "as tries" not in script:
            return ""
        words = _split_quoted_words(_split_quoted_words(script)[-4])
        tcp, udp, whole, own = words[words.index("tries") + 1 :][:4]
        for address, port in map(str.split, udp.splitlines()):
            self._arrived[address].add(f" {port} {own}\n")
        through = [f"{name} tcp {port}" for name, _, port in map(str.split, tcp.splitlines())]
        through += [f"{line.split()[0]} full 0" for line in whole.splitlines()]
        return "tries\n" + "".join(f" through {one}\n" for one in through) + "\n"


_QUOTED = r"""'([^']*)'|"([^"]*)\""""


def _split_quoted_words(script: str) -> list[str]:
    """Split the output of ``shlex.quote``. ``shlex.split`` is slow enough to distort the results."""
    words = re.finditer(rf"""(?:{_QUOTED}|[^\s'"])+""", script)
    return [re.sub(_QUOTED, r"\1\2", word[0]) for word in words]


# -- the server process ------------------------------------------------------------------------------------------------


class _Server(paramiko.ServerInterface):  # type: ignore[misc]
    """An SSH server that accepts any key, and runs one command per channel."""

    def __init__(self, host: int, answering: Responder, delay_s: float) -> None:
        self._host, self._answering, self._delay_s = host, answering, delay_s

    def get_allowed_auths(self, username: str) -> str:
        return "publickey"

    def check_auth_publickey(self, username: str, key: paramiko.PKey) -> int:
        return int(paramiko.AUTH_SUCCESSFUL)

    def check_channel_request(self, kind: str, chanid: int) -> int:
        return int(paramiko.OPEN_SUCCEEDED)

    def check_channel_direct_tcpip_request(self, chanid: int, origin: object, destination: object) -> int:
        return int(paramiko.OPEN_SUCCEEDED)

    def check_channel_exec_request(self, channel: paramiko.Channel, command: bytes) -> bool:
        threading.Thread(target=self._answer, args=(channel, command.decode()), daemon=True).start()
        return True

    def _answer(self, channel: paramiko.Channel, command: str) -> None:
        """Respond to a command as a login shell that runs ``sh`` as root would; see :mod:`swarmbook.ssh.framing`."""
        mark = command.partition("swarmbook-")[2].partition("-in")[0]
        script = b"".join(iter(lambda: channel.recv(65536), b"")).decode()
        code, output = self._answering(self._host, script)
        time.sleep(self._delay_s)
        markers = f"swarmbook-{mark}-in\nswarmbook-{mark}-root\n"
        with contextlib.suppress(OSError, EOFError):  # the client has disconnected
            channel.sendall_stderr(markers.encode())
            channel.sendall(f"{markers}{output}swarmbook-{mark}-end\n".encode())
            channel.send_exit_status(code)
            channel.close()


def _serve(listener: socket.socket, key: paramiko.PKey, host: int, answering: Responder, delay_s: float) -> None:
    while True:
        connection = listener.accept()[0]
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # disable Nagle's algorithm, as sshd does
        transport = paramiko.Transport(connection)
        transport.add_server_key(key)
        transport.start_server(event=threading.Event(), server=_Server(host, answering, delay_s))


def _serve_all(hosts: int, like: Callable[[], Responder], delay_s: float, pipe: Connection) -> None:
    """Serve the hosts until the process is terminated."""
    answering = like()
    logging.getLogger("paramiko").setLevel(logging.CRITICAL)  # clients disconnect abruptly
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    listeners = [socket.create_server(("127.0.0.1", 0), backlog=8) for _ in range(hosts)]
    keys = [paramiko.ECDSAKey.generate() for _ in listeners]
    for at, (listener, key) in enumerate(zip(listeners, keys), 1):
        threading.Thread(target=_serve, args=(listener, key, at, answering, delay_s), daemon=True).start()
    pipe.send(
        [(listener.getsockname()[1], f"{key.get_name()} {key.get_base64()}") for listener, key in zip(listeners, keys)]
    )
    threading.Event().wait()


@contextlib.contextmanager
def simulate_hosts(hosts: int, like: Callable[[], Responder], delay_s: float) -> Iterator[list[tuple[int, str]]]:
    """Simulate hosts in a separate process, and yield each host's loopback port and host key.

    Args:
        hosts: The number of hosts.
        like: Creates the source of the answers. It is called in the server process.
        delay_s: The delay of each response.
    """
    parent_end, child_end = multiprocessing.Pipe()
    process = multiprocessing.get_context("spawn").Process(
        target=_serve_all, args=(hosts, like, delay_s, child_end), daemon=True
    )
    process.start()
    child_end.close()
    try:
        yield parent_end.recv()
    finally:
        process.terminate()
        process.join()
