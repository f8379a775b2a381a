"""Compare a standby's definitions and rows with its source's, while the source takes writes.

Decision 0075 explains the method.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace
from datetime import UTC, datetime

from swarmbook.agent.system_databases import SYSTEM_DATABASES
from swarmbook.base.errors import WaitTimeout
from swarmbook.book.book import Book
from swarmbook.components.galera.comparison import Comparison, compare_until_final, describe_difference
from swarmbook.components.galera.digests import MemberDigests, Server, read_contents, read_schemas
from swarmbook.components.galera.replication_source import Source, source_book
from swarmbook.components.standby.last_comparison import LastComparison, save_comparison
from swarmbook.components.standby.pair import ReplicationPair, observe_cluster, wait_until_applied

_SOURCE = "the source"
#: The barrier's table must be in a schema whose statements a standby does not filter out.
_BARRIER_SCHEMA = "mysql"


class NotComparable(Exception):
    """The comparison has no result. The message gives the reason."""


def list_differences(result: Comparison) -> list[str]:
    """List the objects in which any member of the standby differs from the source. Pure.

    Raises:
        NotComparable: The result is not final.
    """
    if not result.finished:
        raise NotComparable(result.obstacle)
    expected = result.readings[_SOURCE].digests
    members = {node: reading.digests for node, reading in result.readings.items() if node != _SOURCE}
    differences = []
    for name in sorted(result.suspects or ()):
        if expected.get(name) == "":
            raise NotComparable(f"{name} cannot be read on the source")
        differing = [node for node, digests in members.items() if digests.get(name) != expected.get(name)]
        difference = describe_difference(name, expected.get(name), members[differing[0]].get(name))
        differences.append(difference if len(differing) == len(members) else f"{difference} on {', '.join(differing)}")
    return differences


def compare_with_source(book: Book, pair: ReplicationPair) -> LastComparison:
    """Compare every serving member of a standby with the source's writer, and save the result on the standby's nodes.

    Raises:
        NotComparable: A cluster does not respond, the standby does not catch up, or DDL statements keep interfering.
        WorldError: The source has started a new history.
    """
    pair.require_same_history()
    upstream = pair.upstream
    if upstream is None:
        raise NotComparable(f"{pair.source.owner} does not respond: {pair.source_errors}")
    replica = pair.standby.replica(book.params)
    if replica is None or replica.state != "runs":
        raise NotComparable("replication is not running")
    writer = upstream.writer_node(pair.source.params)
    with source_book(book, pair.source) as source_side:
        servers = {_SOURCE: Server(source_side, writer if writer in upstream.members else next(iter(upstream.members)))}
        servers |= {node: Server(book, node) for node in pair.standby.members}

        def read_definitions(_: Collection[str]) -> Mapping[str, MemberDigests]:
            _catch_up(book, source_side, pair.source)
            return _without_own_databases(read_schemas(servers))

        def read_rows(objects: Collection[str]) -> Mapping[str, MemberDigests]:
            _catch_up(book, source_side, pair.source)
            return _without_own_databases(read_contents(servers, objects, book.params.verify_timeout, _BARRIER_SCHEMA))

        definitions = list_differences(compare_until_final(book, "schema", read_definitions))
        rows = list_differences(compare_until_final(book, "table contents", read_rows))
    result = LastComparison(
        cluster_uuids=(upstream.cluster_uuid, pair.standby.cluster_uuid),
        time=datetime.now(UTC),
        differences=(
            *(f"definition: {difference}" for difference in definitions),
            *(f"rows: {difference}" for difference in rows),
        ),
    )
    save_comparison(book, pair.standby.members, result)
    return result


def _catch_up(book: Book, source_side: Book, source: Source) -> None:
    """Wait for the source's earlier statements, so that a delayed DDL statement does not count as a difference."""
    upstream, why = observe_cluster(source_side, source.domain)
    if not upstream.members:
        raise NotComparable(f"{source.owner} does not respond: {why}")
    try:
        wait_until_applied(book, source.domain, upstream.last_own_seqno)
    except WaitTimeout as error:
        raise NotComparable(f"the standby is too far behind: {error.seen}") from None


def _without_own_databases(readings: Mapping[str, MemberDigests]) -> dict[str, MemberDigests]:
    """Remove the objects of swarmbook's own databases, which are not replicated to a standby."""

    def is_replicated(name: str) -> bool:
        database = name.partition(" ")[2].partition(".")[0]
        return database not in SYSTEM_DATABASES

    return {
        node: replace(
            reading, digests={name: digest for name, digest in reading.digests.items() if is_replicated(name)}
        )
        for node, reading in readings.items()
    }
