"""After `alter`, every member has the result of a standalone server, or nothing has changed.

The tests that use the table ``big`` come first, because the fixture ``cluster`` empties the database.
"""

import hashlib
import json
import signal
import subprocess

import pytest

from swarmbook.params import load_params

from .conftest import until
from .generated.servers import open_member
from .test_endpoint import NODES, WRITER, container, inside, writer
from .test_migrate import app, everywhere, killed_after, root
from .writer import Writer, connect

pytestmark = pytest.mark.long
LEFTOVERS = """SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_NAME LIKE 'pt%'
UNION SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'app' AND LEFT(TABLE_NAME, 1) = '_'"""
ROWS = 150_000
ONLINE = ("--max-pause", "0")
SMALL = "CREATE TABLE t (id INT PRIMARY KEY, n INT); INSERT INTO t VALUES (1, 1), (2, 2)"
INDEXES = "SELECT COUNT(*) FROM information_schema.STATISTICS WHERE TABLE_SCHEMA = 'app' AND INDEX_NAME = 'new'"


@pytest.fixture(scope="module")
def lab(make_lab):
    lab = make_lab(NODES, lab_disk_gb=5, endpoint_writer_port=WRITER, with_endpoint=True, mariadb_binlog_days=1)
    lab.ensure_built()
    return lab


@pytest.fixture(scope="module", autouse=True)
def big(lab):
    app(lab, "CREATE OR REPLACE TABLE big (id INT PRIMARY KEY, n INT, word VARCHAR(100))")
    app(lab, f"INSERT INTO big SELECT seq, seq, REPEAT('secret', 15) FROM seq_1_to_{ROWS}")


def planned(lab, sql):
    """Return the method and the confirmation word of each statement."""
    lab.book("plan", "--for", "alter", "-p", f"alter_sql={sql}", "--out", "plan.json").expect(0)
    changes = (each for step in json.loads((lab.home / "plan.json").read_text())["steps"] for each in step["changes"])
    return [(each["things"][2], each["word"]) for each in changes]


def column_type(lab, table, column):
    return app(lab, f"SHOW COLUMNS FROM {table} LIKE '{column}'")[0][1]


def test_a_plan_classifies_each_statement_and_changes_nothing(lab):
    position = root(lab, "SELECT WSREP_LAST_SEEN_GTID()")
    expected = {
        "ALTER TABLE big ADD extra INT, ALGORITHM=COPY": ("instant", ""),
        "CREATE INDEX i ON big (extra)": ("online index", ""),
        "ALTER TABLE big MODIFY extra BIGINT": ("pt-online-schema-change", ""),
        "DROP INDEX i ON big": ("instant", ""),
        "ALTER TABLE big RENAME COLUMN extra TO renamed": ("instant", ""),
        "ALTER TABLE big DROP renamed": ("instant", "DESTROY"),
        "CREATE TABLE small (id INT PRIMARY KEY, n BIGINT)": ("instant", ""),
        "ALTER TABLE small MODIFY n INT": ("direct", "DESTROY"),
    }
    assert planned(lab, ";".join(expected)) == list(expected.values())
    for sql in (
        "ALTER TABLE big ADD extra INT; ALTER TABLE big ADD COLUMN",
        "ALTER TABLE big ADD UNIQUE (word)",
        "CREATE TABLE child (id INT PRIMARY KEY REFERENCES big (id)); ALTER TABLE big FORCE",
        "CREATE TRIGGER t AFTER DELETE ON big FOR EACH ROW DO 1; ALTER TABLE big FORCE",
    ):
        lab.book("alter", sql).refused(2, "swarmbook explain alter-refused")
    lab.book("alter", "ALTER TABLE big DROP n").refused(2, "DESTROY")
    machine, filler = lab.machine(NODES[2]), "/var/lib/docker/filler"
    machine.sh(
        f"sync -f /var/lib/docker; fallocate -l $(($(df --output=avail -m /var/lib/docker | tail -n 1) - 110))M {filler}"
    )
    try:
        lab.book("alter", "ALTER TABLE big FORCE").refused(3, NODES[2])
    finally:
        machine.sh(f"rm {filler}; sync -f /var/lib/docker")
    assert root(lab, "SELECT WSREP_LAST_SEEN_GTID()") == position


