"""A member rejoins by IST. MariaDB reports it as non-primary until it has applied a membership change."""

import time

import pytest

from benchmarks.size import throttle_command
from swarmbook.agent.links import PID_FILE

from .conftest import until
from .test_endpoint import NODES, agent_status, container, inside, writer
from .test_stalls import reader, root, session

pytestmark = pytest.mark.long
ALL_PACKETS = "INPUT ! -i lo -j DROP"
IST_PACKETS = "INPUT -p tcp --dport 4568 -j DROP"
#: The supervisor restarts a server that stays outside the primary component for this long.
GRACE_S = 30
#: Less than the 300 s that the supervisor allows for a normal shutdown.
RESTART_TIMEOUT_S = 200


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
