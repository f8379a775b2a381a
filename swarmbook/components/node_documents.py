"""Keep small JSON documents on every node, so that each copy of the cluster's folder sees the same state.

A document's file has two lines: an HMAC, and the JSON text. The key is in the cluster's folder and on no node, so a
node cannot forge a document. The copy with the highest serial number counts. Any majority of the nodes has that copy.
"""

import contextlib
import hashlib
import hmac
import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from swarmbook.base.errors import WorldError
from swarmbook.base.terminal import say
from swarmbook.base.wait import scaled
from swarmbook.book.missing_nodes import RESPONSE_TIMEOUT_S
from swarmbook.components.host.ownership import PRINT_CLUSTER_NAME, STATE_FOLDER
from swarmbook.model.formats import Format
from swarmbook.model.transcript import Transcript
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import MAX_CONCURRENT_HOSTS, Fleet, fan_out
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe
from swarmbook.state.cluster import Cluster

_FORMAT = Format("the cluster's state", 1)


@dataclass(frozen=True)
class Document:
    """The newest copy of a document.

    Args:
        data: None if no node has the document.
        is_foreign: The nodes have a document that was written from a folder with another key.
        is_on_all_nodes: Every node that can store the document has this copy.
    """

    data: Any = None
    serial: int = 0
    is_foreign: bool = False
    is_on_all_nodes: bool = True


def encode_document(key: bytes, name: str, serial: int, data: Any) -> str:
    """Return the content of a document's file."""
    text = json.dumps({"format": _FORMAT.newest, "serial": serial, "data": data}, sort_keys=True)
    return f"{_signature(key, name, text)}\n{text}\n"


def _signature(key: bytes, name: str, text: str) -> str:
    return hmac.new(key, f"document {name} {text}".encode(errors="replace"), hashlib.sha256).hexdigest()


def newest_document(key: bytes, name: str, files: Iterable[str]) -> Document:
    """Choose among the nodes' files, of which a missing one is empty. Pure."""
    files = list(files)
    valid = []
    foreign = 0
    for content in filter(None, files):
        signature, _, text = content.strip().partition("\n")
        if signature == _signature(key, name, text):
            valid.append(json.loads(text))
        else:
            foreign += 1
    is_foreign = foreign > 0 and foreign >= len(valid)
    if not valid:
        return Document(is_foreign=is_foreign, is_on_all_nodes=not files)
    newest = max(valid, key=lambda document: document["serial"])
    _FORMAT.require(newest["format"], f"{STATE_FOLDER}/{name}")
    return Document(newest["data"], newest["serial"], is_foreign, valid.count(newest) == len(files))


def _file_probe(cluster: str, name: str) -> Probe[str | None]:
    """Build a probe for a document's file. Its result is None on a node that notebook 03 has not claimed yet."""

    def read(facts: Facts) -> str | None:
        return "\n".join(facts["document"]) if "document" in facts else None

    script = sh(
        """owner=$(@!{owner})
[ ! -d /etc/swarmbook ] || [ "${owner:-@{cluster}}" != @{cluster} ] || head -c 500000 @{file} 2>/dev/null | as document""",
        owner=PRINT_CLUSTER_NAME,
        cluster=cluster,
        file=f"{STATE_FOLDER}/{name}",
    )
    return Probe(script, read)


class NodeDocuments:
    """The documents of a cluster, on the given hosts."""

    def __init__(self, cluster: Cluster, hosts: Iterable[Host]) -> None:
        self.cluster = cluster
        self.hosts = {host.name: host for host in hosts}

    def read(self, name: str) -> Document:
        """Return the newest copy of a document."""
        return newest_document(self.cluster.saved_salt(), name, self._read_files(name).values())

    def write(self, name: str, data: Any) -> None:
        """Replace a document on the hosts. A minority may fail, because `replace` must work despite a broken disk."""
        files = self._read_files(name)
        if not files:
            return
        key = self.cluster.saved_salt(create=True)
        content = encode_document(key, name, newest_document(key, name, files.values()).serial + 1, data)
        errors: dict[str, WorldError] = {}

        def put(host: Host) -> None:
            try:
                host.put(f"{STATE_FOLDER}/{name}", content, 0o600)
            except WorldError as error:
                errors[host.name] = error

        fan_out(put, {node: self.hosts[node] for node in files}, MAX_CONCURRENT_HOSTS)
        if 2 * len(errors) > len(files):
            raise errors[min(errors)]
        for node, error in sorted(errors.items()):
            say(f"warning: {node} could not store {STATE_FOLDER}/{name}: {error.what}", err=True)

    def _read_files(self, name: str) -> dict[str, str]:
        probe = _file_probe(self.cluster.name, name)
        files = fan_out(lambda host: host.ask(probe, quiet=True), self.hosts, MAX_CONCURRENT_HOSTS)
        return {node: content for node, content in files.items() if content is not None}


@contextlib.contextmanager
def documents_on_responding_nodes(params: Params) -> Iterator[NodeDocuments]:
    """Log in to the inventory's nodes, and leave out those that fail. The steps report such nodes."""
    cluster = Cluster(params.cluster)
    fleet = Fleet(cluster, [node for node in cluster.nodes if node.name not in params.without], Transcript())

    def is_usable(host: Host) -> bool:
        with contextlib.suppress(WorldError):
            return host.responds(scaled(RESPONSE_TIMEOUT_S, params.wait_timeout)) and bool(host.connection())
        return False

    with contextlib.closing(fleet):
        usable = fleet.each(is_usable)
        yield NodeDocuments(cluster, [host for host in fleet if usable[host.name]])