def test_a_rerun_resumes_an_sql_file_after_a_failed_statement(lab):
    (lab.home / "change.sql").write_text(
        "CREATE TABLE tags (id INT AUTO_INCREMENT PRIMARY KEY, tag CHAR(9));\n"
        "INSERT INTO tags (tag) VALUES ('a;'), ('a;');\nALTER TABLE tags ADD UNIQUE (tag);\n"
        "DELIMITER //\nCREATE PROCEDURE tag() BEGIN INSERT INTO tags () VALUES (); END//\n"
    )
    lab.book("alter", "--file", "change.sql").refused(3, "statement 3", "1062")
    app(lab, "DELETE FROM tags LIMIT 1")
    for _ in range(2):
        lab.book("alter", "--file", "change.sql").expect(0)
    app(lab, "CALL tag()")
    assert app(lab, "SELECT tag FROM tags ORDER BY id") == [("a;",), (None,)]


def test_the_try_option_finds_duplicates_and_its_result_appears_in_the_plan(lab):
    lab.book("backup").expect(0)
    duplicates, unique = (f"ALTER TABLE big ADD UNIQUE ({column})" for column in ("word", "n"))
    assert "secretsecret" not in lab.book("alter", duplicates, "--try").expect(1, "1062").output
    lab.book("alter", duplicates, "--max-pause", "60").refused(2, "1062")
    lab.book("alter", unique, "--max-pause", "60", alter_trial="required").refused(2, "--try")
    lab.book("alter", unique, "--try").expect(0)
    lab.book("plan", "--for", "alter", "--out", "plan.json", alter_sql=unique, alter_max_pause=60).expect(0)
    assert "snapshot " in (lab.home / "plan.json").read_text()
    lab.swarmbook("run", "--plan", "plan.json").expect(0)
    assert len(app(lab, "SHOW INDEX FROM big")) == 2
    lab.book("alter", duplicates, "--try").refused(2, "swarmbook backup")
    assert not any(lab.machine(node).sh("find /var/lib/docker/volumes -name trial") for node in NODES)


def test_an_online_schema_change_under_load_keeps_every_commit(lab):
    with Writer(lab, NODES, WRITER) as load:
        app(lab, f"INSERT INTO rows_written SELECT -seq FROM seq_1_to_{ROWS}")
        lab.book("alter", "ALTER TABLE rows_written ADD n INT INVISIBLE, ADD INDEX (n)", "--max-pause", "0").expect(
            0, "pt-online"
        )
    kept = {number for (number,) in app(lab, "SELECT number FROM rows_written")}
    assert load.acknowledged and kept >= {*load.acknowledged, *range(-ROWS, 0)} and not load.lost_twice
    lab.book("verify", "--deep").expect(0)


@pytest.mark.parametrize(("victim", "column"), [("run", "n"), ("writer", "id")])
def test_a_rerun_cleans_up_and_resumes_an_interrupted_schema_change(lab, victim, column):
    sql, node = f"ALTER TABLE big MODIFY {column} BIGINT", writer(lab)
    member, running = container(lab, node), lab.start("alter", sql)
    running.until(lambda: len(app(lab, LEFTOVERS)) == 4)
    if victim == "run":
        running.send(signal.SIGKILL)
        until(lambda: not lab.kernels() and "toolkit" not in lab.machine(node).sh("docker ps"))
    else:
        lab.machine(node).sh(f"docker kill {member}")
        running.wait().refused(3)
        writer(lab)
        assert len(app(lab, LEFTOVERS)) == 4
    assert column_type(lab, "big", column).startswith("int")
    app(lab, "UPDATE big SET word = 'kept' WHERE id = 1")
    lab.book("alter", sql).expect(0)
    assert column_type(lab, "big", column).startswith("bigint") and app(lab, LEFTOVERS) == []
    assert app(lab, "SELECT COUNT(*), MIN(word) FROM big") == [(ROWS, "kept")]
    assert planned(lab, sql) == []


