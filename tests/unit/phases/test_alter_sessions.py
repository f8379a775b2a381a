"""A file has the result that the stock client gives, also if it is continued after a failure."""

# ruff: noqa: F811

import hashlib
import subprocess

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.components.sql.replacements import record_replacement
from swarmbook.components.sql.schema import SchemaObject
from swarmbook.model.change import Word
from swarmbook.phases.alter import step
from swarmbook.phases.alter.trial import _measure

from .alter_bench import bench, servers  # noqa: F401

pytestmark = pytest.mark.slow
TABLES = """CREATE TABLE role (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20)); INSERT INTO role VALUES (6, 'old');
    CREATE TABLE permission (name VARCHAR(20) PRIMARY KEY, role INT, FOREIGN KEY (role) REFERENCES role (id));
    CREATE SEQUENCE s NOCACHE;"""
RESULT = "SELECT * FROM role; SELECT * FROM permission; SHOW CREATE TABLE role; SHOW TABLES"
NEW_ROLE = "INSERT INTO role (name) VALUES ('auditor');"
OBSTACLE = "INSERT INTO permission VALUES ('export', 6)"
PROCEDURE = """DELIMITER //
CREATE PROCEDURE upgrade(OUT added INT) BEGIN
  SELECT 'upgrading';
  IF NOT EXISTS (SELECT 1 FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = DATABASE() AND COLUMN_NAME = 'level') THEN
    ALTER TABLE role ADD level INT;
  END IF;
  INSERT INTO role (name) VALUES ('a'), ('b');
  SET added = LAST_INSERT_ID();
END //
DELIMITER ;
"""
RESUMABLE = [
    f"BEGIN; {NEW_ROLE} COMMIT; INSERT INTO permission VALUES ('export', LAST_INSERT_ID());",
    f"""BEGIN; {NEW_ROLE} SET @id = LAST_INSERT_ID(); COMMIT;
    BEGIN; UPDATE role SET name = CONCAT(name, '+'); INSERT INTO permission VALUES ('export', @id); COMMIT;""",
    f"{NEW_ROLE} SET @id = LAST_INSERT_ID(); {NEW_ROLE} INSERT INTO permission VALUES ('export', @id);",
    f"SELECT id INTO @id FROM role WHERE name = 'old'; {NEW_ROLE} INSERT INTO permission VALUES ('export', @id);",
    f"""/*!40014 SET @OLD=@@FOREIGN_KEY_CHECKS, FOREIGN_KEY_CHECKS=0, @@SESSION.sql_mode = 'ANSI_QUOTES' */; {NEW_ROLE}
    INSERT INTO "permission" VALUES ('export', 99); SET FOREIGN_KEY_CHECKS=@OLD;
    INSERT IGNORE INTO permission VALUES ('orphan', 98);""",
    f"""SET autocommit = 0, character_set_results = NULL, sql_mode = 'NO_BACKSLASH_ESCAPES', @`é x` = 'a\\b';
    {NEW_ROLE} ALTER TABLE role MODIFY name VARCHAR(9);
    INSERT INTO permission VALUES ('export', 6), (@`é x`, 6); COMMIT;""",
    f"""PREPARE p FROM 'INSERT INTO role (name) VALUES (?)'; SET @name = 'x'; EXECUTE p USING @name;
    {OBSTACLE}; EXECUTE p USING @name; DEALLOCATE PREPARE p;""",
]
OTHERS = [
    "USE app; ALTER TABLE role -- for @ann\n ADD row_count INT; SET default_storage_engine = InnoDB; SELECT 'done';",
    f"{PROCEDURE} CALL upgrade(@id); DROP PROCEDURE upgrade; ALTER TABLE role MODIFY level BIGINT; UPDATE role SET level = @id;",
    """SET @sql = IF((SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_NAME = 'role'),
      'ALTER TABLE role ADD level INT', 'SELECT 1');
    PREPARE p FROM @sql; EXECUTE p; DROP PREPARE p; UPDATE role SET level = 1;""",
    """SELECT CONCAT('CREATE TABLE ', name, ' (id INT PRIMARY KEY)') INTO @sql FROM role;
    PREPARE p FROM @sql; EXECUTE p; EXECUTE IMMEDIATE 'DELETE FROM role';""",
    f"SET @n := 0; {NEW_ROLE} UPDATE role SET name = (@n := @n + 1) ORDER BY id; INSERT INTO role VALUES (20, @n);",
    "SET NAMES latin1; INSERT INTO role (name) VALUES ('é'); SET sql_mode = ORACLE; UPDATE role SET name = name || 'x';",
    f"{PROCEDURE} START TRANSACTION; CALL upgrade(@id); COMMIT; UPDATE role SET level = @id;",
    "ALTER DATABASE COLLATE latin1_bin; CREATE TABLE t (s CHAR(1) PRIMARY KEY); INSERT INTO role SELECT 9, COLLATION(MAX(s)) FROM t;",
]


