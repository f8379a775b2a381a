"""Keep a cluster's backups out of the repository of another cluster's schedulers."""

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.book.book import Book
from swarmbook.components.backup.repository import owner_of, repository_address
from swarmbook.components.backup.restic import Contents
from swarmbook.state.kit import reserved_repository


def refuse_reserved_repository(book: Book, contents: Contents) -> None:
    """Raise UsageError before a cluster's first backup to a repository that another cluster's schedulers use.

    The other cluster's nodes could read that backup, so its notebook 11 would refuse the repository from then on.
    A cluster that already has backups there may continue, because a refusal would only stop its backups.
    """
    owner = owner_of(book)
    if any(snapshot.owner == owner for snapshot in contents.snapshots):
        return
    address = repository_address(book)
    others = {segment.owner for segment in contents.segments if segment.scheduled}
    # The schedulers of a cluster without binary logs store no segments, but its recovery kit names their repository.
    if address == reserved_repository(book.cluster):
        others |= {snapshot.owner for snapshot in contents.snapshots}
    if names := sorted(others - {owner}):
        raise UsageError(
            "the repository is reserved for the scheduled backups of another cluster; nothing was changed",
            where=address,
            wanted="a repository that no other cluster's schedulers use",
            seen=f"scheduled backups of {', '.join(names)}",
            next="set backup_repository to a new address; then: swarmbook backup PARAMS",
            code=Code.SNAPSHOT_OF_ANOTHER,
        )
