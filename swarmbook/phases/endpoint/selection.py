"""Decide whether the endpoint's steps run."""

from swarmbook.book.book import Book
from swarmbook.model.phases import PhaseId


def skip_reason(book: Book) -> str:
    """Return why a step is skipped, or an empty string. Outside the build, as in notebook 20, it always runs."""
    if book.phase not in (PhaseId.GALERA, PhaseId.VERIFY_GALERA) or book.params.with_endpoint:
        return ""
    return "with_endpoint: false selects several writers"
