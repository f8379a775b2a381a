"""Check the certificates of the Galera members."""

from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.galera.members import member_name
from swarmbook.model.checks import CheckTable
from swarmbook.phases.certificates.expiry import checks
from swarmbook.state.pki import Purpose


@look(hosts=0)
def check_certificates(book: Book) -> CheckTable:
    """Show the remaining validity of the members' certificates, which notebook 07 renews."""
    members = [member_name(book.params, node) for node in book.params.members()]
    return CheckTable(checks(book, (Purpose.REPLICATION, Purpose.DATABASE), members))
