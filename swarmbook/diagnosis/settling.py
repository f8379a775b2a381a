"""Fix the parameters that depend on the state of the cluster or its repository, before a run is planned."""

from collections.abc import Sequence

from swarmbook.book.book import Book
from swarmbook.components.galera.deployed_choices import (
    require_memory_for_second_database,
    require_stated_choices,
    with_deployed_choices,
)
from swarmbook.diagnosis.node_selection import select_nodes
from swarmbook.model.phases import PHASES, PhaseId
from swarmbook.params import Params
lazy from swarmbook.phases.restore.target import settle_target


def settle_params(params: Params, numbers: Sequence[str]) -> Params:
    """Return the parameters with the nodes that respond, and with a fixed restore target.

    Raises:
        SwarmbookError: The notebooks cannot run with these nodes, or the target cannot be restored.
    """
    return settle_restore_target(select_nodes(params, numbers), numbers)


def settle_choices(params: Params, numbers: Sequence[str]) -> Params:
    """Return the parameters with the deployed values where the file relies on a default that the cluster lacks.

    Raises:
        UsageError: The notebooks would deploy that default.
    """
    if PhaseId.GALERA in numbers:
        require_stated_choices(params, params.model_fields_set)
        require_memory_for_second_database(params)
    return with_deployed_choices(params) if PHASES.keys() & set(numbers) else params


def settle_restore_target(params: Params, numbers: Sequence[str]) -> Params:
    """Return the parameters with a fixed restore target, if the notebooks restore."""
    for number in {PhaseId.RESTORE, PhaseId.RESTORE_COPY} & set(numbers):
        with Book(number, params) as book:
            params = params.model_copy(update={"restore_to": settle_target(book)})
    return params
