"""A member rejoins by a slow or interrupted state transfer, or after a slow upgrade.

MariaDB reports a joiner as non-primary until it has applied a membership change.
A command shows the progress, and waits for it beyond wait_timeout. The first test needs an unthrottled network.
"""

import re
import time

import pytest

from benchmarks.size import throttle_command
from swarmbook.agent.links import PID_FILE
from swarmbook.agent.paths import RUN

from .conftest import until
from .test_endpoint import NODES, agent_status, container, inside, writer
from .test_stalls import FOLDER, reader, root, session

pytestmark = pytest.mark.long
ALL_PACKETS = "INPUT ! -i lo -j DROP"
IST_PACKETS = "INPUT -p tcp --dport 4568 -j DROP"
#: The supervisor restarts a server that stays outside the primary component for this long.
GRACE_S = 30
#: Less than the 300 s that the supervisor allows for a normal shutdown.
RESTART_TIMEOUT_S = 200
TIMEOUT_S = 40
#: Pauses the upgrade 20 times for 5 s. After each pause, the upgrade runs until its log has grown.
#: The upgrade starts mariadb-check several times, so each pause first waits until that program is running.
SLOW_UPGRADE = """for pause in $(seq 20); do
  until pkill -STOP mariadb-check; do sleep 0.01; done
  sleep 5; size=$(stat -c %s {log}); pkill -CONT mariadb-check
  while [ $(stat -c %s {log}) = $size ]; do sleep 0.01; done
done"""


@pytest.fixture(scope="module")
def lab(make_lab):
    lab = make_lab(NODES, with_endpoint=True)
    lab.ensure_built()
    return lab


def in_network(lab, node):
    """Return the prefix that runs one of a node's programs in its member's network namespace."""
    pid = lab.machine(node).sh(f"docker inspect -f '{{{{.State.Pid}}}}' {container(lab, node)}")
    return f"nsenter -n -t {pid}"


def wait_for_size(lab, node, size):
    until(lambda: agent_status(lab, node).get("members") == size, pause=0.5)


def is_joining(lab, node):
    return agent_status(lab, node).get("state", "").startswith("Joining")


def test_a_joiner_that_its_donor_never_reached_is_restarted(lab):
    node, source = reader(lab), writer(lab)
    machine, member, network = lab.machine(node), container(lab, node), in_network(lab, node)
    machine.sh(f"{network} iptables -I {ALL_PACKETS}; {network} iptables -I {IST_PACKETS}")
    wait_for_size(lab, source, 2)
    root(lab, source, "CREATE TABLE unreached (id INT PRIMARY KEY); INSERT INTO unreached VALUES (1)")

    # A joiner exits when its donor reports the failure. The second partition makes it miss that report.
    machine.sh(
        f"since=$(date +%s); {network} iptables -D {ALL_PACKETS}; "
        f"until docker logs --since $since {member} 2>&1 | grep -q 'Requesting state transfer: success'; "
        f"do sleep 0.05; done; {network} iptables -I {ALL_PACKETS}"
    )
    logs = f"docker logs {container(lab, source)} 2>&1"
    until(lambda: f"(galera-{node}) failed" in lab.machine(source).sh(logs), pause=0.5)
    wait_for_size(lab, source, 2)
    machine.sh(f"{network} iptables -D {ALL_PACKETS}; {network} iptables -D {IST_PACKETS}")
    wait_for_size(lab, source, 3)
    assert is_joining(lab, node)
    assert machine.sh(f"{network} ss -Hltn sport = 4568")

    until(lambda: agent_status(lab, node).get("reader"), timeout=RESTART_TIMEOUT_S, pause=1)
    assert container(lab, node) == member
    assert root(lab, node, "SELECT id FROM unreached") == "1"


