"""Compare measurements on a computer whose speed changes within seconds.

Each round measures every configuration briefly, and every other round reverses their order. A round's ratio then
cancels most of the change in speed.
"""

import functools
import math
import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class Ratio:
    """The geometric mean of the rounds' ratios, and its 95% interval."""

    mean: float
    low: float
    high: float

    def __str__(self) -> str:
        return f"{self.mean:.2f} ({self.low:.2f} to {self.high:.2f})"


def in_order[Configuration](configurations: Sequence[Configuration], round_number: int) -> Sequence[Configuration]:
    """Return the configurations in the order of a round."""
    return configurations[::-1] if round_number % 2 else configurations


def alternate[Configuration](
    configurations: Sequence[Configuration], rounds: int, measure: Callable[[Configuration], float]
) -> list[list[float]]:
    """Return each configuration's measurements."""
    values: list[list[float]] = [[] for _ in configurations]
    for number in range(rounds):
        for index in in_order(range(len(configurations)), number):
            values[index].append(measure(configurations[index]))
    return values


@functools.cache
def _t_quantile(degrees: int) -> float:
    """Return the 97.5% quantile of Student's t distribution, by integrating its density."""
    scale = math.exp(math.lgamma((degrees + 1) / 2) - math.lgamma(degrees / 2)) / math.sqrt(degrees * math.pi)
    step = 0.001
    quantile = 0.0
    probability = 0.5
    while probability < 0.975:
        probability += step * scale * (1 + (quantile + step / 2) ** 2 / degrees) ** (-(degrees + 1) / 2)
        quantile += step
    return quantile


def ratio_of(numerators: Sequence[float], denominators: Sequence[float]) -> Ratio:
    """Compare two configurations' measurements, round by round. One round gives no interval."""
    logarithms = [math.log(first / second) for first, second in zip(numerators, denominators, strict=True)]
    mean = statistics.fmean(logarithms)
    rounds = len(logarithms)
    margin = _t_quantile(rounds - 1) * statistics.stdev(logarithms) / math.sqrt(rounds) if rounds > 1 else math.inf
    return Ratio(math.exp(mean), low=math.exp(mean - margin), high=math.exp(mean + margin))
