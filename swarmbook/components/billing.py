"""Remind the user of newly ordered machines when a step fails outside ``swarmbook run``."""

from swarmbook.book.book import Book
from swarmbook.model.registry import phase_of
from swarmbook.model.rundir import RunFolder
from swarmbook.state.billing import billing_notice, forget_orders
lazy from swarmbook.base.terminal import say


def report_machine_costs(book: Book, *, failed: bool) -> None:
    """Print what the newly ordered machines cost if the step has failed.

    Once a step has verified the database, the orders are forgotten, and later failures print no notice.
    """
    if RunFolder.of_this_process() is not None:
        return  # a run prints the notice once, at its end
    if not failed:
        phase = phase_of(book.phase)
        if phase.database_available and phase.only_verifies:
            forget_orders(book.cluster)
    elif notice := billing_notice(book.cluster):
        say(notice, err=True)
