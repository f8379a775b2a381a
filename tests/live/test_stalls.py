"""Faults in which nothing crashes. The cluster must keep committing, and never overwrite the only copy of any data."""

import contextlib
import shlex

import pymysql
import pytest

from .conftest import until
from .test_divergence import failed
from .test_endpoint import NODES, WRITER, agent_status, container, inside, writer
from .writer import ask

pytestmark = pytest.mark.long
FOLDER = "/var/lib/docker/volumes/galera-data/_data"
ONLY_HERE = "SET wsrep_on = OFF, sql_log_bin = OFF;"
NO_WAITING = "--init-command='SET wsrep_sync_wait = 0'"


@pytest.fixture(scope="module")
def lab(make_lab):
    lab = make_lab(
        NODES, lab_disk_gb=5, endpoint_writer_port=WRITER, with_endpoint=True, mariadb_binlog_days=1, mariadb_port=3306
    )
    lab.ensure_built()
    app(lab, "CREATE OR REPLACE TABLE beat (id INT AUTO_INCREMENT PRIMARY KEY)")
    return lab


def app(lab, statement):
    return ask(lab, NODES[0], statement, at=WRITER)


def root(lab, node, statements):
    """Run statements without waiting for replication, so that a stalled member answers too."""
    return inside(lab, node, f"mariadb -N app {NO_WAITING} -e {shlex.quote(statements)}")


def commits(lab):
    with contextlib.suppress(pymysql.OperationalError):
        return app(lab, "INSERT INTO beat VALUES ()") == []
    return False


def reader(lab):
    current = writer(lab)
    return next(node for node in NODES if node != current)


