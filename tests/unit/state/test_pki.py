"""The cluster's CAs: purposes, names, validity and rotation."""

import ipaddress
import ssl
import threading
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID
from cryptography.x509.verification import PolicyBuilder, ServerVerifier, Store, VerificationError

from swarmbook.state.pki import (
    CertificateAuthority,
    KeyUsage,
    Leaf,
    Purpose,
    RotationStage,
    alternative_names,
    days_left,
    issue_operator_certificate,
    reason_to_renew,
    remove_legacy_ca,
)

NAMES = ["sw1", "10.9.0.1", "192.0.2.1", "127.0.0.1"]


@pytest.fixture
def authority(tmp_path: Path) -> CertificateAuthority:
    return CertificateAuthority(tmp_path / "pki", "swarmbook lab CA")


def leaf_of(
    authority: CertificateAuthority,
    name: str,
    names: list[str],
    *,
    days: int,
    renew_days: int,
    use: KeyUsage = KeyUsage.PEER,
) -> Leaf:
    return authority.leaf(name, names, use, life=timedelta(days=days), renew=timedelta(days=renew_days))


def reason(
    certificate: bytes, authority: bytes, names: list[str], renew_days: int, use: KeyUsage = KeyUsage.PEER
) -> str | None:
    return reason_to_renew(certificate, authority, names, use, timedelta(days=renew_days))


def parsed(pem: bytes) -> x509.Certificate:
    return x509.load_pem_x509_certificate(pem)


def test_the_ca_is_created_once(authority: CertificateAuthority) -> None:
    again = CertificateAuthority(authority.folder, "another name")
    assert again.certificate == authority.certificate
    assert (authority.folder / "ca-1.key").stat().st_mode & 0o777 == 0o600
    assert authority.file.stat().st_mode & 0o777 == 0o644
    basic = parsed(authority.certificate).extensions.get_extension_for_class(x509.BasicConstraints).value
    assert (basic.ca, basic.path_length) == (True, 0)


def test_a_ca_without_its_key_is_recreated(authority: CertificateAuthority) -> None:
    (authority.folder / "ca-1.key").unlink()
    again = CertificateAuthority(authority.folder, "swarmbook lab CA")
    assert again.certificate != authority.certificate
    parsed(leaf_of(again, "x", ["x"], days=1, renew_days=0).certificate).verify_directly_issued_by(
        parsed(again.certificate)
    )


def test_a_leaf_has_the_requested_names_usage_and_validity(authority: CertificateAuthority) -> None:
    leaf = leaf_of(authority, "engine-sw1", [*NAMES, "sw1"], days=365, renew_days=30)
    certificate = parsed(leaf.certificate)
    certificate.verify_directly_issued_by(parsed(authority.certificate))
    assert sorted(alternative_names(leaf.certificate)) == sorted(NAMES)
    alternative = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert len(alternative.get_values_for_type(x509.IPAddress)) == 3
    usage = certificate.extensions.get_extension_for_class(x509.KeyUsage)
    assert usage.critical and usage.value.digital_signature and not usage.value.key_cert_sign
    assert not certificate.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    life = certificate.not_valid_after_utc - datetime.now(UTC)
    assert timedelta(days=364) < life <= timedelta(days=365)
    assert (authority.folder / "engine-sw1.key").stat().st_mode & 0o777 == 0o600
    assert serialization.load_pem_private_key(leaf.key, None).public_key() == certificate.public_key()


#: All X.509 key usages except encipher_only and decipher_only. Those two require key agreement, which no certificate
#: here allows.
USES = ("digital_signature", "key_cert_sign", "crl_sign", "content_commitment", "key_encipherment", "data_encipherment", "key_agreement")  # fmt: skip


def test_a_key_may_be_used_for_its_purpose_and_nothing_else(authority: CertificateAuthority) -> None:
    for pem, expected in (
        (authority.certificate, {"key_cert_sign", "crl_sign"}),
        (leaf_of(authority, "sw1", ["sw1"], days=9, renew_days=0).certificate, {"digital_signature"}),
    ):
        usage = parsed(pem).extensions.get_extension_for_class(x509.KeyUsage)
        assert usage.critical and {use for use in USES if getattr(usage.value, use)} == expected
        assert parsed(pem).extensions.get_extension_for_class(x509.BasicConstraints).critical


