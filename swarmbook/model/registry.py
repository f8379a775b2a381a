"""Types and lookups for the built-in phases. The table of phases is in ``phases.py``."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import Enum

from swarmbook.base.extensions import Extension


class Kind(Enum):
    """The purpose of a phase."""

    START = "start"  # shows what would be built, and changes nothing
    BUILD = "build"  # `swarmbook run` runs these, in order
    MAINTENANCE = "care"  # maintains an existing cluster, and runs only on request
    TEARDOWN = "take-away"  # destroys, after a confirmation
    USER = "own"  # a user's notebook


@dataclass(frozen=True)
class StepEntry:
    """A step of a built-in notebook.

    Args:
        function: The step's path below ``swarmbook.phases``. Its cell calls ``module.function(book)``.
        title: The step's heading in the notebook, which run records store, and reports and progress lines display.
    """

    function: str
    title: str

    @property
    def module(self) -> str:
        """The name of the step's module below ``swarmbook.phases``."""
        return self.function.rpartition(".")[0]


@dataclass(frozen=True)
class Phase:
    """One notebook and its properties.

    Args:
        number: Two digits, which determine the order.
        name: The notebook's file is ``NUMBER_NAME.ipynb``.
        log_sources: The log sections to search after a failure, most likely first (see ``diagnosis/logs.sh``).
        orders_machines: It creates machines, which may cost money.
        wipes_disks: It may wipe disks that the parameters name.
        component: The component that it adds to the report's diagram.
        database_available: The database is available afterwards, so a run that ends here prints how to connect.
        only_verifies: It changes nothing. ``swarmbook verify`` runs these phases.
        prints_results: A run that ends here prints its checks, because they are its main result.
        undoes: The numbers of the phases whose work it removes.
        deletes_machines: It may remove machines, after a confirmation.
        replaces_data: It may replace a database's data, after a confirmation.
        discards_commits: It may discard transactions, after a confirmation that includes their number.
        promotes_standby: It may promote a standby to accept writes, after a confirmation.
        removes_nodes: It removes nodes that the parameters no longer list.
        runs_first: In a run, it precedes the phases that have lower numbers.
        skips_missing_nodes: It needs only a serving database, so it skips a minority of nodes that do not respond.
        installs_secrets: It installs secrets or CAs from the cluster's folder, which must therefore be current.
    """

    number: str
    name: str
    kind: Kind
    steps: tuple[StepEntry, ...]
    log_sources: tuple[str, ...] = ()
    orders_machines: bool = False
    wipes_disks: bool = False
    component: str = ""
    database_available: bool = False
    only_verifies: bool = False
    prints_results: bool = False
    undoes: tuple[str, ...] = ()
    deletes_machines: bool = False
    replaces_data: bool = False
    discards_commits: bool = False
    promotes_standby: bool = False
    removes_nodes: bool = False
    runs_first: bool = False
    skips_missing_nodes: bool = False
    installs_secrets: bool = False

    @property
    def is_destructive(self) -> bool:
        """Whether the phase removes something that no later run can restore.

        Plans and records of such a phase must be authenticated.
        """
        return (
            bool(self.undoes)
            or self.deletes_machines
            or self.discards_commits
            or self.replaces_data
            or self.promotes_standby
        )

    @property
    def file(self) -> str:
        """The notebook's file name."""
        return f"{self.number}_{self.name}.ipynb"


#: The table behind :data:`PHASES`.
PHASE_TABLE: Extension[Mapping[str, Phase]] = Extension("swarmbook.model.phases:PHASES")


class _RegisteredPhases(Mapping[str, Phase]):
    """A mapping that loads the table of phases on first use, because the table's module imports this module."""

    def __getitem__(self, number: str) -> Phase:
        return PHASE_TABLE.load()[number]

    def __iter__(self) -> Iterator[str]:
        return iter(PHASE_TABLE.load())

    def __len__(self) -> int:
        return len(PHASE_TABLE.load())


#: The built-in phases by number, in order.
PHASES: Mapping[str, Phase] = _RegisteredPhases()
#: The step title of a cell that a user has added to a built-in notebook.
CUSTOM_CELL_TITLE = "Custom cell"


def phase_numbers(*kinds: Kind) -> list[str]:
    """List the numbers of the phases of the given kinds, in order."""
    return [phase.number for phase in PHASES.values() if phase.kind in kinds]


def phase_of(reference: str) -> Phase:
    """Return the built-in phase with this number. For a user's notebook, return a phase of kind ``USER``."""
    return PHASES.get(reference) or Phase(reference, "", Kind.USER, ())
