"""Run every challenge on one lab, and check it three times: unsolved, after a typical mistake, and after the fix."""

import re
import shlex
from collections.abc import Callable, Iterator

import pytest

from swarmbook.exercises.incidents import Attempt, Steps, incidents
from swarmbook.params import Params

from .conftest import Done, Lab

pytestmark = pytest.mark.long
NODES = ["c1", "c2", "c3"]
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
    return make_lab(NODES)


@pytest.fixture(autouse=True)
def healthy(lab: Lab) -> Iterator[None]:
    """Build the lab, and reset it after a test that left a challenge unsolved."""
    lab.ensure_built()
    yield
    if (attempt := Attempt.load(lab.folder)) and not attempt.solved:
        lab.book("challenge", "--reset", "--yes").expect(0)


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