def test_the_repr_of_a_certificate_omits_its_private_key(authority: CertificateAuthority) -> None:
    assert "PRIVATE KEY" not in repr(leaf_of(authority, "sw1", ["sw1"], days=9, renew_days=0))


def test_a_leaf_is_reused_until_it_needs_renewal(authority: CertificateAuthority) -> None:
    first = leaf_of(authority, "a", NAMES, days=365, renew_days=30)
    assert leaf_of(authority, "a", NAMES[::-1], days=90, renew_days=30) == first
    assert leaf_of(authority, "a", NAMES, days=365, renew_days=364) == first
    renewed = leaf_of(authority, "a", NAMES, days=365, renew_days=366)
    assert renewed != first
    named = leaf_of(authority, "a", [*NAMES, "new"], days=365, renew_days=30)
    assert "new" in alternative_names(named.certificate)
    for half in ("a.key", "a.pem"):
        (authority.folder / half).unlink()
        again = leaf_of(authority, "a", NAMES, days=365, renew_days=30)
        assert again != named
        assert (
            serialization.load_pem_private_key(again.key, None).public_key() == parsed(again.certificate).public_key()
        )


def test_each_reason_to_renew_a_certificate_is_reported(authority: CertificateAuthority, tmp_path: Path) -> None:
    leaf = leaf_of(authority, "a", NAMES, days=10, renew_days=0).certificate
    other = CertificateAuthority(tmp_path / "other", "swarmbook lab CA")
    assert reason(leaf, authority.certificate, NAMES, 5) is None
    assert "9 days" in reason(leaf, authority.certificate, NAMES, 30)
    assert "b, z" in reason(leaf, authority.certificate, [*NAMES, "z", "b"], 5)
    assert "sw1" in reason(leaf, authority.certificate, NAMES[1:], 5), "a name that no longer applies must be removed"
    assert "usage" in reason(leaf, authority.certificate, NAMES, 5, KeyUsage.SERVER)
    assert "CA" in reason(leaf, other.certificate, NAMES, 5)
    for garbage in (
        b"",
        b"nonsense",
        b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
        leaf_of(authority, "k", ["k"], days=1, renew_days=0).key,
    ):
        assert "certificate" in reason(garbage, authority.certificate, NAMES, 5)


def test_an_expired_certificate_is_reported_with_zero_days_left(authority: CertificateAuthority) -> None:
    leaf = leaf_of(authority, "a", NAMES, days=0, renew_days=0).certificate
    assert " 0 days" in reason(leaf, authority.certificate, NAMES, 0)


def test_a_certificate_without_names_needs_renewal(authority: CertificateAuthority) -> None:
    """This happens, for example, if the CA's own certificate is installed in place of a leaf certificate."""
    assert reason(authority.certificate, authority.certificate, NAMES, 5)


def test_a_forged_issuer_name_is_detected(authority: CertificateAuthority) -> None:
    key = ec.generate_private_key(ec.SECP256R1())
    now = datetime.now(UTC)
    fake = (
        x509.CertificateBuilder().subject_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "a")]))
        .issuer_name(parsed(authority.certificate).subject).public_key(key.public_key()).serial_number(1)
        .not_valid_before(now).not_valid_after(now + timedelta(days=99))
        .add_extension(x509.SubjectAlternativeName([x509.DNSName("sw1")]), critical=False).sign(key, hashes.SHA256())
    )  # fmt: skip
    assert "signed" in reason(fake.public_bytes(serialization.Encoding.PEM), authority.certificate, ["sw1"], 5)