def stock_result(bench, script):
    bench.reference.client(f"CREATE OR REPLACE DATABASE app; USE app; {TABLES}")
    bench.reference.client(f"USE app;\n{script}")
    return bench.reference.client(f"USE app; {RESULT}")


def refusal_of(bench, script, **options):
    with pytest.raises(UsageError) as refusal:
        bench.plan(script, **options)
    assert refusal.value.code is Code.ALTER_REFUSED
    return refusal.value


def interrupt(bench, script):
    bench.sql(OBSTACLE)
    with pytest.raises(WorldError):
        bench.alter(script, max_pause=2)
    bench.sql("DELETE FROM permission")


@pytest.fixture(autouse=True)
def _tables(bench):
    bench.sql(TABLES)


@pytest.mark.parametrize("script", [*RESUMABLE, *OTHERS])
def test_a_file_has_the_result_of_the_stock_client(bench, script):
    bench.alter(script, max_pause=2)
    assert bench.alter(script) == []
    assert bench.sql(RESULT) == stock_result(bench, script)


@pytest.mark.parametrize("script", RESUMABLE)
def test_a_continued_file_has_the_result_of_an_uninterrupted_file(bench, script):
    interrupt(bench, script)
    bench.alter(script, max_pause=2)
    assert bench.sql(RESULT) == stock_result(bench, script)


@pytest.mark.parametrize(
    ("start", "number"),
    [
        (f"SET @id = (SELECT MAX(id) FROM role); {NEW_ROLE}", 3),
        (f"SET @id = UUID_SHORT(); {NEW_ROLE}", 3),
        ("UPDATE role SET name = (@id := id);", 2),
        (f"{PROCEDURE} CALL upgrade(@id);", 3),
        (f"EXECUTE IMMEDIATE 'SET foreign_key_checks = 0'; {NEW_ROLE}", 3),
        ("INSERT INTO role VALUES (NEXTVAL(s), 'x'); SET @id = LASTVAL(s);", 2),
    ],
)
def test_a_file_is_not_continued_if_its_session_cannot_be_rebuilt(bench, start, number):
    script = f"{start} INSERT INTO permission VALUES ('export', IF(@id, 6, NULL));"
    interrupt(bench, script)
    assert refusal_of(bench, script, max_pause=2).where == f"statement {number}"


@pytest.mark.parametrize(("value", "continues"), [("6", True), ("LAST_INSERT_ID()", False)])
def test_a_file_that_an_older_release_began_continues_unless_it_needs_the_session(bench, value, continues):
    script = f"SET time_zone = '+01:00'; {NEW_ROLE} INSERT INTO permission VALUES ('export', {value});"
    interrupt(bench, script)
    kept = ", ".join(
        f"'{key}', JSON_EXTRACT(entry, '$.{key}')" for key in ("method", "before", "after", "done", "path")
    )
    kept += ", 'folder', '', 'released_id', ''"
    bench.sql(f"UPDATE swarmbook.journal SET entry = JSON_OBJECT({kept}) WHERE id LIKE 'alter%'")
    if continues:
        assert len(bench.alter(script)) == 1
    else:
        assert refusal_of(bench, script).where == "statement 3"


@pytest.mark.parametrize("script", [f"{PROCEDURE} CALL upgrade(@id)", "PREPARE p FROM 'DO 1'; EXECUTE p"])
def test_an_unknown_effect_needs_destroy_and_an_accepted_pause(bench, script):
    refusal_of(bench, script)
    assert bench.plan(script, max_pause=2)[-1].word is Word.DESTROY


def test_a_failed_call_is_not_repeated_and_its_values_are_not_recorded(bench):
    bench.sql(
        """DELIMITER //
        CREATE PROCEDURE p(word TEXT) BEGIN
          INSERT INTO role (name) VALUES (word); SELECT 1; SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = word;
        END //""".replace("DELIMITER", "\nDELIMITER")
    )
    script = "SET @word = 'tulip'; CALL p(CONCAT(@word, 'tulip'))"
    changes = bench.plan(script, max_pause=2)
    with pytest.raises(WorldError) as failure:
        bench.alter(script, max_pause=2)
    journal = bench.sql("SELECT * FROM swarmbook.journal")
    assert "tulip" not in f"{changes} {failure.value} {bench.book.transcript.mock_calls} {journal}"
    assert refusal_of(bench, script, max_pause=2).where == "statement 2"
    assert bench.sql("SELECT COUNT(*) FROM role") == "2"


