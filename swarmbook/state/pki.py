"""The cluster's CAs, one for each purpose, and the EC P-256 certificates that they sign.

Each certificate is valid for one purpose only, because no verifier trusts more than one CA. A CA is rotated with an
overlap of two generations. Its folder records the progress::

    authority.json    {"issuing": 1, "trusted": [1]}      the state, replaced atomically
    ca-1.pem ca-1.key                                     the generations
    ca.pem                                                the bundle of trusted generations, for verifiers
    NAME.pem NAME.key                                     the issued certificates
"""

import contextlib
import ipaddress
import json
import shutil
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from enum import Enum, StrEnum
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID, ObjectIdentifier

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.files import write_atomic, write_private

# A CA's lifetime in days. It is also the maximum of certificate_days, because no certificate may outlive its CA.
_CA_DAYS = 1825
_STATE_FILE = "authority.json"
_OPERATOR_NAME = "operator"
_OPERATOR_VALIDITY = timedelta(hours=12)  # long enough for any run, or for a working day
_BACKDATE = timedelta(minutes=5)  # validity starts this long before issue, to allow for clock skew


class Purpose(StrEnum):
    """The purpose of a CA's certificates, which is also the name of its folder."""

    #: The Docker API: a server certificate for each engine, and a client certificate for the operator.
    ENGINE = "engine"
    #: Consul's RPC and HTTPS API.
    CONSUL = "consul"
    #: Replication and state transfer among Galera's members.
    REPLICATION = "replication"
    #: Client connections to the database.
    DATABASE = "database"


class KeyUsage(Enum):
    """A certificate's extended key usage."""

    SERVER = (ExtendedKeyUsageOID.SERVER_AUTH,)
    CLIENT = (ExtendedKeyUsageOID.CLIENT_AUTH,)
    #: A peer uses one certificate as both server and client, as Consul's agents and Galera's members do.
    PEER = (ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH)


class RotationStage(StrEnum):
    """The stage of a CA rotation."""

    #: No rotation is in progress. A single CA generation signs certificates and is trusted.
    STEADY = "steady"
    #: The next generation is trusted too, but does not sign yet.
    INTRODUCED = "introduced"
    #: The next generation signs, and the previous one is still trusted.
    ISSUING = "issuing"


@dataclass(frozen=True)
class Leaf:
    """A certificate and its key, as PEM."""

    name: str
    certificate: bytes
    key: bytes = field(repr=False)


