"""Collect everything that `swarmbook status` shows."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.current_secrets import GET_CURRENT_FOLDER, SECRETS_DOCUMENT, outdated_files
from swarmbook.components.galera.deployed_choices import with_deployed_choices
from swarmbook.components.node_documents import NodeDocuments
from swarmbook.components.operations import Operation, read_operations
from swarmbook.diagnosis.inventory import has_machine, inventory_status, scale_problems
from swarmbook.diagnosis.layer_problems import layer_problems, unreachable_problems
from swarmbook.diagnosis.layers import NodeLayers, ask_layers
from swarmbook.diagnosis.member_problems import member_problems, outage_problems
from swarmbook.diagnosis.problem import Problem
from swarmbook.diagnosis.restorable import backup_problems
from swarmbook.diagnosis.standby import fence_problems, find_fence, mark_fenced
from swarmbook.diagnosis.standby_data import comparison_status, second_writer_problems
from swarmbook.diagnosis.status import NodeStatus, status_table
from swarmbook.params import Params

#: The problems that keep a node's member from starting or serving.
_MEMBER_BLOCKERS = ("engine-stopped", "engine-unresponsive", "swarm-inactive", "node-drained", "nobody-serves")


@dataclass(frozen=True)
class StatusReport:
    """The nodes and the problems of a cluster. The cluster is healthy exactly if there are no problems."""

    rows: list[NodeStatus]
    problems: list[Problem]
    #: For a standby, the result of its last comparison with its source.
    comparison: str = ""
    has_several_writers: bool = False

    def to_json(self) -> list[dict[str, object]]:
        """Return one object for each node. A problem of the whole cluster is listed for every node."""
        return [
            {
                **cells,
                "mariadb_corrections": row.has_corrections,
                "set_aside": row.set_aside,
                "problems": [
                    problem.code for problem in self.problems if not problem.nodes or row.node in problem.nodes
                ],
            }
            for cells, row in zip(status_table(self.rows).to_json(), self.rows)
        ]


def judge_nodes(params: Params, rows: list[NodeStatus], layers: dict[str, NodeLayers]) -> list[Problem]:
    """List the problems that the nodes' answers show, with the causes before their effects. Pure."""
    existing = [row for row in rows if has_machine(row)]
    problems = [
        *scale_problems(params, rows),
        *unreachable_problems(params, existing),
        *layer_problems(params, existing, layers),
        *outage_problems(existing),
    ]
    explained = {node for problem in problems if problem.code in _MEMBER_BLOCKERS for node in problem.nodes}
    return problems + member_problems(params, existing, explained)


def _recorded_problems(book: Book, params: Params, unreachable: Sequence[str]) -> list[Problem]:
    """List the problems that the nodes' own records show: an outdated cluster folder, and unfinished operations."""
    documents = NodeDocuments(book.cluster, book.fleet)
    try:
        outdated = outdated_files(book.cluster, documents.read(SECRETS_DOCUMENT))
        operations = read_operations(documents)
    except WorldError as error:
        reason = f"The record of unfinished operations cannot be read: {error.what}"
        return [Problem(Code.RECORDS_NOT_CHECKED.value, reason, "To try again: swarmbook status PARAMS")]
    problems = [_unfinished(operation, params, unreachable) for operation in operations]
    if outdated:
        reason = f"This copy of the cluster's directory is outdated: {', '.join(outdated)}"
        advice = GET_CURRENT_FOLDER.replace("NAME", book.cluster.name)
        problems.insert(0, Problem("directory-outdated", reason, f"To change the cluster, {advice}"))
    return problems


def _unfinished(operation: Operation, params: Params, unreachable: Sequence[str]) -> Problem:
    command = operation.command_line(params, [node for node in unreachable if node in params.nodes])
    if operation.is_postponed:
        reason = f"Still to do: {operation.describe()}."
        return Problem(Code.OPERATION_POSTPONED.value, reason, f"When all nodes are running: {command}")
    reason = f"Unfinished: {operation.describe()}."
    return Problem("operation-unfinished", reason, f"To finish it, unless it is still running: {command}")


def status_report(book: Book, params: Params) -> StatusReport:
    """Query and judge a cluster. ``book`` is the result of ``open_inventory(params)``."""
    params = with_deployed_choices(params)
    rows = inventory_status(book, params)
    # Do not wait for these nodes again.
    book.fleet.remove_hosts(row.node for row in rows if not row.reachable)
    with ThreadPoolExecutor() as pool:
        layers = pool.submit(ask_layers, book, book.ready())
        recorded = pool.submit(_recorded_problems, book, params, [row.node for row in rows if not row.reachable])
        comparison = pool.submit(comparison_status, book, rows)
        second_writers = pool.submit(second_writer_problems, book, rows)
        backups = pool.submit(backup_problems, book, params)
        fence = find_fence(book, rows)
    summary, differences = comparison.result()
    problems = [
        *second_writers.result(),
        *recorded.result(),
        *judge_nodes(params, rows, layers.result()),
        *fence_problems(book, fence),
        *differences,
        *backups.result(),
    ]
    # A postponed rotation can begin only after the other problems have been repaired.
    problems.sort(key=lambda problem: problem.code == Code.OPERATION_POSTPONED)
    has_several_writers = sum(row.serves and not row.writer_role for row in rows) > 1 and not params.with_endpoint
    return StatusReport(mark_fenced(rows, fence), problems, summary, has_several_writers)
