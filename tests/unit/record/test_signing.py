"""Signature namespaces, signers and validity periods, and the allowed signers files."""

import base64
import random
import subprocess
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.record import signing
from swarmbook.record.audit import audit
from swarmbook.record.ed25519_signature import ed25519_signer
from swarmbook.record.signing import BadSignature, CannotSign, SigningKey, allowed_signers, fingerprint, verify
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

pytestmark = pytest.mark.needs("ssh-keygen")

KEPT = Path(__file__).parents[1] / "kept"


@pytest.fixture
def signature(cluster: Cluster, home: Path) -> Path:
    """Sign the message ``m`` with the cluster's key."""
    (home / "s").write_bytes(SigningKey(cluster).sign(b"m"))
    return home / "s"


@pytest.fixture
def utc(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


def test_a_key_is_trusted_only_for_its_allowed_namespaces(cluster: Cluster, signature: Path) -> None:
    allowed = cluster.folder / "allowed_signers"
    text = allowed.read_text()
    assert 'namespaces="swarmbook-run"' in text and verify(b"m", signature, [allowed]).principal == "swarmbook@lab"
    for other in ("git", "swarmbook", "file,git"):
        allowed.write_text(text.replace("swarmbook-run", other))
        assert verify(b"m", signature, [allowed]).principal == "", other
    allowed.write_text(text.replace("swarmbook-run", "git,swarmbook-run"))
    assert verify(b"m", signature, [allowed]).principal == "swarmbook@lab"


def test_a_key_is_looked_up_in_every_allowed_signers_file(cluster: Cluster, signature: Path, home: Path) -> None:
    other = home / "other"
    other.write_text("# no one\n")
    verdict = verify(b"m", signature, [other, cluster.folder / "allowed_signers"])
    assert (verdict.principal, verdict.file) == ("swarmbook@lab", str(cluster.folder / "allowed_signers"))
    assert verdict.key == SigningKey(cluster).fingerprint()


def test_a_keys_validity_period_is_checked_against_the_signing_time(utc: None, home: Path) -> None:
    """The saved run was signed before its key expired."""
    line = (KEPT / "run-format-1.allowed_signers").read_text()
    signers = home / "signers"
    for valid, code in (
        ('valid-before="20261127024000"', 0),
        ('valid-before="20261127023800"', 1),
        ('valid-after="20261127023800",valid-before="20261127024000"', 0),
        ('valid-after="20261127024000"', 1),
    ):
        signers.write_text(line.replace("namespaces=", f"{valid},namespaces="))
        assert audit(KEPT / "run-format-1", home, str(signers), run="2026-11-25T09-00-00Z").exit_code == code, valid


@pytest.mark.parametrize("name", ["../../outside", "/outside", "", ".", "a/b", "-x", "lab\n"])
def test_the_cluster_name_of_an_untrusted_run_is_not_used_as_a_path(home: Path, name: str) -> None:
    """Otherwise a forged name could select any allowed signers file, including a file supplied with the run."""
    for folder in (home / "outside", home / "clusters", home / "clusters" / "a" / "b", home / "clusters" / "-x"):
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "allowed_signers").touch()
    assert allowed_signers(home, name) == []


@pytest.mark.needs("git")
def test_allowed_signers_come_from_git_the_cluster_or_an_explicit_file(
    cluster: Cluster, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    own = cluster.folder / "allowed_signers"
    assert allowed_signers(home, "lab") == []
    own.touch()
    assert allowed_signers(home, "lab") == [own]
    (home / "gits").touch()
    (home / "gitconfig").write_text(f'[gpg "ssh"]\n allowedSignersFile = {home}/gits\n')
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(home / "gitconfig"))
    assert allowed_signers(home, "lab") == [home / "gits", own]
    assert allowed_signers(home, "lab", str(home / "gits")) == [home / "gits"], "an explicit file replaces the others"
    with pytest.raises(UsageError):
        allowed_signers(home, "lab", str(home / "none"))


def _armoured(blob: bytes) -> bytes:
    text = base64.b64encode(blob)
    lines = [text[at : at + 70] for at in range(0, len(text), 70)]
    return b"\n".join([b"-----BEGIN SSH SIGNATURE-----", *lines, b"-----END SSH SIGNATURE-----", b""])


