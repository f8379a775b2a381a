"""An import gives the dumped database, deletes only what its plan lists, and can be repeated safely."""

import json
import re

import pytest

from swarmbook.model.plan import read_plan
from swarmbook.phases.migrate import staging

from . import sources
from .conftest import until
from .test_migrate import address, app, checks, empty, enable_imported_event, everywhere, killed_after, lab, root  # noqa: F401

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("empty")]


@pytest.fixture
def cluster(lab):  # noqa: F811
    return lab


def load(cluster, contents, *options):
    (cluster.home / "dump.sql").write_bytes(contents if isinstance(contents, bytes) else contents.encode())
    return cluster.book("migrate", "--dump", "dump.sql", *options)


def compared_tables(cluster):
    return int(checks(cluster)["tables whose rows were compared"].seen)


INSTALLER = """CREATE TABLE IF NOT EXISTS version (n INT PRIMARY KEY);
DELIMITER //
CREATE PROCEDURE install(name TEXT) BEGIN
  EXECUTE IMMEDIATE CONCAT('CREATE TABLE ', name, ' (id INT AUTO_INCREMENT PRIMARY KEY, word TEXT)');
END//
DELIMITER ;
CALL install('words');
DROP PROCEDURE install;
CREATE TEMPORARY TABLE staged SELECT 'a' word UNION SELECT 'b';
INSERT INTO words (word) SELECT word FROM staged ORDER BY word;
BEGIN; DELETE FROM words; ROLLBACK;
SELECT COUNT(*) INTO @count FROM words;
PREPARE note FROM 'INSERT INTO version VALUES (?)';
EXECUTE note USING @count;
ALTER TABLE words ADD token UUID DEFAULT UUID();
GRANT ALL ON app.* TO stranger;
DELIMITER //
"""


def test_a_script_with_procedures_and_transactions_gives_the_result_of_the_stock_client(cluster):
    (cluster.home / "dump.sql").write_text(INSTALLER)
    plan = cluster.book("plan", "--for", "migrate", migrate_dump="dump.sql").expect(0).output
    assert re.findall(r"app\.\w+|GRANT", plan) == ["app.version", "app.words", "GRANT"]
    for options in ([], ["--again", "--yes"]):
        load(cluster, INSTALLER, *options).expect(0)
        assert compared_tables(cluster) == 2
        assert everywhere(cluster, "SELECT id, word, n FROM words, version").split() == ["1", "a", "2", "2", "b", "2"]
        assert len(set(everywhere(cluster, "SELECT token FROM words").split())) == 2
    assert root(cluster, "SELECT 1 FROM mysql.user WHERE User = 'stranger'") == ""
    assert "--sandbox" in (cluster.runs[-1] / "ledger.jsonl").read_text()


def test_a_down_section_is_reported_and_a_doubtful_heading_is_refused(cluster):
    script = "{}\nCREATE TABLE state (id INT PRIMARY KEY);\n{}\nINSERT INTO state VALUES (1);\nDROP TABLE state;\n"
    load(cluster, script.format("-- Up: the host answers", "-- Down: it does not")).refused(2, "line 3")
    assert everywhere(cluster, "SHOW TABLES") == ""
    result = load(cluster, script.format("-- +goose Up", "-- +goose Down")).expect(0)
    assert everywhere(cluster, "SHOW TABLES") == "state"
    note = checks(cluster)["skipped: down section"]
    assert re.findall(r"\d+", note.seen) == ["2", "4", "5"]
    assert note.seen in result.output
    assert note.seen in (cluster.runs[-1] / "report.html").read_text()


@pytest.mark.parametrize("last_word", ["b", "🙂"])
def test_a_file_that_is_planned_without_its_rows_is_still_checked_and_compared(cluster, last_word):
    rows = "".join(f"INSERT INTO t VALUES ({number}, REPEAT('a', 9), '{'x' * 60000}');\n" for number in range(200))
    assert len(rows) > staging._PREVIEWED_BYTES
    table = "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, word TEXT, filler TEXT) AUTO_INCREMENT=1 CHARSET latin1"
    script = f"SET sql_mode = NO_AUTO_VALUE_ON_ZERO; {table};\n{rows}INSERT INTO t (word) VALUES ('{last_word}');\n"
    if last_word == "b":
        load(cluster, script).expect(0)
        assert compared_tables(cluster) == 1
        assert everywhere(cluster, "SELECT COUNT(*), MAX(id), MAX(word) FROM t").split() == ["201", "200", "b"]
    else:
        assert load(cluster, script).code
        assert app(cluster, "SHOW TABLES") == []


