"""Report the comparison of a standby with its source as checks."""

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.components.galera.replication_source import gtid_domain_id
from swarmbook.components.standby.comparison import NotComparable, compare_with_source
from swarmbook.components.standby.last_comparison import (
    COMPARE_COMMAND,
    LastComparison,
    describe_comparison,
    read_comparison,
)
from swarmbook.components.standby.pair import ReplicationPair, observe_cluster, observe_pair, reseed_commands
from swarmbook.model.checks import Check, CheckTable
from swarmbook.ssh.probe import line

_NAME = "rows and definitions, compared with the source"


def comparison_note(last: LastComparison | None) -> Check:
    """Show the last comparison without judging it."""
    return Check("cluster", _NAME, wanted="-", seen=describe_comparison(last), ok=True)


def last_comparison_checks(last: LastComparison | None, *, required: bool) -> CheckTable:
    """Check that the last comparison found no difference. A missing comparison fails only if it is ``required``."""
    if last is None:
        check = Check("cluster", _NAME, "equal", describe_comparison(last), not required, Code.STANDBY_NOT_COMPARED)
    else:
        check = Check("cluster", _NAME, "equal", describe_comparison(last), not last.differences, Code.STANDBY_DIFFERS)
    return CheckTable([check], next=COMPARE_COMMAND)


def new_comparison_checks(book: Book, pair: ReplicationPair, *, required: bool = True) -> CheckTable:
    """Compare a standby with its source now. Each object that differs is a failed check.

    Args:
        required: Whether a comparison without a result fails too.
    """
    try:
        result = compare_with_source(book, pair)
    except NotComparable as reason:
        check = Check("cluster", _NAME, "equal", f"not compared: {reason}", not required, Code.STANDBY_NOT_COMPARED)
        return CheckTable([check], next="swarmbook status PARAMS; then repeat the command")
    if not result.differences:
        return last_comparison_checks(result, required=True)
    checks = [
        Check("cluster", _NAME, "equal", line(difference), ok=False, code=Code.STANDBY_DIFFERS)
        for difference in result.differences
    ]
    return CheckTable(checks, next=reseed_commands(pair.source))


def source_checks(book: Book, *, compare_now: bool) -> CheckTable:
    """Compare a standby with its source, or check its last comparison. Empty for any other cluster."""
    standby, _ = observe_cluster(book, gtid_domain_id(book.params))
    if not standby.is_standby:
        return CheckTable([])
    if compare_now:
        return new_comparison_checks(book, observe_pair(book))
    # A missing comparison must not stop a run, such as that of an upgrade.
    return last_comparison_checks(read_comparison(book, standby), required=book.checks_only)