def test_a_leaf_passes_x509_verification(authority: CertificateAuthority) -> None:
    """This covers the dates, the key usage, the names and the issuer's constraints."""
    leaf = parsed(leaf_of(authority, "sw1", ["sw1", "10.9.0.1"], days=365, renew_days=30).certificate)
    for subject in (x509.DNSName("sw1"), x509.IPAddress(ipaddress.ip_address("10.9.0.1"))):
        chain = verifier(authority, subject).verify(leaf, [])
        assert chain == [leaf, parsed(authority.certificate)]
    with pytest.raises(VerificationError):
        verifier(authority, x509.DNSName("sw2")).verify(leaf, [])
    now = datetime.now(UTC)
    for when, valid in (
        (now - timedelta(minutes=4), True),
        (now + timedelta(days=364), True),
        (now + timedelta(days=366), False),
    ):
        at = verifier(authority, x509.DNSName("sw1"), when)
        if valid:
            at.verify(leaf, [])
        else:
            with pytest.raises(VerificationError):
                at.verify(leaf, [])


def test_the_ca_outlives_its_leaves_and_allows_no_intermediate(authority: CertificateAuthority, tmp_path: Path) -> None:
    late = parsed(leaf_of(authority, "late", ["sw1"], days=4 * 365, renew_days=0).certificate)
    now = datetime.now(UTC)
    verifier(authority, x509.DNSName("sw1"), now + timedelta(days=4 * 365 - 1)).verify(late, [])
    usage = parsed(authority.certificate).extensions.get_extension_for_class(x509.KeyUsage)
    assert usage.critical and usage.value.key_cert_sign and not usage.value.key_encipherment
    # Even a properly signed intermediate CA cannot issue valid certificates, so neither can a stolen leaf key.
    key = ec.generate_private_key(ec.SECP256R1())
    below = signed(authority, "below", key, x509.BasicConstraints(ca=True, path_length=None))
    other = CertificateAuthority(tmp_path / "other", "below")
    other._key, other._certificate = key, below
    grandchild = parsed(leaf_of(other, "sw1", ["sw1"], days=9, renew_days=0).certificate)
    grandchild.verify_directly_issued_by(below)
    with pytest.raises(VerificationError):
        verifier(authority, x509.DNSName("sw1")).verify(grandchild, [below])


def verifier(
    authority: CertificateAuthority, subject: x509.DNSName | x509.IPAddress, when: datetime | None = None
) -> ServerVerifier:
    """A verifier that trusts only this CA and expects this name."""
    store = Store([parsed(authority.certificate)])
    return PolicyBuilder().store(store).time(when or datetime.now(UTC)).build_server_verifier(subject)


def signed(
    authority: CertificateAuthority, name: str, key: ec.EllipticCurvePrivateKey, basic: x509.BasicConstraints
) -> x509.Certificate:
    """A certificate with arbitrary constraints, signed with the CA's key."""
    now = datetime.now(UTC)
    usage = x509.KeyUsage(
        digital_signature=True, key_cert_sign=True, crl_sign=True, content_commitment=False, key_encipherment=False,
        data_encipherment=False, key_agreement=False, encipher_only=False, decipher_only=False,
    )  # fmt: skip
    return (
        x509.CertificateBuilder().subject_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)]))
        .issuer_name(parsed(authority.certificate).subject).public_key(key.public_key()).serial_number(x509.random_serial_number())
        .not_valid_before(now - timedelta(minutes=5)).not_valid_after(now + timedelta(days=99))
        .add_extension(basic, critical=True).add_extension(usage, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(authority._key.public_key()), critical=False)
        .sign(authority._key, hashes.SHA256())
    )  # fmt: skip


