"""List the backups in `backup_repository` and on the nodes together."""

from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.components.backup.node_repository import NODE_PASSWORD, NodeRepository
from swarmbook.components.backup.repository import (
    contents_to_restore,
    may_have_backups,
    repositories_used_by,
    repository_address,
    repository_of,
)
from swarmbook.components.backup.restic import Contents, Restic, damaged_repository_error

#: The name of the location that the parameter of this name describes. Every other location has its node's name.
CONFIGURED = "backup_repository"


@dataclass(frozen=True)
class Locations:
    """The repositories that exist, by location. ``errors`` holds those that could not be listed completely."""

    repositories: Mapping[str, Restic]
    listings: Mapping[str, Contents]
    errors: Mapping[str, WorldError]

    def require_complete(self) -> None:
        """Raise WorldError if a repository may hold later backups or commits than its listing shows."""
        for error in self.errors.values():
            intact = [
                name for name, contents in self.listings.items() if name not in self.errors and contents.snapshots
            ]
            advice = [f"to use another copy, repeat the command with --from {name}" for name in intact[:1]]
            next_action = "; or ".join(filter(None, [*advice, error.next]))
            raise WorldError(error.what, where=error.where, seen=error.seen, next=next_action, code=error.code)


def node_repositories(book: Book) -> dict[str, Restic]:
    """Return the repositories that the nodes may have, by node. They hold only this cluster's backups."""
    cluster = book.cluster
    if not cluster.exists() or not (cluster.secrets_folder / NODE_PASSWORD).exists():
        return {}
    password = cluster.secret(NODE_PASSWORD)
    nodes = [node for node in book.ready(book.params.members()) if node in book.fleet.hosts]
    return {node: NodeRepository(book, node, password) for node in nodes}


def list_locations(book: Book, owner: str, restore_to: str | None) -> Locations:
    """List the repositories in parallel, or only the one in ``restore_from``.

    ``restore_to`` allows a listing without the segments that this target does not need. None lists all of them.

    Raises:
        UsageError: ``restore_from`` names no available location.
        WorldError: There is no repository.
    """
    params = book.params
    on_nodes = {} if params.restores_another_cluster() else node_repositories(book)
    if params.restore_from:
        if params.restore_from not in (CONFIGURED, *on_nodes):
            choices = ", ".join([CONFIGURED, *on_nodes])
            raise UsageError(f"{params.restore_from} has no backups to read", next=f"give --from one of: {choices}")
        on_nodes = {node: repository for node, repository in on_nodes.items() if node == params.restore_from}
    repositories = dict(on_nodes)
    results: dict[str, Contents | WorldError | None] = {}
    with ThreadPoolExecutor() as pool:
        pending = {node: pool.submit(_try_listing, repository) for node, repository in on_nodes.items()}
        if not on_nodes or (may_have_backups(book) and not params.restore_from):
            try:
                results[CONFIGURED] = contents_to_restore(book, restore_to, owner)
                with book.cluster.read_only():
                    repositories[CONFIGURED] = repository_of(book)
            except WorldError as error:
                is_unused = error.code is Code.REPOSITORY_NOT_THERE and repository_address(
                    book
                ) not in repositories_used_by(book.cluster)
                results[CONFIGURED] = None if is_unused and on_nodes else error
    results |= {node: result.result() for node, result in pending.items()}
    listings = {name: result for name, result in results.items() if isinstance(result, Contents)}
    errors = {name: result for name, result in results.items() if isinstance(result, WorldError)}
    if not listings:
        raise next(iter(errors.values()), _no_repository_error(list(on_nodes)))
    for name, contents in listings.items():
        if contents.damage:
            alternative = "name a backup with --snapshot ID"
            errors[name] = damaged_repository_error(repositories[name].repository, contents.damage, alternative)
    return Locations(repositories, listings, errors)


def _try_listing(repository: Restic) -> Contents | WorldError | None:
    try:
        return repository.contents()
    except WorldError as error:
        return error


def _no_repository_error(nodes: list[str]) -> WorldError:
    return WorldError(
        "there is no backup",
        where=", ".join(nodes),
        next="set backup_repository if the backups are elsewhere; to schedule backups: swarmbook run PARAMS --only 11",
        code=Code.REPOSITORY_NOT_THERE,
    )
