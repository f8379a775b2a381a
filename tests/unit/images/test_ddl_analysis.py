"""The analysis that decides which schema changes are refused or recorded, compiled without a server."""

import ctypes
import subprocess
from importlib.resources import files
from pathlib import Path

import pytest

DRIVER = Path(__file__).with_name("ddl_driver.c")
SAME, ROW_ORDER, NEW_COUNTER, DIFFERENT = range(4)


def build(output, *options):
    source = files("swarmbook.images") / "galera" / "corrections"
    subprocess.run(["cc", "-Wall", "-Werror", "-I", str(source), *options, "-o", output, DRIVER], check=True)
    return output


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    return ctypes.CDLL(str(build(tmp_path_factory.mktemp("ddl") / "ddl.so", "-shared", "-fPIC")))


@pytest.fixture
def analyse(library):
    return lambda function, text: getattr(library, function)(text.encode(), ctypes.c_long(len(text.encode())))


@pytest.mark.parametrize(
    ("clauses", "effect"),
    [
        ("ADD c UUID DEFAULT UUID()", DIFFERENT),
        ("ADD COLUMN c TEXT NOT NULL DEFAULT (CONCAT('a', `uuid` ())) FIRST", DIFFERENT),
        ("ADD (a INT DEFAULT 1, c DOUBLE DEFAULT RAND())", DIFFERENT),
        ("ADD c TEXT DEFAULT CURRENT_USER", DIFFERENT),
        ("ADD c INT DEFAULT @x", DIFFERENT),
        ("ADD c INT DEFAULT NEXT VALUE FOR s", DIFFERENT),
        ("ADD c INT DEFAULT s.nextval", DIFFERENT),
        ("/*!100100 ADD c UUID DEFAULT UUID() */", DIFFERENT),
        ("ADD c UUID, ALTER c SET DEFAULT UUID()", DIFFERENT),
        ("ADD IF NOT EXISTS c UUID DEFAULT UUID()", DIFFERENT),
        ("DROP old, ADD IF NOT EXISTS old UUID DEFAULT UUID()", DIFFERENT),
        ("MODIFY old UUID DEFAULT UUID()", SAME),
        ("ADD c INT, ALTER COLUMN old SET DEFAULT UUID()", DIFFERENT),
        ("ALTER COLUMN old SET DEFAULT UUID(), DROP c", SAME),
        ("ADD c DATETIME(6) DEFAULT NOW(6)", SAME),
        ("ADD c INT DEFAULT NULL REFERENCES user (id)", SAME),
        ("ADD c TEXT DEFAULT 'UUID()' COMMENT 'a@b' AFTER uuid", SAME),
        ("ADD c TEXT AS (UUID()) VIRTUAL", SAME),
        ("ADD c INT, AUTO_INCREMENT = 5", SAME),
        ("ADD c INT /* add_users */ -- brand", SAME),
        ("ADD serial TEXT, ADD INDEX k (serial)", SAME),
        (r"ADD a INT COMMENT 'é\'s', ADD c UUID DEFAULT UUID()", DIFFERENT),
        ("ADD c TEXT AFTER serial, ADD FULLTEXT (serial), ADD FOREIGN KEY (serial) REFERENCES p (id)", SAME),
        ("ADD c INT, MODIFY id BIGINT AUTO_INCREMENT", ROW_ORDER),
        ("CHANGE old serial TEXT", SAME),
        ("CHANGE `old` `id` SERIAL", ROW_ORDER),
        ("DROP old, ADD `c` SERIAL", NEW_COUNTER),
        ("DROP COLUMN `old`, DROP PRIMARY KEY, ADD c INT AUTO_INCREMENT PRIMARY KEY", NEW_COUNTER),
        ("MODIFY old INT, ADD c INT AUTO_INCREMENT PRIMARY KEY", NEW_COUNTER),
        ("ADD (a INT, c SERIAL)", NEW_COUNTER),
        ("ADD c DOUBLE DEFAULT RAND(7)", DIFFERENT),
        (r'ADD a INT COMMENT "\"", ADD c UUID DEFAULT UUID()', DIFFERENT),
    ],
)
def test_only_a_new_columns_default_can_give_different_rows(analyse, clauses, effect):
    assert analyse("effect", f"SET STATEMENT a = (1) FOR ALTER TABLE app.t {clauses}") == effect


