"""Sign and verify with ``ssh-keygen -Y``."""

import base64
import binascii
import contextlib
import hashlib
import os
import re
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    PublicFormat,
    load_ssh_private_key,
    load_ssh_public_key,
)

from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.files import write_atomic, write_private
from swarmbook.base.locks import locked_folder
from swarmbook.base.secrets import watch_cluster_folder
from swarmbook.model.rundir import approvers_files
from swarmbook.record.ed25519_signature import ed25519_signer
from swarmbook.record.journal import Journal
from swarmbook.state.cluster import Cluster

#: The SSH signature namespace of run records. A signature in any other namespace is rejected.
NAMESPACE = "swarmbook-run"
#: The principal of a cluster's own key is this prefix followed by the cluster's name. Such a key is valid only for that
#: cluster's runs.
CLUSTER_PRINCIPAL_PREFIX = "swarmbook@"
_PUBLIC_KEY = re.compile(r"(?:sk-)?(?:ssh|ecdsa)-[a-z0-9@.-]+ [A-Za-z0-9+/=]+")


class CannotSign(Exception):
    """Signing was not possible. The message briefly says why."""


class BadSignature(Exception):
    """A signature is invalid. The message briefly says why."""


def _ssh_keygen(*arguments: str, stdin: bytes = b"") -> bytes:
    """Run ssh-keygen detached from the terminal, so that it cannot prompt and Ctrl-C does not reach it.

    A failure raises a WorldError whose ``seen`` has ssh-keygen's message.
    """
    try:
        result = subprocess.run(
            ["ssh-keygen", *arguments], input=stdin, capture_output=True, timeout=60, start_new_session=True
        )
    except FileNotFoundError:
        raise WorldError("ssh-keygen is not installed", next="install the OpenSSH client") from None
    except (OSError, subprocess.SubprocessError) as error:
        raise WorldError("ssh-keygen could not be run", seen=type(error).__name__) from None
    if result.returncode:
        output = (result.stderr or result.stdout).decode("utf-8", "replace").strip().splitlines()
        raise WorldError("ssh-keygen failed", seen=output[-1].rstrip() if output else f"exit code {result.returncode}")
    return result.stdout


def git_config(root: Path, name: str) -> str:
    """Read a git setting as seen from the project directory; empty if it is unset or git is missing."""
    try:
        result = subprocess.run(
            ["git", "-C", str(root), "config", "--get", name], capture_output=True, text=True, timeout=20
        )
    except OSError, subprocess.SubprocessError:
        return ""
    return result.stdout.strip() if result.returncode == 0 else ""


def fingerprint(public: str) -> str:
    """Return a public key's fingerprint in ssh-keygen's format."""
    try:
        blob = base64.b64decode(public.split()[1], validate=True)
    except IndexError, binascii.Error:
        raise ValueError("no public key") from None
    return "SHA256:" + base64.b64encode(hashlib.sha256(blob).digest()).decode().rstrip("=")


def to_pem(public: str) -> bytes:
    """Convert an OpenSSH public key to PEM, for other tools; empty if the key type has no PEM form."""
    try:
        key = load_ssh_public_key(public.encode())
    except ValueError, UnsupportedAlgorithm:  # for example, a FIDO security key has no PEM form
        return b""
    return key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)


