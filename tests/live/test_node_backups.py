"""The default cluster's backups on its own nodes, from a computer without restic."""

import os
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pymysql
import pytest

from .conftest import until
from .test_recovery import recover_from
from .writer import ask, connect

pytestmark = pytest.mark.long
NODES = ["n1", "n2", "n3"]
WRITER = 3307
ORDERS = """CREATE TABLE parent (id INT PRIMARY KEY); CREATE TABLE log LIKE parent;
CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, a INT, b INT, own INT, price FLOAT,
  CONSTRAINT named FOREIGN KEY (a) REFERENCES parent (id) ON DELETE CASCADE, FOREIGN KEY (b) REFERENCES parent (id),
  FOREIGN KEY (own) REFERENCES orders (id));
CREATE TRIGGER logged AFTER INSERT ON orders FOR EACH ROW INSERT INTO log /* kept; */ VALUES (NEW.id);
INSERT INTO parent VALUES (1), (2); INSERT INTO orders (a, price) VALUES (1, 1.2345678), (2, 3), (2, 4), (1, 5);
DELETE FROM orders WHERE id = 4"""
SHOP = """SET foreign_key_checks = 0; CREATE DATABASE shop CHARACTER SET latin1; USE shop; CREATE SEQUENCE ids NOCACHE;
CREATE TABLE a (id INT AUTO_INCREMENT PRIMARY KEY, t TEXT);
SET foreign_key_checks = 0; CREATE TABLE numbered (id INT PRIMARY KEY DEFAULT NEXTVAL(ids)); SET foreign_key_checks = 1;
CREATE TABLE `b c` (id INT PRIMARY KEY, a INT, FOREIGN KEY (a) REFERENCES a (id)) WITH SYSTEM VERSIONING;
CREATE FUNCTION f(x INT) RETURNS INT DETERMINISTIC RETURN x + 1; CREATE PROCEDURE p() SELECT 'é';
CREATE VIEW v2 AS SELECT f(id) AS n FROM a; CREATE VIEW v1 AS SELECT * FROM v2;
CREATE TRIGGER t BEFORE INSERT ON `b c` FOR EACH ROW SET NEW.id = f(1);
CREATE EVENT e ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DELETE FROM a;
INSERT INTO a () VALUES (), (); INSERT INTO numbered () VALUES (), (); INSERT INTO `b c` VALUES (1, 1); UPDATE `b c` SET a = 2"""


@pytest.fixture(scope="module")
def lab(make_lab):
    return make_lab(NODES, defaults=True, endpoint_writer_port=WRITER)


@pytest.fixture
def without_restic(tmp_path, monkeypatch):
    (tmp_path / "restic").write_text(f"#!/bin/sh\ntouch {tmp_path}/called; exit 127\n")
    (tmp_path / "restic").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    yield
    assert not (tmp_path / "called").exists()


def sql(lab, statements, *options):
    return lab.book("sql", *options, statements).expect(0).out.split()


def dump(lab, *names):
    member = "docker exec $(docker ps -qf name=galera_n2) mariadb-dump"
    text = lab.machine("n2").sh(f"{member} --single-transaction --skip-comments --dump-history {' '.join(names)}")
    # A rename quotes the table's name in its triggers.
    return text.replace("`", "")


def test_a_dropped_table_comes_back_while_a_node_is_off(lab, without_restic):
    lab.ensure_built()
    sql(lab, ORDERS)
    before = dump(lab, "app", "orders")
    sql(
        lab,
        "DROP TABLE orders; DROP TABLE IF EXISTS orders; DELETE FROM parent WHERE id = 2; INSERT INTO parent VALUES (7)",
    )
    lab.machine("n3").stop()
    lab.book("find-statement", "DROP TABLE orders").expect(0, "--only app.orders --into app")
    lab.book("restore", "--only", "app.orders", "--into", "app").expect(0, "without a parent in app.parent: 2")
    assert dump(lab, "app", "orders") == before
    assert sql(lab, "SELECT id FROM parent; SHOW TABLES") == [
        "id",
        "1",
        "7",
        "Tables_in_app",
        "log",
        "orders",
        "parent",
    ]
    lab.book("restore", "--only", "app.orders", "--into", "app").expect(2, "already exists")
    lab.book("restore", "--only", "app.orders", "--into", "rescue").expect(0, "trigger app.logged", "key app.named")
    lab.book("run").expect(0)