@pytest.mark.parametrize(
    ("schedule", "differs"),
    [
        ("EVERY 1 DAY STARTS CURRENT_TIMESTAMP + INTERVAL '2' HOUR ON COMPLETION PRESERVE", False),
        ("AT '2030-01-01 00:00:00'", False),
        ("AT NOW() + INTERVAL 1 DAY COMMENT 'RAND()'", False),
        ("EVERY @days DAY", True),
        ("AT NOW() + INTERVAL RAND() * 60 SECOND", True),
    ],
)
def test_only_an_events_schedule_must_be_the_same_on_all_members(analyse, schedule, differs):
    statement = f"ALTER DEFINER=user@host EVENT e ON SCHEDULE {schedule} DO SET @x = UUID()"
    assert analyse("schedule_differs", statement) == differs


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        *(
            (f"ALTER TABLE t {clause} ADD b INT", "ALTER TABLE t ADD b INT")
            for clause in ("NOWAIT", "WAIT 2", "WAIT 0.5", "WAIT .5", "WAIT 1.", "WAIT + 1.5E+1", "WAIT 1e-1", "WAIT 0x1f")
        ),
        ("ALTER TABLE t WAIT 1.5ADD b INT", "ALTER TABLE t ADD b INT"),
        ("ALTER TABLE t WAIT /*! 2 */ FORCE", "ALTER TABLE t /*! */ FORCE"),
        ("TRUNCATE t WAIT 0.5", "TRUNCATE t"),
        ("RENAME TABLE a WAIT 1.1 TO b, wait NOWAIT TO nowait", "RENAME TABLE a TO b, wait TO nowait"),
        ("CREATE INDEX nowait ON t (wait, nowait) WAIT 3", "CREATE INDEX nowait ON t (wait, nowait)"),
        ("ALTER TABLE wait ADD nowait INT", "ALTER TABLE wait ADD nowait INT"),
    ],
)  # fmt: skip
def test_a_wait_clause_is_removed_whole(library, statement, expected):
    text = ctypes.create_string_buffer(statement.encode())
    library.remove_waits(text, ctypes.c_long(len(statement)))
    assert text.value.decode().split() == expected.split()


@pytest.mark.parametrize(
    ("query", "is_refused"),
    [
        ("CREATE OR REPLACE TABLE t SELECT 1", True),
        ("CREATE OR REPLACE TABLE t (a INT); SELECT 1", False),
        ("CREATE OR REPLACE TEMPORARY TABLE t SELECT 1", False),
        ("CREATE TABLE t (a INT, b INT AS (a) STORED) SELECT 1 a", True),
        ("CREATE TABLE t (a INT DEFAULT (NEXT VALUE FOR s)) SELECT 1 b", True),
        ("CREATE TABLE t (next INT) AS (SELECT NEXTVAL(s) AS next)", False),
    ],
)
def test_a_table_from_a_query_is_refused_if_it_replaces_a_table_or_computes_a_column(analyse, query, is_refused):
    assert analyse("is_refused_select", query) == is_refused


@pytest.mark.parametrize(
    ("statement", "zoned"),
    [
        ("CREATE TABLE t (day DATE AS (DATE(`at`)) PERSISTENT, at TIMESTAMP(6))", True),
        ("CREATE TABLE t (at TIMESTAMP, v DECIMAL(9, 2) AS (HOUR(at)), n INT AS (v) STORED)", True),
        ("CREATE TABLE t (d DATETIME, at TIMESTAMP(3) AS (d) STORED)", True),
        ("ALTER TABLE t ADD n INT AS (HOUR(old)) STORED", True),
        ("ALTER TABLE t MODIFY old TIMESTAMP", True),
        ("CREATE TABLE t (d DATETIME, n INT AS (UNIX_TIMESTAMP(d)) STORED)", True),
        ("CREATE TABLE t (at TIMESTAMP, n INT AS (UNIX_TIMESTAMP(DATE(at))) STORED)", True),
        ("CREATE TABLE t (at TIMESTAMP, n INT AS (at IS NULL) STORED, s CHAR(2) AS ('at') STORED)", False),
        ("CREATE TABLE t (at TIMESTAMP, n INT AS (UNIX_TIMESTAMP(at)) STORED, v INT AS (HOUR(at)))", False),
        ("CREATE TABLE t (at TIMESTAMP, n INT AS (IF(ISNULL(`at`), 1, NULL)) STORED)", False),
        ("CREATE TABLE t (at TIMESTAMP, n INT AS (IF(ISNULL(at), 1, HOUR(at))) STORED)", True),
        ("CREATE TABLE t (`timestamp` TIMESTAMP, d DATE, n DATETIME AS (TIMESTAMP(d)) STORED)", False),
    ],
)
def test_a_stored_column_that_depends_on_the_time_zone_is_found(analyse, statement, zoned):
    assert analyse("is_zoned", statement) == zoned


@pytest.mark.parametrize(
    ("statement", "is_cut"),
    [
        ("ALTER TABLE t ADD a INT COMMENT '*/5' /* b */ # */", False),
        ("ALTER TABLE t ADD */ a INT", True),
        ("ALTER TABLE t /*!50000 ADD a INT", True),
        ("ALTER TABLE t ADD a INT DEFAULT (1 */* '*/ 1), FORCE -- ')", True),
    ],
)
def test_one_end_of_an_executable_comment_is_found(analyse, statement, is_cut):
    assert analyse("is_cut", statement) == is_cut


@pytest.mark.slow
def test_the_analysis_stays_inside_its_buffer(tmp_path):
    program = build(tmp_path / "fuzz", "-g", "-fsanitize=address,undefined", "-fno-sanitize-recover=all")
    assert int(subprocess.check_output([program, "1", "100000"])) > 0
