"""The results of the build benchmark."""

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from typing import Any


@dataclass(frozen=True)
class RunTimings:
    """One run, or the median of several.

    Args:
        wall_seconds: The command's duration, including Python's startup.
        changes: The number of changes that the run made.
        kernel_seconds: The time spent waiting for kernels to start.
        import_seconds: The time in the notebooks' bootstrap cells.
        step_seconds: The time in the notebooks' steps.
        bound_seconds: The shortest possible duration: the run's CPU time divided by the number of cores.
        phases: The seconds of each notebook, in order.
        costs: Each notebook's seconds outside its steps: kernel, imports, papermill and saving.
        memory_gib: The largest drop in the computer's available memory.
        late_seconds: The longest time by which polling may have delayed the end of a wait.
    """

    wall_seconds: float
    changes: int
    kernel_seconds: float
    import_seconds: float
    step_seconds: float
    bound_seconds: float = 0.0
    phases: Mapping[str, float] = field(default_factory=dict)
    costs: Mapping[str, float] = field(default_factory=dict)
    memory_gib: float = 0.0
    late_seconds: float = 0.0

    @property
    def other_seconds(self) -> float:
        """The wall time outside the notebooks: the command's startup and reading the parameters."""
        return max(self.wall_seconds - sum(self.phases.values()), 0.0)

    @property
    def kernel_share(self) -> float:
        """The fraction of the wall time that was spent on starting kernels and on imports."""
        return (self.kernel_seconds + self.import_seconds) / self.wall_seconds if self.wall_seconds else 0.0

    def to_json(self) -> dict[str, Any]:
        """Return the fields and the derived figures as JSON data."""
        return {
            **asdict(self),
            "other_seconds": round(self.other_seconds, 3),
            "kernel_share": round(self.kernel_share, 4),
        }


@dataclass(frozen=True)
class SizeResult:
    """The results for one lab size: a fresh build, and a second run that changes nothing.

    Each ``*_walls`` field lists the wall time of every repetition. ``floor_walls`` is for the baseline build with raw
    docker commands, and ``empty_walls`` is for the same notebooks without their steps.
    """

    nodes: int
    managers: int
    fresh: RunTimings
    again: RunTimings
    fresh_walls: tuple[float, ...] = ()
    again_walls: tuple[float, ...] = ()
    floor_walls: tuple[float, ...] = ()
    empty_walls: tuple[float, ...] = ()

    def to_json(self) -> dict[str, Any]:
        """Return the results as JSON data."""
        return {
            "nodes": self.nodes,
            "managers": self.managers,
            "fresh": {**self.fresh.to_json(), "each_wall_seconds": list(self.fresh_walls)},
            "again": {**self.again.to_json(), "each_wall_seconds": list(self.again_walls)},
            "floor": {"each_wall_seconds": list(self.floor_walls)},
            "without_steps": {"each_wall_seconds": list(self.empty_walls)},
        }