def test_only_the_canonical_encoding_of_a_signature_is_accepted(cluster: Cluster, signature: Path) -> None:
    """ssh-keygen accepts several encodings, so the file could otherwise be changed undetected."""
    raw = signature.read_bytes()
    blob = base64.b64decode(b"".join(raw.split(b"\n")[1:-2]))
    assert _armoured(blob) == raw and blob.startswith(b"SSHSIG\0\0\0\1")
    lines = raw.split(b"\n")
    for other in (
        raw + b"\n",
        b"\n" + raw,
        raw.replace(b"\n", b"\r\n"),
        b"\n".join([lines[0], b"".join(lines[1:-2]), *lines[-2:]]),
        _armoured(blob.replace(b"\0\0\0\1", b"\0\0\0\0", 1)),
        _armoured(blob + b"\0"),
        raw[:-40],
        b"",
    ):
        signature.write_bytes(other)
        with pytest.raises(BadSignature):
            verify(b"m", signature, [cluster.folder / "allowed_signers"])
    signature.write_bytes(raw)
    with pytest.raises(BadSignature):
        verify(b"other", signature, [cluster.folder / "allowed_signers"])


def test_an_ed25519_signature_is_accepted_only_if_ssh_keygen_accepts_it(cluster: Cluster, home: Path) -> None:
    def stock_accepts(message: bytes, blob: bytes, namespace: str) -> bool:
        (home / "s").write_bytes(_armoured(blob))
        command = ["ssh-keygen", "-Y", "check-novalidate", "-n", namespace, "-s", home / "s"]
        return subprocess.run(command, input=message, capture_output=True).returncode == 0

    key = SigningKey(cluster)
    generator = random.Random(1)
    for size in (0, 1, 70_000):
        message = generator.randbytes(size)
        blob = base64.b64decode(b"".join(key.sign(message).split(b"\n")[1:-2]))
        assert stock_accepts(message, blob, signing.NAMESPACE)
        assert fingerprint(ed25519_signer(message, blob, signing.NAMESPACE)) == key.fingerprint()
        for other in ((message + b"x", blob, signing.NAMESPACE), (message, blob, "git")):
            assert (stock_accepts(*other), ed25519_signer(*other)) == (False, "")
        for at in range(len(blob)):
            flipped = blob[:at] + bytes([blob[at] ^ 1 << generator.randrange(8)]) + blob[at + 1 :]
            assert not ed25519_signer(message, flipped, signing.NAMESPACE)
            assert not ed25519_signer(message, blob[:at], signing.NAMESPACE)


def test_the_allowed_signers_name_the_owner_of_each_key(
    cluster: Cluster, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("USER", "ana")
    monkeypatch.setattr(signing.socket, "gethostname", lambda: "desk")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(home / "mine")], check=True)
    SigningKey(cluster, str(home / "mine")).sign(b"m")
    SigningKey(cluster).sign(b"m")
    first, second = (cluster.folder / "allowed_signers").read_text().splitlines()
    mine = " ".join((home / "mine.pub").read_text().split()[:2])
    assert first == f'ana@desk namespaces="swarmbook-run" {mine}'
    assert second.startswith('swarmbook@lab namespaces="swarmbook-run" ssh-ed25519 ') and mine not in second
    assert (cluster.folder / "allowed_signers").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("text", ["", "ssh-ed25519", "ssh-ed25519 !!!"])
def test_an_invalid_public_key_is_refused(cluster: Cluster, home: Path, text: str) -> None:
    with pytest.raises(ValueError):
        fingerprint(text)
    (home / "odd.pub").write_text(text + "\n")
    with pytest.raises(CannotSign):
        SigningKey(cluster, str(home / "odd.pub")).public()


def test_verification_fails_without_ssh_keygen(
    cluster: Cluster, signature: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    with raises(Code.UNEXPECTED, "ssh-keygen", "OpenSSH"):
        verify(b"m", signature, [])


def test_a_keys_validity_period_is_checked_with_timezone_aware_times(cluster: Cluster, signature: Path) -> None:
    allowed = cluster.folder / "allowed_signers"
    allowed.write_text(allowed.read_text().replace("namespaces=", 'valid-after="20200601",namespaces='))
    assert verify(b"m", signature, [allowed], datetime(2020, 6, 3, tzinfo=UTC)).principal
    assert not verify(b"m", signature, [allowed], datetime(2020, 5, 30, tzinfo=UTC)).principal
