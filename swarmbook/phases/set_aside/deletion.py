"""Delete a set-aside directory."""

from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.galera.data import data_folder
from swarmbook.model.change import Action, Change, Todo, Word
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.set_aside.copy import remove_copy_command
from swarmbook.phases.set_aside.listing import DELETING_SUFFIX, Listing, read_listing
from swarmbook.ssh.commands import sh

_DELETE_SCRIPT = """rm -rf --one-file-system @{renamed} || exit 1
[ -e @{path} ] || [ -L @{path} ] || exit 0
mv -T @{path} @{renamed} && sync @{folder} && rm -rf --one-file-system @{renamed}"""


class DeleteDirectory(Step[Listing, Params]):
    """Delete the directory in ``set_aside_delete``, and the copy that an interrupted comparison has left.

    Raises:
        ConfirmationMissing: The parameter ``confirm`` is not ``DESTROY``.
    """

    name = "delete set-aside data"

    def hosts(self, book: Book) -> int:
        return 1 if book.params.set_aside_delete else 0

    def observe(self, book: Book) -> Listing:
        node, _, _ = book.params.set_aside_delete.partition("/")
        return read_listing(book, node) if node else Listing()

    def plan(self, wanted: Params, seen: Listing) -> list[Change]:
        node, _, name = wanted.set_aside_delete.partition("/")
        if seen.find(name) is None:
            return []
        return [Change(node, Action.REMOVE_SET_ASIDE, path=f"{data_folder(wanted)}/{name}", word=Word.DESTROY)]

    def apply(self, book: Book, wanted: Params, seen: Listing, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            for change in todo.take(Action.REMOVE_SET_ASIDE):
                host = book.fleet[change.host]
                path = change.path
                script = sh(_DELETE_SCRIPT, path=path, renamed=path + DELETING_SUFFIX, folder=data_folder(wanted))
                host.run(remove_copy_command(wanted), timeout_s=wanted.verify_timeout)
                host.run(script, timeout_s=wanted.verify_timeout)

    def verify(self, wanted: Params, seen: Listing) -> list[Check]:
        node, _, name = wanted.set_aside_delete.partition("/")
        if not node:
            return []
        return [equal(node, f"{name} afterwards", "absent", "present" if seen.find(name) else "absent")]


delete = DeleteDirectory()
