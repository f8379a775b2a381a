"""Splitting, checking and adapting dumps. tests/live/test_migrate.py imports the output of real dump programs."""

import bz2
import gzip
import io
import lzma
import re
import subprocess
import zipfile
from compression import zstd
from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymysql.converters import escape_string

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.sql.rewrite import rewrite_for_galera
from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.sections import END_OF_FILE
from swarmbook.components.sql.splitting import split
from swarmbook.components.sql.statements import Statement
from swarmbook.phases.migrate.direct_sql import direct_statements
from swarmbook.phases.migrate.dump import DumpContents, read_dump, scan_dump
from swarmbook.phases.migrate.dump_import import _ImportState, import_dump
from swarmbook.phases.migrate.import_method import ImportMethod
from swarmbook.testing.errors import raises

DUMP = b"""/*M!999999\\- enable the sandbox mode */
-- MariaDB dump 10.19
SET @@SESSION.SQL_LOG_BIN= 0;
SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ 'a:1-5,
b:1';
USE `mysql`;
DROP TABLE IF EXISTS `global_priv`;
/*!40000 DROP DATABASE IF EXISTS `shop`*/;
USE `shop`;
CREATE TABLE `t` (a TEXT COLLATE utf8mb4_bin COMMENT 'COLLATE x') ENGINE=MyISAM;
LOCK TABLES `t` WRITE;
set autocommit=0;
INSERT INTO `t` VALUES ('a;'),
('\xff\\'');
INSERT INTO `mysql`.`db` VALUES (1);
UNLOCK TABLES;
DELIMITER ;;
/*!50003 CREATE*/ /*!50017 DEFINER=`root`@`localhost`*/ /*!50003 TRIGGER x AFTER DELETE ON t FOR EACH ROW BEGIN DO 1; END */;;
DELIMITER ;
-- Dump completed
"""


def zipped(data):
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as archive:
        archive.writestr("shop.sql", data)
    return buffer.getvalue()


def with_skippable_frame(data):
    return b"\x50\x2a\x4d\x18\0\0\0\0" + zstd.compress(data)


def new_definer(database, old):
    return f"new {old}"


def skipped_lines(skipped):
    return sorted(lines for part in skipped.parts.values() for lines in part.lines)


FORMATS = [bytes, gzip.compress, bz2.compress, lzma.compress, zstd.compress, with_skippable_frame, zipped]


@pytest.mark.parametrize("encode", [*FORMATS, lambda data: b"\xef\xbb\xbf" + data.replace(b"\n", b"\r\n")])
def test_only_the_statements_for_user_tables_are_run(tmp_path, encode):
    (file := tmp_path / "dump").write_bytes(encode(DUMP))
    contents = DumpContents()
    statements = list(read_dump(file, "app", contents))
    run = [(entry.statement.line, entry.statement.code.split()[0]) for entry in statements if entry.database == "shop"]
    assert run == [(10, "CREATE"), (11, "COMMIT"), (12, "set"), (13, "INSERT"), (16, "COMMIT"), (18, "CREATE")]
    direct = [(entry.database, entry.statement.code.split()[0]) for entry in direct_statements(statements)]
    assert direct == [("", "SET"), ("shop", "CREATE"), ("shop", "INSERT"), ("shop", "CREATE")]
    assert skipped_lines(contents.skipped) == [(3, 3), (4, 5), (7, 7), (8, 8), (11, 11), (15, 15), (16, 16)]
    assert contents.changed == {SchemaObject("shop", "t")}
    assert contents.created == {SchemaObject("shop", "t"), SchemaObject("shop", "x", "TRIGGER")}


@pytest.mark.parametrize("encode", FORMATS)
def test_a_dump_truncated_at_any_point_after_its_first_line_is_refused(tmp_path, encode):
    data = encode(DUMP)
    for size in range(DUMP.index(b"\n"), len(data) - 1, 7):
        (file := tmp_path / str(size)).write_bytes(data[:size])
        with raises(Code.DUMP_INVALID):
            scan_dump(file, "app")


@pytest.mark.parametrize("version", ["8.23", "9.11", "10.9", "10.10"])
def test_a_dump_needs_no_closing_line_if_its_version_may_not_write_it(tmp_path, version):
    assert scan(tmp_path, f"-- MySQL dump {version}\nCREATE TABLE t (n INT);\n").created


