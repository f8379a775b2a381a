"""Maintenance is killed under writes, and an operator finishes it by typing only what the product prints.

SWARMBOOK_ADVICE_TRIALS sets the number of trials, and SWARMBOOK_ADVICE_SEED selects them.
SWARMBOOK_ADVICE_ONLY lists the kinds of trial to run, such as `password roll-system`.
test_migrate.py and test_takeover.py have the trials for `migrate` and `standby`, which need a second server.
"""

import os
import shutil
from dataclasses import dataclass, field

import pytest

from .advised_client import AdvisedClient
from .conftest import environment, program, until
from .interruptions import follow_advice, interrupt_and_finish, planned_points

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
NODES = ["a1", "a2", "a3"]
EXTRA = "a4"
WRITER = 3307


@dataclass(frozen=True)
class Trial:
    """A command, and the parameters that its arguments set."""

    words: tuple
    values: dict = field(default_factory=dict)
    off: tuple = ()


def rotation(*names, off=()):
    return Trial(("rotate", *names), {"rotate": list(names)}, off)


KINDS = {
    "password": rotation("password"),
    "roll-system": Trial(("roll", "system"), {"roll": "system"}),
    "scale": Trial(("scale",)),
    "all": rotation("all"),
    "replace": Trial(("replace", "a3"), {"replace": ["a3"]}),
    "restore": Trial(("restore", "--snapshot", "latest"), {"restore_snapshot": "latest"}),
    "database": rotation("database", "consul-tokens"),
    "roll-engines": Trial(("roll", "engines"), {"roll": "engines"}),
    "roll-members": Trial(("roll", "members"), {"roll": "members"}),
    "cas": rotation("consul", "replication"),
    "password-without": rotation("password", off=("a3",)),
    "all-without": rotation("all", off=("a1",)),
}
ONLY = os.environ.get("SWARMBOOK_ADVICE_ONLY", "").split() or list(KINDS)
TRIALS = [(number, ONLY[number % len(ONLY)]) for number in range(int(os.environ.get("SWARMBOOK_ADVICE_TRIALS", "1")))]


@pytest.fixture(scope="module")
def lab(make_lab):
    endpoint = {"with_endpoint": True, "endpoint_writer_port": WRITER}
    lab = make_lab(NODES, swarm_managers=3, swarm_autolock=True, lab_disk_gb=4, mariadb_binlog_days=1, **endpoint)
    lab.ensure_built()
    return lab


@pytest.fixture(scope="module")
def client(lab):
    return AdvisedClient(lab, NODES, WRITER)


def stages(lab):
    """Return the values that each stage of a rotation changes once."""
    return {
        "password": (lab.folder / "secrets/galera-password.earlier").exists(),
        "database": lab.ca("database").read_text().count("BEGIN"),
    }


def rows_on(lab, node):
    query = "SET wsrep_sync_wait = 1; SELECT number FROM app.rows_written"
    output = lab.machine(node).sh(f"docker exec $(docker ps -qf name=^galera_{node}) mariadb -Ne '{query}'")
    return set(map(int, output.split()))


def prepare(lab, client, trial):
    """Return the rows that a restore will bring back."""
    if trial.words[0] == "scale":
        lab.params["nodes"] = NODES if EXTRA in lab.params["nodes"] else [*NODES, EXTRA]
    for node in trial.off:
        lab.machine(node).stop()
    if trial.words[0] == "restore":
        lab.book("backup").expect(0)
    return rows_on(lab, "a2")


def run_trial(lab, client, number, kind, tmp_path):
    trial = KINDS[kind]
    words = [*trial.words, *(word for node in trial.off for word in ("--without", node))]
    older_copy = shutil.copytree(lab.home, tmp_path / "copy", ignore=shutil.ignore_patterns("runs", "backups"))
    restored = prepare(lab, client, trial)
    before = stages(lab)
    points = planned_points(lab, trial.words[0], trial.values, trial.off)
    with client.writing():
        interrupt_and_finish(lab, words, points, number, read=client.follow, degraded=bool(trial.off))
        for node in trial.off:
            lab.machine(node).start()
            lab.machine(node).wait_for_ssh()
            follow_advice(lab, [], read=client.follow)
        last_number = len(client.acknowledged)
        until(lambda: len(client.acknowledged) > last_number or client.refused)
    print(f"longest pause: {client.longest_pause:.1f} s")  # noqa: T201
    assert not client.refused, client.refused[:3]
    lab.book("verify").expect(0)

    expected = restored if kind == "restore" else set(client.acknowledged)
    assert all(expected <= rows_on(lab, node) for node in lab.params["nodes"])
    if kind == "restore":
        client.acknowledged = sorted(rows_on(lab, "a2"))
    for name, stage in stages(lab).items():
        assert (stage != before[name]) == bool({name, "all"} & set(trial.words)), f"{name} must advance by one stage"
    if trial.words[0] == "rotate":
        refusal = lab.call([*program("swarmbook"), "run", str(older_copy / lab.file())], env=environment(older_copy))
        refusal.refused(2, "swarmbook explain directory-outdated")


@pytest.mark.parametrize(("number", "kind"), TRIALS)
def test_the_advice_finishes_a_killed_command(lab, client, number, kind, tmp_path):
    run_trial(lab, client, number, kind, tmp_path)
