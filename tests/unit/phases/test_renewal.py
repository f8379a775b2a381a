"""Expired certificates are renewed in place, and a node receives only its own."""

import base64
import subprocess
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from swarmbook.agent.certificates import EXPIRING_S
from swarmbook.book.book import Book
from swarmbook.phases import renewal
from swarmbook.phases.renewal import EXPIRY_MARGIN, CertificateHolder, renew_certificates
from swarmbook.ssh.probe import Refused
from swarmbook.state.pki import KeyUsage, Purpose, expiry_of

VOLUME = "/var/lib/docker/volumes/galera-data/_data"
AGENT, MEMBER = CertificateHolder(renewal.AGENT), CertificateHolder(VOLUME, "galera")
NOW = datetime.now(UTC)


@pytest.fixture
def book(open_book: Callable[..., Book]) -> Book:
    """A cluster whose certificates have all expired."""
    book = open_book("03", nodes=["sw1", "sw2", "sw4", "b-sw4"])
    expired, never = timedelta(minutes=-5), timedelta(days=-99)
    for node in book.params.nodes:
        book.authority(Purpose.CONSUL).leaf(node, [node, "consul"], KeyUsage.PEER, life=expired, renew=never)
        book.authority(Purpose.REPLICATION).leaf(
            f"galera-{node}", [f"galera-{node}"], KeyUsage.PEER, life=expired, renew=never
        )
        book.authority(Purpose.DATABASE).leaf(f"galera-{node}", ["galera"], KeyUsage.SERVER, life=expired, renew=never)
    return book


def test_each_service_with_an_expired_certificate_gets_its_own_new_one(book: Book) -> None:
    expired, valid = NOW - timedelta(minutes=5), NOW + timedelta(days=300)
    seen = {"sw1": {AGENT: expired, MEMBER: expired}, "sw2": {AGENT: valid, MEMBER: valid}}
    wanted = renew_certificates.want(book, seen)
    assert [(c.host, c.things) for c in renew_certificates.plan(wanted, seen)] == [
        ("sw1", ("consul agent",)),
        ("sw1", ("galera-sw1",)),
    ]
    agent, member = wanted.files["sw1"][AGENT], wanted.files["sw1"][MEMBER]
    assert agent.keys() == {"cert.pem", "key.pem"}
    assert member.keys() == {"cert.pem", "key.pem", "server_cert.pem", "server_key.pem"}
    assert expiry_of(agent["cert.pem"]) > NOW + timedelta(days=360)
    # The new certificates are also saved in the cluster's folder, so notebooks 04 and 07 have nothing to replace.
    leaf = book.leaf(Purpose.CONSUL, "sw1", ["sw1", "consul"], KeyUsage.PEER)
    assert leaf.certificate == agent["cert.pem"]


def test_valid_certificates_are_not_renewed(book: Book) -> None:
    seen = {"sw1": {AGENT: NOW + timedelta(days=300)}, "sw2": {}}
    wanted = renew_certificates.want(book, seen)
    assert renew_certificates.plan(wanted, seen) == []
    assert all(check.ok for check in renew_certificates.verify(wanted, seen))


@pytest.mark.parametrize("cluster", ["galera-b", "other"])
def test_a_node_cannot_obtain_another_nodes_certificate(book: Book, cluster: str) -> None:
    """Member names can collide: database ``galera-b`` on node ``sw4``, and database ``galera`` on node ``b-sw4``."""
    spoofed = CertificateHolder(f"/var/lib/docker/volumes/{cluster}-data/_data", cluster)
    assert renew_certificates.want(book, {"sw4": {spoofed: NOW - timedelta(days=1)}}).files == {"sw4": {}}


def _answer(agent: bytes = b"", members: str = "") -> str:
    return f"agent\n {base64.b64encode(agent).decode()}\nmembers\n {members}\n"


def test_the_expiry_probe_prefers_a_renewed_certificate_in_the_data_folder(book: Book) -> None:
    probe = renewal._expiry_probe("")
    leaf = book.authority(Purpose.REPLICATION).sign("x", ["x"], KeyUsage.PEER, timedelta(days=9))
    assert probe.answer(_answer(), "sw1") == {}
    found = probe.answer(_answer(leaf.certificate, f"{VOLUME} 1700000000 "), "sw1")
    assert found == {AGENT: expiry_of(leaf.certificate), MEMBER: datetime.fromtimestamp(1700000000, UTC)}
    renewed = base64.b64encode(leaf.certificate).decode()
    assert probe.answer(_answer(members=f"{VOLUME} 1700000000 {renewed}"), "sw1") == {
        MEMBER: expiry_of(leaf.certificate)
    }


@pytest.mark.parametrize("folder", ["/etc", "/var/lib/docker/volumes/../../x-data/_data", "/srv/db/../galera"])
def test_a_folder_outside_the_data_path_is_refused(folder: str) -> None:
    with pytest.raises(Refused):
        renewal._expiry_probe("/srv/db").answer(_answer(members=f"{folder} 1700000000 "), "sw1")


def test_the_expiry_probe_ignores_unrelated_files_in_the_data_path(tmp_path: Path) -> None:
    for name, content in {
        "galera": 'swarmbook_certificate_end_seconds{purpose="database"} 1700000000\n',
        "shop": "mine 1\n",
    }.items():
        (tmp_path / name).mkdir()
        (tmp_path / name / "certificates").write_text(content)
    (tmp_path / "with a blank").mkdir()
    probe = renewal._expiry_probe(str(tmp_path))
    output = subprocess.run(["sh", "-c", probe.command], capture_output=True, text=True, check=True).stdout
    assert probe.answer(output, "sw1") == {
        CertificateHolder(f"{tmp_path}/galera", "galera"): datetime.fromtimestamp(1700000000, UTC)
    }


def test_the_member_image_uses_the_same_expiry_margin_as_the_renewal_step() -> None:
    assert EXPIRY_MARGIN.total_seconds() == EXPIRING_S
