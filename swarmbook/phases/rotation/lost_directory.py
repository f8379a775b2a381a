"""Make an outdated folder the current one, after the current folder has been lost.

The lost CAs stay trusted until their rotation has finished, so that the nodes can change one at a time.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from swarmbook.base.errors import OutOfOrder
from swarmbook.book.book import Book
from swarmbook.components.consul.config import FOLDER as CONSUL_FOLDER
from swarmbook.components.current_secrets import SECRETS_DOCUMENT, outdated_files
from swarmbook.components.galera.members import member_name, service_name
from swarmbook.components.node_documents import NodeDocuments
from swarmbook.phases.rotation.secret_files import (
    INSTALLED_FOLDER,
    encode_files_script,
    member_secrets_probe,
    read_encoded_files,
)
from swarmbook.phases.rotation.stages import find_refused_passwords
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, understood
from swarmbook.state.cluster import PREVIOUS_SUFFIX
from swarmbook.state.pki import CertificateAuthority, Leaf, Purpose, adopt_ca, split_bundle
from swarmbook.state.secret_record import SecretRecord, hash_files

#: The names of a holder's CA bundle, certificate and key.
_FILES = {
    Purpose.CONSUL: ("ca.pem", "cert.pem", "key.pem"),
    Purpose.REPLICATION: ("ca.pem", "cert.pem", "key.pem"),
    Purpose.DATABASE: ("client_ca.pem", "server_cert.pem", "server_key.pem"),
}
_CONSUL_FILES = Probe(
    sh("@!{encode} | as files", encode=encode_files_script(CONSUL_FOLDER, _FILES[Purpose.CONSUL])),
    read_encoded_files,
)


@dataclass(frozen=True)
class DeployedCA:
    """The CA certificates that all holders trust, and the holders' own certificates."""

    trusted: list[bytes]
    leaves: list[Leaf]


@dataclass(frozen=True)
class DeployedSecrets:
    """What an outdated folder needs from the nodes.

    Args:
        outdated: The names of the folder's secrets that the cluster does not use.
    """

    cas: Mapping[Purpose, DeployedCA] = field(repr=False)
    outdated: frozenset[str]


def has_taken_over(book: Book) -> bool:
    """Tell whether an interrupted run has already made this folder the current one."""
    folder = book.cluster.pki_folder / Purpose.DATABASE.value
    if not CertificateAuthority.exists(folder) or not book.authority(Purpose.DATABASE).is_adopted:
        return False
    return not outdated_files(book.cluster, NodeDocuments(book.cluster, book.fleet).read(SECRETS_DOCUMENT))


def read_deployed_secrets(book: Book) -> DeployedSecrets:
    """Read the certificates in use, and compare the folder's secrets with the nodes' record.

    Raises:
        OutOfOrder: A Consul agent or a member has no certificate.
    """
    params = book.params
    names = [*_FILES[Purpose.REPLICATION], *_FILES[Purpose.DATABASE]]
    agents = book.fleet.each(lambda host: host.ask(_CONSUL_FILES, quiet=True))
    by_node = book.fleet.each(
        lambda host: host.ask(
            member_secrets_probe(service_name(params, host.name), names, INSTALLED_FOLDER), quiet=True
        ),
        params.members(),
    )
    members = {member_name(params, node): files for node, files in by_node.items()}
    cas = {purpose: _deployed_ca(purpose, agents if purpose is Purpose.CONSUL else members) for purpose in _FILES}
    record = SecretRecord.from_json(NodeDocuments(book.cluster, book.fleet).read(SECRETS_DOCUMENT).data)
    in_use = {*record.files.values(), *record.installed.values()} - record.revoked
    outdated = frozenset(
        name.removeprefix("secrets/")
        for name, digest in hash_files(book.cluster).items()
        if name.startswith("secrets/") and record.files and digest not in in_use
    )
    # A cluster from release 0.5.0 or earlier has no record, so the database decides about the passwords.
    return DeployedSecrets(cas, outdated | find_refused_passwords(book))


def _deployed_ca(purpose: Purpose, files: Mapping[str, Mapping[str, bytes]]) -> DeployedCA:
    bundle, certificate, key = _FILES[purpose]
    if incomplete := [holder for holder, found in files.items() if not {bundle, certificate, key} <= found.keys()]:
        raise OutOfOrder(
            f"the {purpose.value} certificates cannot be read; nothing was changed",
            where=", ".join(incomplete),
            wanted="a Consul agent on every node, and every member running",
            next="swarmbook status PARAMS",
        )
    with understood(", ".join(files)):
        first, *others = (split_bundle(found[bundle]) for found in files.values())
        # A single node must not be able to add a CA.
        trusted = [ca for ca in first if all(ca in other for other in others)]
        if not trusted:
            raise ValueError(f"no {purpose.value} CA is trusted by all")
    return DeployedCA(trusted, [Leaf(holder, found[certificate], found[key]) for holder, found in files.items()])


def take_over(book: Book, deployed: DeployedSecrets) -> None:
    """Adopt the deployed CAs, and delete the secrets that must not be installed again."""
    cluster = book.cluster
    for purpose, ca in deployed.cas.items():
        common_name = f"swarmbook {cluster.name} {purpose.value} CA"
        adopt_ca(cluster.pki_folder / purpose.value, common_name, ca.trusted, ca.leaves)
    book.authority(Purpose.ENGINE)
    for file in cluster.secrets_folder.glob("*"):
        if file.name in deployed.outdated or file.suffix == PREVIOUS_SUFFIX:
            file.unlink()