class SigningKey:
    """The key that signs a cluster's runs.

    The key is chosen in this order: ``key``; git's ``user.signingkey`` if ``gpg.format`` is ``ssh``; the cluster's own
    key, which is created at the end of the cluster's first run. If the chosen key is a public key, the SSH agent makes
    the signature.

    Args:
        key: A key's path; by default SWARMBOOK_SIGNING_KEY.

    Raises:
        UsageError: The given key does not exist.
    """

    def __init__(self, cluster: Cluster, key: str | None = None) -> None:
        self.cluster = cluster
        self._public = ""
        self._path: Path | None = None
        self._private = b""
        named = key or os.environ.get("SWARMBOOK_SIGNING_KEY", "")
        from_git = (
            ""
            if named or git_config(cluster.root, "gpg.format") != "ssh"
            else git_config(cluster.root, "user.signingkey")
        )
        if named:
            self._path = Path(named).expanduser().absolute()
            self.source = named
            if not self._path.is_file():
                raise UsageError(
                    "the signing key was not found",
                    where=named,
                    next="create a key with ssh-keygen -t ed25519 -f KEY, or choose a different key with --signing-key KEY",
                )
        elif literal := _PUBLIC_KEY.match(from_git.removeprefix("key::")):
            self._public = literal[0]
            self.source = "git's user.signingkey, through the SSH agent"
        elif from_git:
            self._path = Path(from_git).expanduser().absolute()
            self.source = f"git's user.signingkey {from_git}"
        else:
            self.source = f"the key generated for {cluster.name}"
            watch_cluster_folder(self.own_key.parent)
            self._load_own_key()

    @property
    def own_key(self) -> Path:
        """The path of the cluster's signing key.

        The key is stored next to the journal, because runs are also signed before the cluster exists.
        """
        earlier = self.cluster.folder / "signing_ed25519"  # the key's location in older versions
        return earlier if earlier.exists() else Journal(self.cluster.root, self.cluster.name).folder / earlier.name

    def _load_own_key(self) -> bool:
        """Load the cluster's own key into memory, so that a run that deletes the cluster can still be signed."""
        try:
            public = self.own_key.with_suffix(".pub").read_text("utf-8").strip()
            self._private = self.own_key.read_bytes()
            self._public = public
        except OSError:
            return False
        return True

    def delete_own_key(self) -> None:
        """Delete the key of a removed cluster, so that no one can sign altered records with it."""
        own = self.own_key
        for file in (own, own.with_suffix(".pub")):
            file.unlink(missing_ok=True)

    @property
    def is_personal(self) -> bool:
        """Whether the signing key belongs to the user, as opposed to being the cluster's own key."""
        return self.has_key() and not self._private

    def has_key(self) -> bool:
        """Tell whether a key is available already. The cluster's own key may not have been created yet."""
        return bool(self._public or self._path)

    def public(self) -> str:
        """Return the public key, and create the cluster's own key if it is needed and missing.

        Raises:
            CannotSign: No key is available.
        """
        if self._public:
            return self._public
        try:
            if self._path is not None:
                public_file = (
                    self._path if self._path.suffix == ".pub" else self._path.with_name(self._path.name + ".pub")
                )
                text = (
                    public_file.read_text("utf-8")
                    if public_file.is_file()
                    else _ssh_keygen("-y", "-P", "", "-f", str(self._path)).decode()
                )
                match = _PUBLIC_KEY.match(text.strip())
                if match is None:
                    raise CannotSign(f"{public_file} is not an SSH public key")
                self._public = match[0]
            else:
                self._create_own_key()
        except (WorldError, OSError, UnicodeDecodeError) as error:
            raise CannotSign(_describe_error(error)) from None
        return self._public

    def _create_own_key(self) -> None:
        self.own_key.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        with locked_folder(self.own_key.parent):
            if self._load_own_key() and self._public:  # a concurrent run has created the key
                return
            self.own_key.unlink(missing_ok=True)
            _ssh_keygen(
                "-q", "-t", "ed25519", "-N", "", "-C", f"swarmbook {self.cluster.name}", "-f", str(self.own_key)
            )
            self._load_own_key()

    def fingerprint(self) -> str:
        """Return the fingerprint of :meth:`public`."""
        return fingerprint(self.public())

    def sign(self, message: bytes, namespace: str = NAMESPACE, *, trust: bool = True) -> bytes:
        """Sign a message.

        With ``trust``, signing a record or a plan also adds the key to the cluster's allowed signers.

        Raises:
            CannotSign: The key or the agent failed to sign.
        """
        self.public()
        with tempfile.TemporaryDirectory(prefix="swarmbook-") as folder:
            key = self._path
            if key is None:
                key = Path(folder) / ("key" if self._private else "key.pub")
                write_private(key, self._private or self._public + "\n")
            try:
                signature = _ssh_keygen("-Y", "sign", "-q", "-n", namespace, "-f", str(key), stdin=message)
            except WorldError as error:
                raise CannotSign(f"{self.source}: {_describe_error(error)}") from None
        if trust and namespace == NAMESPACE:
            self._add_to_allowed_signers()
        return signature

    def sign_ed25519(self, message: bytes) -> bytes:
        """Return a raw Ed25519 signature, without the SSH wrapping, as DSSE requires.

        Raises:
            CannotSign: The key is of another type, has a passphrase, or is only in an agent.
        """
        try:
            secret = self._private or (self._path.read_bytes() if self._path is not None else b"")
            key = load_ssh_private_key(secret, None)
        except OSError, ValueError, TypeError, UnsupportedAlgorithm:
            # A TypeError means that the key has a passphrase.
            raise CannotSign(f"{self.source} is not available as a key file without a passphrase") from None
        if not isinstance(key, Ed25519PrivateKey):
            raise CannotSign(f"{self.source} is not an ed25519 key")
        return key.sign(message)

    def _add_to_allowed_signers(self) -> None:
        """Add the key to the cluster's and the journal's allowed_signers files. The journal outlives the cluster."""
        who = (
            f"{CLUSTER_PRINCIPAL_PREFIX}{self.cluster.name}"
            if self._private
            else f"{os.environ.get('USER') or os.getuid()}@{socket.gethostname()}"
        )
        if self.cluster.exists():
            add_allowed_signer(self.cluster.folder / "allowed_signers", who, self._public)
        add_allowed_signer(Journal(self.cluster.root, self.cluster.name).signers, who, self._public)


