"""Generate the crash tests' kills, each with a cell, a target process and a fault. A seed determines the list."""

import random
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import nbformat

import swarmbook
from swarmbook.model.phases import PHASES, Kind

NOTEBOOKS = Path(swarmbook.__file__).resolve().parents[1] / "notebooks"

RUNNER, KERNEL, HELPER = "runner", "kernel", "helper"
LIMIT, DISK = "time limit", "full disk"
#: Every combination of a target process and a fault.
KINDS = (
    (RUNNER, "SIGKILL"), (RUNNER, "SIGTERM"), (RUNNER, "SIGINT"), (RUNNER, DISK),
    (KERNEL, "SIGKILL"), (KERNEL, "SIGTERM"), (KERNEL, "SIGINT"), (KERNEL, LIMIT),
    (HELPER, "SIGKILL"), (HELPER, "SIGTERM"), (HELPER, "SIGINT"),
)  # fmt: skip
#: The moments at which a kill can hit. `before`: the cell was sent but has not started. `after`: the cell has finished,
#: but the runner does not know yet. `between`: the runner is moving to the next cell.
MOMENTS = ("before", "inside", "after", "between")


@dataclass(frozen=True)
class Kill:
    """One kill.

    Args:
        number: Its position in the list.
        notebook: The notebook's number.
        cell: The code cell's index in the source notebook.
        moment: One of MOMENTS.
        border: The index of the cell boundary, where 0 is before the first cell. None inside a cell.
        share: The delay, as a fraction of the cell's duration (``inside``) or of a few milliseconds (``between``).
        victim: The target process.
        way: A signal, ``time limit`` or ``full disk``.
    """

    number: int
    notebook: str
    cell: int
    moment: str
    border: int | None
    share: float
    victim: str
    way: str

    @property
    def place(self) -> str:
        """The cell's name in the trace."""
        return f"{self.notebook}:{self.cell}"

    def __str__(self) -> str:
        return f"{self.number:3}  {self.notebook} cell {self.cell}  {self.moment:<7}  {self.victim:<6}  {self.way}"


@dataclass(frozen=True)
class KillSequence:
    """A sequence of kills on one lab.

    - ``build``: cancel the cluster, and build a new one.
    - ``rebuild``: destroy the cluster, and build it on the same machines.
    - ``finished``: run single notebooks on a complete cluster.
    - ``cancel``: remove everything.

    In a build or rebuild, the run is resumed after each kill and continues until the next one.
    """

    kind: str
    kills: tuple[Kill, ...]


def traced_cells(nb: Any) -> list[int]:
    """Return the indices of the code cells, except the parameter cell and the cells that inspect the state."""
    return [
        i
        for i, cell in enumerate(nb.cells)
        if cell.cell_type == "code" and not {"parameters", "inspect", "state"} & set(cell.metadata.get("tags", []))
    ]


def _cells_by_notebook() -> dict[str, list[int]]:
    return {
        path.name[:2]: traced_cells(nbformat.read(path, as_version=4))
        for path in sorted(NOTEBOOKS.glob("[0-9]*.ipynb"))
        if PHASES[path.name[:2]].kind is not Kind.MAINTENANCE
        if path.name >= "01"
    }


def _boundary_kill_point(border: int, cells: list[int], rng: random.Random) -> tuple[int, str, int]:
    """Choose how to hit a cell boundary: after the previous cell, between the cells, or before the next cell."""
    choices = [(cells[border - 1], "after", border), (cells[border - 1], "between", border)] if border else []
    if border < len(cells):
        choices.append((cells[border], "before", border))
    return rng.choice(choices)


