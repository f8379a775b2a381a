"""Check the certificates of Docker and Consul."""

from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.model.checks import CheckTable
from swarmbook.phases.certificates.expiry import checks
from swarmbook.state.pki import Purpose


@look(hosts=0)
def check_certificates(book: Book) -> CheckTable:
    """Show the remaining validity of the Docker and Consul certificates, and fail if renewal is overdue."""
    return CheckTable(checks(book, (Purpose.ENGINE, Purpose.CONSUL), book.params.nodes))