@pytest.mark.parametrize("target", ["t", "namesake.t"])
def test_a_large_file_is_imported_beside_a_table_of_the_same_name(cluster, target):
    table = "t (id INT PRIMARY KEY, filler TEXT)"
    root(cluster, f"CREATE OR REPLACE DATABASE namesake; CREATE TABLE namesake.{table}")
    rows = "".join(f"INSERT INTO {target} VALUES ({number}, '{'x' * 60000}');\n" for number in range(200))
    assert len(rows) > staging._PREVIEWED_BYTES
    load(cluster, f"CREATE TABLE {table};\n{rows}", "--yes").expect(0)
    counts = root(cluster, "SELECT COUNT(*) FROM app.t UNION ALL SELECT COUNT(*) FROM namesake.t").split()
    assert counts == (["200", "0"] if target == "t" else ["0", "200"])
    root(cluster, "DROP DATABASE namesake")


@pytest.mark.parametrize(
    "last, count",
    [
        ("INSERT INTO t (id) SELECT id FROM namesake.t", 201),
        ("INSERT INTO t (id) SELECT id FROM namesake.other", 201),
        ("CREATE TABLE child (id INT PRIMARY KEY REFERENCES t (id)); INSERT IGNORE INTO child VALUES (1), (999)", 200),
    ],
)
def test_the_last_statement_of_a_large_file_may_read_another_database_or_skip_a_row(cluster, last, count):
    root(cluster, "CREATE OR REPLACE DATABASE namesake")
    for name in ("t", "other"):
        root(cluster, f"CREATE TABLE namesake.{name} (id INT PRIMARY KEY); INSERT INTO namesake.{name} VALUES (500)")
    rows = "".join(f"INSERT INTO t VALUES ({number}, '{'x' * 60000}');\n" for number in range(200))
    load(cluster, f"CREATE TABLE t (id INT PRIMARY KEY, filler TEXT);\n{rows}{last};", "--yes").expect(0)
    assert everywhere(cluster, "SELECT COUNT(*) FROM t") == str(count)
    root(cluster, "DROP DATABASE namesake")


@pytest.mark.parametrize(
    "change",
    [
        "INSERT INTO t VALUES (2, '🙂'); INSERT INTO t VALUES (3, 'a');",
        "UPDATE t SET s = 'longer than the column'; DO 1;",
        "DELIMITER //\nCREATE PROCEDURE p() BEGIN INSERT INTO t VALUES (2, '🙂'); DELETE FROM t WHERE id = 9; END//\nCALL p()//",
    ],
)
def test_a_warning_about_changed_data_fails_the_import(cluster, change):
    start = "SET NAMES utf8, sql_mode = ''; CREATE TABLE t (id INT PRIMARY KEY, s CHAR(9)); INSERT t SET id = 1;\n"
    load(cluster, start + change).refused(2, "warning")
    assert app(cluster, "SHOW TABLES") == []


def test_a_direct_load_stops_at_a_warning_about_changed_data(cluster):
    app(cluster, "CREATE TABLE t (id INT PRIMARY KEY, s CHAR(9)) SELECT 1 id, '' s")
    rows = "INSERT INTO t VALUES (2, '🙂'); INSERT INTO t VALUES (3, 'a');"
    load(cluster, f"SET NAMES utf8, sql_mode = ''; {rows}", "--yes").refused(3, "warning 1366")
    load(cluster, "INSERT INTO t VALUES (4, '🙂');", "--yes").expect(0)
    assert compared_tables(cluster) == 0
    assert everywhere(cluster, "SELECT s FROM t WHERE id = 4") == "🙂"


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("INSERT INTO c SELECT id, id FROM p; CREATE TRIGGER g AFTER INSERT ON p FOR EACH ROW DO 1;", "1 1 1"),
        ("UPDATE p SET n = 9; ALTER TABLE p MODIFY n INT; INSERT INTO c VALUES (1, NULL);", "1 NULL 9"),
        ("INSERT INTO c VALUES (5, 1);", "5 1 1"),
        ("INSERT IGNORE INTO c VALUES (5, 1);", "5 1 1"),
    ],
)
def test_a_file_sees_the_rows_of_existing_tables(cluster, script, expected):
    app(cluster, "CREATE TABLE p (id INT PRIMARY KEY, n INT) SELECT 1 id, 1 n")
    app(cluster, "CREATE TABLE c (id INT PRIMARY KEY, p INT REFERENCES p (id))")
    load(cluster, script, "--yes").expect(0)
    assert everywhere(cluster, "SELECT c.*, n FROM c, p").split() == expected.split()


