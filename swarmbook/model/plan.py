"""A plan lists what each step would change on each host. Its digest identifies it for approval.

A plan has one canonical encoding, so its digest is the hash of its file (``sha256sum plan.json``), and the same cluster
state and parameters give the same digest. Nodes that do not exist yet are *assumed* to start empty. A step that cannot
be planned until a service runs again is marked *unknown*, and is not allowed to make changes when the plan is applied.
"""

import errno
import hashlib
import json
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

from swarmbook.base.errors import UsageError
from swarmbook.base.files import write_atomic
from swarmbook.base.json_numbers import replace_non_finite, tag_float, untag_float
from swarmbook.model.change import WAITS, Action, Change, Word
from swarmbook.model.formats import Format
from swarmbook.model.notebooks import MAX_BYTES
from swarmbook.model.registry import phase_of

#: The name of the plan file in a run's folder.
FILE = "plan.json"
#: The newest format of a plan file. A plan without pinned files has the oldest format, so that its digest is unchanged.
FORMAT = 3
_FORMAT = Format("the plan", FORMAT, oldest=2, next="swarmbook plan PARAMS --out FILE")
#: Replaces the digest of a desired state that cannot be hashed, such as an open file.
NOT_HASHABLE = "not hashable"
#: The gap for code that git ignores.
LOCAL_FILE = "ignored by git: not shown, and pinned only where it exists"
#: The prefix of a digest.
DIGEST_PREFIX = "sha256:"


@dataclass(frozen=True)
class Cost:
    """The specification and price of one machine.

    Args:
        what: Its specification.
        new: Whether it has yet to be ordered.
        monthly: The price per month, if it is billed monthly.
        priced: Whether its price is known.
    """

    name: str
    what: str
    hourly: float
    new: bool
    monthly: float = 0.0
    priced: bool = True


@dataclass(frozen=True)
class PlannedStep:
    """The planned changes of one step.

    Args:
        phase: The number of its notebook.
        step: Its name within the phase.
        assumed: Nodes that an earlier step must create or prepare. They are assumed to start empty.
        unknown: The reason why the step cannot be planned yet; empty if it can.
        wanted: The digest of the desired state, for a user's step that has changes.
    """

    phase: str
    step: str
    changes: tuple[Change, ...] = ()
    assumed: tuple[str, ...] = ()
    unknown: str = ""
    wanted: str = ""

    @property
    def unpredictable_hosts(self) -> set[str]:
        """The hosts whose changes cannot be predicted exactly.

        These are the hosts in ``assumed``. If there are any, the name ``cluster`` is included too, because cluster-wide
        changes depend on the changes to those hosts.
        """
        return {*self.assumed, "cluster"} if self.assumed else set()

    def compare(self, changes: Iterable[Change]) -> Mismatch:
        """Compare the changes that are about to be made with the planned ones.

        On hosts that were observed during planning, the changes must match exactly. On :attr:`unpredictable_hosts`,
        every action must have been planned, but changes may be missing or have other arguments, such as an address or a
        version. Waits are ignored, because they change nothing and depend on timing.
        """
        loose = self.unpredictable_hosts
        expected = [change for change in self.changes if change.action not in WAITS]
        kinds = {(change.host, change.action, change.word) for change in expected}
        changes_now = [change for change in changes if change.action not in WAITS]
        planned = Counter(change for change in expected if change.host not in loose)
        actual = Counter(change for change in changes_now if change.host not in loose)
        extra = [
            change
            for change in changes_now
            if change.host in loose and (change.host, change.action, change.word) not in kinds
        ]
        # A planned image transfer may be absent. Several steps can plan to send the same image, and only the first of
        # them sends it.
        missing = tuple(change for change in (planned - actual).elements() if change.action is not Action.IMAGES)
        return Mismatch((*extra, *(actual - planned).elements()), missing)


@dataclass(frozen=True)
class Mismatch:
    """The differences between a step's changes and its plan."""

    extra: tuple[Change, ...] = ()
    missing: tuple[Change, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.extra or self.missing)


@dataclass(frozen=True)
class Approval:
    """A record of who confirmed a costly or destructive change.

    Args:
        by: The approver, as user@host.
        how: ``typed``, ``--yes`` or ``--approve DIGEST``.
        what: The approved changes, one line each.
    """

    word: Word
    by: str
    how: str
    what: tuple[str, ...]


@dataclass(frozen=True)
class Review:
    """The details of a user's notebook that an approver reads.

    Args:
        values: The value of each parameter, as Python code.
        unknown_cells: The numbers of the cells whose effects the plan cannot list.
        source: The lines of its code cells and its modules.
    """

    values: dict[str, str]
    unknown_cells: list[int]
    source: list[str]