def add_allowed_signer(file: Path, who: str, public: str) -> None:
    """Add a public key to an allowed_signers file, unless the file already lists it.

    The entry has the principal ``who``, and is valid only for run records.
    """
    key = " ".join(public.split()[:2])
    file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    with locked_folder(file.parent):
        known = file.read_text("utf-8") if file.exists() else ""
        if key not in known:
            write_atomic(file, f'{known}{who} namespaces="{NAMESPACE}" {key}\n', 0o600)


def _describe_error(error: Exception) -> str:
    if isinstance(error, WorldError):
        return f"{error.what}: {error.seen}" if error.seen else error.what
    return str(error)


# -- verification ------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class SignatureInfo:
    """A valid signature and its signer.

    Args:
        key: The signing key's fingerprint.
        principal: The key's principal in an allowed_signers file; empty if it is not listed.
        file: The allowed_signers file that lists it.
        other_cluster_principal: The key's principal, if it is listed as another cluster's key.
    """

    key: str
    principal: str = ""
    file: str = ""
    other_cluster_principal: str = ""


def allowed_signers(root: Path, cluster: str, named: str | None = None) -> list[Path]:
    """List the allowed_signers files that apply and exist.

    Args:
        cluster: The cluster whose files apply; empty for none.
        named: The only file to use. By default the project's, git's, the cluster's and the journal's files are used.

    Raises:
        UsageError: The named file is missing.
    """
    if named:
        if not Path(named).expanduser().is_file():
            raise UsageError("the allowed_signers file was not found", where=named)
        return [Path(named).expanduser()]
    files = [Path(text).expanduser() for text in [git_config(root, "gpg.ssh.allowedSignersFile")] if text]
    files = [*approvers_files(root), *files]
    with contextlib.suppress(ValueError):  # not a valid cluster name
        files += [root / "clusters" / cluster / "allowed_signers", Journal(root, cluster).signers]
    return [file for file in files if file.is_file()]


def have_validity_periods(signers: Sequence[Path]) -> bool:
    """Tell whether the time of a signature may decide whether these allowed_signers files accept its key."""
    try:
        return any(re.search(rb"(?i)valid-|cert-authority", file.read_bytes()) for file in signers)
    except OSError:
        return True


def _decode_signature(signature: bytes) -> bytes:
    try:
        return base64.b64decode(b"".join(signature.split(b"\n")[1:-2]))
    except binascii.Error:
        return b""