@pytest.fixture
def cluster(lab):
    root(lab, "DROP TABLE IF EXISTS swarmbook.journal; CREATE OR REPLACE DATABASE app")
    return lab


def sql(cluster, statements):
    return root(cluster, f"USE app; {statements}", writer(cluster))


def local_gtids(cluster):
    """Return the positions that only some members have in their binary logs."""
    positions = [set(root(cluster, "SELECT @@gtid_binlog_pos", node).split(",")) for node in NODES]
    return set.union(*positions) - set.intersection(*positions)


def alter_file(cluster, path, text, *options):
    file = cluster.home / path
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    return cluster.book("alter", "--file", str(file), *options)


def test_a_copy_keeps_values_defaults_and_the_names_of_foreign_keys(cluster):
    table = "`it's é``%`"
    sql(
        cluster,
        f"""{SMALL}; CREATE TABLE {table} (`İ``d` INT AUTO_INCREMENT PRIMARY KEY, n INT, a INT, b INT, g INT AS (n * 2) STORED,
          code VARCHAR(9) NOT NULL DEFAULT '' COMMENT 'Generated at checkout', mood CHAR(1) DEFAULT '🦭', s SET('x', 'y'),
          FOREIGN KEY (a) REFERENCES t (id), CONSTRAINT _named FOREIGN KEY (b) REFERENCES t (id) ON DELETE CASCADE);
        INSERT INTO {table} (n, a, b, code, s) VALUES (21, 1, 2, 'keep', 'x,y'); ALTER TABLE {table} AUTO_INCREMENT = 900""",
    )

    def keys():
        return [line for line in everywhere(cluster, f"SHOW CREATE TABLE {table}").split("\\n") if "KEY" in line]

    before = keys()
    change = f"ALTER TABLE {table} MODIFY n BIGINT, MODIFY g BIGINT, MODIFY s SET('y', 'x')"
    cluster.book("alter", change, *ONLINE).expect(0, "pt-online")
    assert everywhere(cluster, f"SELECT code, g, DEFAULT(mood), s FROM {table}").split() == ["keep", "42", "🦭", "y,x"]
    assert keys() == before
    assert int(sql(cluster, f"INSERT INTO {table} () VALUES (); SELECT LAST_INSERT_ID()")) >= 900


def test_a_copy_is_refused_if_a_foreign_key_could_not_get_its_name_back(cluster):
    sql(cluster, f"{SMALL}; CREATE TABLE child (id INT PRIMARY KEY, parent INT REFERENCES t (id) ON DELETE CASCADE)")
    cluster.book("alter", "ALTER TABLE child ADD g INT AS (parent IS NULL) STORED", *ONLINE).refused(2, "--max-pause")
    assert "child_ibfk_1" in everywhere(cluster, "SHOW CREATE TABLE child")


def test_a_copy_that_differs_is_not_swapped_in(cluster):
    sql(
        cluster,
        "CREATE TABLE t (id INT PRIMARY KEY, n INT, word CHAR(9)) SELECT seq id, 1 n, 'a' word FROM seq_1_to_90000",
    )
    running = cluster.start("alter", "ALTER TABLE t MODIFY n BIGINT", *ONLINE)
    running.until(lambda: len(app(cluster, LEFTOVERS)) == 4)
    # Only the case differs, which the column's collation ignores.
    app(cluster, "REPLACE INTO _t_new VALUES (7, 1, 'A')")
    running.wait().refused(3, "app.t", "column word", "copy-differs")
    assert everywhere(cluster, "SELECT word FROM t WHERE id = 7") == "a"
    assert "bigint" not in everywhere(cluster, "SHOW CREATE TABLE t")
    assert app(cluster, LEFTOVERS) == []


