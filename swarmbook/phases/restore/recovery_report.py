"""Record the outcome of a disaster recovery."""

from __future__ import annotations

import time

from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.model.checks import Check
from swarmbook.phases.restore.probe import place_on

__all__ = ["report"]


@look()
def report(book: Book) -> list[Check]:
    """Measure the time until the writer answered, and read how far the binary logs were replayed."""
    params = book.params
    writable = bool(book.sql("SELECT @@read_only IN ('0', 'OFF') AS writable").writable[0])
    elapsed = f"{time.time() - params.recovery_began:.0f} s" if params.recovery_began else "no start time was given"
    places = book.fleet.each(lambda host: host.ask(place_on(params, host.name)), book.ready(params.members()))
    reached = next((place.reached for place in places.values() if place.reached), "")
    last = reached or ("unknown" if params.restore_to else "the last commit in the backup; it has no binary logs")
    return [
        Check("cluster", "recovered cluster", "named", params.restore_cluster or params.cluster, True),
        Check("cluster", "accepts writes", "yes", "yes" if writable else "no", writable),
        Check("cluster", "recovery time", "measured", elapsed, bool(params.recovery_began)),
        Check("cluster", "last commit recovered", params.restore_to or "the backup", last, last != "unknown"),
    ]