def test_a_script_may_query_the_catalog_and_cause_long_warnings(cluster):
    app(cluster, "CREATE TABLE p (id INT PRIMARY KEY) SELECT 1 id")
    rows = ", ".join(f"({number % 300})" for number in range(600))
    script = f"""SET autocommit = 0; CREATE TABLE t (id INT PRIMARY KEY) ENGINE=MyISAM;
        DELIMITER //
        IF NOT EXISTS (SELECT 1 FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = 'app' AND COLUMN_NAME = 's') THEN
          ALTER TABLE t ADD s CHAR(1);
        END IF//
        INSERT IGNORE INTO t (id) VALUES {rows}//"""
    load(cluster, f"{script}\nINSERT IGNORE INTO t VALUES (900, '{'x' * 2000}')//").refused(2, "warning 1265")
    load(cluster, script).expect(0)
    assert everywhere(cluster, "SELECT COUNT(*), COUNT(s) FROM t").split() == ["300", "0"]


def test_a_direct_load_keeps_the_transactions_of_the_file(cluster):
    app(cluster, "CREATE TABLE t (id INT PRIMARY KEY) SELECT 1 id")
    script = """BEGIN; INSERT INTO t VALUES (2); COMMIT; INSERT INTO t VALUES (3);
        BEGIN; INSERT INTO t VALUES (4); DO 1; INSERT INTO t VALUES (1); COMMIT;"""
    load(cluster, script, "--yes").refused(3, "1062")
    assert everywhere(cluster, "SELECT id FROM t ORDER BY id").split() == ["1", "2", "3"]


def test_an_imported_event_runs_only_after_the_printed_statement(cluster):
    script = "CREATE TABLE t (n INT PRIMARY KEY); CREATE EVENT daily ON SCHEDULE EVERY 1 SECOND DO REPLACE t SET n = 1;"
    load(cluster, script).expect(0, "ENABLE")
    assert everywhere(cluster, "SELECT n FROM t") == ""
    enable_imported_event(cluster)
    until(lambda: app(cluster, "SELECT n FROM t"))


def test_a_repeated_seed_file_gets_the_same_ids(cluster):
    app(cluster, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)")
    for options in ([], ["--again", "--yes"]):
        load(cluster, "INSERT INTO t VALUES (), ();", *options).expect(0)
        assert everywhere(cluster, "SELECT id FROM t").split() == ["1", "2"]


@pytest.mark.parametrize("start", ["", "DROP TABLE IF EXISTS t;"])
def test_a_script_that_drops_its_database_replaces_its_tables(cluster, start):
    app(cluster, "CREATE TABLE t (id INT PRIMARY KEY) SELECT 7 id")
    script = f"""{start} DROP SCHEMA IF EXISTS app; CREATE SCHEMA IF NOT EXISTS app; USE app;
        CREATE TABLE IF NOT EXISTS t (id INT PRIMARY KEY, n INT); INSERT INTO t VALUES (1, 2);"""
    load(cluster, script, "--yes").expect(0)
    assert everywhere(cluster, "SELECT * FROM t").split() == ["1", "2"]


def test_a_dump_keeps_an_invalid_enum_value(cluster):
    dump = """-- MariaDB dump 10.19
        SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO';
        CREATE TABLE a (id INT PRIMARY KEY, status ENUM('x') NOT NULL); INSERT INTO `a` VALUES (1,'');
        CREATE TABLE b (id INT PRIMARY KEY, status INT);
        -- Dump completed"""
    load(cluster, dump).expect(0)
    assert everywhere(cluster, "SELECT status + 0 FROM a") == "0"


def test_a_call_on_existing_rows_is_left_to_alter(cluster):
    app(cluster, "CREATE TABLE t (id INT PRIMARY KEY) SELECT 1 id")
    app(cluster, "CREATE PROCEDURE renumber() UPDATE t SET id = id + 1")
    load(cluster, "CALL renumber();", "--yes").refused(2, "alter")
    assert everywhere(cluster, "SELECT id FROM t") == "1"


