"""Kill kernels, runners and helper processes at every cell boundary and inside cells.

After each kill, the record must match the trace, every file must be readable, and a resume must give the same verified
cluster. `make test-long` runs a sample. `make fire` runs all kills (SWARMBOOK_FIRE=all), with the seed in
SWARMBOOK_FIRE_SEED.
"""

import os
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import pytest

from .conftest import ROOT, Lab
from .fire import Fire, Outcome
from .kills import LIMIT, Kill, KillSequence, kill_sequences, sample

SEED = int(os.environ.get("SWARMBOOK_FIRE_SEED", "905"))
ALL = os.environ.get("SWARMBOOK_FIRE") == "all"
#: CI skips this file. There, test_build_failures.py kills runs at a few fixed points instead.
pytestmark = pytest.mark.long
JOURNEYS = kill_sequences(SEED) if ALL else sample(SEED)


@pytest.fixture(scope="module")
def fire(
    make_lab: Callable[..., Lab], request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Fire]:
    results = ROOT / "fire-results" if ALL else tmp_path_factory.mktemp("fire")
    results.mkdir(exist_ok=True)
    began = time.monotonic()
    fire = Fire(make_lab(["n1", "n2"], swarm_managers=1, lab_disk_gb=3, mariadb_port=3306, wait_timeout=120), results)
    yield fire
    fire.close()
    fire.write_outcomes()
    seconds = time.monotonic() - began
    plugins = request.config.pluginmanager
    with plugins.get_plugin("capturemanager").global_and_fixture_disabled():
        terminal: Any = plugins.get_plugin("terminalreporter")
        terminal.write_line(f"\n{len(fire.outcomes)} kills of seed {SEED} in {seconds:.0f} s")
        for outcome in fire.outcomes if ALL else []:
            terminal.write_line(str(outcome))


@pytest.mark.timeout(1500)
@pytest.mark.parametrize(
    "journey", JOURNEYS, ids=[f"{number}-{journey.kind}" for number, journey in enumerate(JOURNEYS, 1)]
)
def test_the_run_record_matches_the_trace_after_every_kill(
    fire: Fire, journey: KillSequence, request: pytest.FixtureRequest
) -> None:
    name = request.node.callspec.id
    before = len(fire.outcomes)
    {"build": build, "rebuild": rebuild, "finished": finished, "cancel": cancel}[journey.kind](fire, journey, name)
    failures = [str(outcome) for outcome in fire.outcomes[before:] if outcome.untruths]
    assert not failures, "\n".join(failures)


def kill_and_resume(fire: Fire, kills: Sequence[Kill], name: str, *first: str) -> None:
    """Apply each kill to a run, and resume the run after each. The last run must succeed."""
    command, waiting = first, list[Outcome]()
    # Only `run` accepts a time limit. Move that kill to second place, where the command is `run --resume`.
    if len(kills) > 1 and kills[0].way == LIMIT and first[0] != "run":
        kills = [kills[1], kills[0], *kills[2:]]
    for kill in kills:
        if waiting and (
            is_removed(fire) if first[0] == "cancel" else first[0] == "rebuild" and waiting[-1].exit_code == 0
        ):
            # The teardown completed despite the previous kill, so rebuild the cluster for the next kill.
            ensure_cluster(fire)
            fire.identity.forget(machines=False)
            command = first
        waiting.append(fire.shoot(kill, name, True, *command))
        if kill.notebook < "90":
            fire.identity.note()
        command = fire.resume_arguments(*command)
    if first[0] == "cancel" and is_removed(fire):
        fire.start("", *command)[0].wait().expect(0, "Nothing to cancel.")
    else:
        fire.run(*command)
    for outcome in waiting:
        outcome.resumed = "resumed"


def is_removed(fire: Fire) -> bool:
    return not fire.lab.folder.exists() and not fire.lab.leftovers()


def ensure_cluster(fire: Fire) -> None:
    """Build the cluster, unless a complete one exists."""
    if fire.identity.marker and fire.lab.folder.exists():
        return
    fire.identity.forget(machines=not fire.lab.folder.exists())
    fire.run("run")
    fire.identity.same()


def build(fire: Fire, journey: KillSequence, name: str) -> None:
    teardown = KillSequence("cancel", tuple(kill for kill in journey.kills if kill.notebook == "91"))
    if teardown.kills or fire.lab.folder.exists():
        cancel(fire, teardown, name)
    kill_and_resume(fire, journey.kills[len(teardown.kills) :], name, "run")
    fire.same_cluster()
    fire.sweep()


def rebuild(fire: Fire, journey: KillSequence, name: str) -> None:
    ensure_cluster(fire)
    fire.identity.forget(machines=False)
    kill_and_resume(fire, journey.kills, name, "rebuild", "--yes")
    fire.same_cluster()
    fire.sweep()


def finished(fire: Fire, journey: KillSequence, name: str) -> None:
    ensure_cluster(fire)
    for kill in journey.kills:
        command = ("run", "--only", kill.notebook)
        outcome = fire.shoot(kill, name, False, *command)

        def resume(outcome: Outcome = outcome, command: tuple[str, ...] = command) -> None:
            fire.run(*fire.resume_arguments(*command))
            fire.same_cluster()

        fire.after(outcome, resume)
        fire.sweep()
    fire.nothing_to_change()


def cancel(fire: Fire, journey: KillSequence, name: str) -> None:
    ensure_cluster(fire)
    kept = fire.lab.folder
    kill_and_resume(fire, journey.kills, name, "cancel", "--yes")
    assert fire.lab.leftovers() == []
    assert not kept.exists()
    fire.identity.forget(machines=True)
    fire.sweep()