def test_a_repeated_restore_keeps_the_triggers_although_the_nodes_lack_the_pinned_image(lab):
    lab.ensure_built()
    sql(lab, "CREATE TABLE p (id INT PRIMARY KEY); CREATE TABLE c (id INT PRIMARY KEY REFERENCES p (id))")
    sql(lab, "CREATE TRIGGER kept BEFORE INSERT ON c FOR EACH ROW DO 1; DROP TABLE c, p")
    # A restore that is killed before its rename leaves these objects.
    unfinished = "swarmbook_restoring_0123456789abcdef"
    sql(lab, f"CREATE TABLE {unfinished} (id INT); CREATE TRIGGER kept BEFORE INSERT ON {unfinished} FOR EACH ROW DO 1")
    # `images --refresh` pins an image that no node has yet.
    pins = lab.folder / "images.json"
    original = pins.read_text()
    pins.write_text(re.sub(r"(galera:\w+-)\w+", r"\g<1>000000000000", original))
    try:
        lab.book("restore", "--only", "app.c", "--into", "app").expect(0, "--only app.p --into app", "DROP TABLE")
    finally:
        pins.write_text(original)
    triggers = "SELECT EVENT_OBJECT_TABLE AS t FROM information_schema.TRIGGERS WHERE TRIGGER_NAME = 'kept'"
    assert sql(lab, triggers) == ["t", "c"]
    lab.book("restore", "--only", "app", "--into", "app").expect(2, "one by one")
    sql(lab, "DROP TABLE c")


def test_a_dropped_database_comes_back_and_overwrites_nothing(lab, without_restic):
    lab.ensure_built()
    sql(lab, SHOP, "--root")
    everything = ("--routines", "--events", "--databases", "shop")
    before = dump(lab, *everything)
    sql(lab, "DROP DATABASE shop", "--root")
    restore = ("restore", "--only", "shop", "--into", "shop")
    lab.book(*restore).expect(0, "ALTER EVENT `shop`.`e` ENABLE")
    assert dump(lab, *everything) == before.replace("PRESERVE ENABLE", "PRESERVE DISABLE")
    lab.book(*restore).expect(0)
    sql(lab, "UPDATE shop.a SET t = 'later'", "--root")
    repeated = lab.book(*restore).expect(1, "table shop.a", "a different object")
    assert "shop.b c" not in repeated.err
    assert sql(lab, "SELECT DISTINCT t FROM shop.a", "--root") == ["t", "later"]

    sql(
        lab,
        "DROP DATABASE shop; CREATE DATABASE shop; CREATE FUNCTION shop.f(x INT) RETURNS INT DETERMINISTIC RETURN 9",
        "--root",
    )
    lab.book(*restore).expect(1, "function shop.f", "a different object of that name exists")
    assert sql(lab, "SELECT * FROM shop.v1", "--root") == ["n", "9", "9"]


def test_a_full_restore_keeps_every_commit_and_the_backups(lab, without_restic):
    lab.ensure_built()
    sql(lab, "CREATE TABLE kept (id INT PRIMARY KEY); INSERT INTO kept VALUES (1)")
    lab.book("restore", "--yes").expect(0, "--snapshot latest")
    sql(lab, "INSERT INTO kept VALUES (2)")
    running = lab.start("restore", "--yes")
    running.until(
        lambda: any(
            lab.machine(node).try_sh("ls -d /var/lib/docker/volumes/*/_data/restore.new")[0] == 0 for node in NODES
        )
    )
    ask(lab, "n1", "INSERT INTO kept VALUES (3)", at=WRITER)
    running.wait().expect(2, "has commits that this restore would discard")
    assert sql(lab, "SELECT id FROM kept") == ["id", "1", "2", "3"]
    # This statement is in the history from before the first restore.
    lab.book("find-statement", "CREATE TABLE kept").expect(0)


def test_a_commit_just_before_the_members_stop_is_not_discarded(lab):
    lab.ensure_built()
    manager = lab.machine("n1")
    manager.sh("docker service rm $(docker service ls -qf name=galera_backup)")
    until(lambda: not any(lab.machine(node).sh("docker ps -qf name=galera_backup") for node in NODES))
    sql(lab, "CREATE TABLE unarchived (id INT PRIMARY KEY); INSERT INTO unarchived VALUES (8)")
    # A restore that is killed while it stops the members leaves this state.
    manager.sh("docker service scale --detach galera_n1=0 galera_n2=0 galera_n3=0")
    until(lambda: not any(lab.machine(node).sh("docker ps -qf name=galera_n") for node in NODES))
    lab.book("restore", "--yes").expect(2, "their data was not changed")
    until(lambda: lab.book("sql", "DO 1").code == 0, pause=2)
    lab.book("run", "--from", "07").expect(0)
    assert sql(lab, "SELECT id FROM unarchived") == ["id", "8"]


