"""What an application can do in its own schema, and what clients see of a member's health. Runs on both MariaDB series."""

import contextlib
import os
import threading
import time

import pymysql
import pytest

from .conftest import until
from .test_endpoint import NODES, READER, WRITER, connect, inside, writer
from .writer import create_unreplicated

pytestmark = pytest.mark.long
MAX_CONNECTIONS = 40
SETTINGS = [
    f"max_connections={MAX_CONNECTIONS}",
    "default_time_zone=Europe/Berlin",
    "lower_case_table_names=1",
    "binlog_format=ROW",
    "wsrep_provider_options=gcs.fc_limit=99;gcache.size=64M",
]


@pytest.fixture(scope="module", params=os.environ.get("SWARMBOOK_TEST_SERIES", "11.8 10.11").split())
def lab(request, make_lab):
    made = make_lab(
        NODES,
        lab_disk_gb=8,
        endpoint_writer_port=WRITER,
        endpoint_reader_port=READER,
        with_endpoint=True,
        mariadb_version=request.param,
        mariadb_binlog_days=1,
        mariadb_settings=SETTINGS,
        mariadb_unreplicated=["app.scratch"],
    )
    made.ensure_built()
    yield made
    made.close()


def app(lab, *statements):
    """Run statements as the application, through the writer endpoint, and return the rows of the last one."""
    with contextlib.closing(connect(lab, NODES[0], WRITER)) as connection, connection.cursor() as cursor:
        connection.autocommit(True)
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchall()


def root(lab, node, query):
    return inside(lab, node, f'mariadb -N app -e "SET wsrep_sync_wait = 7; {query}"')


def everywhere(lab, query):
    """Run a query on every member, assert that the results are equal, and return the result."""
    (result,) = {root(lab, node, query) for node in NODES}
    return result


def engine(lab, table):
    return everywhere(lab, f"SELECT ENGINE FROM information_schema.TABLES WHERE TABLE_NAME = '{table}'")


def switch(lab):
    node = NODES[NODES.index(writer(lab)) - 1]
    lab.book("switch-writer", node).expect(0)
    return node


def test_default_and_custom_server_settings_are_applied(lab):
    query = "SELECT @@character_set_server, @@character_set_database, @@time_zone, @@wsrep_provider_options LIKE '%fc_limit = 99%'"
    assert everywhere(lab, query).split() == ["utf8mb4", "utf8mb4", "Europe/Berlin", "1"]
    assert everywhere(lab, "SELECT HOUR(CONVERT_TZ('2026-07-01 12:00', 'UTC', 'US/Eastern'))") == "8"


def test_outdated_time_zone_tables_are_reloaded_from_the_image(lab):
    node = next(node for node in NODES if node != writer(lab))
    root(lab, node, "SET wsrep_on = 0, sql_log_bin = 0; DELETE FROM mysql.time_zone_name WHERE Name LIKE 'Asia%'; "
         "ALTER TABLE mysql.time_zone COMMENT 'Time zones'")  # fmt: skip
    lab.machine(node).sh(f"docker stop $(docker ps -qf name=galera_{node})")
    writer(lab)
    until(lambda: root(lab, node, "SELECT COUNT(*) FROM mysql.time_zone_name WHERE Name = 'Asia/Tokyo'") == "1")
    assert everywhere(lab, "SELECT @@gtid_binlog_pos").count("-") == 2, "the member must not log any local transaction"


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("CREATE TABLE t (id INT PRIMARY KEY, v TEXT, FULLTEXT (v)) ENGINE=MyISAM", "InnoDB"),
        ("CREATE TABLE t (id INT PRIMARY KEY) ENGINE=Aria TRANSACTIONAL=1 ROW_FORMAT=PAGE", "InnoDB"),
        ("/* x */ create table if not exists `app`.`t` (id INT PRIMARY KEY) engine 'myisam', row_format=fixed", "InnoDB"),
        ("CREATE TABLE t (id INT PRIMARY KEY) /*!50100 ENGINE = Aria */", "InnoDB"),
        ("CREATE TABLE t (id INT) ENGINE=MyISAM PARTITION BY HASH (id) (PARTITION p ENGINE = MyISAM)", "InnoDB"),
        ("CREATE TABLE t ENGINE=MyISAM SELECT 1 AS id FROM (SELECT 'Aria' AS engine) x WHERE engine = 'Aria'", "InnoDB"),
        ("CREATE TABLE t (id INT PRIMARY KEY) ENGINE=MEMORY", "InnoDB"),
    ],
)  # fmt: skip
def test_a_new_table_gets_the_expected_storage_engine(lab, statement, expected):
    app(lab, "SET sql_mode = 'TRADITIONAL'", statement, "ALTER TABLE t ENGINE=MyISAM")
    found = engine(lab, "t")
    app(lab, "DROP TABLE t")
    assert found == expected


