"""Splitting, checking and adapting dumps. tests/live/test_migrate.py imports the output of real dump programs."""

import bz2
import gzip
import lzma

import pytest
import zstandard
from hypothesis import given
from hypothesis import strategies as st
from pymysql.converters import escape_string

from swarmbook.base.codes import Code
from swarmbook.components.sql.statements import Statement, rewrite_for_galera, split
from swarmbook.phases.migrate.dump import DumpContents, read_dump, scan_dump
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
FORMATS = [bytes, gzip.compress, bz2.compress, lzma.compress, zstandard.compress]


@pytest.mark.parametrize("encode", [*FORMATS, lambda data: b"\xef\xbb\xbf" + data.replace(b"\n", b"\r\n")])
def test_only_the_statements_for_user_tables_are_run(tmp_path, encode):
    (file := tmp_path / "dump").write_bytes(encode(DUMP))
    contents = DumpContents()
    run = [(database, each.code.split()[0]) for database, each in read_dump(file, "app", contents)]
    assert run == [("shop", "CREATE"), ("shop", "INSERT"), ("shop", "CREATE")]
    assert contents.changed == contents.replaced == {("shop", "t")}
    assert (contents.collations, contents.databases_with_definers) == ({"utf8mb4_bin"}, {"shop"})


@pytest.mark.parametrize("encode", FORMATS)
def test_a_dump_truncated_at_any_point_is_refused(tmp_path, encode):
    data = encode(DUMP)
    for size in range(0, len(data) - 1, 7):
        (file := tmp_path / str(size)).write_bytes(data[:size])
        with raises(Code.DUMP_INVALID):
            scan_dump(file, "app")


@pytest.mark.parametrize("extra", [b"\\! touch x;", b"system touch x;", b"UPDATE t SET a = 1;", b"SHUTDOWN;"])
def test_a_statement_that_dump_programs_never_write_is_refused(tmp_path, extra):
    (file := tmp_path / "dump").write_bytes(DUMP + extra)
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
    assert [rewrite_for_galera(each, str).data for each in found] == [*expected, b""]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (
            "CREATE TABLE t (a INT COMMENT 'it\\'s') ENGINE=Aria",
            "CREATE TABLE t (a INT COMMENT 'it\\'s') ENGINE=InnoDB",
        ),
        ("CREATE SEQUENCE s cache 1000", "CREATE SEQUENCE s NOCACHE"),
        ("CREATE DEFINER='old'@'h' EVENT e DO DO 1", "CREATE DEFINER=`new old`@`%` EVENT e DO DO 1"),
        ("CREATE SQL SECURITY DEFINER VIEW v", "CREATE DEFINER=`new `@`%` SQL SECURITY DEFINER VIEW v"),
    ],
)
def test_statements_are_adapted_to_galera(old, new):
    assert rewrite_for_galera(Statement(old.encode()), "new {}".format).text == new