def test_a_table_change_is_planned_again_if_a_call_had_another_effect_on_the_real_rows(bench):
    script = """EXECUTE IMMEDIATE 'BEGIN NOT ATOMIC IF EXISTS (SELECT 1 FROM role) THEN ALTER TABLE role ADD a INT; END IF; END';
        ALTER TABLE role ADD b INT;"""
    with pytest.raises(WorldError) as failure:
        bench.alter(script, max_pause=2)
    assert failure.value.code is Code.ALTER_REFUSED
    assert len(bench.alter(script)) == 1
    assert bench.sql(RESULT) == stock_result(bench, script)


def test_a_call_does_not_count_as_applied_after_a_table_of_its_database_is_replaced(bench):
    script = "EXECUTE IMMEDIATE 'DELETE FROM role'"
    bench.alter(script, max_pause=2)
    with bench.target() as target:
        record_replacement(target, [SchemaObject("app", "role")])
    refusal_of(bench, script, max_pause=2)


@pytest.mark.parametrize(
    "statement",
    [
        "SET GLOBAL max_connections = 10",
        "SET @a = 1, sql_log_bin = 0",
        "SET @@SESSION.wsrep_on = OFF",
        "SET default_storage_engine = MyISAM",
        "SET STATEMENT sql_mode = '' FOR DELETE FROM role",
        "SET @a = NEXTVAL(s)",
        "SET @a = ROW_COUNT()",
        "SET sql_mode = 'tulip'",
        "CALL missing()",
        "BEGIN",
        "SET autocommit = 0",
        "SET autocommit = 1 - 1; COMMIT",
        f"BEGIN; {NEW_ROLE} EXECUTE IMMEDIATE 'DO 1'; COMMIT",
        f"BEGIN; {NEW_ROLE} DO NEXTVAL(s); COMMIT",
        f"BEGIN; {NEW_ROLE} ROLLBACK",
        "ALTER DATABASE mysql COLLATE latin1_bin",
        "ALTER DATABASE COLLATE unknown",
        "ALTER TABLE role ADD c INT DEFAULT (@a)",
        "SET NAMES latin1; CREATE TABLE é (id INT PRIMARY KEY)",
    ],
)
def test_an_unsupported_statement_is_refused_before_anything_runs(bench, statement):
    refusal = refusal_of(bench, f"{NEW_ROLE} {statement}; {NEW_ROLE}", max_pause=2)
    assert "tulip" not in str(refusal)


def test_a_file_that_release_0_3_0_began_continues(bench):
    first = "UPDATE role SET name = CONCAT(name, '+')"
    id = "alter " + hashlib.sha256(f"app up.sql{first}".encode()).hexdigest()
    unfinished = "alter " + hashlib.sha256(f"app up.sql{first}{OBSTACLE}".encode()).hexdigest()
    bench.sql(first)
    with bench.target() as target:
        target.write_journal_entry(id, method="direct, 0.1 s", after="", done=True)
        target.write_journal_entry(unfinished, method="direct", before="", after="", done=False, copying=None)
    assert len(bench.alter(f"{first}; {OBSTACLE}")) == 1
    assert bench.sql("SELECT name FROM role") == "old+"


@pytest.mark.parametrize("script", [RESUMABLE[1], RESUMABLE[4], OTHERS[1]])
def test_a_trial_keeps_the_session_between_statements(bench, script):
    bench.plan(script, max_pause=2)
    with bench.cluster.session() as server, bench.cluster.session() as session:
        session.rows("USE app")
        assert not _measure(server, session, bench.seen.state, "").error
    assert bench.sql(RESULT) == stock_result(bench, script)


def test_the_plan_and_the_result_name_every_skipped_part(bench):
    script = "\nCREATE TABLE t (id INT PRIMARY KEY);\nDO 1;\n-- migrate:down\nDROP TABLE t;"
    (change,) = bench.alter(script)
    assert "t" in bench.sql("SHOW TABLES").split()
    skipped = bench.seen.state.skipped
    assert [part.lines for part in skipped.parts.values()] == [[(5, 5)], [(3, 3)]]
    assert skipped.describe() in change.details[-1]
    assert set(skipped.notes()) <= set(step.change.verify(bench.book.params, bench.seen))


@pytest.mark.parametrize("last", ["DO SETVAL(s, 100)", "SELECT 'done'\nDELETE FROM role"])
def test_a_write_is_not_skipped_as_a_session_statement_after_the_last_change(bench, last):
    assert refusal_of(bench, f"{NEW_ROLE} {last};").where == "statement 2"


