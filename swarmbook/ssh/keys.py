"""Generate and load SSH keys, compute fingerprints, and fetch host keys."""

import base64
import contextlib
import hashlib
import logging
import re
import socket
from pathlib import Path
from typing import Any

lazy import paramiko
lazy from cryptography.exceptions import UnsupportedAlgorithm
lazy from cryptography.hazmat.primitives import serialization
lazy from cryptography.hazmat.primitives.asymmetric import ed25519
lazy from paramiko.hostkeys import HostKeyEntry, HostKeys

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable, UsageError
from swarmbook.base.external_errors import is_external
from swarmbook.base.files import write_atomic, write_private
from swarmbook.base.text import shell_quoted
from swarmbook.model.node import Endpoint, known_name
from swarmbook.ssh.login_errors import describe_no_response, forwarding_refused_error

#: The messages with which OpenSSH's server temporarily refuses a client, if it sends any (``sshd.c``).
_TEMPORARY_REFUSALS = (b"Not allowed at this time", b"Exceeded MaxStartups")
_PUBLIC_KEY = re.compile(rb"(ssh-|ecdsa-|sk-)[a-z0-9@.-]+ [A-Za-z0-9+/]+=*")
_OPENSSH_PRIVATE_KEY = re.compile(rb"-----BEGIN OPENSSH PRIVATE KEY-----([A-Za-z0-9+/=\s]+)-----END")
_OPENSSH_KEY_MAGIC = b"openssh-key-v1\0"
_FORWARDING_PROHIBITED = 1  # SSH_OPEN_ADMINISTRATIVELY_PROHIBITED, RFC 4254


def read_private_key(path: Path) -> Any:
    """Read a private key in OpenSSH or PEM format.

    Raises:
        UsageError: The file is missing, is not a private key, or requires a passphrase.
    """
    try:
        data = path.expanduser().read_bytes()
    except OSError as error:
        raise UsageError(
            "the SSH key cannot be read",
            where=str(path),
            seen=error.strerror,
            next="correct ssh_key_file in the parameters",
            code=Code.SSH_KEY_NOT_READ,
        ) from None
    load = serialization.load_ssh_private_key if b"BEGIN OPENSSH" in data else serialization.load_pem_private_key
    try:
        return load(data, password=None)
    except ValueError, TypeError, UnsupportedAlgorithm:  # the message may quote the file, so it is dropped
        raise UsageError(
            "the file is not a private SSH key, or the key has a passphrase",
            where=str(path),
            wanted="a private key without a passphrase, because runs log in unattended",
            next=(
                f"for your own hosts, run ssh-add {shell_quoted(path)} and set ssh_agent: SSH_AUTH_SOCK; "
                "otherwise leave ssh_key_file empty to generate a key for the cluster"
            ),
            code=Code.SSH_KEY_UNUSABLE,
        ) from None


def is_usable_key(path: Path) -> bool:
    """Tell whether a file is a private key that needs no passphrase."""
    try:
        read_private_key(path)
    except UsageError:
        return False
    return True


def find_public_key(path: Path) -> str:
    """Return the public key of a public key file or of a passphrase-protected private key; empty if it is unknown.

    OpenSSH's private key format stores the public key unencrypted (PROTOCOL.key). For other formats, it is read from
    the ``.pub`` file next to the key.
    """
    for file in (path, path.with_name(path.name + ".pub")):
        with contextlib.suppress(OSError, ValueError):
            data = file.read_bytes()
            if match := _PUBLIC_KEY.match(data):
                return match[0].decode()
            block = _OPENSSH_PRIVATE_KEY.search(data)
            inner = base64.b64decode(b"".join(block[1].split())) if block else b""
            if inner.startswith(_OPENSSH_KEY_MAGIC):
                offset = len(_OPENSSH_KEY_MAGIC)
                for _ in range(3):  # skip the cipher name, the KDF name and the KDF options
                    offset += 4 + int.from_bytes(inner[offset : offset + 4], "big")
                offset += 4  # skip the number of keys
                blob = inner[offset + 4 : offset + 4 + int.from_bytes(inner[offset : offset + 4], "big")]
                kind = blob[4 : 4 + int.from_bytes(blob[:4], "big")].decode("ascii")
                return f"{kind} {base64.b64encode(blob).decode()}" if kind else ""
    return ""


def derive_public_key(path: Path) -> str:
    """Return a private key's public key in ``authorized_keys`` format, without a comment."""
    public = read_private_key(path).public_key()
    return bytes(public.public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)).decode()


def import_key(source: Path, target: Path, comment: str) -> None:
    """Copy a private key into the cluster's folder, and write its public key next to it."""
    private = read_private_key(source).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH, serialization.NoEncryption()
    )
    write_atomic(target.with_suffix(".pub"), f"{derive_public_key(source)} {comment}\n")
    write_private(target, private)