def test_a_member_that_was_behind_when_it_was_killed_finishes_a_slow_transfer(lab):
    node, source = reader(lab), writer(lab)
    machine, killed = lab.machine(node), container(lab, node)
    root(lab, source, "CREATE TABLE missed (id INT PRIMARY KEY, filler BLOB)")
    session(lab, node, "FLUSH TABLES WITH READ LOCK; SELECT SLEEP(600)")
    inserts = "FOR id IN 1..1000 DO INSERT INTO missed VALUES (id, REPEAT(RANDOM_BYTES(1000), 30)); END FOR"
    root(lab, source, f"DELIMITER //\n{inserts}")
    for donor in set(NODES) - {node}:
        lab.machine(donor).sh(throttle_command(donor, 200, port=4568))

    machine.sh(f"docker kill {killed}")
    until(lambda: container(lab, node) not in ("", killed))
    until(lambda: is_joining(lab, node), pause=0.5)
    server = container(lab, node), inside(lab, node, f"cat {PID_FILE}")
    started = time.monotonic()
    until(lambda: agent_status(lab, node).get("component") == "Primary", pause=1)
    assert time.monotonic() - started > GRACE_S, "the member became primary too soon"
    until(lambda: agent_status(lab, node).get("reader"), pause=1)
    assert (container(lab, node), inside(lab, node, f"cat {PID_FILE}")) == server
    assert root(lab, node, "SELECT COUNT(*) FROM missed") == "1000"
    root(lab, source, "DROP TABLE missed")


def wait_with_run(lab, node, task):
    """Run the Galera phase, and return the amounts done that it showed for a task with a known total."""
    done = lab.book("run", "--only", "07", "-p", f"wait_timeout={TIMEOUT_S}").expect(0)
    assert lab.summary()["seconds"] > 1.5 * TIMEOUT_S, f"the task was not slow:{done}"
    assert agent_status(lab, node)["reader"]
    amounts = re.findall(rf"{task} on {node}: ([\d,]+) of about ", done.output)
    assert len(set(amounts)) > 1 and re.search(rf"{task} on {node}: .* left", done.output), done
    return [int(amount.replace(",", "")) for amount in amounts]


def test_a_slow_incremental_state_transfer(lab):
    node, source = reader(lab), writer(lab)
    paused = container(lab, node)
    lab.machine(node).sh(f"docker pause {paused}")
    until(lambda: agent_status(lab, source).get("members") == 2)
    root(lab, source, "CREATE TABLE missed (id INT PRIMARY KEY, filler BLOB)")
    inserts = "FOR id IN 1..2000 DO INSERT INTO missed VALUES (id, REPEAT(RANDOM_BYTES(1000), 30)); END FOR"
    root(lab, source, f"DELIMITER //\n{inserts}")
    for donor in set(NODES) - {node}:
        lab.machine(donor).sh(throttle_command(donor, 180, port=4568))
    lab.machine(node).sh(f"docker kill {paused}")
    until(lambda: container(lab, node) not in ("", paused))
    until(lambda: "Receiving IST" in lab.machine(node).try_sh(f"docker logs {container(lab, node)}")[1], pause=1)
    assert max(wait_with_run(lab, node, "IST")) <= 2100
    assert root(lab, node, "SELECT COUNT(*) FROM missed") == "2000"


def test_a_slow_full_state_transfer(lab):
    node = reader(lab)
    machine = lab.machine(node)
    for donor in set(NODES) - {node}:
        lab.machine(donor).sh(throttle_command(donor, 110))
    machine.sh(f"docker kill {container(lab, node)} && rm -r {FOLDER}/data")
    until(lambda: machine.try_sh(f"test -d {FOLDER}/data/.sst")[0] == 0)
    wait_with_run(lab, node, "SST")


def test_a_slow_upgrade(lab):
    node = reader(lab)
    machine, old = lab.machine(node), container(lab, node)
    for first in range(0, 3000, 500):
        create = "EXECUTE IMMEDIATE CONCAT('CREATE TABLE t', n, ' (id INT PRIMARY KEY)')"
        root(lab, node, f"DELIMITER //\nFOR n IN {first}..{first + 499} DO {create}; END FOR")
    machine.sh(f"echo 11.4 > {FOLDER}/series; echo 11.4.0-MariaDB > {FOLDER}/data/mariadb_upgrade_info")
    machine.sh(f"chown --reference {FOLDER}/data {FOLDER}/data/mariadb_upgrade_info; docker stop {old}")
    new = until(lambda: (found := container(lab, node)) != old and found)
    machine.sh(f"docker exec -d {new} sh -c '{SLOW_UPGRADE.format(log=RUN / 'upgrade.log')}'")
    until(lambda: machine.try_sh("pgrep mariadb-check")[0] == 0)
    wait_with_run(lab, node, "upgrade")
    assert machine.sh(f"cat {FOLDER}/series") == inside(lab, node, "cat /usr/share/swarmbook/series")
