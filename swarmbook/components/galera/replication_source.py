"""The cluster that a standby replicates from."""

import contextlib
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.files import write_atomic, write_private
from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.components.galera.members import find_container, select_command
from swarmbook.model.transcript import OtherCluster
from swarmbook.params import Params, load_params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, line
from swarmbook.state.cluster import Cluster
from swarmbook.state.pki import KeyUsage, Purpose, reason_to_renew

#: The file names of the TLS secrets with which a standby's members connect to the source.
SECRETS = ("source_ca.pem", "source_cert.pem", "source_key.pem")
FENCE_PREFIX = "for:"
_SOURCE_QUERY = "SELECT source FROM swarmbook.following WHERE id = 1 AND wanted = 1"


@dataclass(frozen=True)
class Source:
    """A standby's source cluster, with its parameters and their file."""

    params: Params
    cluster: Cluster
    file: Path

    @property
    def owner(self) -> str:
        """The source's owner tag, ``CLUSTER/DATABASE``, as used for backups."""
        return f"{self.params.cluster}/{self.params.mariadb_cluster_name}"

    @property
    def domain(self) -> int:
        """The source's GTID domain, which is also its members' ``server_id``."""
        return gtid_domain_id(self.params)

    def hosts(self) -> list[str]:
        """List the ``ADDRESS:PORT`` at which another cluster reaches each member."""
        nodes = {node.name: node for node in self.cluster.nodes}
        return [
            f"{nodes[name].private_address}:{self.params.mariadb_port}"
            for name in self.params.members()
            if name in nodes
        ]


def gtid_domain_id(params: Params) -> int:
    """Return the cluster's GTID domain, which is also its server ID.

    All members use the same number, so that a transaction has the same GTID everywhere. The number differs between
    clusters, so that one can replicate from another.
    """
    return 10_000 + zlib.crc32(f"{params.cluster}/{params.mariadb_cluster_name}".encode()) % 90_000


def replication_login(params: Params) -> tuple[str, str]:
    """Return a standby's user name at its source, and the common name of its client certificate."""
    return f"standby_{gtid_domain_id(params)}", f"standby-{params.cluster}-{params.mariadb_cluster_name}"[:64]


def replication_source_probe(service: str) -> Probe[str]:
    """Build a probe for the name of the source cluster. The probe returns an empty string unless this is a standby."""
    return _source_probe(service, _SOURCE_QUERY)


def fence_probe(service: str) -> Probe[str]:
    """Build a probe for the cluster for which this cluster was made read-only without replicating.

    The answer is that cluster or an empty string, after ``FENCE_PREFIX``. It lacks the prefix if the query failed.
    """
    return _source_probe(service, f"SELECT CONCAT('{FENCE_PREFIX}', IFNULL(({_SOURCE_QUERY} AND hosts = ''), ''))")


def _source_probe(service: str, query: str) -> Probe[str]:
    script = sh(
        """@!{container_lookup}
[ -n "$c" ] || exit 0
@!{select} 2>/dev/null | as source""",
        container_lookup=find_container(service),
        select=select_command(query),
    )
    return Probe(script, lambda facts: line("".join(facts.get("source", ()))))


def source_file(cluster: Cluster, params: Params) -> Path:
    """Return the parameter file that ``standby_of`` names."""
    return cluster.root / Path(params.standby_of).expanduser()


def source_of(book: Book, *, may_be_deleted: bool = False) -> Source | None:
    """Return the source cluster named by ``standby_of``, or None if this cluster is not a standby.

    Args:
        may_be_deleted: Accept a source without a cluster folder.

    Raises:
        UsageError: The file cannot be read, names this cluster, or names a cluster that cannot be a source.
        WorldError: The source was not built from this project directory.
    """
    if not book.params.standby_of:
        return None
    file = source_file(book.cluster, book.params)
    params = load_params(file)
    source = Source(params, Cluster(params.cluster, book.cluster.root), file)
    problem = ""
    if source.params.cluster == book.cluster.name:
        problem = f"standby_of refers to the cluster {book.cluster.name} itself"
    elif not params.mariadb_binlog_days:
        problem = "the source has no binary logs (mariadb_binlog_days: 0)"
    elif not params.mariadb_port:
        problem = "the source does not publish its members' port (mariadb_port: 0)"
    elif not params.with_endpoint:
        problem = "the source has no endpoint, so it could not be made read-only (with_endpoint: false)"
    if problem:
        raise UsageError(
            "the cluster in standby_of cannot be used as a replication source",
            where=str(file),
            wanted="another cluster, with mariadb_binlog_days and mariadb_port above 0, and with_endpoint: true",
            seen=problem,
            next=f"correct the parameters; then: swarmbook run {shell_quoted(file)}",
            code=Code.STANDBY_OF_NOTHING,
        )
    if not may_be_deleted and not source.cluster.exists():
        raise WorldError(
            f"the source cluster {params.cluster} was not built from this project directory, so the standby has no certificate for it",
            where=str(source.cluster.folder),
            wanted="the source's cluster directory",
            seen="none",
            next=f"swarmbook run {shell_quoted(file)}; or copy the source's cluster directory here",
            code=Code.STANDBY_OF_NOTHING,
        )
    return source


@contextlib.contextmanager
def source_book(book: Book, source: Source) -> Iterator[Book]:
    """Open the source cluster's book for the duration of the context."""
    source_side = Book(book.phase, source.params, cluster=source.cluster)
    source_side.transcript = OtherCluster(book.transcript, source.cluster.name)
    try:
        yield source_side
    finally:
        source_side.close()


def source_secrets(book: Book) -> dict[str, bytes]:
    """Return the source's CA and the standby's client certificate and key. Empty unless this is a standby."""
    source = source_of(book)
    if source is None:
        return {}
    ca = Book(book.phase, source.params, cluster=source.cluster).authority(Purpose.DATABASE)
    _, name = replication_login(book.params)
    # Store the standby's certificate and key in this cluster's folder, so that planning never changes the source's
    # folder.
    folder = book.cluster.pki_folder / "source"
    certificate = folder / f"{name}.pem"
    key = folder / f"{name}.key"
    life, renew = (timedelta(days=days) for days in (book.params.certificate_days, book.params.certificate_renew_days))
    existing = certificate.read_bytes() if certificate.exists() and key.exists() else b""
    if reason_to_renew(existing, authority=ca.certificate, names=[name], use=KeyUsage.CLIENT, renew=renew) is not None:
        leaf = ca.sign(name, [name], KeyUsage.CLIENT, life)
        write_private(key, leaf.key)
        write_atomic(certificate, leaf.certificate)
    return dict(zip(SECRETS, (ca.bundle, certificate.read_bytes(), key.read_bytes()), strict=True))