def test_backups_survive_a_recovery_and_a_state_transfer(lab, without_restic):
    lab.ensure_built()
    sql(lab, "CREATE TABLE before_outage (id INT PRIMARY KEY); INSERT INTO before_outage VALUES (9)")
    sql(lab, "DROP TABLE before_outage")
    (statement,) = lab.book("find-statement", "DROP TABLE before_outage", "--json").expect(0).json
    marker = "/var/lib/docker/volumes/galera-data/_data/data/removed_by_a_transfer"
    lab.machine("n3").sh(f"touch {marker}")
    for node in NODES:
        lab.docker.api.kill(lab.machine(node).container)
    for node in NODES[:2]:
        lab.machine(node).start()
        lab.machine(node).wait_for_ssh()
    recover_from(lab, "n1")
    lab.machine("n3").start()  # The new history requires a full state transfer.
    lab.machine("n3").wait_for_ssh()
    until(lambda: lab.machine("n3").try_sh(f"test -e {marker}")[0] == 1, pause=2)
    lab.book("run").expect(0)
    restore = ("restore", "--only", "app.before_outage", "--into", "app", "--to", statement["before"])
    lab.book(*restore, "--from", "n3").expect(0)
    assert sql(lab, "SELECT id FROM before_outage") == ["id", "9"]


def test_a_damaged_copy_is_reported_and_another_can_be_used(lab):
    lab.ensure_built()
    sql(lab, "CREATE TABLE spare (id INT PRIMARY KEY); INSERT INTO spare VALUES (5)")
    damaged = f"/var/lib/docker/volumes/galera-data/_data/backups/snapshots/{'0' * 64}"
    lab.machine("n3").sh(f"head -c 300 /dev/urandom > {damaged}")
    copy = ("restore", "--only", "app.spare", "--into", "spare")
    lab.book(*copy).expect(3, "cannot be read", "--from n")
    lab.book("status").expect(1, "a snapshot cannot be read")
    lab.book(*copy, "--from", "n2").expect(0)
    assert sql(lab, "SELECT id FROM spare.spare", "--root") == ["id", "5"]
    lab.machine("n3").sh(f"rm {damaged}")


def test_a_replaced_node_gets_its_own_backup(lab):
    lab.ensure_built()
    lab.book("replace", "n3", "--yes").expect(0, "n3: backups and archived binary logs")
    sql(lab, "CREATE TABLE last (id INT PRIMARY KEY); INSERT INTO last VALUES (6)")
    sql(lab, "DROP TABLE last")
    (reader, *_) = (row["node"] for row in reversed(lab.book("status", "--json").json) if "fenced" in row["galera"])
    lab.book("restore", "--only", "app.last", "--into", "app", "--from", reader).expect(0)
    assert sql(lab, "SELECT id FROM last") == ["id", "6"]


def gtid_positions(lab):
    return {sql(lab, "SELECT @@gtid_binlog_pos FROM drawn LIMIT 1", "--member", node)[1] for node in NODES}


def draw_and_signal(lab, signal, nodes):
    """Insert the value 1 and draw two more on the writer, and then signal the nodes' servers at once."""
    sql(lab, "CREATE OR REPLACE SEQUENCE numbers NOCACHE; CREATE OR REPLACE TABLE drawn (id INT PRIMARY KEY)")
    with closing(connect(lab, NODES[0], WRITER)) as connection, connection.cursor() as cursor:
        cursor.execute("INSERT INTO drawn VALUES (NEXTVAL(numbers))")
        for _ in range(2):
            cursor.execute("DO NEXTVAL(numbers)")
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: lab.machine(node).sh(f"pkill -{signal} -x mariadbd"), nodes))


def writer_node(lab):
    return lab.book("endpoint", "--json").json["writer"]["member"].removeprefix("galera-")


def reports_missing_transactions(lab, node):
    return "InnoDB's position lacks" in lab.machine(node).try_sh(f"docker logs $(docker ps -qf name=galera_{node})")[1]