@pytest.mark.parametrize(
    "statement",
    [
        "source /etc/hostname",
        "system true",
        "DO 1 \\! true",
        "LOAD DATA INFILE '/etc/hostname' INTO TABLE t",
        "LOAD DATA LOCAL INFILE '/etc/hostname' INTO TABLE t",
        "EXECUTE IMMEDIATE 'CREATE USER stranger'",
    ],
)
def test_a_file_cannot_read_files_run_programs_or_create_accounts(cluster, statement):
    load(cluster, f"CREATE TABLE t (s CHAR(99) PRIMARY KEY);\n{statement};\n").refused(2)
    assert app(cluster, "SHOW TABLES") == []


def test_the_triggers_of_an_empty_table_fire_once_and_stay(cluster):
    app(cluster, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT)")
    app(cluster, "CREATE TABLE audit (n INT PRIMARY KEY)")
    app(cluster, "CREATE TRIGGER doubled BEFORE INSERT ON t FOR EACH ROW SET NEW.n = NEW.n * 2")
    app(cluster, "CREATE TRIGGER noted AFTER INSERT ON t FOR EACH ROW INSERT INTO audit VALUES (NEW.n)")
    (cluster.home / "dump.sql").write_text("INSERT INTO t (n) VALUES (1), (2);")
    killed = cluster.book("migrate", "--dump", "dump.sql", env=killed_after("DROP TRIGGER"))
    assert killed.code
    assert len(app(cluster, "SHOW TRIGGERS")) < 2
    cluster.book("migrate", "--dump", "dump.sql").expect(0)
    assert compared_tables(cluster) == 2
    app(cluster, "INSERT INTO t (n) VALUES (3)")
    assert everywhere(cluster, "SELECT n FROM t JOIN audit USING (n) ORDER BY n").split() == ["2", "4", "6"]


def test_a_dump_for_another_database_defines_nothing_in_its_original_database(cluster):
    app(cluster, "CREATE TABLE t (id INT PRIMARY KEY)")
    root(cluster, "CREATE OR REPLACE DATABASE second; GRANT ALL ON second.* TO app")
    dump = """-- MariaDB dump 10.19
        CREATE TABLE `t` (id INT PRIMARY KEY);
        /*!50003 CREATE*/ /*!50003 TRIGGER app.sale BEFORE INSERT ON app.t FOR EACH ROW SET NEW.id = 0 */;
        -- Dump completed"""
    load(cluster, dump, "--database", "second", "--yes").refused(2, "app.sale")
    assert app(cluster, "SHOW TRIGGERS") == []
    assert root(cluster, "SHOW TABLES FROM second; DROP DATABASE second; REVOKE ALL ON second.* FROM app") == ""


def test_a_function_of_mysql_compares_its_argument_with_a_column(cluster):
    dump = """-- MySQL dump 10.13  Distrib 5.7.44, for Linux (x86_64)
        CREATE TABLE `t` (id INT PRIMARY KEY, code VARCHAR(9)) DEFAULT CHARSET=utf8mb4;
        INSERT INTO `t` VALUES (7,'a');
        CREATE FUNCTION plain(wanted VARCHAR(9)) RETURNS INT RETURN (SELECT id FROM t WHERE code = wanted);
        CREATE FUNCTION named(wanted VARCHAR(9) CHARSET utf8mb4) RETURNS INT RETURN (SELECT id FROM t WHERE code = wanted);
        -- Dump completed"""
    load(cluster, dump).expect(0)
    assert app(cluster, "SELECT plain('a'), named('a')") == [(7, 7)]


