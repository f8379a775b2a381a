"""Hosts that a process plays: an SSH server each, on the loopback, that takes as long to answer as a machine does.

What they say was recorded on real ones, or is said by one real machine, once, and given out under each host's own name. So a runner meets
a hundred hosts on a computer that has room for ten.
"""

from __future__ import annotations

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


class Answering(Protocol):
    """Says what a host answers."""

    def __call__(self, host: int, script: str) -> tuple[int, str]:
        """Return the exit code and the standard output of a script.

        Args:
            host: Its number, from 1.
            script: What it is to run.
        """


@dataclass(frozen=True)
class Recorded:
    """The same answers on every host.

    Args:
        answers: By script.
    """

    answers: Mapping[str, str]

    def __call__(self, host: int, script: str) -> tuple[int, str]:
        return 0, self.answers[script]


class Likeness:
    """Every host is like one real machine, which is asked each question once. Only reads are to be asked: nothing changes on it for them.

    What it cannot know is made up: that the hosts find each other's names, and that all ports are open between them.

    Args:
        container: The machine, on this computer's engine.
        name: What it calls itself.
    """

    #: ``for other in sw2 sw3; do resolve ...``: the other nodes' names, in what 01 asks.
    _OTHERS = re.compile(r"(?<=for other in )[^;]*(?=;)")
    _NOW = re.compile(r"(?m)^ [0-9]{10}\.[0-9]{9}$")
    _FOUND = re.compile(r"(?m)^names\n(?: .*\n)*")
    _LISTENS = re.compile(r"(?m)^(?:\{ )?up ([tu]) ([0-9]+)")

    def __init__(self, container: str, name: str) -> None:
        self._container, self._name = container, name
        said = self._run("cat /etc/machine-id /proc/sys/kernel/random/boot_id; hostname -I | cut -d' ' -f1")[1]
        self._machine, self._boot, self._address = said.split()
        self._said: dict[str, tuple[int, str]] = {}
        self._asking = threading.Lock()
        self._arrived: defaultdict[str, set[str]] = defaultdict(set)

    def _run(self, script: str) -> tuple[int, str]:
        done = subprocess.run(
            ["docker", "exec", "-i", self._container, "sh"], input=script, capture_output=True, text=True, check=False
        )
        return done.returncode, done.stdout

    @staticmethod
    def _at(host: int) -> str:
        return f"198.18.{host >> 8}.{host & 255}"  # RFC 2544: for benchmarks

    def __call__(self, host: int, script: str) -> tuple[int, str]:
        if "as tries" in script or ("swarmbook-preflight-" in script and "as hostname" not in script):
            return 0, self._link(host, script)
        others = self._OTHERS.search(script)
        code, said = self._once(self._OTHERS.sub(self._name, script))
        said = self._NOW.sub(f" {time.time():.9f}", said)
        if others is not None:
            found = "".join(f" {name} {self._at(int(name[1:]))}\n" for name in others[0].split())
            said = self._FOUND.sub(f"names\n{found}", said)
        own = {self._machine: f"{host:032x}", self._boot: f"boot-{host}", self._address: self._at(host)}
        for its, ours in own.items():
            said = said.replace(its, ours)
        return code, re.sub(rf"\b{self._name}\b", f"h{host}", said)

    def _once(self, script: str) -> tuple[int, str]:
        with self._asking:  # a hundred ask the same at once
            if script not in self._said:
                self._said[script] = self._run(script)
            return self._said[script]

    def _link(self, host: int, script: str) -> str:
        """Answer what 01 asks to find out whether nodes reach each other (:mod:`swarmbook.phases.provision.links`): all ways are open."""
        if "mktemp" in script:
            self._arrived.pop(self._at(host), None)
            ends = (f" {'tcp' if kind == 't' else 'udp'}/{port}\n" for kind, port in self._LISTENS.findall(script))
            return f"folder\n /run/swarmbook-preflight-{host:06d}\nup\n{''.join(ends)}\n"
        if "as arrived" in script:
            return f"arrived\n{''.join(sorted(self._arrived[self._at(host)]))}\n"
        if "as tries" not in script:
            return ""
        words = _words(_words(script)[-4])
        tcp, udp, whole, own = words[words.index("tries") + 1 :][:4]
        for address, port in map(str.split, udp.splitlines()):
            self._arrived[address].add(f" {port} {own}\n")
        through = [f"{name} tcp {port}" for name, _, port in map(str.split, tcp.splitlines())]
        through += [f"{line.split()[0]} full 0" for line in whole.splitlines()]
        return "tries\n" + "".join(f" through {one}\n" for one in through) + "\n"