def kills(seed: int) -> list[Kill]:
    """Return one kill of each kind for each notebook, plus extra kills so that every cell and boundary is hit."""
    rng, found = random.Random(seed), []
    for notebook, cells in _cells_by_notebook().items():
        steps = [(cell, "inside", None) for cell in cells[1:]]
        rng.shuffle(steps)
        borders = [_boundary_kill_point(border, cells, rng) for border in range(len(cells) + 1)]
        helpers = [kind for kind in KINDS if kind[0] == HELPER]
        others = [kind for kind in KINDS if kind[0] != HELPER]
        rng.shuffle(others)
        # Helper processes exist only while a step runs, so kill them inside step cells. Kill the runner and the kernel
        # at the remaining points, using every point once before repeating any.
        taken = [steps[i % len(steps)] for i in range(len(helpers))]
        left: list[tuple[int, str, int | None]] = [
            *borders,
            (cells[0], "inside", None),
            *(step for step in steps if step not in taken),
        ]
        repeats: list[tuple[int, str, int | None]] = [
            *steps,
            *(_boundary_kill_point(b, cells, rng) for b in range(len(cells) + 1)),
        ]
        rng.shuffle(left)
        rng.shuffle(repeats)
        # Repeat some (victim, way) pairs if needed, so that every kill point in `left` is used.
        others = [others[i % len(others)] for i in range(max(len(left), len(others)))]
        for (victim, way), (cell, moment, border) in zip([*helpers, *others], [*taken, *left, *repeats]):
            # The gap between cells is too short for a time limit or a full disk, so use the end of the cell.
            if moment == "between" and way in (LIMIT, DISK):
                moment = "after"
            # The tracer ignores SIGINT after a cell has finished, so send the signal between two cells instead.
            if moment == "after" and (victim, way) == (KERNEL, "SIGINT"):
                moment = "between"
            found.append((notebook, cell, moment, border, round(rng.uniform(0.05, 0.95), 2), victim, way))
    return [Kill(number, *what) for number, what in enumerate(found, 1)]


def _order(kill: Kill) -> tuple[int, int, int, int, int]:
    """Sort the teardown notebooks (91, then 90) first, and the kills within a notebook in execution order."""
    cancels, destroys = kill.notebook == "91", kill.notebook == "90"
    return (not cancels, not destroys, int(kill.notebook), kill.cell, MOMENTS.index(kill.moment))


def kill_sequences(seed: int) -> list[KillSequence]:
    """Divide all kills of a seed into sequences that can each run on one lab."""
    rng = random.Random(seed + 1)
    pools: dict[str, list[Kill]] = {}
    for kill in kills(seed):
        pools.setdefault(kill.notebook, []).append(kill)
    for pool in pools.values():
        rng.shuffle(pool)
        # Put the kills inside cells last, so that draw() gives them to the builds, whose cells have work to interrupt.
        pool.sort(key=lambda kill: kill.moment == "inside")

    def draw(counts: dict[str, int]) -> tuple[Kill, ...]:
        return tuple(
            sorted(
                (
                    pools[notebook].pop()
                    for notebook, count in counts.items()
                    for _ in range(min(count, len(pools[notebook])))
                ),
                key=_order,
            )
        )

    late = dict.fromkeys(("03", "04", "05", "06", "07", "08"), 1)
    builds = [KillSequence("build", draw({"91": n, "01": 2, "02": 2, **late})) for n in (0, 4, 4)]
    rebuilds = [KillSequence("rebuild", draw({"90": n, **late})) for n in (4, 4, 3)]
    last = KillSequence("cancel", draw({"91": 11}))
    rest = [
        KillSequence("finished", draw({notebook: len(pools[notebook]) for notebook in pair}))
        for pair in (("01", "02"), ("03", "04"), ("05", "06"), ("07", "08"))
    ]
    assert not any(pools.values()), pools
    return [
        builds[0],
        rest[0],
        rebuilds[0],
        rest[1],
        builds[1],
        rest[2],
        rebuilds[1],
        rest[3],
        builds[2],
        rebuilds[2],
        last,
    ]


def sample(seed: int) -> list[KillSequence]:
    """Return a few kills that cover every target and fault, during one build and one teardown."""
    pool = kills(seed)
    random.Random(seed + 2).shuffle(pool)

    def take(notebook: str, *kinds: tuple[str, str]) -> Kill:
        matching = [kill for kill in pool if kill.notebook == notebook and (kill.victim, kill.way) in kinds]
        return next((kill for kill in matching if kill.moment == "inside"), matching[0])

    build = [
        take("01", (RUNNER, "SIGKILL")), take("02", (HELPER, "SIGKILL"), (HELPER, "SIGTERM"), (HELPER, "SIGINT")), take("03", (RUNNER, "SIGTERM")),
        take("04", (KERNEL, "SIGKILL"), (KERNEL, "SIGTERM")), take("06", (RUNNER, DISK)), take("07", (RUNNER, "SIGKILL"), (RUNNER, "SIGINT"), (KERNEL, "SIGINT")),
    ]  # fmt: skip
    finished = [take("08", (KERNEL, LIMIT))]
    teardown = [take("91", (RUNNER, "SIGINT")), take("91", (KERNEL, "SIGKILL"))]
    return [
        KillSequence("build", tuple(build)),
        KillSequence("finished", tuple(finished)),
        KillSequence("cancel", tuple(sorted(teardown, key=_order))),
    ]