class CertificateAuthority:
    """A cluster's CA for one purpose, which is created on first use.

    Args:
        folder: The directory of the CA and its issued certificates.
        legacy_folder: The directory of an earlier version's single CA (``ca.pem`` and ``ca.key``). If present, the
            old CA is imported as generation 0 on first use, and a rotation away from it begins.
    """

    def __init__(self, folder: Path, common_name: str, legacy_folder: Path | None = None) -> None:
        self.folder = folder
        self._common_name = common_name
        if not self._is_complete():
            if any(not file.name.startswith("ca-") for file in folder.glob("*.key")):
                raise WorldError(
                    "the CA is incomplete, although it has issued certificates; it was not replaced",
                    where=f"pki/{folder.name} in the cluster's directory",
                    wanted=f"{_STATE_FILE}, and the CA's certificate with the matching key",
                    next="restore that directory from a copy; to create a new CA instead, delete the directory",
                    code=Code.SECRET_LOST,
                )
            if legacy_folder is not None and (legacy_folder / "ca.key").exists():
                write_private(folder / "ca-0.key", (legacy_folder / "ca.key").read_bytes())
                write_atomic(folder / "ca-0.pem", (legacy_folder / "ca.pem").read_bytes())
                self._generate(1)
                self._write_state(0, [0, 1])
            else:
                self._generate(1)
                self._write_state(1, [1])
        self._load()

    # -- generations ---------------------------------------------------------------------------------------------------

    def _is_complete(self) -> bool:
        """Tell whether all files that the state refers to exist. An interrupted run may have written only some."""
        if not (self.folder / _STATE_FILE).exists():
            return False
        state = json.loads((self.folder / _STATE_FILE).read_text(encoding="utf-8"))
        issuing = self.folder / f"ca-{_signing_generation(state)}.pem"
        key = issuing.with_suffix(".key")
        trusted = [self.folder / f"ca-{number}.pem" for number in state["trusted"]]
        if not all(file.exists() for file in (issuing, key, *trusted)):
            return False
        return _key_matches(issuing.read_bytes(), key.read_bytes())

    def _generate(self, generation: int) -> None:
        _generate_ca(self.folder, self._common_name, generation)

    def _write_state(self, issuing: int, trusted: Sequence[int]) -> None:
        write_atomic(self.folder / _STATE_FILE, json.dumps({"issuing": issuing, "trusted": list(trusted)}))

    def _load(self) -> None:
        state = json.loads((self.folder / _STATE_FILE).read_text(encoding="utf-8"))
        self._issuing = int(state["issuing"])
        self._trusted = [int(number) for number in state["trusted"]]
        #: Whether the keys of the older generations are lost: see :func:`adopt_ca`.
        self.is_adopted = bool(state.get("adopted"))
        signing = self.folder / f"ca-{_signing_generation(state)}.pem"
        loaded = serialization.load_pem_private_key(signing.with_suffix(".key").read_bytes(), password=None)
        assert isinstance(loaded, ec.EllipticCurvePrivateKey)
        self._key = loaded
        #: The issuing generation's certificate, as PEM.
        self.certificate = self.issuer_file.read_bytes()
        self._certificate = x509.load_pem_x509_certificate(signing.read_bytes())
        #: All trusted generations' certificates, as PEM.
        self.bundle = b"".join((self.folder / f"ca-{number}.pem").read_bytes() for number in self._trusted)
        if not self.file.exists() or self.file.read_bytes() != self.bundle:
            write_atomic(self.file, self.bundle)

    @classmethod
    def exists(cls, folder: Path) -> bool:
        """Tell whether a folder contains a CA."""
        return (folder / _STATE_FILE).exists()

    @property
    def file(self) -> Path:
        """The bundle file of the trusted certificates."""
        return self.folder / "ca.pem"

    @property
    def issuer_file(self) -> Path:
        """The file of the issuing generation's certificate."""
        return self.folder / f"ca-{self._issuing}.pem"

    @property
    def generations(self) -> tuple[int, ...]:
        """The numbers of the generations that verifiers trust."""
        return tuple(self._trusted)

    @property
    def stage(self) -> RotationStage:
        """The current stage of its rotation."""
        if len(self._trusted) == 1:
            return RotationStage.STEADY
        return RotationStage.ISSUING if self._issuing == max(self._trusted) else RotationStage.INTRODUCED

    def replace(self, *, overlap: bool = True) -> None:
        """Begin a rotation by creating the next generation. Does nothing during a rotation.

        Args:
            overlap: If true, both generations are trusted, and the caller continues with :meth:`advance`. If false, the
                new generation takes over at once, so deploying the new certificates must not depend on the old ones.
        """
        if self.stage is not RotationStage.STEADY:
            return
        following = self._issuing + 1
        self._generate(following)
        if overlap:
            self._write_state(self._issuing, [self._issuing, following])
        else:
            self._write_state(following, [following])
        self._load()
        self.delete_untrusted_generations()

    def delete_untrusted_generations(self) -> None:
        """Delete the generations that are no longer trusted."""
        for file in self.folder.glob("ca-*.*"):
            if file.stem.removeprefix("ca-") not in {str(number) for number in self._trusted}:
                file.unlink()

    def advance(self) -> bool:
        """Advance the rotation by one stage. Call this only after the current stage has been deployed everywhere.

        Returns:
            Whether the rotation advanced. If so, the caller must deploy the new bundle and certificates.
        """
        stage = self.stage
        newest = max(self._trusted)
        if stage is RotationStage.STEADY:
            return False
        self._write_state(newest, self._trusted if stage is RotationStage.INTRODUCED else [newest])
        self._load()
        self.delete_untrusted_generations()
        return True

    # -- issuing -------------------------------------------------------------------------------------------------------

    def leaf(self, name: str, names: list[str], use: KeyUsage, *, life: timedelta, renew: timedelta) -> Leaf:
        """Return a stored certificate if it is still suitable; otherwise issue and store a new one.

        Args:
            name: The common name, which is also the file name.
            names: The subject alternative names: host names and addresses.
            life: The validity of a new certificate, limited by the CA's expiry.
            renew: A stored certificate with less validity than this is replaced.
        """
        certificate_file = self.folder / f"{name}.pem"
        key_file = self.folder / f"{name}.key"
        if certificate_file.exists() and key_file.exists():
            stored = certificate_file.read_bytes()
            issuers = split_bundle(self.bundle) if self.is_adopted else [self.certificate]
            if any(reason_to_renew(stored, issuer, names=names, use=use, renew=renew) is None for issuer in issuers):
                return Leaf(name, stored, key_file.read_bytes())
        leaf = self.sign(name, names, use, life)
        write_private(key_file, leaf.key)
        write_atomic(certificate_file, leaf.certificate)
        return leaf

    def sign(self, name: str, names: list[str], use: KeyUsage, life: timedelta) -> Leaf:
        """Issue a certificate without storing it. The arguments are as in :meth:`leaf`."""
        key = ec.generate_private_key(ec.SECP256R1())
        now = datetime.now(UTC)
        certificate = (
            x509.CertificateBuilder()
            .subject_name(_x509_name(name))
            .issuer_name(self._certificate.subject)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - _BACKDATE)
            .not_valid_after(min(now + life, self._certificate.not_valid_after_utc))
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(_key_usage(signs=False), critical=True)
            .add_extension(x509.ExtendedKeyUsage(use.value), critical=False)
            .add_extension(
                x509.SubjectAlternativeName([_general_name(n) for n in dict.fromkeys(names)]), critical=False
            )
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key()), critical=False)
            .sign(self._key, hashes.SHA256())
        )
        return Leaf(name, _pem(certificate), _key_pem(key))


