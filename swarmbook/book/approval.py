"""Require a typed word or an approved plan for changes that cost money or destroy data."""

from collections.abc import Iterable

from swarmbook.base.errors import ConfirmationMissing
from swarmbook.base.text import format_count
from swarmbook.book.book import Book
from swarmbook.model.change import Change, Word, typed
from swarmbook.model.plan import FILE, Plan, read_plan
from swarmbook.model.rundir import RunFolder
from swarmbook.render.changes import sentence

_PAST_PARTICIPLES = {
    Word.ORDER: "ordered",
    Word.DESTROY: "removed",
    Word.CANCEL: "removed",
    Word.LOSE: "lost",
    Word.RESTORE: "replaced",
    Word.PROMOTE: "promoted",
    Word.REPLACE: "replaced",
}


def enforced_plan() -> Plan | None:
    """Return the plan that limits this run, if there is one."""
    folder = RunFolder.of_this_process()
    return read_plan(folder.path / FILE) if folder is not None and (folder.path / FILE).exists() else None


def confirm(book: Book, changes: Iterable[Change]) -> None:
    """Refuse changes that cost money or destroy data unless they are confirmed.

    Raises:
        ConfirmationMissing: The confirmation word is not in the parameter ``confirm``, and was not typed into the
            notebook's prompt.
    """
    words: dict[Word, list[Change]] = {}
    for change in changes:
        if change.word is not None:
            words.setdefault(change.word, []).append(change)
    for word, guarded in words.items():
        confirmation = typed(word, guarded)
        items = [f"{change.host}: {sentence(change)}" for change in guarded]
        if book.params.confirm == confirmation or book.grants(confirmation, items):
            continue
        raise ConfirmationMissing(
            f"not confirmed: {format_count(len(items), 'item')} would be {_PAST_PARTICIPLES[word]}",
            wanted=f"confirm = {confirmation!r}",
            seen=f"confirm = {book.params.confirm!r}\n" + "\n".join(items),
            next=f"set confirm to {confirmation!r} in the parameters cell, or run the command in a terminal and type the word at the prompt",
        )
