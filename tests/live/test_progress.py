"""A command shows the progress of a slow state transfer or upgrade, and waits for it beyond wait_timeout."""

import re

import pytest

from benchmarks.size import throttle_command
from swarmbook.agent.paths import RUN

from .conftest import until
from .test_endpoint import NODES, agent_status, container, inside, writer
from .test_stalls import FOLDER, reader, root

pytestmark = pytest.mark.long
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
