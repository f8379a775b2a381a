"""Replace a CA in stages, without an outage."""

from collections.abc import Iterable

from swarmbook.book.book import Book
from swarmbook.model.change import Action, Change
from swarmbook.params import Params
from swarmbook.state.pki import Purpose, RotationStage, remove_legacy_ca


def expiry_alert_days(params: Params) -> int:
    """Return how many days before its expiry a certificate raises an alert. Renewal is due before then."""
    return min(14, params.certificate_renew_days // 2)


def cas_in_rotation(book: Book, *purposes: Purpose) -> tuple[Purpose, ...]:
    """List the CAs, by purpose, whose rotation can continue to its next stage without an operator.

    The database CA waits in its first stage, because an operator must distribute the new CA to the clients (``swarmbook
    rotate``).
    """

    def can_advance(purpose: Purpose) -> bool:
        stage = book.authority(purpose).stage
        return stage is RotationStage.ISSUING or (stage is RotationStage.INTRODUCED and purpose is not Purpose.DATABASE)

    return tuple(filter(can_advance, purposes))


def plan_ca_replacements(purposes: Iterable[Purpose]) -> list[Change]:
    """Plan the remaining stages of the rotations that :func:`cas_in_rotation` returned."""
    return [Change("cluster", Action.REPLACE_AUTHORITY, name=purpose.value) for purpose in purposes]


def advance(book: Book, *purposes: Purpose) -> bool:
    """Advance the automatic CA rotations by one stage, under the cluster's lock.

    Returns:
        Whether any rotation advanced. If so, the caller must deploy the result to the nodes.
    """
    rotating = cas_in_rotation(book, *purposes)
    if not rotating:
        return False
    with book.cluster.lock(f"{book.phase}: {', '.join(purpose.value for purpose in rotating)} CA"):
        for purpose in rotating:
            book.authority(purpose).advance()
        remove_legacy_ca(book.cluster.pki_folder)
    return True
