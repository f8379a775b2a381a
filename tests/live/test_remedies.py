"""The automatic remedies do no harm to a cluster that is merely busy.

The last test runs seeded pairs of ordinary events with and without the remedies. SWARMBOOK_PAIRS sets their number.
"""

import contextlib
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from . import events
from .conftest import until
from .test_endpoint import NODES, WRITER, agent_status, container, writer
from .test_stalls import FOLDER, app, commits, is_open, lab, metrics, root, session  # noqa: F401
from .writer import connect

pytestmark = pytest.mark.long
SWITCH = f"{FOLDER}/test-without-remedies"
BURST = "BEGIN NOT ATOMIC FOR i IN 1..{} DO INSERT INTO beat VALUES (); END FOR; END"


@pytest.fixture
def cluster(lab):  # noqa: F811
    writer(lab)
    events.prepare(lab)
    return lab


def roles(cluster):
    current = writer(cluster)
    return [current, *(node for node in NODES if node != current)]


def status(cluster, node, name):
    return root(cluster, node, f"SHOW STATUS LIKE 'wsrep_{name}'").split()[1]


@contextlib.contextmanager
def dumping(cluster, node):
    holder = session(cluster, node, "LOCK TABLES beat READ; DO SLEEP(600)")
    try:
        yield holder
    finally:
        if is_open(cluster, node, holder):
            root(cluster, node, f"KILL {holder}")


def test_one_of_two_dumps_is_ended(cluster):
    _, first, second = roles(cluster)
    with dumping(cluster, first) as one, dumping(cluster, second) as other:
        app(cluster, BURST.format(200))
        assert sorted([is_open(cluster, first, one), is_open(cluster, second, other)]) == [False, True]


def test_flow_control_is_suspended_twice_in_a_row(cluster):
    for _ in range(2):
        node = roles(cluster)[1]
        with dumping(cluster, node) as holder:
            app(cluster, BURST.format(100))
            assert int(status(cluster, node, "local_recv_queue")) > 60
            assert is_open(cluster, node, holder)


def test_a_lagging_reader_disconnects_its_clients_and_is_unhealthy_everywhere(cluster):
    node = roles(cluster)[1]
    before = [container(cluster, name) for name in NODES]
    with connect(cluster, node) as pooled, dumping(cluster, node) as holder:
        assert commits(cluster)
        until(lambda: not is_open(cluster, node, pooled.thread_id()), pause=1)
        assert "swarmbook_member_lagging 1" in metrics(cluster, node)
        cluster.book("status").expect(1)
        cluster.book("roll", "members", wait_timeout=10).expect(3)
        cluster.book("switch-writer", node).refused(3)
        assert is_open(cluster, node, holder)
    assert [container(cluster, name) for name in NODES] == before
    cluster.book("roll", "members").expect(0)  # `status` fails until the roll is finished


def test_the_role_returns_if_the_successor_does_not_accept_it(cluster):
    current, target, _ = roles(cluster)
    term = agent_status(cluster, current)["term"]
    offer = f"term = term + 1, uuid = '{status(cluster, target, 'gcomm_uuid')}', name = 'galera-{target}', asked = 'offered'"
    with events.Observer(cluster, writes=False) as observer:
        with dumping(cluster, target):
            assert commits(cluster)
            root(cluster, current, f"UPDATE swarmbook.writer SET {offer}")
            until(lambda: agent_status(cluster, current)["term"] == term + 2)
            until(lambda: commits(cluster))
        assert writer(cluster) == current
    assert not observer.harms


def test_a_backup_stage_on_the_writer_is_ended_without_disconnecting_clients(cluster):
    current = writer(cluster)
    with connect(cluster, current, WRITER) as idle:
        holder = session(cluster, current, "BACKUP STAGE START; BACKUP STAGE BLOCK_DDL; DO SLEEP(600)")
        until(lambda: not is_open(cluster, current, holder))
        assert writer(cluster) == current
        assert idle.query("INSERT INTO beat VALUES ()") == 1


def test_our_own_backup_on_the_writer_disconnects_no_client(cluster):
    current = writer(cluster)
    stages = "BACKUP STAGE START; BACKUP STAGE BLOCK_DDL; DO SLEEP(10); SHOW STATUS LIKE 'wsrep_local_state_comment'"
    with connect(cluster, current, WRITER) as idle:
        as_backup = f"docker exec --user mysql {container(cluster, current)} mariadb --user=mysql -Ne"
        assert cluster.machine(current).sh(f'{as_backup} "{stages}"').endswith("Donor/Desynced")
        assert idle.query("INSERT INTO beat VALUES ()") == 1
    assert writer(cluster) == current


