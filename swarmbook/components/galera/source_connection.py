"""Check that a standby's nodes can connect to its source."""

from collections.abc import Sequence

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, WorldError
from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.components.galera.probe import member_probe
from swarmbook.components.galera.replication_source import Source, source_book
from swarmbook.ssh.commands import lines, sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe
from swarmbook.state.lab_network import network_owner

#: Long enough for two lost SYN packets.
_TIMEOUT_S = 5
_CONNECT = "(timeout @{seconds} bash -c ': <> /dev/tcp/$0/$1' @{address} @{port} 2>/dev/null && echo yes) &"


def connection_probe(hosts: Sequence[str]) -> Probe[bool]:
    """Build a probe that tells whether a node can connect to any of the ``ADDRESS:PORT`` in ``hosts``."""
    attempts = []
    for host in hosts:
        address, _, port = host.rpartition(":")
        attempts.append(sh(_CONNECT, seconds=_TIMEOUT_S, address=address, port=port))
    script = sh("{\n@!{attempts}\nwait; } | as connected", attempts=lines(*attempts))
    return Probe(script, lambda facts: "yes" in facts["connected"])


def require_source_connection(book: Book, source: Source) -> None:
    """Require that every member's node can connect to a member of the source.

    A source that does not serve passes, because its backup must remain restorable.

    Raises:
        WorldError: The source serves, but a node cannot connect to any of its members.
    """
    probe = connection_probe(source.hosts())
    connected = book.fleet.each(lambda host: host.ask(probe, quiet=True), book.ready(book.params.members()))
    cut_off = [node for node, can_connect in connected.items() if not can_connect]
    if not cut_off or not _is_serving(book, source):
        return
    raise WorldError(
        f"the standby cannot connect to its source {source.owner}; its data was not changed",
        where=", ".join(cut_off),
        wanted=f"a connection to one of {', '.join(source.hosts())}",
        seen=f"no connection within {_TIMEOUT_S} s, although the source is serving",
        next=_advice(book, source, cut_off),
        code=Code.STANDBY_CANNOT_READ,
    )


def _is_serving(book: Book, source: Source) -> bool:
    def is_synced(host: Host) -> bool:
        try:
            return host.ask(member_probe(source.params, host.name, port=False), quiet=True).synced
        except SwarmbookError:
            return False

    with source_book(book, source) as source_side, source_side.asking():
        return any(source_side.fleet.each(is_synced, source_side.ready(source.params.members())).values())


def _advice(book: Book, source: Source, cut_off: Sequence[str]) -> str:
    networks = {network_owner(cluster.name, cluster.folder) for cluster in (book.cluster, source.cluster)}
    if book.cluster.provider == source.cluster.provider == "lab" and len(networks) > 1:
        return (
            "a lab joins its source's network only when it is created; save any data that you need; "
            "then: swarmbook cancel PARAMS; then: swarmbook run PARAMS"
        )
    addresses = ", ".join(book.node(name).private_address for name in cut_off)
    return (
        f"route the source's addresses from {addresses}, and allow the standby's nodes in the source's mariadb_clients; "
        f"then: swarmbook run {shell_quoted(source.file)}; then repeat this command"
    )