@pytest.mark.parametrize(
    "start",
    [
        "-- MySQL dump 10.11",
        "-- MySQL dump 10.13  Distrib 8.4.0",
        "-- MySQL dump 10.10\n/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;",
        "-- MySQL dump 10.10\n-- Dump completed\n-- MariaDB dump 10.19",
    ],
)
def test_the_refusal_of_a_dump_without_its_closing_line_gives_that_line(tmp_path, start):
    dump = f"{start}\nCREATE TABLE t (n INT);\n"
    with pytest.raises(UsageError) as refusal:
        scan(tmp_path, dump)
    (file := tmp_path / "complete").write_text(dump + refusal.value.next.partition("the line: ")[2])
    assert scan_dump(file, "app").created


def test_a_script_is_not_taken_for_a_truncated_dump(tmp_path):
    script = "/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;\nCREATE TABLE t (n INT)"
    (file := tmp_path / "install.sql").write_text(script)
    assert scan_dump(file, "app").created == {SchemaObject("app", "t")}


@pytest.mark.parametrize(
    "extra",
    [
        b"ROLLBACK;",
        b"COMMIT AND CHAIN;",
        b"SET TRANSACTION READ ONLY;",
        b"ALTER EVENT e ENABLE;",
        b"SHOW TABLES\\G\nDO 1;",
        b"DROP SCHEMA shop;",
        b"SHUTDOWN;",
    ],
)
def test_a_statement_that_dump_programs_never_write_is_not_loaded_directly(tmp_path, extra):
    (whole := tmp_path / "whole").write_bytes(DUMP)
    assert not scan_dump(whole, "app").outline.unsupported
    (file := tmp_path / "dump").write_bytes(DUMP + extra)
    assert scan_dump(file, "app").outline.unsupported


def test_a_comment_that_may_open_a_down_section_is_refused(tmp_path):
    (file := tmp_path / "dump").write_bytes(DUMP + b"-- Rollback\nDROP TABLE t;")
    with raises(Code.DUMP_INVALID):
        scan_dump(file, "app")


BAIT = ["'", '"', "\\", ");\n", "`", "/*", "*/", "-- ", "\nDELIMITER x\n", " ENGINE=MyISAM", "DEFINER=a VIEW"]
TEMPLATES = ["INSERT INTO `t` VALUES ('{}')", 'INSERT INTO `t` VALUES ("{}")', "CREATE TABLE t (a INT) COMMENT '{}'"]


@given(st.lists(st.tuples(st.sampled_from(TEMPLATES), st.lists(st.sampled_from(BAIT)))), st.integers(1, 99))
def test_string_literals_are_split_correctly_at_any_chunk_size(rows, size):
    expected = [
        template.format("\n".join(map(escape_string, "".join(parts).split("\n")))).encode() for template, parts in rows
    ]
    script = b"".join(each + b";\n" for each in expected)
    found = split(script[start : start + size] for start in range(0, len(script), size))
    assert [rewrite_for_galera(each, "app", new_definer).data for each in found] == [*expected, b""]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (
            "CREATE TABLE t (a INT COMMENT 'it\\'s') ENGINE=Aria",
            "CREATE TABLE t (a INT COMMENT 'it\\'s') ENGINE=InnoDB",
        ),
        ("ALTER TABLE t ENGINE 'MyISAM' ROW_FORMAT = Fixed", "ALTER TABLE t ENGINE=InnoDB MIN_ROWS=0"),
        ("CREATE TABLE t (CHECK (engine = 'CSV'))", "CREATE TABLE t (CHECK (engine = 'CSV'))"),
        ("CREATE TABLE t (a INT /*!80023 INVISIBLE */)", "CREATE TABLE t (a INT INVISIBLE)"),
        ("CREATE SEQUENCE s cache 1000", "CREATE SEQUENCE s NOCACHE"),
        ("CREATE DEFINER='old'@'h' EVENT e DO DO 1", "CREATE DEFINER=`new old`@`%` EVENT e DO DO 1"),
        ("CREATE SQL SECURITY DEFINER VIEW v", "CREATE DEFINER=`new `@`%` SQL SECURITY DEFINER VIEW v"),
    ],
)
def test_statements_are_adapted_to_galera(old, new):
    assert rewrite_for_galera(Statement(old.encode()), "app", new_definer).text == new


@pytest.mark.parametrize(
    ("setting", "literal"),
    [(b"sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'", b"'\\'"), (b"character_set_client = sjis", "'表'".encode("sjis"))],
)
def test_the_session_decides_where_a_string_ends(setting, literal):
    variable = setting.split()[0]
    script = [
        b"SET @old = @@%s, %s" % (variable, setting),
        b"DO " + literal,
        b"SET %s = @old" % variable,
        b"DO '\x95\\';'",
    ]
    assert [statement.data for statement in split([b";".join(script) + b";"])] == [*script, b""]


