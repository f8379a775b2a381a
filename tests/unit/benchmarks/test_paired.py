"""Ratios from alternating rounds."""

import math
import random

from benchmarks.paired import alternate, ratio_of


def test_every_other_round_reverses_the_order():
    clock = iter(range(6))
    assert alternate("ab", 3, lambda _: next(clock)) == [[0, 3, 4], [1, 2, 5]]


def test_the_interval_holds_the_true_ratio_in_95_percent_of_the_trials():
    rng = random.Random(1)
    hits = 0
    for _ in range(400):
        speeds = [rng.uniform(1, 2) for _ in range(5)]
        ratio = ratio_of([0.9 * speed * rng.lognormvariate(0, 0.2) for speed in speeds], speeds)
        hits += ratio.low <= 0.9 <= ratio.high
    assert 368 <= hits <= 392


def test_one_round_gives_no_interval():
    ratio = ratio_of([2], [2])
    assert (ratio.low, ratio.mean, ratio.high) == (0, 1, math.inf)
