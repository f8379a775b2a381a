"""Seeded pairs of ordinary events, with the remedies and without them. SWARMBOOK_PAIRS sets the number of pairs."""

import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from . import events
from .conftest import until
from .test_endpoint import NODES, writer
from .test_stalls import FOLDER, lab  # noqa: F401
from .writer import connect

pytestmark = pytest.mark.long
SWITCH = f"{FOLDER}/test-without-remedies"


def has_final_timeouts(cluster, node):
    with connect(cluster, node) as connection:
        ((options,),) = events.rows(connection, "SELECT @@wsrep_provider_options")
    return "evs.suspect_timeout = PT2S" in options


def run_pair(cluster, seed, *, writes, remedies):
    """Start two events up to 4 s apart, and return the kinds of harm that followed."""
    rng = random.Random(seed)
    current = writer(cluster)
    by_role = [current, *(node for node in NODES if node != current)]
    pair = list(zip(rng.choices(events.EVENTS, k=2), rng.sample(by_role, 2)))
    events.prepare(cluster)
    # Failure detection is slower after a membership change, which would favour the second run of a pair.
    until(lambda: all(has_final_timeouts(cluster, node) for node in NODES), pause=1)
    if not remedies:
        for node in NODES:
            cluster.machine(node).sh(f"touch {SWITCH}")
    try:
        with events.Observer(cluster, writes=writes) as observer, ThreadPoolExecutor() as pool:
            jobs = []
            for event, node in pair:
                jobs.append(pool.submit(event, cluster, node))
                time.sleep(rng.uniform(0, 4))
            outcomes = [job.result() for job in jobs]
            writer(cluster)
    finally:
        for node in NODES:
            cluster.machine(node).sh(f"rm -f {SWITCH}")
    names = [f"{event.__name__} on {'the writer' if node == current else 'a reader'}" for event, node in pair]
    print(  # noqa: T201
        f"{seed=} {writes=} {remedies=} {names} {outcomes} {len(observer.acknowledged)} commits {dict(observer.harms)}"
    )
    assert "done" in outcomes, "neither event took place"
    assert bool(observer.acknowledged) is writes
    assert observer.lost_commits() == set()
    return set(observer.harms)


@pytest.mark.parametrize("writes", [True, False], ids=["under writes", "idle"])
@pytest.mark.parametrize("seed", range(1, 1 + int(os.environ.get("SWARMBOOK_PAIRS", "5"))))
def test_the_remedies_add_no_harm(lab, seed, writes):  # noqa: F811
    with_remedies = run_pair(lab, seed, writes=writes, remedies=True)
    without = run_pair(lab, seed, writes=writes, remedies=False)
    assert "second writer" not in with_remedies
    assert with_remedies <= without