def test_new_values_are_the_same_on_every_member(cluster):
    sql(cluster, SMALL)
    script = """SET time_zone = 'Asia/Tokyo';
        ALTER TABLE t ADD u UUID NOT NULL DEFAULT UUID(), ADD copied TIMESTAMP DEFAULT '2026-01-01 09:00';
        ALTER TABLE t ADD instant TIMESTAMP DEFAULT '2026-01-01 09:00', ADD created DATETIME(6) DEFAULT NOW(6);
        CREATE TABLE child (id INT AUTO_INCREMENT PRIMARY KEY REFERENCES t (id)); INSERT INTO child VALUES (), ()"""
    cluster.book("alter", script).expect(0)
    for _ in range(3):  # No applier may keep the script's time zone for the application's own DDL.
        app(cluster, "CREATE OR REPLACE TABLE later (at TIMESTAMP DEFAULT '2026-01-01 09:00' PRIMARY KEY)")
        assert "09:00" in everywhere(cluster, "SHOW CREATE TABLE later")
    rows = everywhere(cluster, "SELECT * FROM t")
    assert everywhere(cluster, "SELECT COUNT(DISTINCT u), HOUR(copied), HOUR(instant) FROM t") == "2\t0\t0"
    assert everywhere(cluster, "SELECT id FROM child").split() == ["1", "2"]
    cluster.book("alter", "ALTER TABLE t ADD r DOUBLE DEFAULT RAND()", "--max-pause", "60").refused(2, "alter-refused")
    assert everywhere(cluster, "SELECT * FROM t") == rows


def test_rows_are_numbered_only_if_the_members_store_them_in_the_same_order(cluster):
    sql(cluster, "CREATE TABLE t (n INT)")
    with connect(cluster, NODES[0], WRITER) as slow:
        slow.begin()
        slow.query("INSERT INTO t VALUES (10)")
        app(cluster, "INSERT INTO t VALUES (20)")
        slow.commit()
    assert len({root(cluster, "SELECT n FROM app.t", node) for node in NODES}) == 2
    change = "ALTER TABLE t ADD id INT AUTO_INCREMENT PRIMARY KEY"
    cluster.book("alter", change).refused(3, "ORDER BY")
    cluster.book("alter", f"ALTER TABLE t ORDER BY n; {change}").expect(0)
    assert everywhere(cluster, "SELECT id, n FROM t").split() == ["1", "10", "2", "20"]


def test_the_server_decides_what_is_destructive_or_instant(cluster):
    sql(cluster, f"{SMALL}; CREATE TABLE p (id INT PRIMARY KEY) PARTITION BY LIST (id) (PARTITION p VALUES IN (1, 2))")
    expected = {
        "ALTER TABLE p REORGANIZE PARTITION p INTO (PARTITION p VALUES IN (1, 2, 3))": ("direct", ""),
        "ALTER TABLE p REORGANIZE PARTITION p INTO (PARTITION p VALUES IN (1))": ("direct", "DESTROY"),
        "ALTER TABLE p TRUNCATE PARTITION p": ("direct", "DESTROY"),
        "DELETE -- we don't need these\nFROM t WHERE n = '1'": ("direct", "DESTROY"),
        "/*!40000 DELETE FROM t */": ("direct", "DESTROY"),
        "DELETE FROM mysql.proc": ("direct", "DESTROY"),
        "UPDATE t SET n = 1": ("direct", ""),
        "CREATE TRIGGER x AFTER UPDATE ON t FOR EACH ROW DELETE FROM p": ("instant", ""),
        "UPDATE t SET n = 2": ("direct", "DESTROY"),
        "ALTER TABLE t NOWAIT ADD m INT": ("instant", ""),
        "ANALYZE TABLE t": ("instant", ""),
        "ANALYZE TABLE t PERSISTENT FOR ALL": ("direct", ""),
        "ALTER TABLE t /*!50717 DROP n, */ COMMENT 'drop n'": ("instant", ""),
        "ALTER ONLINE TABLE IF EXISTS t DROP n": ("instant", "DESTROY"),
        "DROP INDEX `PRIMARY` ON t": ("direct", ""),
        "RENAME TABLE t TO u": ("instant", ""),
        "ALTER TABLE u RENAME TO t": ("instant", ""),
        "CREATE OR REPLACE VIEW v AS SELECT 1": ("instant", ""),
        "DROP TABLE IF EXISTS missing": ("instant", ""),
        "CREATE OR REPLACE SEQUENCE t": ("instant", "DESTROY"),
    }
    assert dict(zip(expected, planned(cluster, ";".join(expected)))) == expected


