"""Check when certificates expire."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from pathlib import Path

from swarmbook.base.text import many
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.ca_rotation import alarm_days
from swarmbook.components.galera.members import member_name
from swarmbook.model.checks import Check, CheckTable
from swarmbook.state.cluster import Cluster
from swarmbook.state.pki import CertificateAuthority, Purpose, days_left, end_of

__all__ = ["checks", "left", "of_members", "summary"]


def checks(book: Book, purposes: Iterable[Purpose], in_use: Collection[str]) -> list[Check]:
    """Hold authorities, and the certificates in use, to the days that each should have left.

    Args:
        book: The open book.
        purposes: Of which authorities.
        in_use: Whose certificates. What is left of a node or a database that is no more is in no one's way.
    """
    found, least = [], alarm_days(book.params)

    def check(host: str, what: str, certificate: bytes, then: str = "") -> Check:
        left = days_left(certificate)
        seen = f"{_in_words(left, 'day')}, until {end_of(certificate):%Y-%m-%d}" if left >= 0 else _in_words(left)
        return Check(host, what, f"at least {many(least, 'day')}", seen + (f"; {then}" if then else ""), left >= least)

    for purpose in purposes:
        folder = book.cluster.pki_folder / purpose.value
        if not CertificateAuthority.there(folder):
            continue
        authority = book.authority(purpose)
        found.append(
            check("cluster", f"{purpose.value}: its CA", authority.certificate, _of_authority(book, authority))
        )
        leaves = [file for file in _leaves(folder) if file.stem in in_use]
        found += [check(file.stem, f"{purpose.value}: certificate", file.read_bytes()) for file in leaves]
    return found


def _in_words(days: int, unit: str = "") -> str:
    """Say how many days are left, or how long ago it was."""
    if days < 0:
        return f"expired {many(-days - 1, 'day')} ago" if days < -1 else "expired within the last day"
    return many(days, unit) if unit else str(days)


def _of_authority(book: Book, authority: CertificateAuthority) -> str:
    if len(authority.generations) > 1:
        return f"is being replaced: {authority.stage.value}"
    # A certificate cannot outlive its authority, so in that year each one lives shorter than the last.
    return (
        f"replace it soon: swarmbook rotate PARAMS {authority.folder.name}"
        if days_left(authority.certificate) < book.params.certificate_days
        else ""
    )


def summary(cluster: Cluster) -> str:
    """Summarize, for each purpose, the days left for its CA and for the certificate that expires first.

    If a certificate has expired, the summary includes the remedy.

    Args:
        cluster: The cluster.
    """
    parts, ended = [], False
    for purpose in Purpose:
        folder = cluster.pki_folder / purpose.value
        if CertificateAuthority.there(folder):
            days = [days_left(file.read_bytes()) for file in _leaves(folder)]
            ended |= min(days, default=0) < 0
            first = f"{_in_words(min(days), 'day')}, " if days else ""
            parts.append(
                f"{purpose.value} {first}its CA {_in_words(days_left((folder / 'ca.pem').read_bytes()), 'day')}"
            )
    return ("; ".join(parts) or "none yet") + (
        ". To renew the expired certificates: swarmbook run PARAMS" if ended else ""
    )


def _leaves(folder: Path) -> list[Path]:
    return [file for file in sorted(folder.glob("*.pem")) if file.stem != "ca" and not file.stem.startswith("ca-")]


@look(hosts=0)
def left(book: Book) -> CheckTable:
    """Show the remaining validity of the Docker and Consul certificates, and fail if renewal is overdue."""
    return CheckTable(checks(book, (Purpose.ENGINE, Purpose.CONSUL), book.params.nodes))


@look(hosts=0)
def of_members(book: Book) -> CheckTable:
    """Show the same of the certificates of members, which 07 renews."""
    members = [member_name(book.params, node) for node in book.params.members()]
    return CheckTable(checks(book, (Purpose.REPLICATION, Purpose.DATABASE), members))
