"""Decide what a run does to the cluster's unfinished operations. This module does no I/O."""

from collections.abc import Collection, Sequence
from dataclasses import replace

from swarmbook.components.operations import OWN_NOTEBOOKS, Operation
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params

#: One of these must finish before another of its kind begins. For the other commands, the later request replaces it.
_EXCLUSIVE = ("rotate", "roll")
#: Once a run has deployed a working cluster, repeating one of these would discard newer data or a new machine.
_ENDED_BY_DEPLOYMENT = ("restore", "replace", "scale")


def find_resumed(unfinished: Sequence[Operation], request: Operation) -> Operation | None:
    """Return the operation that the request repeats."""
    return next((known for known in unfinished if known.is_same_request(request)), None)


def find_blocker(unfinished: Sequence[Operation], request: Operation) -> Operation | None:
    """Return the operation that must finish before the request can begin."""
    # Only a new set of secrets can finish a rotation that began in a lost folder.
    if request.command not in _EXCLUSIVE or "--lost-directory" in request.arguments:
        return None
    others = (known for known in unfinished if not known.is_postponed and not known.is_same_request(request))
    return next((known for known in others if known.command == request.command), None)


def find_superseded(unfinished: Sequence[Operation], request: Operation) -> list[Operation]:
    """List the operations whose place the request takes."""
    return [
        known
        for known in unfinished
        if (known.command, known.database) == (request.command, request.database)
        and not known.is_postponed
        and not known.is_same_request(request)
    ]


def must_skip_own_notebook(operation: Operation) -> bool:
    """Tell whether repeating the command must leave out its own notebook. That of `scale` only follows `nodes`."""
    return operation.is_deploying and operation.command != "scale"


def after_own_run(operation: Operation, completed: Collection[str]) -> Operation:
    """Return an operation after its own command has ended."""
    remaining = tuple(number for number in operation.remaining if number not in completed)
    # The new machine has not joined the swarm, and may be the cause of the failure. The next attempt discards it.
    if operation.command == "replace" and PhaseId.SWARM in remaining:
        remaining = tuple(dict.fromkeys([PhaseId.REPLACE_NODE, *operation.remaining]))
    return replace(operation, remaining=remaining)


def after_other_run(operation: Operation, completed: Collection[str], params: Params) -> Operation:
    """Return an operation after another command has completed these notebooks."""
    if operation.database not in ("", params.mariadb_cluster_name):
        return operation
    enabled = {
        # The operations of release 0.6.0 list this notebook, whose work notebook 07 does.
        PhaseId.ENDPOINT: PhaseId.GALERA not in completed,
        # Monitoring that `run --only 24` has deployed still needs a rotation's secrets.
        PhaseId.MONITORING: params.with_watch or operation.command == "rotate",
        PhaseId.SCHEDULED_BACKUPS: params.schedules_backups(),
    }
    remaining = tuple(number for number in operation.remaining if number not in completed and enabled.get(number, True))
    if operation.is_deploying:
        return replace(operation, remaining=remaining)
    if operation.command in _ENDED_BY_DEPLOYMENT and remaining == (OWN_NOTEBOOKS[operation.command],):
        return replace(operation, remaining=())
    return operation