def scan(tmp_path, script):
    (file := tmp_path / "script").write_text(script)
    return scan_dump(file, "app")


@pytest.mark.parametrize(
    "script",
    [
        "FLUSH PRIVILEGES\nINSERT INTO t VALUES (1);",
        "GRANT ALL ON app.* TO 'u'@'%'\nCREATE TABLE u (n INT);",
        "UNLOCK TABLES\\g SELECT f();",
        "DESCRIBE `t`\nUPDATE `t` SET n = 1;",
        "SHOW TABLES -- check\nDELETE FROM t;",
        "SET unique_checks = 0\nINSERT INTO t VALUES (1);",
        "DROP DATABASE IF EXISTS shop\nCREATE DATABASE shop;",
        "DELETE FROM mysql.db\nCALL fill();",
        "FLUSH PRIVILEGES\nUSE other;",
        "FLUSH PRIVILEGES\nINSERT t VALUES (1);",
        "FLUSH PRIVILEGES\nUPDATE IGNORE t a SET n = 1;",
        "FLUSH PRIVILEGES\nDELETE t FROM t;",
        "FLUSH PRIVILEGES\nLOAD DATA INFILE 'x' INTO TABLE t;",
        "FLUSH PRIVILEGES\nCREATE ALGORITHM=MERGE VIEW v AS SELECT 1;",
        "SET unique_checks = 0\nSET time_zone = '+02:00';",
        "DELIMITER ; /* seed */ INSERT INTO t VALUES (1);\n",
        "-- seed\rINSERT INTO t VALUES (1);\r",
        "DROP TABLE mysql.old, t;",
        "\\! echo done\nDO 1;",
        "system echo done\nDO 1;",
        "DELIMITER // INSERT INTO t VALUES (1) //\n",
    ],
)
def test_a_statement_is_not_skipped_together_with_another(tmp_path, script):
    with raises(Code.DUMP_INVALID, "line 2 "):
        scan(tmp_path, f"CREATE TABLE t (n INT);\n{script}")


@pytest.mark.parametrize("first", ["COMMIT", "START TRANSACTION", "SET autocommit = 0"])
def test_a_direct_load_does_not_skip_a_statement_that_follows_without_a_delimiter(tmp_path, first):
    assert not scan(tmp_path, f"{first};\nDELETE FROM t;").outline.unsupported
    assert scan(tmp_path, f"{first}\nDELETE FROM t;").outline.unsupported


@pytest.mark.parametrize(
    "statement",
    [
        "GRANT SELECT, INSERT,\nUPDATE, CREATE VIEW, ALTER ROUTINE, DROP,\nCREATE VIEW ON app.* TO u",
        "CREATE USER u IDENTIFIED BY 'DELETE FROM t'",
        f"INSERT INTO mysql.help_topic VALUES ('{'DELETE FROM t ' * 50}')",
        "REVOKE DELETE HISTORY ON t FROM u",
        "GRANT UPDATE (n), INSERT ON t TO u",
        "INSERT INTO mysql.a VALUES (1) ON DUPLICATE KEY UPDATE n = 2",
        "SET GLOBAL event_scheduler = ON",
        "SHOW CREATE TABLE t",
        "DESCRIBE DELETE FROM t",
        "DROP TABLE mysql.a, mysql.b",
        "CREATE OR REPLACE TABLE mysql.a (n INT)",
        "CREATE PROCEDURE sys.p() DELETE FROM t",
        "CREATE OR REPLACE DATABASE shop",
        "CREATE DATABASE IF NOT EXISTS app",
    ],
)
def test_a_skipped_statement_is_recorded_with_its_lines(tmp_path, statement):
    contents = scan(tmp_path, f"CREATE DATABASE app; CREATE TABLE t (n INT);\n{statement};")
    assert skipped_lines(contents.skipped) == [(2, 2 + statement.count("\n"))]


def test_a_change_after_the_system_database_of_a_dump_is_refused(tmp_path):
    dump = DUMP.decode(errors="replace") + "USE mysql;\nDROP FUNCTION IF EXISTS f;\n"
    assert (22, 22) in skipped_lines(scan(tmp_path, dump).skipped)
    with raises(Code.DUMP_INVALID, "line 23 "):
        scan(tmp_path, f"{dump}UPDATE shop.t SET a = 1;")


def test_a_database_that_the_file_has_filled_is_really_replaced(tmp_path):
    (file := tmp_path / "script").write_text("CREATE OR REPLACE DATABASE app; CREATE TABLE t (n INT);\n" * 2)
    run = [entry.statement.code.split()[:2] for entry in read_dump(file, "app", DumpContents())]
    assert run == [["ALTER", "DATABASE"], ["CREATE", "TABLE"], ["CREATE", "OR"], ["CREATE", "TABLE"]]


