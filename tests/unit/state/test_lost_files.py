"""A lost key, CA or secret is reported rather than replaced."""

import shutil
from datetime import timedelta
from pathlib import Path

import pytest

from swarmbook.api.preflight import preflight
from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.params import Params
from swarmbook.phases import provision
from swarmbook.state.cluster import Cluster
from swarmbook.state.pki import CertificateAuthority, KeyUsage
from swarmbook.testing.errors import raises

PARAMS = Params(nodes=["sw1", "sw2"], swarm_managers=1)


@pytest.mark.parametrize(("folder", "name"), [("secrets", "galera-password"), ("pki", "database/authority.json")])
def test_a_lost_secret_is_not_replaced(cluster: Cluster, folder: str, name: str) -> None:
    cluster.secret("galera-password")
    CertificateAuthority(cluster.pki_folder / "database", "CA")
    cluster.record_irreplaceable_files()
    preflight(PARAMS, cluster, ["07"])
    shutil.rmtree(cluster.folder / folder)
    with raises(Code.SECRET_LOST, f"{folder}/{name}", "swarmbook explain secret-lost"):
        preflight(PARAMS, cluster, ["07"])
    preflight(PARAMS, cluster, ["91"])
    record = cluster.folder / "generated"
    record.write_text(record.read_text().replace(f"{folder}/{name}\n", ""))
    preflight(PARAMS, cluster, ["07"])


@pytest.mark.parametrize("lost", ["ca-1.key", "ca-1.pem", "authority.json"])
def test_a_ca_that_has_issued_certificates_is_not_replaced(tmp_path: Path, lost: str) -> None:
    folder = tmp_path / "database"
    CertificateAuthority(folder, "CA").leaf("sw1", ["sw1"], KeyUsage.CLIENT, life=timedelta(days=2), renew=timedelta(0))
    (folder / lost).unlink()
    before = {file: file.read_bytes() for file in folder.iterdir()}
    with raises(Code.SECRET_LOST, "pki/database"):
        CertificateAuthority(folder, "CA")
    assert {file: file.read_bytes() for file in folder.iterdir()} == before


def test_no_new_ssh_key_is_generated_for_existing_nodes(cluster: Cluster) -> None:
    with raises(Code.KEY_GONE, str(cluster.key_file)):
        provision.key(Book("01", PARAMS, cluster=cluster))
    assert not cluster.key_file.exists()
