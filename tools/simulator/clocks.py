"""Plan a point-in-time restore from the commit indexes of members whose clocks differ."""

import random
from datetime import UTC, datetime
from itertools import accumulate

from swarmbook.model.archive import Segment, index_text, read_index
from swarmbook.model.pitr import RecoveryTarget, Refusal, plan_restore
from swarmbook.model.snapshots import Snapshot
from tools.simulator.galera import Violation

_START_TIME, _DURATION_S = 1_800_000_000, 100
#: Seconds by which a restore may miss its target. A clock error below this looks like a delay in sampling the commits.
_TOLERANCE_S = 3


def restore_with_a_wrong_clock(seed: int, size: int) -> bool:
    """Simulate a restore to a random second after one member's clock was wrong. Return False if it is refused.

    Raises:
        Violation: The restored contents differ from the original, or the restore is refused although all clocks were right.
    """
    rng = random.Random(f"clocks {size} {seed}")
    rate, error = rng.choice((0.02, 0.3, 1)), rng.choice((0, 1, 3, 5, 30, 3600)) * rng.choice((1, -1))
    committed = list(accumulate(int(rng.random() < rate) for _ in range(_DURATION_S)))
    wrong = range(first := rng.randrange(_DURATION_S), first + rng.choice((1, 10, _DURATION_S)))
    samples = [
        (_START_TIME + second + (error if member == 0 and second in wrong else 0), number)
        for member in range(size)
        for second, number in enumerate(committed)
    ]
    lines = "".join(f"{stamp} {stamp} {number}\n" for stamp, number in samples)
    index = index_text(read_index(lines.encode(), (_START_TIME, _START_TIME + _DURATION_S)))
    backup = Snapshot("backup", _time(-1), position="u:0", gtid="7-7-0", complete=True)
    segment = Segment(
        "logs",
        _time(_DURATION_S),
        cluster_uuid="u",
        source="7-7",
        span=(0, committed[-1]),
        since=_time(0),
        until=_time(_DURATION_S),
    )
    target = rng.randrange(_TOLERANCE_S, _DURATION_S)
    plan = plan_restore(RecoveryTarget(_time(target)), [backup], [segment], backup.owner, lambda _: index)
    if isinstance(plan, Refusal):
        if not error:
            raise Violation(f"a restore is refused although all clocks are right: {plan.obstacle.value}")
        return False
    restored = plan.ranges[-1].through if plan.ranges else 0
    if not committed[target - min(abs(error), _TOLERANCE_S)] <= restored <= committed[target]:
        raise Violation(
            f"rule 4: with a clock error of {error} s, a restore has {restored} of {committed[target]} commits"
        )
    return True


def _time(second: int) -> datetime:
    return datetime.fromtimestamp(_START_TIME + second, UTC)
