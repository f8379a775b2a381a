"""Compare a run with the cluster's records before it starts, and keep its operation recorded until it has finished."""

import socket
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, UsageError
from swarmbook.base.terminal import say
from swarmbook.book.book import Book
from swarmbook.components.current_secrets import require_current_secrets
from swarmbook.components.node_documents import documents_on_responding_nodes
from swarmbook.components.operation_rules import (
    after_other_run,
    after_own_run,
    find_blocker,
    find_resumed,
    find_superseded,
    must_skip_own_notebook,
)
from swarmbook.components.operations import (
    OWN_NOTEBOOKS,
    Operation,
    read_operations,
    requested_operation,
    write_operations,
)
from swarmbook.diagnosis.node_selection import select_nodes
from swarmbook.diagnosis.settling import settle_choices, settle_restore_target
from swarmbook.model.phases import PHASES, ROTATIONS, Kind, PhaseId
from swarmbook.params import Params
from swarmbook.record.environment import user
from swarmbook.state.cluster import Cluster
lazy from swarmbook.phases.rotation import between_stages, postponed_rotations, two_stages


class OperationTracker:
    """Follows one run. :meth:`settle` or :meth:`check_stored_run` comes first.

    Attributes:
        params: The run's parameters, which :meth:`settle` completes.
        numbers: The run's notebooks. :meth:`settle` removes one that an interrupted run has completed.
    """

    def __init__(self, params: Params, numbers: Sequence[str]) -> None:
        self.params = params
        self.numbers = list(numbers)
        self._request = requested_operation(params, numbers)
        self._found: list[Operation] = []
        self._resumed: Operation | None = None
        self._replaced: list[Operation] = []
        self._missing_nodes: set[str] = set()

    def settle(self) -> None:
        """Read the cluster's records, and choose the nodes, the notebooks and the restore target of a new run or plan.

        Raises:
            UsageError: The run would install an outdated secret, or another operation must finish first.
        """
        self.params = settle_choices(self.params, self.numbers)
        is_roll = PhaseId.ROLLING in self.numbers
        if not is_roll:
            self.params = select_nodes(self.params, self.numbers)
        self._inspect()
        if self._resumed and must_skip_own_notebook(self._resumed):
            self.numbers.remove(OWN_NOTEBOOKS[self._resumed.command])
            self.numbers = self.numbers or list(self._resumed.remaining)
        # An interrupted reboot leaves a lab's machine off.
        if is_roll and self._resumed and self._missing_nodes and self.params.provider == "lab":
            self.numbers.insert(0, PhaseId.PROVISION)
        elif is_roll:
            self.params = select_nodes(self.params, self.numbers)
        self.params = settle_restore_target(self.params, self.numbers)

    def check_stored_run(self) -> None:
        """Read the cluster's records for a saved plan or a resumed run, whose nodes and notebooks cannot change."""
        self._inspect()
        # A plan stores the position that `--to latest` stood for, so its arguments can differ from the record's.
        for operation in self._found:
            repeats = self._request is not None and operation.command == self._request.command
            if repeats and must_skip_own_notebook(operation):
                self._refuse(operation)

    def _inspect(self) -> None:
        cluster = Cluster(self.params.cluster)
        phases = [PHASES[number] for number in self.numbers if number in PHASES]
        changes_cluster = any(
            phase.kind in (Kind.BUILD, Kind.MAINTENANCE) and not phase.only_verifies for phase in phases
        )
        if not changes_cluster or not cluster.exists():
            return
        with documents_on_responding_nodes(self.params) as documents:
            require_current_secrets(documents, self.params, self.numbers)
            self._found = read_operations(documents)
            self._missing_nodes = set(self.params.nodes) - documents.hosts.keys()
        if self._request is None:
            return
        self._resumed = find_resumed(self._found, self._request)
        if blocker := find_blocker(self._found, self._request):
            self._refuse(blocker)

    def _refuse(self, blocker: Operation) -> None:
        raise UsageError(
            "an earlier operation is unfinished; nothing was changed",
            where=f"cluster {self.params.cluster}",
            seen=blocker.describe(),
            next=f"finish it first: {blocker.command_line(self.params, self.params.without)}",
            code=Code.ROLLING_UNDER_WAY if blocker.command == "roll" else Code.OPERATION_UNFINISHED,
        )

    def begin(self) -> None:
        """Record the run's operation, after its approval."""
        request = self._request
        if request is None:
            return
        remaining = tuple(number for number in request.remaining if number in self.numbers)
        if self._resumed:
            self._announce_resumption(self._resumed)
            request = replace(self._resumed, remaining=remaining)
        else:
            request = replace(_started_now(request), overlaps=self._overlaps())
        self._request = request
        with documents_on_responding_nodes(self.params) as documents:
            known = read_operations(documents)
            superseded = find_superseded(known, request)
            for operation in superseded:
                say(f"warning: this run takes the place of the unfinished {operation.describe()}", err=True)
            self._replaced = [*superseded, *filter(request.is_same_request, known)]
            write_operations(documents, [*(other for other in known if other not in self._replaced), request])

    def _announce_resumption(self, operation: Operation) -> None:
        say(f"Finishing {operation.describe()}.", err=True)
        if operation.command == "restore" and operation.is_deploying:
            say("warning: that run has restored the data, and this run does not restore it again", err=True)

    def _overlaps(self) -> tuple[str, ...]:
        if PhaseId.ROTATE not in self.numbers:
            return ()
        with Book("", self.params) as book:
            return tuple(sorted(between_stages(book)))

    def notebook_completed(self, number: str) -> None:
        """Record at once that the operation's own notebook has completed, because it must not run twice."""
        request = self._request
        if request is None or number != OWN_NOTEBOOKS[request.command]:
            return
        done = self.numbers[: self.numbers.index(number) + 1]
        request = replace(request, remaining=tuple(other for other in request.remaining if other not in done))
        try:
            with documents_on_responding_nodes(self.params) as documents:
                others = [other for other in read_operations(documents) if not other.is_same_request(request)]
                if number == PhaseId.ROTATE:
                    others = self._update_postponed(others, request)
                write_operations(documents, [request, *others] if request.remaining else others)
        except SwarmbookError as error:
            say(f"warning: the operation's progress could not be recorded: {error.what}", err=True)

    def _update_postponed(self, operations: list[Operation], rotation: Operation) -> list[Operation]:
        """Remove the credentials that this rotation covers from the postponed one, and add those that it leaves out."""
        earlier = [known for known in operations if known.is_postponed and known.database == rotation.database]
        rotated = ROTATIONS if "all" in self.params.rotate else self.params.rotate
        names = {name for known in earlier for name in known.arguments if name not in rotated}
        names.update(postponed_rotations(self.params))
        postponed = Operation(
            "rotate",
            arguments=tuple(name for name in ROTATIONS if name in names),
            database=rotation.database,
            remaining=(PhaseId.ROTATE,),
            is_postponed=True,
        )
        kept = [known for known in operations if known not in earlier]
        return [*kept, _started_now(postponed)] if names else kept

    def end(self, completed: Collection[str], has_changed: Callable[[], bool]) -> None:
        """Record what the run has finished, and name what is still unfinished."""
        request = self._request
        if request is None and not self._found:
            return
        try:
            with documents_on_responding_nodes(self.params) as documents:
                before = read_operations(documents)
                # A run that failed before its first change has begun nothing.
                if request is not None and not set(self.numbers) <= set(completed) and not has_changed():
                    after = [*self._replaced, *(other for other in before if not other.is_same_request(request))]
                else:
                    after = self._advance(before, completed)
                if after != before:
                    write_operations(documents, after)
        except SwarmbookError as error:
            say(f"warning: the end of the operation could not be recorded: {error.what}", err=True)
            return
        for operation in after:
            state = "Still to do, when all nodes are running" if operation.is_postponed else "Unfinished"
            command = operation.command_line(self.params, self.params.without)
            say(f"{state}: {operation.describe()}.\nTo finish it: {command}", err=True)

    def _advance(self, operations: Sequence[Operation], completed: Collection[str]) -> list[Operation]:
        unfinished = []
        for operation in operations:
            is_own = self._request is not None and operation.is_same_request(self._request)
            if operation.is_postponed:
                unfinished.append(operation)
                continue
            advanced = (
                after_own_run(operation, completed) if is_own else after_other_run(operation, completed, self.params)
            )
            if advanced.remaining:
                unfinished.append(advanced)
                continue
            if not is_own and operation.is_deploying:
                say(f"This run has finished {operation.describe()}.", err=True)
            elif not is_own:
                again = operation.command_line(self.params)
                say(
                    f"warning: this run has ended the incomplete {operation.describe()}. To start over: {again}",
                    err=True,
                )
            # The advice comes before the record is deleted, so that an interruption cannot lose it.
            if operation.command == "rotate" and {"all", "password", "database"} & set(operation.arguments):
                self._advise_second_stages()
        return unfinished

    def _advise_second_stages(self) -> None:
        with Book("", self.params) as book:
            for line in two_stages(book):
                say(f"{line}; then: swarmbook rotate PARAMS {line.partition(':')[0]}", err=True)


def _started_now(operation: Operation) -> Operation:
    since = datetime.now(UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
    return replace(operation, user=f"{user()}@{socket.gethostname()}", since=since)