def test_a_table_behind_a_view_counts_with_its_size(cluster):
    sql(cluster, "CREATE TABLE `t-1` (id INT PRIMARY KEY) SELECT seq id, REPEAT('x', 2000) x FROM seq_1_to_8000")
    app(cluster, "CREATE VIEW v AS SELECT * FROM `t-1`")
    cluster.book("alter", "CREATE TABLE c AS SELECT * FROM v").refused(2, "--max-pause")


def test_a_large_table_of_the_same_name_in_another_database_does_not_count(cluster):
    large = "CREATE TABLE other.t (id INT PRIMARY KEY, pad CHAR(200)) SELECT seq id, 'x' pad FROM seq_1_to_50000"
    sql(cluster, f"{SMALL}; CREATE DATABASE other; {large}")
    try:
        cluster.book("alter", "UPDATE other.t SET pad = 'y'").refused(2, "--max-pause")
        cluster.book("alter", "UPDATE t SET n = 7").expect(0)
    finally:
        sql(cluster, "DROP DATABASE other")
    assert everywhere(cluster, "SELECT MIN(n) FROM t") == "7"


def test_files_are_told_apart_by_their_path_in_any_checkout(cluster, tmp_path):
    sql(cluster, SMALL)
    text = "-- migrate:up\nUPDATE t SET n = n + 1;\n-- migrate:down\nDROP TABLE t;\n"
    for checkout in ("first", "second"):
        subprocess.run(["git", "init", "-q", tmp_path / checkout], check=True)
    alter_file(cluster, tmp_path / "first/1/sql/up.sql", text).expect(0, "skipped: down section")
    alter_file(cluster, tmp_path / "first/2/sql/up.sql", text, "--yes").refused(2, "--again")
    alter_file(cluster, tmp_path / "first/2/sql/up.sql", text, "--again", "--yes").expect(0)
    repeated = tmp_path / "second/2/sql/up.sql"
    alter_file(cluster, repeated, text, "--yes").expect(0, "--again")
    alter_file(cluster, tmp_path / "archive/2/sql/up.sql", text).expect(0, "--again")
    alter_file(cluster, repeated, text, "--again").refused(2, "DESTROY")
    assert everywhere(cluster, "SELECT MIN(n) FROM t") == "3"
    alter_file(cluster, repeated, text, "--again", "--yes").expect(0)
    assert everywhere(cluster, "SELECT MIN(n) FROM t") == "4"


def test_a_change_that_only_begins_like_an_earlier_change_is_refused(cluster):
    sql(cluster, SMALL)
    cluster.book("alter", "TRUNCATE t; INSERT INTO t VALUES (3, 3)", "--yes").expect(0)
    cluster.book("alter", "TRUNCATE t; INSERT INTO t VALUES (4, 4)", "--yes").refused(2, "--again")
    assert everywhere(cluster, "SELECT id FROM t") == "3"