@contextlib.contextmanager
def read_locks(cluster, nodes):
    holders = {node: session(cluster, node, "FLUSH TABLES WITH READ LOCK; DO SLEEP(600)") for node in nodes}
    try:
        yield
    finally:
        for node, holder in holders.items():
            if is_open(cluster, node, holder):
                root(cluster, node, f"KILL {holder}")


def test_commits_resume_after_a_global_read_lock_on_every_member(cluster):
    with read_locks(cluster, reversed(roles(cluster))):
        until(lambda: commits(cluster), timeout=120)


def test_an_idle_writer_is_replaced_although_both_readers_have_a_global_read_lock(cluster):
    current, *readers = roles(cluster)
    with read_locks(cluster, readers):
        cluster.machine(current).sh("pkill -KILL -x mariadbd")
        until(lambda: any(agent_status(cluster, node).get("writer") for node in readers), timeout=120, pause=1)


def test_a_read_does_not_cost_the_writer_its_role_during_a_disk_pause(cluster):
    current = writer(cluster)
    view = status(cluster, current, "cluster_conf_id")
    app(cluster, "CREATE OR REPLACE PROCEDURE report() SELECT SLEEP(600) FROM (SELECT COUNT(*) FROM beat) counted")
    report = session(cluster, current, "CALL report()")
    events.pause_disk(cluster, current)
    assert is_open(cluster, current, report)
    assert status(cluster, current, "cluster_conf_id") == view
    root(cluster, current, f"KILL {report}; DROP PROCEDURE report")


def test_status_fails_if_an_agent_does_not_respond(cluster):
    machine = cluster.machine(roles(cluster)[1])
    cluster.book("status").expect(0)
    machine.signal_agent("STOP")
    try:
        cluster.book("status").expect(1)
    finally:
        machine.signal_agent("CONT")


def test_a_long_alter_survives_a_late_agent_and_a_paused_disk(cluster):
    current, reader, _ = roles(cluster)
    view = status(cluster, current, "cluster_conf_id")
    app(cluster, "INSERT INTO altered (id) SELECT seq FROM seq_1000_to_2000")
    with (
        connect(cluster, current, WRITER) as idle,
        connect(cluster, current, WRITER) as client,
        ThreadPoolExecutor() as pool,
    ):
        client._read_timeout = 600
        change = pool.submit(client.query, f"-- V7\nALTER TABLE altered ADD {events.SLOW_COLUMN}")
        until(lambda: "V7" in root(cluster, current, "SHOW PROCESSLIST"))
        disk = pool.submit(events.pause_disk, cluster, reader, 8)
        cluster.machine(current).signal_agent("STOP")
        time.sleep(1.5)
        cluster.machine(current).signal_agent("CONT")
        assert not change.done()
        disk.result()
        change.result()
        assert events.rows(idle, "SELECT 1") == [(1,)]
    assert status(cluster, current, "cluster_conf_id") == view


@pytest.mark.parametrize("writes", [False, True])
def test_two_paused_disks_cost_no_member(cluster, writes):
    current, first, second = roles(cluster)
    view = status(cluster, current, "cluster_conf_id")
    with events.Observer(cluster, writes=writes) as observer, ThreadPoolExecutor() as pool:
        earlier = pool.submit(events.pause_disk, cluster, first, 15)
        time.sleep(2)
        events.pause_disk(cluster, second, 13)
        earlier.result()
    assert "quorum lost" not in observer.harms
    assert writes or status(cluster, current, "cluster_conf_id") == view


def test_an_evicted_member_is_back_in_time_for_a_second_failure(cluster):
    current, first, second = roles(cluster)
    assert "gmcast.time_wait = PT5S" in root(cluster, current, "SELECT @@wsrep_provider_options")
    size = "SHOW STATUS LIKE 'wsrep_cluster_size'"
    with events.Observer(cluster, writes=True) as observer, connect(cluster, current) as connection:
        cluster.machine(first).sh("pkill -STOP -x mariadbd")
        until(lambda: events.rows(connection, size)[0][1] == "2", pause=0.1)
        cluster.machine(first).sh("pkill -CONT -x mariadbd")
        until(lambda: agent_status(cluster, first).get("reader") and events.rows(connection, size)[0][1] == "3")
        cluster.machine(second).sh("pkill -KILL -x mariadbd")
        until(lambda: events.rows(connection, size)[0][1] == "2")
        assert commits(cluster)
        writer(cluster)
    assert not observer.harms
    assert not observer.lost_commits()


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
@pytest.mark.parametrize("seed", range(1, 1 + int(os.environ.get("SWARMBOOK_PAIRS", "3"))))
def test_the_remedies_add_no_harm(lab, seed, writes):  # noqa: F811
    with_remedies = run_pair(lab, seed, writes=writes, remedies=True)
    without = run_pair(lab, seed, writes=writes, remedies=False)
    assert "second writer" not in with_remedies
    assert with_remedies <= without
