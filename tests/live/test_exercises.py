"""The experiments and the challenges, on the default lab.

Each experiment requires a prediction, explains a wrong one, and confirms the right one.
Each challenge is checked three times: unsolved, after a typical mistake, and after the fix.
"""

import re
import shlex
from collections.abc import Callable, Iterator

import pytest

from swarmbook.exercises.incidents import Attempt, Steps, incidents
from swarmbook.params import Params

from .conftest import Done, Lab
from .kernel import Session, opened

pytestmark = pytest.mark.long
NODES = ["sw1", "sw2", "sw3"]
#: For each experiment: the right prediction, a wrong prediction and its explanation, the patterns expected in the
#: results, and the number of plots.
EXPERIMENTS = {
    "conflict": ("b", "a", "Row locks are local", ["ERROR 1213", "80"], 0),
    "stale_read": ("old", "new", "has not applied it", ["100, after"], 0),
    "quorum": ("nothing", "reads", "wsrep_dirty_reads", ["ERROR 1047", "non-Primary"], 1),
    "state_transfer": ("ist", "sst", "no usable data", ["data kept     IST", "data deleted  SST"], 1),
    "flow_control": ("pause", "continue", "flow control", ["does not apply"], 2),
}
#: For each challenge: the nodes on which a typical wrong answer is run, its command, and the check's expected message.
WRONG = {
    "locked-account": (
        "node",
        "@{mariadb} -e \"GRANT SELECT ON @{database}.challenge_orders TO '@{user}'@'%'\"",
        "account is locked",
    ),
    "held-lock": ("node", "@{mariadb} -e 'UNLOCK TABLES'", "Donor/Desynced"),
    "expired-certificate": ("node", "@{mariadb} -e 'FLUSH SSL'", "certificate has expired"),
    "dropped-table": ("node", "@{mariadb} @{database} < /var/backups/orders/full.sql", "actual 20 of 40"),
    "mtu-mismatch": ("all", "ip link set eth0 mtu $((@{mtu} - 100))", "lost on the way to"),
    "blocked-port": ("node", "iptables -w -I INPUT -p tcp --dport 4567 -j ACCEPT", "non-Primary"),
    "drained-node": ("manager", "docker service scale --detach @{galera}_@{node}=1", "server is not running"),
    "full-disk": ("node", "docker container prune --force", "free disk space: expected"),
    "lost-quorum": ("manager", "docker service scale --detach @{galera}_@{other}=1", "non-Primary"),
    "full-outage": ("local", "swarmbook recover PARAMS --member @{other}", "actual 20 of 40"),
}


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, defaults=True)


@pytest.fixture(autouse=True)
def healthy(lab: Lab) -> Iterator[None]:
    """Build the lab, and reset it after a test that left a challenge unsolved."""
    lab.ensure_built()
    yield
    if (attempt := Attempt.load(lab.folder)) and not attempt.solved:
        lab.book("challenge", "--reset", "--yes").expect(0)


def predict(notebook: Session, prediction: str) -> None:
    notebook.run("parameters", 'prediction: str = ""', f'prediction: str = "{prediction}"').passed()


@pytest.mark.parametrize("name", EXPERIMENTS)
def test_an_experiment_reports_whether_the_learners_prediction_was_right(lab: Lab, name: str) -> None:
    right, wrong, explanation, shown, plots = EXPERIMENTS[name]
    with opened(lab, f"exercises/experiment_{name}.ipynb") as notebook:
        notebook.run("parameters").passed()
        notebook.run("open").passed()
        notebook.run("run").failed("prediction", f'"{right}"')
        predict(notebook, wrong)
        assert notebook.run("run").passed(*shown).pictures == plots
        notebook.run("compare").passed("not confirmed", explanation)
        predict(notebook, right)
        notebook.run("compare").passed("prediction confirmed")
        if name == "stale_read":
            notebook.run("fix").failed("SET SESSION name = value")
            notebook.run("fix", '""', '"SET SESSION wsrep_sync_wait = 2"').failed("1 covers SELECT")
            (solution,) = notebook.boxes("fix-solution", "python")
            notebook.run("fix", 'setting = ""', solution).passed("90, after")


def test_the_hard_way_exercise_refuses_an_already_built_cluster(lab: Lab) -> None:
    with opened(lab, "exercises/hard_way.ipynb") as notebook:
        notebook.run("parameters").passed()
        notebook.run("open").passed()
        notebook.run("prepare").failed("swarmbook destroy")


def test_the_lab_is_healthy_after_all_experiments(lab: Lab) -> None:
    lab.book("verify").expect(0)
    databases = lab.machine("sw1").sh("docker exec $(docker ps -qf name=galera_sw1) mariadb -e 'SHOW DATABASES'")
    assert "swarmbook_experiment" not in databases
    assert "4789" not in lab.machine("sw3").sh("iptables -t raw -S PREROUTING")


def perform(lab: Lab, steps: Steps) -> None:
    attempt = Attempt.load(lab.folder)
    assert attempt is not None
    for host, script in attempt.commands(steps, Params(**lab.params)):
        if host != "local":
            lab.machine(host).sh(f"set -e\n{script}")
            continue
        _, verb, _, *options = shlex.split(script)
        # Without a terminal, the plan's digest replaces the typed confirmation.
        digest = re.findall(r"add --approve (\S+)", lab.book(verb, *options).expect(2, "LOSE").output)[0]
        lab.book(verb, *options, "--approve", digest).expect(0)


def check(lab: Lab, *options: str) -> Done:
    return lab.book("challenge", "--check", *options)


@pytest.mark.parametrize("name", WRONG)
def test_a_challenge_passes_its_check_only_after_the_right_fix(lab: Lab, name: str) -> None:
    assert WRONG.keys() == incidents().keys()
    at, answer, message = WRONG[name]
    lab.book("challenge", "--name", name).expect(0, f"Challenge: {name}")
    check(lab).expect(1, "service is back: expected yes, actual no", "--hint")

    perform(lab, [{"at": at, "run": answer}])
    if name in ("dropped-table", "full-outage"):
        assert "service is back: expected" not in check(lab, "--wait").expect(1, message, "missing orders").output
    else:
        check(lab).expect(1, message)
    if name == "full-outage":  # this challenge's wrong answer cannot be undone, so reset the lab
        lab.book("challenge", "--reset").expect(0, "forked-")
        lab.book("challenge", "--name", name).expect(0)

    lab.book("challenge", "--hint").expect(0, "Hint 1 of 3")
    perform(lab, incidents()[name].solution)
    check(lab, "--wait").expect(0)
    lab.swarmbook("audit", str(lab.runs[-1])).expect(0)
    (row,) = (row for row in lab.swarmbook("grades", "runs", "--json").expect(0).json if row["exercise"] == name)
    assert (row["result"], row["hints"], row["commits lost"][:5]) == ("solved", "1 of 3", "0 of ")


def test_a_reset_removes_an_unsolved_fault(lab: Lab) -> None:
    lab.book("challenge", "--name", "held-lock").expect(0)
    lab.book("challenge", "--seed", "1").refused(2, "--check", "--reset")
    lab.book("challenge", "--debrief").expect(0, "FLUSH TABLES WITH READ LOCK")
    assert "rebuilt" not in lab.book("challenge", "--reset").expect(0).output
    lab.book("status").expect(0)
    check(lab).refused(2, "no challenge has been started")


def test_an_experiment_runs_headless(lab: Lab) -> None:
    lab.book("run", "--only", "notebooks/exercises/experiment_conflict.ipynb", "-p", "prediction=b").expect(0)