@pytest.mark.parametrize("signal", ["TERM", "KILL"])
def test_a_member_that_stops_after_nextval_keeps_the_clusters_gtids(lab, signal):
    lab.ensure_built()
    reader = min(set(NODES) - {writer_node(lab)})
    draw_and_signal(lab, signal, [reader])
    until(lambda: lab.book("status").code != 0)
    until(lambda: lab.book("status").code == 0, pause=2)
    assert reports_missing_transactions(lab, reader) == (signal == "KILL")
    sql(lab, "INSERT INTO drawn VALUES (NEXTVAL(numbers))")
    assert len(gtid_positions(lab)) == 1
    sql(lab, "DROP TABLE drawn")
    # After a clean stop, the reader has logged the two values twice. After a crash, its archive has a gap.
    copy = ["--from", reader] if signal == "TERM" else []
    lab.book("restore", "--only", "app.drawn", "--into", "app", *copy).expect(0)
    assert sql(lab, "SELECT id FROM drawn") == ["id", "1", "4"]


def test_members_that_all_crash_after_nextval_continue_after_a_recovery(lab):
    lab.ensure_built()
    writer = writer_node(lab)
    draw_and_signal(lab, "KILL", NODES)
    until(lambda: all(reports_missing_transactions(lab, node) for node in NODES), pause=2)
    until(lambda: "swarmbook recover" in lab.book("status").output, pause=2)
    recover_from(lab, writer, "LOSE")
    sql(lab, "INSERT INTO drawn VALUES (NEXTVAL(numbers))")
    assert len(gtid_positions(lab)) == 1
    # As on a standalone server, a crash can undo the last second's NEXTVAL unless a later commit has flushed it.
    _, first, second = sql(lab, "SELECT id FROM drawn")
    assert first == "1" and second in ("2", "3", "4")


def test_members_that_all_crash_during_writes_keep_the_clusters_gtid_domain(lab):
    lab.ensure_built()
    sql(lab, "CREATE OR REPLACE TABLE drawn (id SERIAL PRIMARY KEY)")
    with closing(connect(lab, NODES[0], WRITER)) as connection, ThreadPoolExecutor() as pool:
        cursor = connection.cursor()
        for _ in range(20):
            cursor.execute("INSERT INTO drawn () VALUES ()")
        kills = [pool.submit(lab.machine(node).sh, "pkill -KILL -x mariadbd") for node in NODES]
        with pytest.raises(pymysql.MySQLError):
            while True:
                cursor.execute("INSERT INTO drawn () VALUES ()")
    for kill in kills:
        kill.result()
    until(lambda: lab.book("status").code == 0, pause=2)
    member = "docker exec $(docker ps -qf name=galera_{}) cat /run/galera/recover.log"
    assert any(",0-0-0" in lab.machine(node).sh(member.format(node)) for node in NODES), "no commit was only prepared"
    sql(lab, "INSERT INTO drawn () VALUES ()")
    (position,) = gtid_positions(lab)
    _, domain = sql(lab, "SELECT @@server_id")
    assert re.fullmatch(rf"{domain}-{domain}-\d+", position)


def test_with_backups_false_removes_the_schedulers(lab):
    lab.ensure_built()
    lab.book("run", "--from", "08", with_backups=False).expect(0)
    assert "backup" not in lab.machine("n1").sh("docker service ls")
    lab.book("status", with_backups=False).expect(0)
    lab.close()


def test_backups_stop_before_they_fill_the_disk(make_lab):
    data = "/srv/small"
    lab = make_lab(["b1"], defaults=True, swarm_managers=1, mariadb_data_path=data, archive_seconds=5)
    lab.book("run", "--to", "06").expect(0)
    machine = lab.machine("b1")
    machine.sh(f"mkdir -p {data} && mount -t tmpfs -o size=2048m,mode=755 tmpfs {data}")
    lab.ensure_built()
    # Leave more than the member's reserve of 512 MiB, but not enough for a restore as well.
    free_mb = int(machine.sh(f"df -m --output=avail {data} | tail -n 1"))
    machine.sh(f"fallocate -l {free_mb - 600}M {data}/filler")
    until(lambda: "below its reserve" in lab.book("status").output, pause=2)
    lab.book("status").expect(1, "swarmbook explain backups-failing")
    count = f"ls {data}/galera/backups/snapshots | wc -l"
    stored = machine.sh(count)
    sql(lab, "CREATE TABLE later (id INT PRIMARY KEY)")
    until(
        lambda: machine.try_sh("grep -E 'task=\"archive\"} [4-9]' /etc/swarmbook/metrics-*/tasks.prom")[0] == 0, pause=2
    )
    assert machine.sh(count) == stored
    machine.sh(f"rm {data}/filler")
    lab.book("run", "--only", "11").expect(0)
    lab.book("status").expect(0)
    lab.book("find-statement", "CREATE TABLE later").expect(0)