@dataclass(frozen=True)
class PinnedFiles:
    """The project's files when a plan was made. Paths are relative to the project folder.

    Args:
        digests: The digest of each file; see :mod:`swarmbook.model.file_digests`.
        sources: The lines of the code files that the approver reads.
        gaps: The reason for each path or pattern that was left out, apart from the kinds that are never pinned.
    """

    digests: dict[str, str]
    sources: dict[str, list[str]]
    gaps: dict[str, str]


@dataclass(frozen=True)
class Plan:
    """The changes that a run would make.

    Args:
        parameters: All resolved parameters. Secrets are stored as references.
        notebooks: The hash of each notebook's source, by number.
        steps: The planned steps. Read-only steps are omitted.
        costs: The machines' prices; empty if no planned notebook provisions machines.
        swarmbook: The version that created the plan.
        partial: Whether the plan limits only the steps that it lists.
        reviews: The details of the user's notebooks, by number or path.
        sequence: The notebooks in execution order, if that is not the usual order.
        files: The project's files, if the plan includes a user's notebook.
    """

    cluster: str
    parameters: Mapping[str, Any]
    notebooks: Mapping[str, str]
    steps: tuple[PlannedStep, ...]
    costs: tuple[Cost, ...] = ()
    swarmbook: str = ""
    partial: bool = False
    reviews: Mapping[str, Review] = field(default_factory=dict)
    sequence: tuple[str, ...] = ()
    files: PinnedFiles | None = None

    @property
    def changes(self) -> list[tuple[PlannedStep, Change]]:
        """Every change with its step."""
        return [(step, change) for step in self.steps for change in step.changes]

    @property
    def order(self) -> list[str]:
        """The notebooks in execution order.

        This may differ from their numeric order in the plan file. For example, ``rebuild`` starts with notebook 90.
        """
        return list(self.sequence) or sorted(
            self.notebooks, key=lambda number: (not phase_of(number).runs_first, number)
        )

    def changes_by_word(self) -> dict[Word, list[Change]]:
        """Return the changes that need approval, by confirmation word."""
        groups: dict[Word, list[Change]] = {}
        for _, change in self.changes:
            if change.word is not None:
                groups.setdefault(change.word, []).append(change)
        return groups

    def canonical(self) -> bytes:
        """Encode the plan in its canonical form."""
        steps = [_step_to_json(step) for step in self.steps]
        costs = [_cost_to_json(cost) for cost in self.costs]
        data = {
            "format": FORMAT if self.files else _FORMAT.oldest,
            "cluster": self.cluster,
            "swarmbook": self.swarmbook,
            "parameters": dict(self.parameters),
            "notebooks": dict(self.notebooks),
            "steps": steps,
            "costs": costs,
            "partial": self.partial,
        }
        # Omit these keys when they are empty, so that the plans of earlier releases keep their digests.
        if self.reviews:
            data["reviews"] = {name: asdict(review) for name, review in self.reviews.items()}
        if self.sequence:
            data["sequence"] = self.sequence
        if self.files:
            data["files"] = asdict(self.files)
        data = json.loads(json.dumps(data, sort_keys=True, default=str))
        # Sort all keys except those inside a parameter's value, because a notebook can depend on their order.
        data["parameters"] = {name: self.parameters[name] for name in sorted(self.parameters)}
        return (json.dumps(replace_non_finite(data, tag_float), indent=1, default=str) + "\n").encode()

    @property
    def digest(self) -> str:
        """The SHA-256 digest that identifies the plan for approval."""
        return DIGEST_PREFIX + hashlib.sha256(self.canonical()).hexdigest()

    def approved_by(self, digest: str) -> bool:
        """Tell whether a digest matches this plan. The first 16 characters are enough."""
        typed = digest.strip().removeprefix(DIGEST_PREFIX).lower()
        return len(typed) >= 16 and self.digest.removeprefix(DIGEST_PREFIX).startswith(typed)

    def approved_part(self) -> Plan:
        """Return a partial plan with only the steps that need approval.

        A run that follows the partial plan can make only the approved changes in those steps.
        """
        steps = []
        for step in self.steps:
            if any(change.word for change in step.changes):
                steps.append(replace(step, wanted=""))
        return replace(self, steps=tuple(steps), partial=True, files=None)

    def save(self, path: str | Path) -> None:
        """Write the plan to a file."""
        write_atomic(Path(path), self.canonical())

    def mismatch(self, phase: str, step: str, changes: Sequence[Change]) -> Mismatch:
        """Compare a step's changes with the plan. For a partial plan, report only the unapproved changes.

        An approved change also covers its parts; see :meth:`Change.is_part_of`.
        """
        planned = self.step(phase, step)
        if planned is None:
            if self.partial:
                return Mismatch()
            planned = PlannedStep(phase, step)
        mismatch = planned.compare(changes)
        if not self.partial:
            return mismatch
        # An approval is an upper bound, so a step may change fewer items than were approved. For example, after an
        # interrupted destroy, a stopping container may still exist when the next destroy is approved, and be gone when
        # that destroy runs.
        unapproved = []
        for change in mismatch.extra:
            if not any(change.is_part_of(approved) for approved in planned.changes):
                unapproved.append(change)
        return Mismatch(tuple(unapproved))

    def step(self, phase: str, name: str) -> PlannedStep | None:
        """Return the plan's entry for a step, or None."""
        return next((step for step in self.steps if (step.phase, step.step) == (phase, name)), None)