def test_nothing_runs_on_a_match_with_the_journal_of_release_0_3_0(cluster):
    cluster.book("alter", SMALL).expect(0)
    update = "UPDATE t SET n = n + 1"
    id = "alter " + hashlib.sha256(f"app up.sql{update}".encode()).hexdigest()
    entry = json.dumps({"method": "direct, 0.1 s", "after": "", "done": True})
    sql(cluster, f"INSERT INTO swarmbook.journal (id, entry) VALUES ('{id}', '{entry}')")
    alter_file(cluster, "a/up.sql", update, "--yes").expect(0, "--again")
    alter_file(cluster, "b/up.sql", f"{update}; {update}", "--yes").refused(2, "--again")
    assert everywhere(cluster, "SELECT MIN(n) FROM t") == "1"
    alter_file(cluster, "a/up.sql", update, "--again", "--yes").expect(0)
    assert everywhere(cluster, "SELECT MIN(n) FROM t") == "2"


def test_an_index_is_built_under_writes_on_a_table_with_a_trigger_and_a_child(cluster):
    before = local_gtids(cluster)
    with Writer(cluster, NODES, WRITER) as load:
        app(cluster, "INSERT INTO rows_written SELECT -seq FROM seq_1_to_100000")
        app(cluster, "CREATE TRIGGER noted AFTER INSERT ON rows_written FOR EACH ROW DO 1")
        app(cluster, "CREATE TABLE child LIKE rows_written")
        app(cluster, "ALTER TABLE child ADD FOREIGN KEY (number) REFERENCES rows_written (number)")
        cluster.book("backup").expect(0)
        cluster.book("alter", "CREATE INDEX new ON rows_written (number DESC)", *ONLINE).expect(0, "online index")
    kept = everywhere(cluster, "SELECT number FROM rows_written FORCE INDEX (new) WHERE number >= 0")
    assert load.acknowledged
    assert set(load.acknowledged) <= set(map(int, kept.split()))
    cluster.book("verify", "--deep").expect(0)
    assert local_gtids(cluster) == before
    # Only the binary log can give the index to a restore of the earlier backup.
    position = sql(cluster, "SELECT WSREP_LAST_SEEN_GTID()")
    app(cluster, "DROP INDEX new ON rows_written")
    cluster.book("backup").expect(0)
    cluster.book("restore", "--only", "app.rows_written", "--into", "rescued", "--to", position).expect(0)
    assert everywhere(cluster, INDEXES.replace("'app'", "'rescued'")) == "1"
    sql(cluster, "DROP DATABASE rescued")


def test_a_random_default_is_added_beside_a_default_with_an_emoji(cluster):
    sql(cluster, "CREATE TABLE t (id INT PRIMARY KEY, mood TEXT NOT NULL DEFAULT '🦭'); INSERT INTO t (id) VALUES (1)")
    cluster.book("alter", "ALTER TABLE t ADD u BIGINT UNSIGNED NOT NULL DEFAULT UUID_SHORT()").expect(0)
    assert everywhere(cluster, "SELECT mood, u FROM t").split()[0] == "🦭"


def test_foreign_keys_get_their_names_back_after_a_kill_at_the_swap(cluster):
    sql(
        cluster,
        f"{SMALL}; CREATE TABLE c (id INT PRIMARY KEY, n INT, CONSTRAINT parent FOREIGN KEY (id) REFERENCES t (id)) SELECT * FROM t",
    )
    change = ("alter", "ALTER TABLE c MODIFY n BIGINT", *ONLINE)
    names = "SELECT CONSTRAINT_NAME FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE TABLE_NAME = 'c'"
    assert cluster.book(*change, env=killed_after("^RENAME TABLE")).code != 0
    assert everywhere(cluster, names) != "parent"
    cluster.book(*change).expect(0)
    assert everywhere(cluster, f"{names}; SELECT SUM(n) FROM c").split() == ["parent", "3"]
    assert "bigint" in everywhere(cluster, "SHOW CREATE TABLE c")
    assert app(cluster, LEFTOVERS) == []


