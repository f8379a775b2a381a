"""Decide whether the endpoint's steps run."""

from swarmbook.book.book import Book
from swarmbook.components.galera.members import endpoint_stack
from swarmbook.components.swarm.stack import saved_file
from swarmbook.model.phases import PhaseId


def skip_reason(book: Book) -> str:
    """Return why a step is skipped, or an empty string. Outside the build, as in notebook 20, it always runs."""
    if book.phase not in (PhaseId.GALERA, PhaseId.VERIFY_GALERA) or book.params.with_endpoint:
        return ""
    if saved_file(book.cluster, endpoint_stack(book.params)).exists():
        return "with_endpoint is false; a deployed endpoint stays until you remove it as notebook 20 describes"
    return "with_endpoint: false selects several writers"