def _step_to_json(step: PlannedStep) -> dict[str, Any]:
    data = {
        "phase": step.phase,
        "step": step.step,
        "assumed": list(step.assumed),
        "unknown": step.unknown,
        "changes": [change_to_json(change) for change in step.changes],
    }
    if step.wanted:
        data["wanted"] = step.wanted
    return data


def _step_from_json(data: Mapping[str, Any]) -> PlannedStep:
    return PlannedStep(
        phase=data["phase"],
        step=data["step"],
        changes=tuple(change_from_json(change) for change in data["changes"]),
        assumed=tuple(data["assumed"]),
        unknown=data["unknown"],
        wanted=data.get("wanted", ""),
    )


def _files_from_json(data: Mapping[str, Any]) -> PinnedFiles:
    return PinnedFiles(
        digests={name: str(digest) for name, digest in data["digests"].items()},
        sources={name: list(map(str, lines)) for name, lines in data["sources"].items()},
        gaps={name: str(reason) for name, reason in data["gaps"].items()},
    )


def _cost_to_json(cost: Cost) -> dict[str, Any]:
    data = {"name": cost.name, "what": cost.what, "hourly": cost.hourly, "monthly": cost.monthly, "new": cost.new}
    if not cost.priced:
        data["priced"] = False
    return data


def change_to_json(change: Change) -> dict[str, object]:
    """Serialize a change for a plan file or a ledger."""
    return {
        "host": change.host,
        "action": change.action.value,
        "things": list(change.things),
        "word": change.word.value if change.word else "",
    }


def change_from_json(data: Mapping[str, Any]) -> Change:
    """Read a change from a plan's file or a run's ledger.

    Raises:
        KeyError, TypeError, ValueError: The data is invalid, or its action is unknown to this version.
    """
    word = Word(data["word"]) if data.get("word") else None
    return Change._from_stored(str(data["host"]), Action(data["action"]), tuple(data["things"]), word)


def read_plan(path: Path) -> Plan:
    """Read a plan from its file.

    Raises:
        UsageError: The file is not a plan, was edited, or has another format version.
    """
    try:
        if path.stat().st_size > MAX_BYTES:
            raise OSError(errno.EFBIG, f"the file is larger than {MAX_BYTES >> 20} MiB")
        raw = path.read_bytes().replace(b"\r\n", b"\n")  # git may have converted the line ends
    except OSError as error:
        raise UsageError(
            "the plan cannot be read", where=str(path), seen=error.strerror, next="swarmbook plan PARAMS --out FILE"
        ) from None
    try:
        data = json.loads(raw, object_hook=untag_float)
        _FORMAT.require(data["format"], str(path))
        steps = tuple(_step_from_json(step) for step in data["steps"])
        plan = Plan(
            cluster=data["cluster"],
            parameters=data["parameters"],
            notebooks=data["notebooks"],
            steps=steps,
            costs=tuple(Cost(**cost) for cost in data["costs"]),
            swarmbook=data["swarmbook"],
            partial=data["partial"],
            reviews={
                name: Review(
                    dict(review["values"]), list(map(int, review["unknown_cells"])), list(map(str, review["source"]))
                )
                for name, review in data.get("reviews", {}).items()
            },
            sequence=tuple(data.get("sequence", ())),
            files=_files_from_json(data["files"]) if "files" in data else None,
        )
        if sorted(plan.order) != sorted(plan.notebooks):
            raise ValueError("its sequence does not match its notebooks")
    except UsageError:
        raise
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
        raise UsageError(
            "the file is not a plan", where=str(path), seen=repr(error)[:200], next="swarmbook plan PARAMS --out FILE"
        ) from None
    if plan.canonical() != raw:
        raise UsageError(
            "the plan was modified after swarmbook wrote it",
            where=str(path),
            seen=f"its digest would be {plan.digest}",
            next="swarmbook plan PARAMS --out FILE",
        )
    return plan