def test_the_query_rewriter_leaves_string_data_and_exempt_tables_unchanged(lab):
    text = "; CREATE TABLE x (i INT) ENGINE=MyISAM"
    app(lab, f"CREATE TABLE scratch (v VARCHAR(99) DEFAULT '{text}') ENGINE=MyISAM")
    assert engine(lab, "scratch") == "MyISAM"
    rows = app(lab, f"INSERT INTO scratch VALUES (DEFAULT), ('{text}'), ('\\'{text}')", "SELECT v FROM scratch")
    assert rows == ((text,), (text,), (f"'{text}",))


def test_converting_an_existing_table_uses_the_writers_rows(lab):
    table = "(id INT AUTO_INCREMENT PRIMARY KEY, v TEXT, n INT AS (LENGTH(v)) STORED, FULLTEXT (v)) ENGINE=Aria TRANSACTIONAL=1"
    create_unreplicated(lab, "old", table)
    app(lab, "INSERT INTO old (v) VALUES ('stranded')")
    first = writer(lab)
    switch(lab)
    app(lab, "INSERT INTO old (id, v) SELECT seq, REPEAT('x', 1000) FROM seq_1_to_20000")
    lab.book("verify").refused(1, "app.old (Aria)", "swarmbook explain tables-not-replicated")
    lab.book("plan", "--only", "07", mariadb_convert_tables=True).expect(0, "app.old converted")
    assert engine(lab, "old") == "Aria"
    lab.book("run", "--from", "07", "--to", "08", mariadb_convert_tables=True).expect(0)
    assert (engine(lab, "old"), engine(lab, "scratch")) == ("InnoDB", "MyISAM")
    assert everywhere(lab, "SELECT COUNT(*), MAX(n) FROM old").split() == ["20000", "1000"]
    assert root(lab, first, "SELECT v FROM old__unreplicated") == "stranded"
    app(lab, "DROP TABLE old, old__unreplicated")


def test_an_interrupted_conversion_continues_and_a_failed_one_changes_nothing(lab):
    create_unreplicated(lab, "half__unreplicated", "(id INT PRIMARY KEY) ENGINE=MyISAM")
    app(lab, "INSERT INTO half__unreplicated VALUES (1), (2)")
    app(lab, "CREATE TABLE half__swarmbook (id INT PRIMARY KEY)", "INSERT INTO half__swarmbook VALUES (1)")
    create_unreplicated(lab, "odd", "(a INT, id INT AUTO_INCREMENT, PRIMARY KEY (a, id)) ENGINE=MyISAM")
    app(lab, "INSERT INTO odd (a) VALUES (7)")
    lab.book("run", "--only", "07", mariadb_convert_tables=True).expect(3, "1075")
    assert everywhere(lab, "SELECT SUM(id) FROM half") == "3"
    assert app(lab, "SHOW TABLES LIKE 'odd%'") == (("odd",),) and app(lab, "SELECT a FROM odd") == ((7,),)
    app(lab, "DROP TABLE half, half__unreplicated, odd")


def test_a_table_without_a_primary_key_stays_identical_on_all_members_with_one_writer(lab):
    app(lab, "CREATE TABLE keyless (a INT, b INT)")
    for _ in range(2):
        app(
            lab,
            *["INSERT INTO keyless SELECT seq % 5, seq % 3 FROM seq_1_to_50", "DELETE FROM keyless WHERE a = 1 LIMIT 3",
              "UPDATE keyless SET b = b + 1 WHERE a = 2 LIMIT 4", "DELETE FROM keyless ORDER BY RAND() LIMIT 20"] * 25,
        )  # fmt: skip
        switch(lab)
    assert everywhere(lab, "SELECT COUNT(*) > 1000, SUM(a), SUM(b), SUM(a * b) FROM keyless").startswith("1")
    lab.book("verify", "--deep").expect(0)
    assert "app.keyless (no primary key)" in (lab.runs[-1] / "ledger.jsonl").read_text()


def runs_only_on(lab, node):
    """Wait until the event has run three times on a member, and check that it ran on no other member meanwhile."""
    ((before,),) = app(lab, "SELECT COALESCE(MAX(id), 0) FROM ticks")
    until(lambda: len(app(lab, f"SELECT 1 FROM ticks WHERE id > {before}")) >= 3, timeout=60, pause=0.5)
    assert app(lab, f"SELECT DISTINCT member FROM ticks WHERE id > {before}") == ((f"galera-{node}",),)
    assert [root(lab, each, "SELECT @@event_scheduler") for each in NODES].count("ON") == 1
    assert app(lab, "SELECT EVENT_NAME, STATUS, DEFINER FROM information_schema.EVENTS ORDER BY 1") == (
        ("paused", "DISABLED", "app@%"),
        ("tick `é", "ENABLED", "app@%"),
    )