def test_a_script_gets_the_ids_collation_and_cascades_of_a_standalone_server(cluster):
    script = """/*!50717 SELECT 0 INTO @probe */; DROP SCHEMA IF EXISTS app; CREATE SCHEMA app COLLATE utf8mb4_unicode_ci;
        USE app; SET autocommit = 0, time_zone = '+09:00', @role = 'global'; SELECT 'loading';
        CREATE TABLE shelf (id INT AUTO_INCREMENT PRIMARY KEY, name CHAR(9), at TIMESTAMP DEFAULT '2026-01-01 09:00');
        CREATE TABLE label (id INT PRIMARY KEY) ENGINE 'MyISAM'; INSERT INTO label VALUES (1);
        CREATE TABLE box (shelf INT PRIMARY KEY, FOREIGN KEY (shelf) REFERENCES shelf (id) ON DELETE CASCADE);
        INSERT INTO shelf (name) VALUES ('a'), ('b'); INSERT shelf SET name = @role;
        INSERT INTO box VALUES (1), (LAST_INSERT_ID()); DELETE FROM shelf WHERE id = 1; UPDATE shelf SET name = UPPER(name);
        DELIMITER $$
        DROP FUNCTION IF EXISTS id_of;
        CREATE FUNCTION id_of(wanted CHAR(9)) RETURNS INT BEGIN RETURN (SELECT id FROM shelf WHERE name = wanted); END$$"""
    load(cluster, script.replace("09:00');", "09:00') ENGINE 'MyISAM';")).refused(2, "app.shelf", "ENGINE=InnoDB")
    for options in ([], ["--again", "--yes"]):
        load(cluster, script, *options).expect(0)
        assert everywhere(cluster, "SELECT id FROM label") == "1"
        query = "SELECT id_of(name), name, HOUR(at), COLLATION(name) FROM box LEFT JOIN shelf ON id = shelf"
        assert everywhere(cluster, query).split() == ["3", "GLOBAL", "0", "utf8mb4_unicode_ci"]
        app(cluster, "DELETE FROM box")
    load(cluster, script, "--yes").expect(0, "--again")
    load(cluster, script, "--again").refused(2, "DESTROY")
    assert app(cluster, "SELECT * FROM box") == []


def test_a_dump_does_not_take_the_place_of_a_requested_source_or_stage(cluster):
    script = "CREATE TABLE t (id INT PRIMARY KEY); INSERT t SET id = 1;"
    source = "me@127.0.0.1:1"
    for options in (["--stage", "assess"], ["--stage", "cutover"], ["--from", source]):
        load(cluster, script, *options).refused(2, "migrate_dump")
    for parameter in ("migrate_stage=assess", "migrate_stage=abandon", f"migrate_from=[{source}]"):
        load(cluster, script, "-p", parameter).refused(2, "migrate_dump")
    earlier = {"migrate_dump": "dump.sql", "migrate_from": [source], "migrate_stage": "copy"}
    cluster.book("migrate", **earlier).refused(2, "migrate_dump")
    assert app(cluster, "SHOW TABLES") == []
    cluster.book("migrate", "--dump", "dump.sql", **earlier).expect(0)
    assert everywhere(cluster, "SELECT id FROM t").split() == ["1"]
    cluster.book("migrate", "--dump", "dump.sql", "--stage", "copy", **earlier).expect(0)


def test_the_plan_of_an_import_approves_it_although_the_parameters_name_a_source(cluster):
    app(cluster, "CREATE TABLE t (id INT PRIMARY KEY)")
    load(cluster, "DROP TABLE t; CREATE TABLE t (id INT PRIMARY KEY); INSERT t SET id = 2;").refused(2, "DESTROY")
    source = {"migrate_from": ["me@127.0.0.1:1"]}
    cluster.book("plan", "--for", "migrate", "-p", "migrate_dump=dump.sql", "--out", "import.plan", **source).expect(0)
    digest = read_plan(cluster.home / "import.plan").digest
    cluster.book("migrate", "--dump", "dump.sql", "--approve", digest, **source).expect(0)
    assert everywhere(cluster, "SELECT id FROM t").split() == ["2"]


def test_a_database_without_options_gets_the_servers_collation(cluster):
    script = (
        "DROP DATABASE app; CREATE DATABASE app; USE app; CREATE TABLE t (s CHAR(1) PRIMARY KEY); INSERT t SET s = 1;"
    )
    load(cluster, script).expect(0)
    assert everywhere(cluster, "SELECT COLLATION(s) FROM t") == everywhere(cluster, "SELECT @@collation_server")


def test_the_plan_lists_everything_that_is_replaced_or_deleted(cluster):
    for table in ("t", "joined", "hidden", "kept"):
        app(cluster, f"CREATE TABLE {table} (id INT PRIMARY KEY) SELECT 1 id")
    app(cluster, "CREATE TABLE child (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES joined (id) ON DELETE CASCADE)")
    app(cluster, "CREATE TRIGGER on_t AFTER INSERT ON t FOR EACH ROW DO 1")
    app(cluster, "CREATE PROCEDURE p() DO 1")
    collation = everywhere(cluster, "SELECT @@collation_database")
    script = """CREATE OR REPLACE DATABASE app COLLATE latin1_bin; CREATE TABLE t (s CHAR(1) PRIMARY KEY); DROP PROCEDURE p;
        DELETE j FROM kept JOIN joined j USING (id);
        DELIMITER //
        INSERT INTO t VALUES ('a'); DROP TABLE hidden//"""
    (cluster.home / "dump.sql").write_text(script)
    cluster.book("plan", "--for", "migrate", "--out", "plan.json", migrate_dump="dump.sql").expect(0)
    steps = json.loads((cluster.home / "plan.json").read_text())["steps"]
    overwrite = next(step["changes"][0] for step in steps if step["changes"])
    assert overwrite["things"] == [f"app.{name}" for name in ("child", "hidden", "joined", "on_t", "p", "t")]
    load(cluster, script, "--yes").expect(0)
    query = "SELECT id, COLLATION(s), @@collation_database FROM kept, t"
    assert everywhere(cluster, query).split() == ["1", "latin1_bin", collation]


