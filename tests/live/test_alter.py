"""Change the schema of a cluster that is being written to."""

import json
import signal

import pytest

from .conftest import until
from .test_endpoint import NODES, WRITER, container, writer
from .test_migrate import app, root
from .writer import Writer

pytestmark = pytest.mark.long
LEFTOVERS = """SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_NAME LIKE 'pt%'
UNION SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'app' AND LEFT(TABLE_NAME, 1) = '_'"""
ROWS = 150_000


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