def test_scheduled_events_run_only_on_the_writer_and_schema_objects_survive_a_restore(lab):
    lab.book("backup").expect(0)
    app(
        lab,
        "CREATE TABLE Ticks (id INT AUTO_INCREMENT PRIMARY KEY, member TEXT, n INT)",
        "CREATE TABLE converted (id INT PRIMARY KEY, tag TEXT) CHARSET latin1",
        "ALTER TABLE converted CONVERT TO CHARACTER SET utf8mb4",
        "CREATE SEQUENCE numbers NOCACHE",
        "CREATE FUNCTION twice(n INT) RETURNS INT RETURN 2 * n",
        "CREATE TRIGGER doubling BEFORE INSERT ON TICKS FOR EACH ROW SET NEW.n = twice(21)",
        "CREATE PROCEDURE tick() INSERT INTO ticks (member) VALUES (@@wsrep_node_name)",
        "CREATE VIEW answers AS SELECT DISTINCT n FROM ticks",
        "CREATE EVENT `tick ``é` ON SCHEDULE EVERY 1 SECOND DO CALL tick()",
        "CREATE EVENT paused ON SCHEDULE EVERY 1 SECOND DISABLE DO INSERT INTO ticks (member) VALUES ('paused')",
    )
    runs_only_on(lab, writer(lab))
    runs_only_on(lab, switch(lab))
    lab.machine(writer(lab)).sh(f"docker kill $(docker ps -qf name=galera_{writer(lab)})")
    runs_only_on(lab, writer(lab))
    lab.book("verify").expect(0)
    gtid = root(lab, writer(lab), "SELECT WSREP_LAST_SEEN_GTID()")
    lab.book("archive").expect(0)
    # The binary log replay fails unless its temporary server also has lower_case_table_names set.
    lab.book("restore", "--yes", "--to", gtid).expect(0)
    runs_only_on(lab, writer(lab))
    assert everywhere(lab, "SELECT * FROM answers") == "42"
    assert everywhere(lab, "SELECT COLLATION(MAX(tag)) = @@collation_server FROM converted") == "1"
    app(lab, "DROP EVENT `tick ``é`", "DROP EVENT paused")


def test_an_event_with_an_unknown_status_fails_verify(lab):
    app(lab, "CREATE EVENT imported ON SCHEDULE EVERY 1 DAY DISABLE ON SLAVE DO DO 1")
    lab.book("verify").refused(1, "app.imported runs on no member", "swarmbook explain events-not-running")
    app(lab, "ALTER EVENT imported ENABLE")
    lab.book("verify").expect(0)
    app(lab, "DROP EVENT imported")


@contextlib.contextmanager
def readers(lab, count):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(connect(lab, NODES[0], READER)).cursor() for _ in range(count)]


def read_only(cursor):
    cursor.execute("SELECT @@read_only")
    return cursor.fetchone() == (1,)


def test_a_backup_does_not_close_the_sessions_of_readers(lab):
    with readers(lab, 6) as cursors:
        lab.book("backup", "--verify").expect(0)
        # The backup of a small database holds its lock for less than a second, so also hold it for longer.
        lock = "BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT; DO SLEEP(4); SHOW STATUS LIKE 'wsrep_local_state'"
        assert root(lab, NODES[NODES.index(writer(lab)) - 1], lock).split()[-1] == "2"  # Donor/Desynced
        assert all(map(read_only, cursors))


def test_the_writer_serves_reads_only_while_no_other_member_can(lab):
    others = [node for node in NODES if node != writer(lab)]

    def new_session_is_read_only():
        with contextlib.suppress(pymysql.OperationalError), readers(lab, 1) as (cursor,):
            return read_only(cursor)

    with readers(lab, 2) as earlier:
        for node in others:
            root(lab, node, "SET GLOBAL wsrep_desync = 1")
        until(lambda: new_session_is_read_only() is False, timeout=60)
        assert all(map(read_only, earlier))
    with readers(lab, 1) as (on_the_writer,):
        for node in others:
            root(lab, node, "SET GLOBAL wsrep_desync = 0")
        with pytest.raises(pymysql.OperationalError):
            until(lambda: read_only(on_the_writer), timeout=60)
    assert new_session_is_read_only()


@contextlib.contextmanager
def all_connections_taken(lab):
    """Take every connection of the writer, including any that the agent frees when it ends an idle session."""
    stopped = threading.Event()
    with contextlib.ExitStack() as stack:

        def take_freed():
            while not stopped.wait(0.05):
                cursor.execute("SHOW STATUS LIKE 'Threads_connected'")
                if int(cursor.fetchone()[1]) < MAX_CONNECTIONS:
                    with contextlib.suppress(pymysql.OperationalError):
                        stack.enter_context(connect(lab, NODES[0], WRITER))

        cursor = stack.enter_context(connect(lab, NODES[0], WRITER)).cursor()
        with pytest.raises(pymysql.OperationalError, match="1040"):
            for _ in range(MAX_CONNECTIONS):
                stack.enter_context(connect(lab, NODES[0], WRITER))
        taker = threading.Thread(target=take_freed)
        taker.start()
        try:
            yield
        finally:
            stopped.set()
            taker.join()


def test_a_writer_without_free_connections_shows_in_status(lab):
    node = writer(lab)
    with all_connections_taken(lab):
        time.sleep(1)  # the agent's report is at most a second old
        lab.book("status").expect(1, "max_connections")
        lab.book("verify").refused(3, "swarmbook explain too-many-connections")
        assert "swarmbook_member_connections_exhausted 1" in inside(lab, node, "curl -s http://127.0.0.1:9200/metrics")
    until(lambda: lab.book("status").code == 0)
    assert writer(lab) == node