def _canonical_signature(blob: bytes) -> bytes:
    """Encode a signature as ssh-keygen writes it, to detect edits to the base64 that decode to the same bytes."""
    if not blob.startswith(b"SSHSIG\0\0\0\1"):  # require format version 1, although ssh-keygen also accepts version 0
        return b""
    text = base64.b64encode(blob)
    lines = [text[at : at + 70] for at in range(0, len(text), 70)]
    return b"\n".join([b"-----BEGIN SSH SIGNATURE-----", *lines, b"-----END SSH SIGNATURE-----", b""])


def _signing_key(message: bytes, signature: Path, namespace: str) -> str:
    """Verify a signature, and return its key's fingerprint."""
    with contextlib.suppress(OSError):  # ssh-keygen describes the error
        raw = signature.read_bytes()
        blob = _decode_signature(raw)
        if _canonical_signature(blob) == raw and (public := ed25519_signer(message, blob, namespace)):
            return fingerprint(public)
    try:
        output = _ssh_keygen("-Y", "check-novalidate", "-n", namespace, "-s", str(signature), stdin=message)
    except WorldError as error:
        raise BadSignature(error.seen or error.what) from None
    raw = signature.read_bytes()
    if _canonical_signature(_decode_signature(raw)) != raw:
        raise BadSignature("it is not in the format that ssh-keygen writes")
    return next(iter(re.findall(r"SHA256:[A-Za-z0-9+/]+", output.decode("utf-8", "replace"))), "")


def verify(
    message: bytes,
    signature: Path,
    signers: Sequence[Path],
    when: datetime | None = None,
    cluster: str = "",
    namespace: str = NAMESPACE,
) -> SignatureInfo:
    """Verify a signature, and then look up its key among the allowed signers.

    Args:
        when: The signing time, for keys with a validity period; by default now.
        cluster: The run's cluster, so that other clusters' own keys are rejected; empty to accept any.

    Raises:
        BadSignature: The signature does not match the message, or has another namespace.
        WorldError: ssh-keygen is missing.
    """
    if shutil.which("ssh-keygen") is None:
        raise WorldError(
            "the signature cannot be checked: ssh-keygen is not installed", next="install the OpenSSH client"
        )
    sign = ("-n", namespace, "-s", str(signature))
    key = _signing_key(message, signature, namespace)
    # Pass the time in the local time zone, as git does.
    time_option = [f"-Overify-time={when.astimezone():%Y%m%d%H%M%S}"] if when else []
    elsewhere = ""
    for file in signers:
        principals = b""
        with contextlib.suppress(WorldError):  # this allowed_signers file does not list the key
            principals = _ssh_keygen("-Y", "find-principals", *time_option, "-s", str(signature), "-f", str(file))
        for who in filter(None, (line.strip() for line in principals.decode("utf-8", "replace").split("\n"))):
            if cluster and who.startswith(CLUSTER_PRINCIPAL_PREFIX) and who != CLUSTER_PRINCIPAL_PREFIX + cluster:
                elsewhere = who
                continue
            with contextlib.suppress(WorldError):  # the key is listed for another namespace
                _ssh_keygen("-Y", "verify", *time_option, *sign, "-f", str(file), "-I", who, stdin=message)
                return SignatureInfo(key, who, str(file))
    return SignatureInfo(key, other_cluster_principal=elsewhere)


def verify_text(
    message: bytes,
    signature: bytes,
    signers: Sequence[Path],
    *,
    when: datetime | None = None,
    cluster: str = "",
    namespace: str = NAMESPACE,
) -> SignatureInfo:
    """Like :func:`verify`, for the text of a signature, which git may have given Windows line ends."""
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as folder:
        file = Path(folder, "signature")
        file.write_bytes(signature.replace(b"\r\n", b"\n"))
        return verify(message, file, signers, when=when, cluster=cluster, namespace=namespace)


def listed_name(public: str, signers: Sequence[Path]) -> str:
    """Return the first name under which the files list a public key. Use this for display only."""
    key = public.split()[1]
    for file in signers:
        for words in map(str.split, file.read_text("utf-8-sig", "replace").splitlines()):
            if key in words and not words[0].startswith("#"):
                return words[0].partition(",")[0]
    return ""