def test_openssl_accepts_the_chain_for_mutual_tls(authority: CertificateAuthority) -> None:
    leaf_of(authority, "server", ["localhost", "127.0.0.1"], days=1, renew_days=0)
    leaf_of(authority, "client", ["swarmbook"], days=1, renew_days=0)
    contexts = {}
    for name, purpose in (("server", ssl.Purpose.CLIENT_AUTH), ("client", ssl.Purpose.SERVER_AUTH)):
        contexts[name] = ssl.create_default_context(purpose, cafile=str(authority.file))
        contexts[name].load_cert_chain(authority.folder / f"{name}.pem", authority.folder / f"{name}.key")
    contexts["server"].verify_mode = ssl.CERT_REQUIRED
    assert contexts["client"].verify_flags & ssl.VERIFY_X509_STRICT
    import socket

    one, other = socket.socketpair()
    with one, other:
        served: list[object] = []

        def serve() -> None:
            with contexts["server"].wrap_socket(one, server_side=True) as stream:
                served.append(stream.getpeercert())
                stream.sendall(b"hello")

        thread = threading.Thread(target=serve)
        thread.start()
        with contexts["client"].wrap_socket(other, server_hostname="127.0.0.1") as stream:
            assert stream.recv(5) == b"hello"
        thread.join(120)
    assert served[0]


@pytest.mark.parametrize("use", list(KeyUsage))
def test_a_leaf_has_the_requested_extended_key_usage(authority: CertificateAuthority, use: KeyUsage) -> None:
    certificate = parsed(leaf_of(authority, "a", ["a"], days=1, renew_days=0, use=use).certificate)
    found = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage)
    assert tuple(found.value) == use.value
    server, client = ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH
    assert use.value == {KeyUsage.SERVER: (server,), KeyUsage.CLIENT: (client,), KeyUsage.PEER: (server, client)}[use]


def test_the_operators_certificate_is_short_lived_and_not_stored(authority: CertificateAuthority) -> None:
    before = sorted(authority.folder.iterdir())
    ours = parsed(issue_operator_certificate(authority).certificate)
    assert tuple(ours.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value) == KeyUsage.CLIENT.value
    assert ours.not_valid_after_utc - datetime.now(UTC) <= timedelta(hours=12)
    assert sorted(authority.folder.iterdir()) == before


def test_a_leaf_does_not_outlive_its_ca(authority: CertificateAuthority) -> None:
    """A certificate that already expires with its CA cannot be extended, so it must not be renewed on every run."""
    leaf = leaf_of(authority, "a", ["a"], days=9999, renew_days=0)
    assert parsed(leaf.certificate).not_valid_after_utc == parsed(authority.certificate).not_valid_after_utc
    assert leaf_of(authority, "a", ["a"], days=9999, renew_days=9998) == leaf
    assert days_left(authority.certificate) == 1824


def test_a_ca_is_rotated_in_stages(authority: CertificateAuthority) -> None:
    first = authority.certificate
    leaf = leaf_of(authority, "a", ["a"], days=9, renew_days=0)
    assert (authority.stage, authority.bundle, authority.advance()) == (RotationStage.STEADY, first, False)

    authority.replace()
    authority.replace()  # a second call during a rotation does nothing
    introduced = CertificateAuthority(authority.folder, "x")
    assert introduced.stage is RotationStage.INTRODUCED and introduced.certificate == first
    assert introduced.bundle.startswith(first) and introduced.bundle.count(b"BEGIN CERT") == 2
    assert introduced.file.read_bytes() == introduced.bundle
    assert leaf_of(introduced, "a", ["a"], days=9, renew_days=0) == leaf, "the new generation does not sign yet"

    assert introduced.advance()
    issuing = CertificateAuthority(authority.folder, "x")
    second = issuing.certificate
    assert issuing.stage is RotationStage.ISSUING and second != first and issuing.bundle == introduced.bundle
    renewed = leaf_of(issuing, "a", ["a"], days=9, renew_days=0)
    parsed(renewed.certificate).verify_directly_issued_by(parsed(second))

    assert issuing.advance()
    steady = CertificateAuthority(authority.folder, "x")
    assert (steady.stage, steady.certificate, steady.bundle) == (RotationStage.STEADY, second, second)
    assert {file.name for file in authority.folder.glob("ca*")} == {"ca.pem", "ca-2.pem", "ca-2.key"}
    assert leaf_of(steady, "a", ["a"], days=9, renew_days=0) == renewed
    assert not steady.advance()


