"""Refuse to install outdated secrets and CAs, and keep the nodes' record of the current ones."""

import contextlib
from collections.abc import Callable, Collection, Iterator, Mapping

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, UsageError
from swarmbook.book.book import Book
from swarmbook.book.lease import lock_nodes
from swarmbook.components.galera.replication_source import source_file
from swarmbook.components.node_documents import Document, NodeDocuments, documents_on_responding_nodes
from swarmbook.model.phases import PhaseId, phase_of
from swarmbook.params import Params, load_params
from swarmbook.params.accounts import password_name, users_of
from swarmbook.state.cluster import Cluster
from swarmbook.state.secret_record import SecretRecord, hash_files, hash_value, remember_hashes, remembered_hashes

SECRETS_DOCUMENT = "secrets"
GET_CURRENT_FOLDER = (
    "get clusters/NAME from whoever changed the cluster last, or import their newest recovery kit. "
    "If that directory is lost: swarmbook rotate PARAMS all --lost-directory"
)


def _hash_installed_values(cluster: Cluster, params: Params, numbers: Collection[str]) -> dict[str, str]:
    """Hash the values that these notebooks install for the secrets that a parameter can supply."""
    references = {}
    if PhaseId.CONSUL in numbers:
        references["consul-gossip-key"] = params.consul_gossip_key
        references["consul-management-token"] = params.consul_management_token
    if PhaseId.GALERA in numbers:
        references |= {password_name(params, user): reference for user, reference in users_of(params).items()}
    key = cluster.saved_salt()
    return {
        f"secrets/{name}": hash_value(key, f"secrets/{name}", cluster.secret(name, reference).reveal().encode())
        for name, reference in references.items()
        if reference != "generate" or (cluster.folder / "secrets" / name).exists()
    }


def outdated_files(cluster: Cluster, document: Document) -> list[str]:
    """List the folder's secrets and CAs that are older than the cluster's."""
    if document.is_foreign:
        return ["all secrets and CAs"]
    return SecretRecord.from_json(document.data).outdated(hash_files(cluster), remembered_hashes(cluster))


def _refuse_outdated(cluster: Cluster, document: Document, values: Mapping[str, str]) -> None:
    if outdated := outdated_files(cluster, document):
        raise UsageError(
            "this copy of the cluster's directory is outdated; nothing was changed",
            where=str(cluster.folder),
            wanted="the secrets and CAs that the cluster uses",
            seen=f"changed from another copy: {', '.join(outdated)}",
            next=GET_CURRENT_FOLDER.replace("NAME", cluster.name),
            code=Code.DIRECTORY_OUTDATED,
        )
    if revoked := SecretRecord.from_json(document.data).revoked_among(hash_files(cluster), values):
        raise UsageError(
            "the cluster has revoked this value of a secret; nothing was changed",
            where=", ".join(name.removeprefix("secrets/") for name in revoked),
            wanted="the current value, or a new one",
            next="correct the secret's variable or file, and repeat the command",
            code=Code.SECRET_REVOKED,
        )


def _refuse_outdated_source(cluster: Cluster, params: Params, numbers: Collection[str]) -> None:
    """Check the folder of a standby's source too, because the standby's members get their password and a CA from it."""
    if PhaseId.GALERA not in numbers or not params.standby_of:
        return
    source = load_params(source_file(cluster, params))
    with documents_on_responding_nodes(source) as documents:
        _refuse_outdated(documents.cluster, documents.read(SECRETS_DOCUMENT), {})


def _takes_over(params: Params, numbers: Collection[str]) -> bool:
    return PhaseId.ROTATE in numbers and params.rotate_lost_directory


def require_current_secrets(documents: NodeDocuments, params: Params, numbers: Collection[str]) -> None:
    """Raise UsageError if these notebooks would install an outdated or revoked secret or CA."""
    if any(phase_of(number).installs_secrets for number in numbers) and not _takes_over(params, numbers):
        cluster = documents.cluster
        _refuse_outdated(cluster, documents.read(SECRETS_DOCUMENT), _hash_installed_values(cluster, params, numbers))
        _refuse_outdated_source(cluster, params, numbers)


class _Recorder:
    """Keeps the nodes' record equal to the folder. Use it only while the nodes are locked."""

    def __init__(self, book: Book) -> None:
        self._cluster = book.cluster
        self._documents = NodeDocuments(book.cluster, book.asked)
        self.document = self._documents.read(SECRETS_DOCUMENT)

    def updated(self, installed: Mapping[str, str]) -> Document:
        record = SecretRecord.from_json(self.document.data).with_files(hash_files(self._cluster))
        return Document(record.with_installed(installed).to_json(), self.document.serial)

    def record(self, installed: Mapping[str, str]) -> None:
        if not self._cluster.saved_salt():
            return
        updated = self.updated(installed)
        if updated != self.document:
            self._documents.write(SECRETS_DOCUMENT, updated.data)
            self.document = updated
        remember_hashes(self._cluster, updated.data["files"])


@contextlib.contextmanager
def guard_secrets(book: Book, number: str, commit_staged: Callable[[], None]) -> Iterator[None]:
    """Save a step's new secrets unless the folder is outdated, and record them before and after the step applies."""
    if not book.asked:
        commit_staged()
        yield
        return
    recorder = _Recorder(book)
    if not _takes_over(book.params, [number]):
        values = _hash_installed_values(book.cluster, book.params, [number])
        _refuse_outdated(book.cluster, recorder.document, values)
        _refuse_outdated_source(book.cluster, book.params, [number])
        # A cluster from an earlier release has no record yet, and the step may replace the values that it uses.
        recorder.record({})
    commit_staged()
    recorder.record({})
    try:
        yield
    except SwarmbookError:
        with contextlib.suppress(SwarmbookError):
            recorder.record({})
        raise
    # A step can disconnect or delete nodes. The next step's guard records what is missed here.
    with contextlib.suppress(SwarmbookError):
        recorder.record({})


def record_installed_secrets(book: Book, number: str) -> None:
    """Record the values that notebook 04 or 07 has verified, which revokes the values that they replaced."""
    values = _hash_installed_values(book.cluster, book.params, [number])
    recorder = _Recorder(book)
    _refuse_outdated(book.cluster, recorder.document, values)
    if recorder.updated(values) == recorder.document:
        recorder.record(values)  # This changes no node, but the folder may not remember the hashes yet.
        return
    purpose = f"{book.phase}: record the secrets"
    with book.cluster.lock(purpose), lock_nodes(book, purpose):
        recorder = _Recorder(book)
        _refuse_outdated(book.cluster, recorder.document, values)
        recorder.record(values)
