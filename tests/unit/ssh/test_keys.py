"""Importing keys, computing fingerprints, and fetching a host key from a real SSH server."""

import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import paramiko
import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable
from swarmbook.book.book import Book
from swarmbook.model.change import Action, Change
from swarmbook.model.node import Endpoint
from swarmbook.params import Params
from swarmbook.phases.provision import step as provision
from swarmbook.ssh import keys
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises


def create_key(path: Path, kind: str, passphrase: str = "", form: str = "RFC4716") -> Path:
    subprocess.run(
        ["ssh-keygen", "-q", "-a", "1", "-t", kind, "-N", passphrase, "-C", "me", "-f", str(path), "-m", form],
        check=True,
    )
    return path


@pytest.mark.parametrize(("kind", "form"), [("ed25519", "RFC4716"), ("rsa", "PEM"), ("ecdsa", "PEM")])
def test_an_imported_key_is_readable_by_openssh(tmp_path: Path, kind: str, form: str) -> None:
    source, target = create_key(tmp_path / "mine", kind, form=form), tmp_path / "id_ed25519"
    keys.import_key(source, target, "swarmbook-lab")
    public = target.with_suffix(".pub").read_text()
    assert keys.same_key(public, source.with_suffix(".pub").read_text()) and public.endswith(" swarmbook-lab\n")
    assert target.stat().st_mode & 0o077 == 0
    shown = subprocess.run(["ssh-keygen", "-y", "-f", str(target)], capture_output=True, text=True, check=True).stdout
    assert keys.same_key(shown, public), "OpenSSH must be able to read the imported key"
    listed = subprocess.run(
        ["ssh-keygen", "-E", "md5", "-lf", str(target)], capture_output=True, text=True, check=True
    ).stdout
    assert f"MD5:{keys.fingerprint(public)} " in listed


def test_an_unusable_key_is_refused_without_showing_its_contents(tmp_path: Path) -> None:
    locked, public = (
        create_key(tmp_path / "locked", "ed25519", "secret words"),
        create_key(tmp_path / "open", "ed25519").with_suffix(".pub"),
    )
    (tmp_path / "noise").write_text("not a key, but a password perhaps")
    for path in (locked, public, tmp_path / "noise"):
        with raises(Code.SSH_KEY_UNUSABLE) as caught:
            keys.read_private_key(path)
        assert "password perhaps" not in str(caught.value) and "ssh-add" in str(caught.value)
    with raises(Code.SSH_KEY_NOT_READ):
        keys.read_private_key(tmp_path / "absent")


def test_the_key_step_imports_the_configured_key_once(tmp_path: Path, home: Path) -> None:
    mine, other, cluster = (
        create_key(tmp_path / "mine", "ed25519"),
        create_key(tmp_path / "other", "ed25519"),
        Cluster("lab", home),
    )

    def step(path: Path | str) -> list[Change]:
        return list(provision.key(Book("01", Params(ssh_key_file=str(path)), cluster=cluster)).changes)

    assert step(mine) == [Change("here", Action.TAKE_KEY, (str(mine),))]
    assert keys.same_key(cluster.key_file.with_suffix(".pub").read_text(), mine.with_suffix(".pub").read_text())
    assert step(mine) == step("") == []
    with raises(Code.FOREIGN_DATA, "id_ed25519", "ssh_key_file") as caught:
        step(other)
    assert keys.fingerprint(keys.derive_public_key(mine)) in str(caught.value) and keys.fingerprint(
        keys.derive_public_key(other)
    ) in str(caught.value)
    assert keys.same_key(keys.derive_public_key(cluster.key_file), keys.derive_public_key(mine))


@pytest.fixture
def listener() -> Iterator[socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener


def test_scan_host_key_does_not_log_in(listener: socket.socket) -> None:
    key = paramiko.RSAKey.generate(2048)
    logins: list[str] = []

    class Server(paramiko.ServerInterface):
        def check_auth_none(self, username: str) -> int:
            logins.append(username)
            return paramiko.common.AUTH_FAILED

    def serve() -> None:
        connection, _ = listener.accept()
        transport = paramiko.Transport(connection)
        transport.add_server_key(key)
        transport.start_server(threading.Event(), Server())
        transport.join(10)
        connection.close()

    thread = threading.Thread(target=serve)
    thread.start()
    shown = keys.scan_host_key(Endpoint("127.0.0.1", listener.getsockname()[1]))
    thread.join(15)
    assert shown == f"ssh-rsa {key.get_base64()}"
    assert logins == [], "the scan must not log in"


def test_scan_host_key_reports_a_non_ssh_server_and_a_closed_port(listener: socket.socket) -> None:
    def other() -> None:
        connection, _ = listener.accept()
        with connection:
            connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")

    thread = threading.Thread(target=other)
    thread.start()
    end = Endpoint("127.0.0.1", listener.getsockname()[1])
    with raises(Code.HOST_UNREACHABLE):
        keys.scan_host_key(end, 2)
    thread.join(10)
    listener.close()
    with pytest.raises(HostUnreachable, match="Connection refused"):
        keys.scan_host_key(end, 2)


@pytest.mark.parametrize(
    ("greeting", "temporary"),
    [
        (b"", True),
        (b"Not allowed at this time\r\n", True),
        (b"Exceeded MaxStartups\r\n", True),
        (b"HTTP/1.1 400 Bad Request\r\n\r\n" * 100, False),
    ],
)
def test_a_server_that_closes_before_its_banner_counts_as_not_ready(greeting: bytes, temporary: bool) -> None:
    """sshd closes without a banner while it is starting, or after too many failed logins from the same address.

    A server for another protocol sends some text before it closes, and its error is not treated as temporary.
    """
    with socket.create_server(("127.0.0.1", 0)) as server:

        def close() -> None:
            taken, _ = server.accept()
            with taken:
                taken.sendall(greeting)

        thread = threading.Thread(target=close)
        thread.start()
        with pytest.raises(HostUnreachable) as caught:
            keys.scan_host_key(Endpoint("127.0.0.1", server.getsockname()[1]), 60)
        thread.join(60)
    assert (caught.value.code is Code.LOGIN_NOT_YET) is temporary, caught.value
    assert not temporary or "PerSourcePenalties" in str(caught.value)