def generate_key(path: Path, comment: str) -> bool:
    """Generate an ed25519 key unless the file exists, and return whether one was generated."""
    if path.exists():
        return False
    key = ed25519.Ed25519PrivateKey.generate()
    public = key.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH).decode()
    write_atomic(path.with_suffix(".pub"), f"{public} {comment}\n")
    write_private(
        path,
        key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH, serialization.NoEncryption()
        ),
    )
    return True


def same_key(one: str, other: str) -> bool:
    """Tell whether two public keys are equal, ignoring their comments."""
    return one.split()[:2] == other.split()[:2]


def fingerprint(public: str) -> str:
    """Return the MD5 fingerprint of an ``authorized_keys`` line, as SoftLayer and ``ssh-keygen -E md5`` show it.

    It is used only as an identifier, not for security.
    """
    digest = hashlib.md5(base64.b64decode(public.split()[1]), usedforsecurity=False).hexdigest()
    return ":".join(digest[offset : offset + 2] for offset in range(0, len(digest), 2))


def scan_host_key(endpoint: Endpoint, timeout_s: float = 10, *, by: Any = None) -> str:
    """Return an SSH server's host key in ``known_hosts`` format, without logging in.

    This is trust on first use, because there is no other source for a cloud machine's host key. ``by`` is an open
    transport to the jump host, if there is one.

    Raises:
        HostUnreachable: Nothing responds, or the server does not speak SSH.
        LoginRefused: The jump host does not allow forwarding.
    """
    # Silence paramiko, which logs a traceback for each refused handshake.
    logging.getLogger("paramiko.transport").setLevel(logging.CRITICAL)
    try:
        if by is None:
            connection: Any = socket.create_connection((endpoint.host, endpoint.port), timeout_s)
        else:
            connection = by.open_channel(
                "direct-tcpip", (endpoint.host, endpoint.port), ("127.0.0.1", 0), timeout=timeout_s
            )
    except Exception as error:
        if not is_external(error):
            raise
        if by is not None and is_forwarding_prohibited(error):
            raise forwarding_refused_error(
                "the jump host", by.get_username(), Endpoint(*by.getpeername()[:2]), str(error)
            ) from None
        raise _no_host_key_error(endpoint, timeout_s, error) from None
    transport = None
    throttled = False
    try:
        throttled = by is None and _closes_at_once(connection, timeout_s)
        transport = paramiko.Transport(connection)
        transport.banner_timeout = timeout_s
        transport.start_client(timeout=timeout_s)
        key = transport.get_remote_server_key()
    except Exception as error:
        if not is_external(error):
            raise
        raise _no_host_key_error(endpoint, timeout_s, error, throttled=throttled) from None
    finally:
        if transport is not None:
            transport.close()
        connection.close()
    return f"{key.get_name()} {key.get_base64()}"


def load_pinned_keys(client: Any, file: Path, endpoint: Endpoint) -> None:
    """Load the pinned host keys for one address from a ``known_hosts`` file into a paramiko ``SSHClient``.

    Lines for other addresses are skipped for speed. paramiko's own loader compares each line with all earlier lines,
    which for a hundred hosts takes longer than the logins.

    Raises:
        OSError: The file cannot be read.
        paramiko.SSHException: A line for this address has an invalid key.
    """
    name = known_name(endpoint)
    for line in map(str.strip, file.read_text("utf-8").splitlines()):
        names = line.partition(" ")[0].split(",")
        # `ssh-keygen -H` replaces names with salted hashes.
        if name in names or any(each.startswith("|1|") and HostKeys.hash_host(name, each) == each for each in names):
            entry = HostKeyEntry.from_line(line)
            if entry is not None:
                client.get_host_keys().add(name, entry.key.get_name(), entry.key)


def is_forwarding_prohibited(error: Exception) -> bool:
    """Tell whether a forwarding error means that the server forbids forwarding, as opposed to a closed target port."""
    return isinstance(error, paramiko.ChannelException) and error.code == _FORWARDING_PROHIBITED


def _closes_at_once(connection: socket.socket, timeout_s: float) -> bool:
    """Tell whether a server closes the connection without a banner, or with a temporary refusal."""
    connection.settimeout(timeout_s)
    try:
        greeting = connection.recv(64, socket.MSG_PEEK)
        return not greeting or greeting.startswith(_TEMPORARY_REFUSALS)
    except ConnectionResetError:
        return True


def _no_host_key_error(
    endpoint: Endpoint, timeout_s: float, error: Exception, *, throttled: bool = False
) -> HostUnreachable:
    """Build the error for a server that sent no host key.

    ``throttled`` means that the server accepted the connection and closed it at once, as a busy sshd does. A server
    that is not an SSH server would send some data before closing.
    """
    details = describe_no_response(error)
    return HostUnreachable(
        "no host key was received from the SSH server",
        where=str(endpoint),
        wanted=f"a host key within {timeout_s:g} s",
        seen=details,
        next="run it again",
        code=Code.LOGIN_NOT_YET if throttled else None,
    )