@pytest.mark.parametrize(
    "script",
    [
        "CREATE TABLE t (id BIGINT PRIMARY KEY);",
        "CREATE TABLE t (id INT PRIMARY KEY); CREATE TABLE u (s TEXT COLLATE unknown);",
        "CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (2), (2);",
        "CREATE TABLE t (id INT PRIMARY KEY); BEGIN; INSERT INTO t VALUES (2);",
    ],
)
def test_nothing_is_dropped_for_a_file_that_fails(cluster, script):
    app(cluster, "CREATE TABLE t (id INT PRIMARY KEY) SELECT 1 id")
    app(cluster, "CREATE TABLE child (id INT PRIMARY KEY REFERENCES t (id))")
    load(cluster, script, "--yes").refused(2)
    assert everywhere(cluster, "SELECT * FROM t") == "1"


def test_a_repeated_import_of_rows_does_not_double_them(cluster):
    app(cluster, "CREATE TABLE visits (page INT)")
    app(cluster, "CREATE TABLE zones (id INT PRIMARY KEY) SELECT 1 id")
    app(cluster, "CREATE TABLE audit (page INT)")
    app(cluster, "CREATE TRIGGER noted AFTER INSERT ON visits FOR EACH ROW INSERT INTO audit VALUES (NEW.page)")
    rows = "INSERT INTO visits VALUES (1), (2); INSERT INTO zones VALUES (1);"
    load(cluster, rows, "--yes").refused(3, "1062")
    assert everywhere(cluster, "SELECT COUNT(*) FROM visits") == "2"
    app(cluster, "DELETE FROM zones")
    load(cluster, rows, "--yes").refused(2, "--again")
    load(cluster, rows, "--yes", "--again").expect(0)
    assert everywhere(cluster, "SELECT COUNT(*) FROM visits JOIN audit USING (page), zones") == "2"


def test_dumps_with_any_options_load_into_a_database_of_another_name(cluster, address, tmp_path):  # noqa: F811
    with sources.mariadb("11.8", address, tmp_path) as source:
        source.root(
            r"""CREATE DATABASE shop CHARSET latin1; USE shop; CREATE SEQUENCE s NOCACHE;
            CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, word CHAR(9) CHARSET utf8mb4, data BLOB, n INT DEFAULT NEXTVAL(s));
            INSERT INTO t (word, data) VALUES ('表', x'955c2795'); UPDATE t SET id = 0;
            CREATE TABLE history (n INT PRIMARY KEY) WITH SYSTEM VERSIONING; INSERT INTO history VALUES (1); UPDATE history SET n = 2;
            CREATE TRIGGER x BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 1; ALTER DATABASE shop CHARSET utf8mb4;
            CREATE VIEW z AS SELECT * FROM t; CREATE VIEW a AS SELECT * FROM z;
            SET sql_mode = NO_BACKSLASH_ESCAPES; CREATE FUNCTION slash() RETURNS INT RETURN ASCII('\')"""
        )
        for options in (
            "--compact",
            "--default-character-set=sjis",
            "--compatible=ansi --skip-extended-insert --complete-insert",
        ):
            load(cluster, source.dump(*options.split(), "--dump-history", "shop"), "--yes").expect(0)
            query = "SELECT id, word, HEX(data), slash(), (SELECT COUNT(*) FROM history FOR SYSTEM_TIME ALL) FROM a"
            assert everywhere(cluster, query).split() == ["0", "表", "955C2795", "92", "2"]
            assert app(cluster, "SELECT NEXTVAL(s)") == [(2,)]
    assert root(cluster, "SHOW DATABASES LIKE 'shop'") == ""
