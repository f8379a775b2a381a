"""Check when certificates expire."""

from collections.abc import Collection, Iterable
from pathlib import Path

from swarmbook.base.errors import OutOfOrder
from swarmbook.base.text import format_count
from swarmbook.book.book import Book
from swarmbook.components.ca_rotation import expiry_alert_days
from swarmbook.model.checks import Check
from swarmbook.state.cluster import Cluster
from swarmbook.state.pki import CertificateAuthority, Purpose, days_left, expiry_of


def checks(book: Book, purposes: Iterable[Purpose], in_use: Collection[str]) -> list[Check]:
    """Check that the CAs and the certificates in use have enough days left.

    Args:
        purposes: The CAs to check.
        in_use: The owners whose certificates are checked. Certificates of removed nodes and databases are ignored.

    Raises:
        OutOfOrder: A CA does not exist yet.
    """
    found = []
    min_days = expiry_alert_days(book.params)

    def check(host: str, what: str, certificate: bytes, advice: str = "") -> Check:
        left = days_left(certificate)
        actual = (
            f"{_describe_days(left, 'day')}, until {expiry_of(certificate):%Y-%m-%d}"
            if left >= 0
            else _describe_days(left)
        )
        return Check(
            host,
            what,
            wanted=f"at least {format_count(min_days, 'day')}",
            seen=actual + (f"; {advice}" if advice else ""),
            ok=left >= min_days,
        )

    for purpose in purposes:
        folder = book.cluster.pki_folder / purpose.value
        if not CertificateAuthority.exists(folder):
            raise OutOfOrder(
                f"the cluster has no {purpose.value} certificates to check",
                where=f"cluster {book.cluster.name}",
                wanted=f"the {purpose.value} CA in the cluster's directory",
                next="swarmbook run PARAMS",
            )
        authority = book.authority(purpose)
        found.append(
            check(
                "cluster",
                f"{purpose.value} CA validity",
                authority.certificate,
                _ca_advice(book, authority),
            )
        )
        leaves = [file for file in _leaf_certificate_files(folder) if file.stem in in_use]
        found += [check(file.stem, f"{purpose.value} certificate validity", file.read_bytes()) for file in leaves]
    return found


def _describe_days(days: int, unit: str = "") -> str:
    """Describe the days that are left, or the time since expiry."""
    if days < 0:
        return f"expired {format_count(-days - 1, 'day')} ago" if days < -1 else "expired within the last day"
    return format_count(days, unit) if unit else str(days)


def _ca_advice(book: Book, authority: CertificateAuthority) -> str:
    if len(authority.generations) > 1:
        return f"is being replaced: {authority.stage.value}"
    # A certificate cannot outlive its CA, so near the CA's expiry each new certificate is shorter-lived.
    return (
        f"replace it soon: swarmbook rotate PARAMS {authority.folder.name}"
        if days_left(authority.certificate) < min(book.params.certificate_days, 365)
        else ""
    )


def summary(cluster: Cluster) -> str:
    """Summarize, for each purpose, the days left for its CA and for the certificate that expires first.

    If a certificate has expired, the summary includes the remedy.

    Args:
        cluster: The cluster.
    """
    parts = []
    expired = False
    for purpose in Purpose:
        folder = cluster.pki_folder / purpose.value
        if CertificateAuthority.exists(folder):
            days = [days_left(file.read_bytes()) for file in _leaf_certificate_files(folder)]
            expired |= min(days, default=0) < 0
            first = f"{_describe_days(min(days), 'day')}, " if days else ""
            parts.append(
                f"{purpose.value} {first}its CA {_describe_days(days_left((folder / 'ca.pem').read_bytes()), 'day')}"
            )
    return ("; ".join(parts) or "none yet") + (
        ". To renew the expired certificates: swarmbook run PARAMS" if expired else ""
    )


def _leaf_certificate_files(folder: Path) -> list[Path]:
    return [file for file in sorted(folder.glob("*.pem")) if file.stem != "ca" and not file.stem.startswith("ca-")]