@pytest.mark.parametrize("is_repeated", [False, True])
@pytest.mark.parametrize("end", ["-- migrate:down", "EXIT;"])
def test_the_result_of_an_import_has_a_note_on_each_skipped_part(tmp_path, end, is_repeated):
    contents = scan(tmp_path, f"CREATE TABLE t (n INT);\nGRANT ALL ON t TO u;\n{end}\nDO 1;\n\nDROP TABLE t;")
    method = ImportMethod(Mock(created={}), ["app"])
    state = _ImportState(tmp_path, "app", contents, id="", loaded=None if is_repeated else method)
    notes = [check for check in import_dump.verify(Mock(), state) if check.name.startswith("skipped")]
    assert {note.result for note in notes} == {"note"}
    assert [re.findall(r"\d+", note.seen) for note in notes] == [["1", "2"], ["2", "4", "6"]]


def test_a_folder_with_rows_outside_its_sql_files_gets_no_command_to_join_them(tmp_path):
    (tmp_path / "t.sql").write_text("CREATE TABLE t (n INT);")
    (tmp_path / "t.txt").write_text("1\n")
    with raises(Code.DUMP_INVALID, "t.txt"):
        scan_dump(tmp_path, "app")


def test_use_needs_no_semicolon_and_the_trailer_of_percona_server_is_skipped(tmp_path):
    trailer = ("PREPARE s FROM @disable_bulk_load", "EXECUTE s", "DEALLOCATE PREPARE s")
    script = "USE shop\nCREATE TABLE t (n INT);" + "".join(f"/*!50112 {sql} */;" for sql in trailer)
    (file := tmp_path / "dump").write_text(script)
    outline = scan_dump(file, "app").outline
    assert [entry.database for entry in outline.statements] == ["shop"]
    assert not outline.unsupported


def test_the_command_for_a_folder_joins_one_database_in_a_loadable_order(tmp_path):
    (folder := tmp_path / "my dump").mkdir()
    names = ["a-schema-create", "a.t-schema", "a.u-schema", "a.t.2", "a.t.10", "a.t-schema-triggers"]
    for name in (*names, "b-schema-create", "b.t"):
        (folder / f"{name}.sql.gz").write_bytes(gzip.compress(name.encode()))
    with pytest.raises(UsageError) as refusal:
        scan_dump(folder, "app")
    subprocess.run(refusal.value.next.partition("; then: ")[0], shell=True, check=True)
    assert (tmp_path / "my dump.joined.sql").read_text().replace(END_OF_FILE, "").split() == names


def test_a_down_section_of_a_joined_folder_ends_with_its_file(tmp_path):
    (folder := tmp_path / "migrations").mkdir()
    for name in "tu":
        (folder / f"{name}.sql").write_text(f"CREATE TABLE {name} (n INT);\n-- //@UNDO\nDROP TABLE {name};")
    (folder / "v.SQL").touch()
    with pytest.raises(UsageError) as refusal:
        scan_dump(folder, "app")
    assert "v.SQL" in refusal.value.seen
    subprocess.run(refusal.value.next.partition("; then: ")[0], shell=True, check=True)
    contents = scan_dump(tmp_path / "migrations.joined.sql", "app")
    assert {table.name for table in contents.created} == {"t", "u"}
    assert skipped_lines(contents.skipped) == [(3, 3), (7, 7)]


@pytest.mark.parametrize("name", ["1_init.down.sql", "down.sql", "U1.2__init.sql", "001.undo.init.sql", "T.CSV"])
def test_a_folder_with_a_file_that_must_not_be_joined_gets_no_command(tmp_path, name):
    (tmp_path / "1_init.up.sql").write_text("CREATE TABLE t (n INT);")
    (tmp_path / name).write_text("DROP TABLE t;")
    with pytest.raises(UsageError) as refusal:
        scan_dump(tmp_path, "app")
    assert name in refusal.value.seen
    assert "xargs" not in refusal.value.next


def test_the_keyword_global_also_applies_to_later_assignments(tmp_path):
    settings = "GLOBAL max_connections = 9, time_zone = '+02:00', @a = 1, @@sql_notes = 0, SESSION b = 2, c = 3"
    (file := tmp_path / "script").write_text(f"SET {settings};")
    (entry,) = read_dump(file, "app", DumpContents())
    assert entry.statement.text == "SET @a = 1, @@sql_notes = 0, SESSION b = 2, c = 3"