def test_the_next_run_finishes_an_interrupted_index(cluster):
    sql(cluster, SMALL)
    reader = [node for node in NODES if node != writer(cluster)][-1]

    def state():
        return inside(cluster, reader, "mariadb -Ne \"SHOW STATUS LIKE 'wsrep_local_state_comment'\"").split()[1]

    with open_member(load_params(cluster.home / cluster.file()), reader) as blocker:
        blocker.rows("BEGIN")
        blocker.rows("SELECT * FROM app.t")
        running = cluster.start("alter", "CREATE INDEX new ON t (n)", *ONLINE)
        running.until(lambda: state() != "Synced")
        running.send(signal.SIGKILL)
        until(lambda: not cluster.kernels() and state() == "Synced")
        until(lambda: "ADD KEY" not in root(cluster, "SHOW PROCESSLIST", reader))
    assert {root(cluster, INDEXES, node) for node in NODES} == {"0", "1"}
    cluster.book("alter", "CREATE TABLE other (id INT PRIMARY KEY)").expect(0)
    assert everywhere(cluster, INDEXES) == "1"
    assert planned(cluster, "CREATE INDEX new ON t (n)") == []


def test_a_row_change_needs_again_after_an_import_or_a_restore_has_replaced_its_table(cluster):
    script = "ALTER TABLE t ADD cents INT; UPDATE t SET cents = n * 100;"
    sql(cluster, SMALL)
    cluster.book("backup").expect(0)
    alter_file(cluster, "cents.sql", script).expect(0)
    dump = cluster.home / "fresh.sql"
    dump.write_text(f"DROP TABLE IF EXISTS t; {SMALL}, (3, 3);")
    cluster.book("migrate", "--dump", str(dump), "--database", "app", "--yes").expect(0)
    alter_file(cluster, "cents.sql", script, "--yes").refused(2, "--again")
    alter_file(cluster, "cents.sql", script, "--again", "--yes").expect(0)
    assert everywhere(cluster, "SELECT SUM(cents) FROM t") == "600"
    sql(cluster, "DROP DATABASE app")
    cluster.book("restore", "--only", "app", "--into", "app", "--snapshot", "latest").expect(0)
    alter_file(cluster, "cents.sql", script, "--yes").refused(2, "--again")
    alter_file(cluster, "cents.sql", script, "--again", "--yes").expect(0)
    assert everywhere(cluster, "SELECT SUM(cents) FROM t") == "300"


def test_a_new_partition_and_an_update_by_key_are_not_refused_for_the_size_of_the_table(cluster):
    sql(
        cluster,
        """CREATE TABLE t (id INT PRIMARY KEY, pad CHAR(200))
          PARTITION BY RANGE (id) (PARTITION p1 VALUES LESS THAN (1000000));
        INSERT INTO t SELECT seq, REPEAT('x', 200) FROM seq_1_to_50000""",
    )
    cluster.book("alter", "UPDATE t SET pad = 'y'").refused(2, "alter-refused")
    script = """ALTER TABLE t ADD PARTITION (PARTITION p2 VALUES LESS THAN (2000000));
        UPDATE t SET pad = 'y' WHERE id = 1"""
    alter_file(cluster, "small.sql", script).expect(0)
    assert everywhere(cluster, "SELECT id FROM t PARTITION (p1, p2) WHERE pad = 'y'") == "1"


@pytest.mark.parametrize(("max_pause", "method"), [("100", "direct"), ("0", "pt-online")])
def test_a_column_is_added_to_a_table_that_once_had_a_fulltext_index(cluster, max_pause, method):
    sql(
        cluster,
        """CREATE TABLE t (id INT PRIMARY KEY, body TEXT, FULLTEXT KEY words (body));
        INSERT INTO t VALUES (1, 'one'); ALTER TABLE t DROP KEY words""",
    )
    change = "ALTER TABLE t ADD seen INT, ALGORITHM=COPY"
    cluster.book("alter", change, "--max-pause", max_pause).expect(0, method)
    assert everywhere(cluster, "SELECT * FROM t").split() == ["1", "one", "NULL"]


