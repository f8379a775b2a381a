"""A migration verifies the source, and its way back verifies the cluster. The servers are real."""

import contextlib
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WaitTimeout
from swarmbook.book.book import Book
from swarmbook.params import Params
from swarmbook.phases.migrate import way_back
from swarmbook.phases.migrate.replication import replica_state, replica_verifies
from swarmbook.phases.migrate.source import open_source
from swarmbook.state.pki import KeyUsage, Purpose
from swarmbook.testing.errors import raises
from tests.live.conftest import free_ports, until
from tests.unit.mariadb import standalone_server

pytestmark = pytest.mark.slow
SETUP = "SET sql_log_bin = 0; CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY);"


def write_certificates(folder, name):
    """Follow "Certificate Creation with OpenSSL" in MariaDB's manual, which gives a server only a common name."""
    folder.mkdir(exist_ok=True)
    for command in (
        "genrsa -out ca-key.pem 2048",
        "req -new -x509 -nodes -days 365000 -key ca-key.pem -out ca.pem -subj /CN=ca",
        f"req -newkey rsa:2048 -nodes -keyout server-key.pem -out server-req.pem -subj /CN={name}",
        "x509 -req -days 365000 -set_serial 01 -in server-req.pem -out server-cert.pem -CA ca.pem -CAkey ca-key.pem",
    ):
        subprocess.run(["openssl", *command.split()], cwd=folder, check=True, capture_output=True)
    return folder


@contextlib.contextmanager
def listening(certificates, *options):
    (port,) = free_ports(1)
    options += ("--skip-networking=0", "--bind-address=127.0.0.1", f"--port={port}", "--skip-name-resolve")
    if certificates:
        options += (f"--ssl-cert={certificates}/server-cert.pem", f"--ssl-key={certificates}/server-key.pem")
    with standalone_server(*options) as server:
        server.client(f"{SETUP} CREATE USER migrator; GRANT ALL ON *.* TO migrator")
        yield SimpleNamespace(client=server.client, session=server.session, port=port, folder=certificates)


@pytest.fixture(scope="module")
def encrypted(tmp_path_factory):
    with listening(write_certificates(tmp_path_factory.mktemp("source"), "localhost")) as server:
        yield server


def book_for(server, host="localhost", **values):
    return Book("14", Params(migrate_from=[f"migrator@{host}:{server.port}"], **values))


def security(server, host="localhost", **values):
    with open_source(book_for(server, host, **values)) as source:
        return source.security


def test_an_unknown_ca_is_refused_unless_the_user_accepts_it(home, encrypted):
    stranger = write_certificates(home / "stranger", "localhost") / "ca.pem"
    for values in ({}, {"migrate_ca": str(stranger)}):
        with raises(Code.SOURCE_UNAVAILABLE, "cannot be verified", "migrate_ca=FILE", "migrate_tls=unverified"):
            security(encrypted, **values)
    assert security(encrypted, migrate_tls="unverified") == "unverified TLS"
    assert security(encrypted, migrate_tls="optional") == "unverified TLS"
    with pytest.raises(UsageError, match="no effect"):
        security(encrypted, migrate_tls="optional", migrate_ca=str(stranger))


def test_the_guides_certificate_is_verified_against_the_given_or_the_trusted_cas(home, encrypted, monkeypatch):
    ca = str(encrypted.folder / "ca.pem")
    assert security(encrypted, migrate_ca=ca) == "verified TLS"
    with raises(Code.SOURCE_UNAVAILABLE, "not valid for '127.0.0.1'"):
        security(encrypted, "127.0.0.1", migrate_ca=ca)
    monkeypatch.setenv("SSL_CERT_FILE", ca)
    assert security(encrypted) == "verified TLS"


def test_a_common_name_may_be_an_address(home):
    with listening(write_certificates(home, "127.0.0.1")) as server:
        assert security(server, "127.0.0.1", migrate_ca="ca.pem") == "verified TLS"
        with raises(Code.SOURCE_UNAVAILABLE, "not valid for 'localhost'"):
            security(server, migrate_ca="ca.pem")


def test_plain_text_needs_a_choice(home):
    with listening(None) as server:
        for mode in ("verified", "unverified"):
            with raises(Code.SOURCE_UNAVAILABLE, "does not offer TLS", "migrate_tls=optional"):
                security(server, migrate_tls=mode)
        assert security(server, migrate_tls="optional") == "unencrypted"


def test_the_way_back_accepts_only_the_clusters_certificate(home, encrypted, monkeypatch):
    def start(**values):
        book = book_for(encrypted, endpoint_writer_port=cluster.port, wait_timeout=10, **values)
        monkeypatch.setattr(book, "node", lambda name: SimpleNamespace(private_address="127.0.0.1"))
        with open_source(book) as source, cluster.session() as writer:
            way_back.start_reverse_replication(source, SimpleNamespace(book=book, server=writer, node="sw1"), "")
            until(lambda: replica_state(source.server) == "running")
            return replica_verifies(source.server)

    def has_outdated_ca(cluster_name):
        with open_source(book_for(encrypted, cluster=cluster_name, migrate_ca=ca)) as source:
            return way_back.has_outdated_ca(source)

    ca = str(encrypted.folder / "ca.pem")
    leaf = Book("07", Params(cluster="shop")).leaf(Purpose.DATABASE, "sw1", ["sw1", "127.0.0.1"], KeyUsage.SERVER)
    Path(home, "server-cert.pem").write_bytes(leaf.certificate)
    Path(home, "server-key.pem").write_bytes(leaf.key)
    with listening(home, "--log-bin", "--server-id=7") as cluster:
        cluster.client("INSERT INTO shop.t VALUES (1)")
        with pytest.raises(WaitTimeout, match="SSL connection error"):
            start(cluster="other", migrate_ca=ca)
        assert encrypted.client("SELECT COUNT(*) FROM shop.t") == "0"
        assert has_outdated_ca("shop")
        for _ in range(2):
            assert start(cluster="shop", migrate_ca=ca)
        assert encrypted.client("SELECT COUNT(*) FROM shop.t") == "1"
        assert not has_outdated_ca("shop")
        assert not start(cluster="other", migrate_tls="unverified")
        assert not has_outdated_ca("shop")


def test_a_source_that_cannot_store_the_ca_is_refused(home, encrypted):
    encrypted.client("CREATE USER reader; GRANT SELECT ON *.* TO reader")
    params = Params(migrate_from=[f"reader@localhost:{encrypted.port}"], migrate_ca=str(encrypted.folder / "ca.pem"))
    with open_source(Book("14", params)) as source, raises(Code.MIGRATION_REFUSED, "FILE", "migrate_tls=unverified"):
        way_back.install_cluster_ca(source)
