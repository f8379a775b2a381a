"""Compare a standby with its source after its setup, and before a switchover."""

from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.standby.checks import comparison_note, last_comparison_checks, new_comparison_checks
from swarmbook.components.standby.last_comparison import read_comparison
from swarmbook.components.standby.pair import observe_pair
from swarmbook.model.checks import CheckTable
from swarmbook.phases.standby.take_over import MAX_LAG_S, begins_switchover


@look(hosts=lambda book: len(book.params.members()))
def compare(book: Book) -> CheckTable:
    """Compare all definitions and rows with the source's, if they never were compared or a switchover begins.

    Otherwise, show the result of the last comparison.
    """
    pair = observe_pair(book)
    if begins_switchover(book, pair):
        return new_comparison_checks(book, pair)
    last = read_comparison(book, pair.standby)
    if book.params.takeover != "no":
        return CheckTable([comparison_note(last)])
    replica = pair.standby.replica(book.params)
    if last is None and replica is not None and (replica.seconds or 0) <= MAX_LAG_S:
        return new_comparison_checks(book, pair, required=False)
    return last_comparison_checks(last, required=False)