def test_a_shell_command_is_refused_with_a_command_that_removes_it(bench, tmp_path):
    refusal = refusal_of(bench, f"{NEW_ROLE}\n\\! echo it's half done\n{NEW_ROLE}")
    assert "line 2 " in refusal.seen
    command = refusal.next.partition("with: ")[2].partition(";")[0].replace("NEW_FILE", "new.sql")
    subprocess.run(command.replace("FILE", "up.sql"), shell=True, check=True, cwd=tmp_path)
    assert len(bench.alter((tmp_path / "new.sql").read_text())) == 2


def test_alter_database_on_the_command_line_runs_again_after_the_database_has_changed(bench):
    for collation in ("latin1_bin", "utf8mb4_bin", "latin1_bin"):
        bench.book.params.alter_sql = f"ALTER SCHEMA app COLLATE {collation}"
        bench.book.params.alter_file = ""
        seen = step.change.observe(bench.book)
        step.change.apply(bench.book, bench.book.params, seen, step.change.plan(bench.book.params, seen))
        assert bench.sql("SELECT @@collation_database") == collation


@pytest.mark.parametrize("path", ["done/up.sql", "renamed.sql"])
@pytest.mark.parametrize("addition", ["", "DELETE FROM permission;"])
def test_a_moved_file_runs_only_with_again(bench, path, addition):
    script = "UPDATE role SET id = id * 10; UPDATE role SET id = id + 1;"
    bench.alter(script)
    assert "--again" in refusal_of(bench, script + addition, path=path).next
    assert bench.sql("SELECT id FROM role") == "61"
    assert bench.alter(script + addition, path=path, again=True)[0].word is Word.DESTROY
    assert bench.alter(script + addition, path=path) == bench.alter(script) == []
    assert bench.sql("SELECT id FROM role") == "611"


@pytest.mark.parametrize(
    "edited",
    [
        "DROP VIEW IF EXISTS w; UPDATE role SET id = id * 10;",
        "SET @unused = 1; DROP VIEW IF EXISTS v; UPDATE role SET id = id * 10;",
        "DROP VIEW IF EXISTS v; UPDATE role SET id = 10 * id;",
        "UPDATE role SET id = id * 10;",
    ],
)
def test_a_file_whose_applied_statements_were_edited_runs_only_with_again(bench, edited):
    bench.alter("DROP VIEW IF EXISTS v; UPDATE role SET id = id * 10;")
    assert "--again" in refusal_of(bench, edited).next
    assert bench.sql("SELECT id FROM role") == "60"
    assert Word.DESTROY in [change.word for change in bench.alter(edited, again=True)]
    assert len(bench.alter(f"{edited} UPDATE role SET id = id + 1;")) == 1
    assert bench.sql("SELECT id FROM role") == "601"


@pytest.mark.parametrize(("start", "expected"), [("", "7"), ("UPDATE role SET id = id * 10;", "61")])
def test_a_file_continues_after_its_failed_statement_is_corrected(bench, start, expected):
    with pytest.raises(WorldError):
        bench.alter(f"{start} INSERT INTO role SELECT * FROM role;")
    assert len(bench.alter(f"{start} UPDATE role SET id = id + 1;")) == 1
    assert bench.sql("SELECT id FROM role") == expected


def test_a_file_can_be_reused_if_no_row_change_can_be_repeated(bench):
    for script in ("ALTER TABLE role ADD a INT", "UPDATE role SET a = 1", "ALTER TABLE role ADD b INT"):
        assert len(bench.alter(script)) == 1


def test_a_file_does_not_count_as_edited_for_another_database(bench):
    bench.alter("UPDATE app.role SET id = id * 10")
    bench.book.params.alter_database = "other"
    assert len(bench.alter("UPDATE app.role SET name = 'x'")) == 1


def test_a_corrected_copy_of_an_unfinished_file_is_refused(bench):
    interrupt(bench, f"{NEW_ROLE} {OBSTACLE}")
    assert "--again" in refusal_of(bench, f"{NEW_ROLE} DELETE FROM permission", path="second.sql").next


def test_a_file_that_only_begins_like_a_finished_file_runs(bench):
    bench.alter(f"DROP VIEW IF EXISTS v; {NEW_ROLE}")
    assert len(bench.alter(f"DROP VIEW IF EXISTS v; {OBSTACLE}", path="second.sql")) == 2


def test_a_file_that_an_older_release_applied_is_recognized_in_another_folder(bench):
    bench.alter(NEW_ROLE)
    bench.sql("UPDATE swarmbook.journal SET entry = JSON_REMOVE(entry, '$.content_id')")
    assert "--again" in refusal_of(bench, NEW_ROLE, path="done/up.sql").next


def test_a_file_stays_applied_if_an_older_release_converted_its_line_ends_or_ignored_its_transaction(bench):
    script = "BEGIN;\nINSERT INTO role (name) VALUES ('a\r\nb');\n"
    bench.alter(script.replace("\r\n", "\n") + "COMMIT;")
    assert bench.alter(script) == []