_QUOTED = r"""'([^']*)'|"([^"]*)\""""


def _words(script: str) -> list[str]:
    """Split what ``shlex.quote`` has quoted. ``shlex.split`` takes seconds for a hundred hosts, which would count against the runner."""
    words = re.finditer(rf"""(?:{_QUOTED}|[^\s'"])+""", script)
    return [re.sub(_QUOTED, r"\1\2", word[0]) for word in words]


# -- the process that plays them -----------------------------------------------------------------------------------------


class _Door(paramiko.ServerInterface):  # type: ignore[misc]
    """Lets everyone in, and takes one command a channel."""

    def __init__(self, host: int, answering: Answering, delay_s: float) -> None:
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
        """Answer as a login shell does that reaches ``sh`` as root: see :mod:`swarmbook.ssh.framing`."""
        mark = command.partition("swarmbook-")[2].partition("-in")[0]
        script = b"".join(iter(lambda: channel.recv(65536), b"")).decode()
        code, said = self._answering(self._host, script)
        time.sleep(self._delay_s)
        begun = f"swarmbook-{mark}-in\nswarmbook-{mark}-root\n"
        with contextlib.suppress(OSError, EOFError):  # it has hung up
            channel.sendall_stderr(begun.encode())
            channel.sendall(f"{begun}{said}swarmbook-{mark}-end\n".encode())
            channel.send_exit_status(code)
            channel.close()


def _serve(door: socket.socket, key: paramiko.PKey, host: int, answering: Answering, delay_s: float) -> None:
    while True:
        connection = door.accept()[0]
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # as OpenSSH's server does
        transport = paramiko.Transport(connection)
        transport.add_server_key(key)
        transport.start_server(event=threading.Event(), server=_Door(host, answering, delay_s))


def _play(hosts: int, like: Callable[[], Answering], delay_s: float, said: Connection) -> None:
    """Be so many hosts, until the process is ended."""
    answering = like()
    logging.getLogger("paramiko").setLevel(logging.CRITICAL)  # clients hang up
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    doors = [socket.create_server(("127.0.0.1", 0), backlog=8) for _ in range(hosts)]
    keys = [paramiko.ECDSAKey.generate() for _ in doors]
    for at, (door, key) in enumerate(zip(doors, keys), 1):
        threading.Thread(target=_serve, args=(door, key, at, answering, delay_s), daemon=True).start()
    said.send([(door.getsockname()[1], f"{key.get_name()} {key.get_base64()}") for door, key in zip(doors, keys)])
    threading.Event().wait()


@contextlib.contextmanager
def played(hosts: int, like: Callable[[], Answering], delay_s: float) -> Iterator[list[tuple[int, str]]]:
    """Play hosts as long as this lasts.

    Args:
        hosts: How many.
        like: Makes what they say; called in the process that plays them.
        delay_s: Seconds that each answer takes.

    Yields:
        The port of each on the loopback, and its host key.
    """
    here, there = multiprocessing.Pipe()
    playing = multiprocessing.get_context("spawn").Process(
        target=_play, args=(hosts, like, delay_s, there), daemon=True
    )
    playing.start()
    there.close()
    try:
        yield here.recv()
    finally:
        playing.terminate()
        playing.join()