def _signing_generation(state: Mapping[str, Any]) -> int:
    return int(max(state["trusted"]) if state.get("adopted") else state["issuing"])


def read_ca_state(folder: Path) -> bytes:
    """Return the stage and the trusted certificates of a CA, without changing its folder. Empty if there is no CA."""
    if not CertificateAuthority.exists(folder):
        return b""
    state = (folder / _STATE_FILE).read_bytes()
    files = [folder / f"ca-{number}.pem" for number in json.loads(state)["trusted"]]
    return state + b"".join(file.read_bytes() for file in files if file.exists())


def adopt_ca(folder: Path, common_name: str, trusted: Sequence[bytes], leaves: Iterable[Leaf]) -> None:
    """Replace a folder with a CA whose keys are lost, and begin a rotation away from that CA.

    The ``leaves`` stay in use until every verifier trusts the new generation. That generation signs all other
    certificates.
    """
    shutil.rmtree(folder, ignore_errors=True)
    for number, certificate in enumerate(trusted, 1):
        write_atomic(folder / f"ca-{number}.pem", certificate)
    for leaf in leaves:
        write_private(folder / f"{leaf.name}.key", leaf.key)
        write_atomic(folder / f"{leaf.name}.pem", leaf.certificate)
    # A subject that no earlier generation has keeps verifiers from confusing the generations.
    newest = int(datetime.now(UTC).timestamp())
    _generate_ca(folder, common_name, newest)
    state = {"issuing": 1, "trusted": [*range(1, len(trusted) + 1), newest], "adopted": True}
    write_atomic(folder / _STATE_FILE, json.dumps(state))


def _generate_ca(folder: Path, common_name: str, generation: int) -> None:
    key = ec.generate_private_key(ec.SECP256R1())
    write_atomic(folder / f"ca-{generation}.pem", _pem(_self_signed(key, f"{common_name} {generation}")))
    write_private(folder / f"ca-{generation}.key", _key_pem(key))


def split_bundle(bundle: bytes) -> list[bytes]:
    """List the certificates in PEM data."""
    return [_pem(certificate) for certificate in x509.load_pem_x509_certificates(bundle)]


