"""Choose how each statement of a schema change runs. This module does no I/O."""

import itertools
from collections.abc import Sequence
from dataclasses import dataclass

from swarmbook.phases.alter.analysis import Analysis
from swarmbook.phases.alter.script import refusal_error
from swarmbook.phases.alter.trial import Trial

INSTANT = "instant"
DIRECT = "direct"
ONLINE_INDEX = "online index"
COPY = "pt-online-schema-change"
VOLATILE_ADVICE = "add the column without its default, fill it with UPDATE, and then set the default"
#: A cautious rate at which a member rebuilds a table, in bytes per second. A trial replaces this estimate.
_REBUILD_BYTES_PER_S = 10e6


@dataclass(frozen=True)
class Choice:
    """A method, the seconds for which writes pause at most, and the reason if the statement is refused."""

    method: str
    pause_s: int = 1
    refusal: str = ""


def round_up(value: float) -> int:
    """Round up to 1, 2, 5, 10 and so on, so that a plan stays valid while a table grows a little."""
    steps = (int(digit * 10**power) for power, digit in itertools.product(range(20), (1, 2, 5)))
    return next(step for step in steps if step >= value)


def _direct_seconds(analysis: Analysis, trial: Trial | None) -> float:
    if not analysis.reads_rows:
        return 0
    if trial:
        return trial.expected_seconds(analysis.item.id, analysis.size)
    return analysis.touched_size / _REBUILD_BYTES_PER_S


def _choose(analysis: Analysis, seconds: float, max_pause_s: int) -> Choice:
    no_copy = f"cannot run on a copy, because {analysis.obstacle}"
    # In a copy, only the writer computes the values.
    if analysis.volatile_columns and not analysis.obstacle:
        return Choice(COPY)
    if analysis.volatile_columns and analysis.has_rows:
        columns = ", ".join(analysis.volatile_columns)
        return Choice(COPY, refusal=f"it would give {columns} different values on each member, and {no_copy}")
    if not analysis.reads_rows:
        return Choice(INSTANT)
    pause_s = max(round_up(seconds), analysis.min_pause_s)
    if pause_s <= max_pause_s:
        return Choice(DIRECT, pause_s)
    if analysis.indexes:
        return Choice(ONLINE_INDEX)
    if not analysis.obstacle:
        return Choice(COPY)
    return Choice(DIRECT, pause_s, refusal=f"it could stop all writes for {pause_s} s, and {no_copy}")


def choose_methods(analyses: Sequence[Analysis], trial: Trial | None, max_pause_s: int) -> list[Choice]:
    """Return the method for each statement.

    Raises:
        UsageError: Some statements have no safe method. The error names all of them.
    """
    choices = []
    seconds = 0.0
    for analysis in analyses:
        # The other members apply a whole transaction at once.
        seconds += _direct_seconds(analysis, trial)
        choices.append(_choose(analysis, seconds, max_pause_s))
        if analysis.item.commits:
            seconds = 0.0
    refused = {
        f"statement {analysis.item.number}": choice for analysis, choice in zip(analyses, choices) if choice.refusal
    }
    if not refused:
        return choices
    pause_s = max(choice.pause_s for choice in refused.values())
    advice = f"to measure the pause, add --try; to accept it, add --max-pause {pause_s}"
    if any(choice.method == COPY for choice in refused.values()):
        advice = VOLATILE_ADVICE
    reasons = [f"{name}: {choice.refusal}" for name, choice in refused.items()]
    raise refusal_error(", ".join(refused), "\n".join(reasons), advice)
