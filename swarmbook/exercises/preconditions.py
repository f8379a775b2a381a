"""Check that a cluster is suitable for the "hard way" exercise and the experiments."""

from swarmbook import Book
from swarmbook.base.errors import UsageError
from swarmbook.ssh.hosts import ChangeRefused


def require_lab(book: Book) -> None:
    """Require a real run, as opposed to a plan or a verification, on a lab with at least three members.

    Raises:
        UsageError: The cluster is not such a lab.
        ChangeRefused: The notebook is being planned or verified.
    """
    params = book.params
    provider = str(book.params.provider)
    # Without a parameter file the provider defaults to lab, so read the real provider from the inventory.
    if provider == "lab" and book.cluster.nodes:
        provider = book.cluster.provider
    if provider != "lab" or len(params.members()) < 3:
        raise UsageError(
            "this exercise runs only on a lab with at least three members; nothing was changed",
            where=f"cluster {params.cluster}",
            wanted="provider: lab, 3 or more members",
            seen=f"provider: {provider}, {len(params.members())} members",
            next="select a lab's parameter file in notebook 00, or start with: SWARMBOOK_PARAMS=params/lab.yaml jupyter lab",
        )
    if book.checks_only:
        raise ChangeRefused("an exercise changes the lab, so it cannot be planned or verified; run it instead")