def test_a_continued_file_keeps_its_last_insert_id_and_its_variables(cluster):
    sql(
        cluster,
        """CREATE TABLE role (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20));
        CREATE TABLE permission (name VARCHAR(20) PRIMARY KEY, role INT NOT NULL);
        INSERT INTO permission VALUES ('export', 99)""",
    )
    script = """SET @name = 'export'; INSERT INTO role (name) VALUES ('auditor');
        INSERT INTO permission VALUES (@name, LAST_INSERT_ID());"""
    alter_file(cluster, "auditor.sql", script).refused(3, "1062")
    sql(cluster, "DELETE FROM permission")
    alter_file(cluster, "auditor.sql", script).expect(0)
    assert everywhere(cluster, "SELECT id FROM role; SELECT * FROM permission").split() == ["1", "export", "1"]


def test_a_failed_transaction_is_rolled_back_and_then_repeated_as_a_whole(cluster):
    sql(cluster, SMALL)
    script = "ALTER DATABASE COLLATE latin1_bin; BEGIN; UPDATE t SET n = n * 10; INSERT INTO t VALUES (2, 0); COMMIT;"
    alter_file(cluster, "scale.sql", script).refused(3, "1062")
    assert everywhere(cluster, "SELECT n FROM t ORDER BY id").split() == ["1", "2"]
    sql(cluster, "DELETE FROM t WHERE id = 2")
    alter_file(cluster, "scale.sql", script).expect(0)
    assert everywhere(cluster, "SELECT n FROM t ORDER BY id").split() == ["10", "0"]
    assert everywhere(cluster, "SELECT @@collation_database") == "latin1_bin"


def test_a_file_is_not_continued_if_a_variable_would_have_another_value(cluster):
    sql(cluster, SMALL)
    script = "SET @n = (SELECT SUM(n) FROM t); UPDATE t SET n = n + 1; INSERT INTO t VALUES (2, @n)"
    alter_file(cluster, "sum.sql", script).refused(3, "1062")
    sql(cluster, "UPDATE t SET id = 3 WHERE id = 2")
    alter_file(cluster, "sum.sql", script).refused(2, "alter-refused", "statement 3")
    assert everywhere(cluster, "SELECT id, n FROM t").split() == ["1", "2", "3", "3"]


def test_call_and_execute_need_destroy_and_an_accepted_pause(cluster):
    sql(cluster, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)")
    script = """SET @old = @@foreign_key_checks, foreign_key_checks = 0;
DELIMITER //
CREATE PROCEDURE upgrade() BEGIN ALTER TABLE t ADD n INT; INSERT INTO t () VALUES (); INSERT INTO t () VALUES (); END //
DELIMITER ;
CALL upgrade();
DROP PROCEDURE upgrade;
SET @sql = CONCAT('ALTER TABLE t ADD ', 'm INT DEFAULT 7');
PREPARE p FROM @sql; EXECUTE p; DEALLOCATE PREPARE p;
SET foreign_key_checks = @old;
ALTER TABLE t MODIFY n BIGINT;
UPDATE t SET n = m + @old;
"""
    alter_file(cluster, "upgrade.sql", script, "--yes").refused(2, "alter-refused", "--max-pause")
    alter_file(cluster, "upgrade.sql", script, "--max-pause", "2").refused(2, "DESTROY")
    cluster.book("backup").expect(0)
    alter_file(cluster, "upgrade.sql", script, "--try").expect(0)
    alter_file(cluster, "upgrade.sql", script, "--max-pause", "60", "--yes").expect(0)
    assert everywhere(cluster, "SELECT id, n FROM t").split() == ["1", "8", "2", "8"]
    cluster.book("verify", "--deep").expect(0)


def test_a_copy_uses_the_settings_of_the_file(cluster):
    sql(cluster, SMALL)
    script = """SET @zone = '+09:00'; SET time_zone = @zone, sql_mode = 'ANSI_QUOTES';
        ALTER TABLE "t" MODIFY "n" BIGINT, ADD since TIMESTAMP NULL DEFAULT '2026-01-01 09:00'"""
    alter_file(cluster, "zone.sql", script, *ONLINE).expect(0, "pt-online")
    assert everywhere(cluster, "SELECT DISTINCT HOUR(since) FROM t") == "0"