def remove_legacy_ca(pki: Path) -> None:
    """Remove the single CA of an earlier version, and all certificates that it signed.

    Nothing is removed until every purpose has its own CA. A copy of the old CA stays in ``pki/database``, and remains
    trusted until the database clients have the new CA.
    """
    for purpose in Purpose:
        folder = pki / purpose.value
        if not CertificateAuthority.exists(folder):
            return
        trusted = json.loads((folder / _STATE_FILE).read_text(encoding="utf-8"))["trusted"]
        if 0 in trusted and purpose is not Purpose.DATABASE:
            return
    for file in [*pki.glob("*.pem"), *pki.glob("*.key")]:
        file.unlink()


def issue_operator_certificate(engines: CertificateAuthority) -> Leaf:
    """Issue the operator's client certificate for the engines' API. It is valid for hours, and is not stored."""
    return engines.sign(_OPERATOR_NAME, [_OPERATOR_NAME], KeyUsage.CLIENT, _OPERATOR_VALIDITY)


def reason_to_renew(
    certificate: bytes, authority: bytes, names: list[str], use: KeyUsage, renew: timedelta
) -> str | None:
    """Return the reason why a certificate must be replaced, or None.

    Args:
        certificate: The certificate file's content, which may not be valid PEM.
        authority: The expected issuer's certificate, as PEM.
        names: The exact set of required names and addresses.
        renew: How long before its expiry a certificate is replaced.
    """
    try:
        parsed = x509.load_pem_x509_certificate(certificate)
        issuer = x509.load_pem_x509_certificate(authority)
        parsed.verify_directly_issued_by(issuer)
    except ValueError, TypeError:
        return "not a certificate of this CA"
    except InvalidSignature:
        return "signed by another CA"
    # Do not renew a certificate that expires with its CA, because the new one would expire at the same time.
    remaining = parsed.not_valid_after_utc - datetime.now(UTC)
    if remaining < renew and parsed.not_valid_after_utc < issuer.not_valid_after_utc:
        return f"expires in {max(remaining.days, 0)} days"
    if _extended_usages(parsed) != set(use.value):
        return "has a different extended key usage"
    actual = set(alternative_names(certificate))
    expected = set(names)
    if expected - actual:
        return f"does not name {', '.join(sorted(expected - actual))}"
    return f"names {', '.join(sorted(actual - expected))}" if actual - expected else None


def _key_matches(certificate: bytes, key: bytes) -> bool:
    loaded = serialization.load_pem_private_key(key, password=None)
    return loaded.public_key() == x509.load_pem_x509_certificate(certificate).public_key()


def _extended_usages(certificate: x509.Certificate) -> set[ObjectIdentifier]:
    with contextlib.suppress(x509.ExtensionNotFound):
        return set(certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value)
    return set()


def alternative_names(certificate: bytes) -> list[str]:
    """List the alternative names in a PEM certificate."""
    with contextlib.suppress(x509.ExtensionNotFound):
        extension = x509.load_pem_x509_certificate(certificate).extensions.get_extension_for_class(
            x509.SubjectAlternativeName
        )
        return [str(entry.value) for entry in extension.value]
    return []


def days_left(certificate: bytes) -> int:
    """Return the whole days until the first certificate in the PEM data expires; negative if it has expired."""
    return (expiry_of(certificate) - datetime.now(UTC)).days


def expiry_of(certificate: bytes) -> datetime:
    """Return a PEM certificate's expiry time."""
    return x509.load_pem_x509_certificate(certificate).not_valid_after_utc


def _general_name(name: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(name))
    except ValueError:
        return x509.DNSName(name)


def _x509_name(common_name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])


def _key_usage(*, signs: bool) -> x509.KeyUsage:
    """Return the key usage: a CA's key signs certificates, and a leaf's key signs handshakes."""
    return x509.KeyUsage(
        digital_signature=not signs,
        key_cert_sign=signs,
        crl_sign=signs,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _self_signed(key: ec.EllipticCurvePrivateKey, common_name: str) -> x509.Certificate:
    now = datetime.now(UTC)
    return (
        x509.CertificateBuilder()
        .subject_name(_x509_name(common_name))
        .issuer_name(_x509_name(common_name))
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _BACKDATE)
        .not_valid_after(now + timedelta(days=_CA_DAYS))
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_key_usage(signs=True), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )


def _pem(certificate: x509.Certificate) -> bytes:
    return certificate.public_bytes(serialization.Encoding.PEM)


def _key_pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
