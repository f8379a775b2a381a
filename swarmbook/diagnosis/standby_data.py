"""Report whether a standby was equal to its source, and whether a replaced source accepts writes."""

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.components.galera.replication_source import gtid_domain_id
from swarmbook.components.standby.last_comparison import COMPARE_COMMAND, describe_comparison, read_comparison
from swarmbook.components.standby.pair import observe_cluster
from swarmbook.components.standby.replaced_source import find_second_writer
from swarmbook.diagnosis.problem import Problem
from swarmbook.diagnosis.standby import STANDBY_ROLES
from swarmbook.diagnosis.status import NodeStatus


def comparison_status(book: Book, rows: list[NodeStatus]) -> tuple[str, list[Problem]]:
    """Return a line about a standby's last comparison, and the problem if it differed. Empty for any other cluster."""
    if not any(row.writer_role in STANDBY_ROLES for row in rows):
        return "", []
    standby, _ = observe_cluster(book, gtid_domain_id(book.params))
    if not standby.is_standby:
        return "", []
    last = read_comparison(book, standby)
    summary = f"Rows, compared with the source: {describe_comparison(last)}"
    if last is None:
        return f"{summary}. To compare them: {COMPARE_COMMAND}", []
    if last.differences:
        advice = f"To seed the standby again: swarmbook explain {Code.STANDBY_DIFFERS}"
        return "", [Problem(Code.STANDBY_DIFFERS, summary, advice)]
    return summary, []


def second_writer_problems(book: Book, rows: list[NodeStatus]) -> list[Problem]:
    """Report a source that accepts writes although its standby has taken over."""
    if not any(row.reachable for row in rows) or (found := find_second_writer(book)) is None:
        return []
    reason = f"{found.source} accepts writes, although {found.successor} has taken over from it."
    advice = f"To make it read-only: {found.command}\nFor help: swarmbook explain {Code.SECOND_WRITER}"
    return [Problem(Code.SECOND_WRITER, reason, advice)]