def test_a_ca_rotation_without_overlap_replaces_the_old_ca_immediately(
    authority: CertificateAuthority,
) -> None:
    first = authority.certificate
    authority.replace(overlap=False)
    again = CertificateAuthority(authority.folder, "x")
    assert again.stage is RotationStage.STEADY and again.certificate != first and again.bundle == again.certificate
    assert {file.name for file in authority.folder.glob("ca*")} == {"ca.pem", "ca-2.pem", "ca-2.key"}


def test_the_single_ca_of_an_earlier_version_is_migrated(tmp_path: Path) -> None:
    """The old CA stays trusted until every node has the new one."""
    old = CertificateAuthority(tmp_path / "old", "swarmbook lab CA")
    (tmp_path / "ca.pem").write_bytes(old.certificate)
    (tmp_path / "ca.key").write_bytes((old.folder / "ca-1.key").read_bytes())
    ours = CertificateAuthority(tmp_path / "consul", "swarmbook lab consul CA", tmp_path)
    assert ours.stage is RotationStage.INTRODUCED and ours.certificate == old.certificate
    assert ours.advance() and ours.advance() and ours.bundle != old.certificate
    assert CertificateAuthority(tmp_path / "consul", "", tmp_path).stage is RotationStage.STEADY, (
        "the migration is not repeated"
    )


def test_the_legacy_ca_is_removed_once_there_is_a_separate_ca_for_each_purpose(tmp_path: Path) -> None:
    old = CertificateAuthority(tmp_path / "old", "swarmbook lab CA")
    for name, content in (
        ("ca.pem", old.certificate),
        ("ca.key", (old.folder / "ca-1.key").read_bytes()),
        ("client.pem", b"-"),
    ):
        (tmp_path / name).write_bytes(content)
    made = {
        p: CertificateAuthority(tmp_path / p.value, p.value, None if p is Purpose.ENGINE else tmp_path) for p in Purpose
    }
    for purpose in (Purpose.CONSUL, Purpose.REPLICATION):
        remove_legacy_ca(tmp_path)
        assert (tmp_path / "ca.key").exists(), "one purpose still uses it"
        while made[purpose].advance():
            pass
    remove_legacy_ca(tmp_path)
    assert not [file for file in tmp_path.iterdir() if file.is_file()]
    assert CertificateAuthority(tmp_path / "database", "").bundle.startswith(old.certificate), (
        "the database clients still trust only the old CA"
    )


@pytest.mark.parametrize("lost", ["ca-1.key", "ca-1.pem", "authority.json"])
def test_an_interrupted_ca_creation_is_repaired(authority: CertificateAuthority, lost: str) -> None:
    (authority.folder / lost).unlink()
    again = CertificateAuthority(authority.folder, "x")
    parsed(leaf_of(again, "a", ["a"], days=1, renew_days=0).certificate).verify_directly_issued_by(
        parsed(again.certificate)
    )


def test_a_ca_with_a_mismatched_key_is_recreated(authority: CertificateAuthority, tmp_path: Path) -> None:
    """Two concurrent runs that both create the CA could leave a key that does not match the certificate."""
    other = CertificateAuthority(tmp_path / "other", "swarmbook lab CA")
    (authority.folder / "ca-1.key").write_bytes((other.folder / "ca-1.key").read_bytes())
    again = CertificateAuthority(authority.folder, "x")
    parsed(leaf_of(again, "a", ["a"], days=1, renew_days=0).certificate).verify_directly_issued_by(
        parsed(again.certificate)
    )


def test_a_certificate_is_valid_only_for_its_own_purpose(tmp_path: Path) -> None:
    authorities = {purpose: CertificateAuthority(tmp_path / purpose.value, purpose.value) for purpose in Purpose}
    for mine, authority in authorities.items():
        leaf = parsed(leaf_of(authority, "sw1", ["sw1"], days=1, renew_days=0).certificate)
        for other, other_ca in authorities.items():
            if mine is other:
                verifier(other_ca, x509.DNSName("sw1")).verify(leaf, [])
            else:
                with pytest.raises(VerificationError):
                    verifier(other_ca, x509.DNSName("sw1")).verify(leaf, [])