def session(lab, node, statements):
    """Run statements that end with a SLEEP as root in the background. Return the session's ID once it sleeps."""
    lab.machine(node).sh(f"docker exec -d {container(lab, node)} mariadb app -e {shlex.quote(statements)}")
    return until(lambda: root(lab, node, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"))


def is_open(lab, node, session_id):
    return bool(root(lab, node, f"SELECT ID FROM information_schema.PROCESSLIST WHERE ID = {session_id}"))


@contextlib.contextmanager
def rejoining(lab, node):
    """After the ``with`` block, wait until the member has a new container and all members serve again."""
    before = container(lab, node)
    yield
    until(lambda: container(lab, node) not in ("", before))
    writer(lab)


def metrics(lab, node):
    return inside(lab, node, "curl -s 127.0.0.1:9200/metrics")


def set_aside(lab):
    return [node for node in NODES if lab.machine(node).try_sh(f"test -f {FOLDER}/forked-*/ibdata1")[0] == 0]


def test_a_blocked_switchover_is_withdrawn(lab):
    node, target = writer(lab), reader(lab)
    app(lab, "CREATE TABLE slow (id INT PRIMARY KEY, v INT) SELECT 1 AS id")
    blocker = session(lab, node, "UPDATE slow SET v = SLEEP(600)")
    lab.book("switch-writer", target).refused(3, f"session {blocker} of root", "swarmbook explain switchover-blocked")
    until(lambda: commits(lab))
    assert writer(lab) == node and is_open(lab, node, blocker)
    root(lab, node, f"KILL {blocker}")
    lab.book("switch-writer", target).expect(0)


@pytest.mark.parametrize("lock", ["FLUSH TABLES WITH READ LOCK", "BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT"])
def test_a_global_read_lock_on_the_writer_is_ended(lab, lock):
    node = writer(lab)
    holder = session(lab, node, f"{lock}; DO SLEEP(600)")
    assert root(lab, node, "SHOW STATUS LIKE 'wsrep_local_state_comment'").endswith("Donor/Desynced")
    until(lambda: not is_open(lab, node, holder))
    until(lambda: commits(lab))


def test_a_waiting_request_for_the_global_read_lock_is_cancelled(lab):
    node = writer(lab)
    app(lab, "CREATE TABLE queued (id INT PRIMARY KEY, v INT) SELECT 1 AS id")
    update = session(lab, node, "UPDATE queued SET v = SLEEP(600)")
    session(lab, node, "FLUSH TABLES WITH READ LOCK")
    request = "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'FLUSH%' AND STATE LIKE 'Waiting%'"
    until(lambda: root(lab, node, request))
    until(lambda: commits(lab))
    assert not root(lab, node, request) and is_open(lab, node, update)
    root(lab, node, f"KILL {update}")


def test_status_names_the_session_that_holds_up_commits(lab):
    node = writer(lab)
    holder = session(lab, node, "LOCK TABLES beat READ; DO SLEEP(600)")
    session(lab, node, "INSERT INTO beat VALUES ()")
    until(lambda: f"session {holder} of root" in metrics(lab, node))
    lab.book("status").expect(1, f"{node}: session {holder} of root", "swarmbook explain commits-stalled")
    root(lab, node, f"KILL {holder}")
    until(lambda: lab.book("status").code == 0)


@pytest.mark.parametrize(
    ("fault", "repair", "named"),
    [
        *(
            (
                f"iptables -w -I {rule} -j DROP",
                f"iptables -w -D {rule} -j DROP",
                [port, "swarmbook explain ports-closed"],
            )
            for rule, port in [
                ("INPUT -p tcp --syn --dport 2377", "2377/tcp"),
                ("INPUT -p udp --dport 4789", "4789/udp"),
            ]
        ),
        (
            "ip link set eth0 mtu 1300",
            "ip link set eth0 mtu {mtu}",
            ["MTU 1300", "swarmbook explain packets-too-large"],
        ),
    ],
    ids=["swarm port", "overlay port", "MTU"],
)
def test_verify_names_a_network_fault(lab, fault, repair, named):
    machine = lab.machine(reader(lab))
    mtu = machine.sh("cat /sys/class/net/eth0/mtu")
    machine.sh(fault)
    try:
        lab.book("verify").refused(1, *named)
    finally:
        machine.sh(repair.format(mtu=mtu))
    writer(lab)


def test_verify_names_unsafe_definers(lab):
    node = writer(lab)
    objects = {
        "PROCEDURE put": "() INSERT INTO beat VALUES ()",
        "PROCEDURE safe_read": "() SELECT REPLACE(id, 1, 2) AS last_update FROM beat",
        "FUNCTION safe_put": "() RETURNS INT SQL SECURITY INVOKER BEGIN INSERT INTO beat VALUES (); RETURN 1; END",
        "VIEW indirect": " AS SELECT safe_put()",
        "DEFINER=gone@localhost VIEW orphan": " AS SELECT 1",
    }
    root(lab, node, "".join(f'EXECUTE IMMEDIATE "CREATE {name}{body}";' for name, body in objects.items()))
    done = lab.book("verify").refused(1, "app.put", "app.indirect", "app.orphan", "swarmbook explain unsafe-definer")
    assert "app.safe_" not in done.output and len(failed(lab)) == 2
    root(lab, node, "DROP PROCEDURE put; DROP VIEW indirect, orphan")


def test_a_table_lock_on_a_reader_does_not_stop_commits(lab):
    node, settings = reader(lab), "SELECT @@wsrep_slave_threads, @@wsrep_provider_gcs_fc_limit"
    before = root(lab, node, settings)
    holder = session(lab, node, "LOCK TABLES beat READ; DO SLEEP(600)")
    # Far more commits than the receive queue holds before flow control starts.
    app(lab, "BEGIN NOT ATOMIC FOR i IN 1..200 DO INSERT INTO beat VALUES (); END FOR; END")
    assert int(root(lab, node, "SHOW STATUS LIKE 'wsrep_local_recv_queue'").split()[1]) > 150
    assert is_open(lab, node, holder) and not agent_status(lab, node)["reader"]
    root(lab, node, f"KILL {holder}")
    count = "SELECT COUNT(*) FROM beat"
    assert root(lab, writer(lab), count) == root(lab, node, f"SET wsrep_sync_wait = 1; {count}")
    assert root(lab, node, settings) == before


def test_naming_another_account_as_definer_evicts_no_member(lab):
    node = writer(lab)
    views = "SHOW STATUS LIKE 'wsrep_cluster_conf_id'"
    before = root(lab, node, views)
    definer = "DEFINER=`root`@`localhost`"
    app(lab, f"/*!50001 CREATE ALGORITHM=UNDEFINED */ /*!50013 {definer} */ /*!50001 VIEW v AS SELECT 1 */")
    app(lab, f"/*!50003 CREATE*/ /*!50017 {definer}*/ /*!50003 TRIGGER t AFTER DELETE ON beat FOR EACH ROW DO 1 */")
    definers = (
        "SET wsrep_sync_wait = 7; SELECT DEFINER FROM information_schema.VIEWS WHERE TABLE_SCHEMA = 'app' "
        "UNION ALL SELECT DEFINER FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = 'app'"
    )
    assert [root(lab, each, definers).split() for each in NODES] == [["app@%", "app@%"]] * 3
    assert root(lab, node, views) == before


def test_a_member_that_fails_a_schema_change_rejoins_without_keeping_its_old_data(lab):
    node = reader(lab)
    root(lab, node, f"{ONLY_HERE} CREATE TABLE twice (id INT PRIMARY KEY)")
    with rejoining(lab, node):
        app(lab, "CREATE TABLE twice (id INT PRIMARY KEY)")
    assert set_aside(lab) == []
    lab.machine(node).sh(f"rm {FOLDER}/evicted")


def test_a_statement_that_evicts_a_member_fails_verify(lab):
    node = writer(lab)
    root(lab, node, f"{ONLY_HERE} CREATE VIEW early AS SELECT 1")
    with rejoining(lab, node), pytest.raises(pymysql.OperationalError):
        app(lab, "CREATE VIEW early AS SELECT 1")
    assert "swarmbook_member_evicted 1" in metrics(lab, node)
    lab.book("verify").refused(1, f"{FOLDER}/evicted", "swarmbook explain member-evicted")
    lab.machine(node).sh(f"rm {FOLDER}/evicted")


def test_a_member_that_cannot_record_its_failure_to_apply_a_change_is_replaced(lab):
    node = reader(lab)
    machine = lab.machine(node)
    app(lab, "CREATE TABLE holes (id INT PRIMARY KEY, v INT) SELECT 1 id, 0 v")
    root(lab, node, f"SET wsrep_sync_wait = 7; {ONLY_HERE} DELETE FROM holes")
    # Galera keeps the old file open, so its write is lost, as on a full disk.
    machine.sh(f"cd {FOLDER}/data && cp -p grastate.dat copy && mv copy grastate.dat")
    with rejoining(lab, node):
        app(lab, "UPDATE holes SET v = 1")
    assert root(lab, node, "SELECT v FROM holes") == "1"
    machine.sh(f"rm -rf {FOLDER}/forked-*")


def test_data_without_a_readable_position_is_set_aside(lab):
    node = reader(lab)
    with rejoining(lab, node):
        damage = f"dd if=/dev/urandom of={FOLDER}/data/ib_logfile0 bs=4096 count=1 conv=notrunc"
        lab.machine(node).sh(f"{damage} && docker kill {container(lab, node)}")
    assert set_aside(lab) == [node]
    lab.machine(node).sh(f"rm -r {FOLDER}/forked-*")
    lab.book("verify").expect(0)
