"""The record of the operations that have begun and not finished, and the commands that finish them."""

import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any

from swarmbook.components.node_documents import NodeDocuments
from swarmbook.model.phases import PHASES, PhaseId
from swarmbook.params import Params

_DOCUMENT = "operations"
#: The notebook that defines each operation. The operation's other notebooks only deploy and verify.
OWN_NOTEBOOKS = {
    "rotate": PhaseId.ROTATE,
    "roll": PhaseId.ROLLING,
    "scale": PhaseId.SCALE,
    "replace": PhaseId.REPLACE_NODE,
    "restore": PhaseId.RESTORE,
    "migrate": PhaseId.MIGRATE,
    "standby": PhaseId.STANDBY,
}
_ACCEPT_WITHOUT = ("rotate", "restore", "migrate", "standby")


@dataclass(frozen=True)
class Operation:
    """An unfinished operation.

    Args:
        arguments: The command's arguments after the parameter file.
        database: Its ``mariadb_cluster_name``; empty if the operation concerns all databases on the nodes.
        remaining: The notebooks that it still has to run, apart from those that only verify.
        is_postponed: It is a part of another operation, and was left out because a node was off.
        overlaps: For a rotation, the credentials that were between their two stages when it began.
    """

    command: str
    arguments: tuple[str, ...] = ()
    database: str = ""
    remaining: tuple[str, ...] = ()
    user: str = ""
    since: str = ""
    is_postponed: bool = False
    overlaps: tuple[str, ...] = ()

    @property
    def is_deploying(self) -> bool:
        """Whether its own notebook has completed. That notebook must then not run again."""
        return OWN_NOTEBOOKS[self.command] not in self.remaining

    def is_same_request(self, other: Operation) -> bool:
        """Tell whether two operations have the same command line. A postponed operation has not been requested yet."""
        if self.is_postponed or other.is_postponed:
            return False
        return (self.command, self.arguments, self.database) == (other.command, other.arguments, other.database)

    def describe(self) -> str:
        """Name the operation, who started it, and when."""
        words = shlex.join([self.command, *self.arguments])
        return f"`{words}`, which {self.user} {'postponed' if self.is_postponed else 'started'} at {self.since}"

    def command_line(self, params: Params, without: Iterable[str] = ()) -> str:
        """Return the command that finishes the operation while the nodes in ``without`` are off."""
        skips = self.command in _ACCEPT_WITHOUT and not self.is_postponed
        options = [word for node in without if skips for word in ("--without", node)]
        line = " ".join(["swarmbook", self.command, "PARAMS", *map(shlex.quote, [*self.arguments, *options])])
        if self.database in ("", params.mariadb_cluster_name):
            return line
        return f"{line}, with mariadb_cluster_name: {self.database}"


def requested_operation(params: Params, numbers: Sequence[str]) -> Operation | None:
    """Return the operation that these notebooks perform, if any. Pure."""
    command = next((command for command, number in OWN_NOTEBOOKS.items() if number in numbers), None)
    if command is None or (command == "migrate" and params.migrate_stage == "assess" and not params.migrate_dump):
        return None
    is_shared = command in ("scale", "replace") or (command == "roll" and params.roll != "members")
    return Operation(
        command=command,
        arguments=tuple(_arguments(command, params)),
        database="" if is_shared else params.mariadb_cluster_name,
        remaining=tuple(number for number in numbers if number in PHASES and not PHASES[number].only_verifies),
    )


def _arguments(command: str, params: Params) -> list[str]:
    if command == "rotate":
        lost = ["--lost-directory"] if params.rotate_lost_directory else []
        return [*params.rotate, *_options("--user", *sorted(params.rotate_users)), *lost]
    if command == "roll":
        return [params.roll]
    if command == "replace":
        return sorted(params.replace)
    if command == "restore":
        return [
            *_options("--snapshot", params.restore_snapshot),
            *_options("--from", params.restore_from),
            *_options("--to", params.restore_to),
            *_options("--of", params.restore_cluster),
        ]
    if command == "standby":
        return _options("--take-over", "" if params.takeover == "no" else params.takeover)
    if command == "migrate":
        return _migration_arguments(params)
    return []


def _migration_arguments(params: Params) -> list[str]:
    source = [
        *_options("--from", *params.migrate_from),
        *_options("--password", params.migrate_password),
        *_options("--stage", params.migrate_stage),
    ]
    return [
        *(_options("--dump", params.migrate_dump) or source),
        *_options("--database", *params.migrate_databases),
        *(["--again"] if params.migrate_again else []),
        *_options("-p", params.migrate_ca and f"migrate_ca={params.migrate_ca}"),
        *(["-p", f"migrate_tls={params.migrate_tls}"] if params.migrate_tls != "verified" else []),
    ]


def _options(option: str, *values: str) -> list[str]:
    return [word for value in values if value for word in (option, value)]


def read_operations(documents: NodeDocuments) -> list[Operation]:
    """Return the cluster's unfinished operations, oldest first."""
    return [_from_json(entry) for entry in documents.read(_DOCUMENT).data or ()]


def _from_json(entry: Mapping[str, Any]) -> Operation:
    lists = {key: tuple(entry[key]) for key in ("arguments", "remaining", "overlaps")}
    return Operation(**{**entry, **lists})


def write_operations(documents: NodeDocuments, operations: Iterable[Operation]) -> None:
    """Replace the cluster's list of unfinished operations."""
    documents.write(_DOCUMENT, [asdict(operation) for operation in operations])
