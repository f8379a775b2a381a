"""A replay gives the stored programs of a session without UTF-8 the definitions that they have on the source."""

import re
import subprocess

import pytest

from swarmbook.components.backup.binlog import MAGIC
from swarmbook.components.backup.replay_events import adapt_for_replay
from tests.unit.mariadb import standalone_server

from .test_replay_events import replayed

pytestmark = pytest.mark.slow
#: Each character set's name in Python, and a letter that it has. The last letter ends with the byte of a backslash.
CHARSETS = {"latin1": ("cp1252", "é"), "cp1251": ("cp1251", "ж"), "binary": ("utf-8", "é"), "sjis": ("sjis", "表")}
SCRIPT = """CREATE DATABASE {db}; USE {db}; CREATE USER `{db}é`@localhost;
CREATE DEFINER=`{db}é`@localhost PROCEDURE {db}.`pé`(`aé` INT /* é) */, b ENUM('é)', '(')) READS SQL DATA DETERMINISTIC
  SQL SECURITY INVOKER COMMENT 'é''\\n' SELECT 'é';
CREATE FUNCTION `fé`() RETURNS ENUM('é', 'b') NO SQL COMMENT 'é' RETURN 'b';
CREATE PROCEDURE body() CREATE TABLE made (id INT)
    COMMENT 'é'
ENGINE=InnoDB;
CREATE TABLE t (id INT PRIMARY KEY);
CREATE VIEW `vé` (`cé`) AS SELECT 'é';
CREATE DEFINER=`{db}é`@localhost TRIGGER `gé` BEFORE INSERT ON t FOR EACH ROW DO 'é';
CREATE DEFINER=`{db}é`@localhost EVENT `eé` ON SCHEDULE EVERY 1 DAY COMMENT 'é' DO DO 'é';
SET sql_quote_show_create = 0, character_set_connection = utf8mb4;
CREATE PROCEDURE `bareé`() COMMENT 'é' DO 1;
CREATE VIEW `bareé` (`cé`, `dé`) AS SELECT 'é', 1;
SET sql_mode = ORACLE, sql_quote_show_create = 1;
DELIMITER //
CREATE PACKAGE `ké` COMMENT 'é' AS PROCEDURE p; END//
CREATE FUNCTION o RETURN INT DETERMINISTIC COMMENT 'é' AS BEGIN RETURN 1; END//
"""
DEFINITIONS = """SELECT db, name, HEX(definer), HEX(comment), HEX(param_list), HEX(returns), HEX(body), sql_mode,
  character_set_client, collation_connection FROM mysql.proc WHERE db <> 'sys' ORDER BY 1, 2;
SELECT db, name, HEX(definer), HEX(comment), HEX(body), character_set_client FROM mysql.event ORDER BY 1;
SELECT TRIGGER_NAME, DEFINER, ACTION_STATEMENT FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA <> 'sys' ORDER BY TRIGGER_SCHEMA;
SELECT TABLE_NAME, REPLACE(VIEW_DEFINITION, '`', ''), CHARACTER_SET_CLIENT FROM information_schema.VIEWS
  WHERE TABLE_SCHEMA NOT IN ('sys', 'mysql') ORDER BY TABLE_SCHEMA, 1;
SELECT COUNT(*) FROM mysql.procs_priv"""


def logged(folder, scripts, *options):
    """Run each script in its character set. Return the log's events, its last GTID, and the definitions."""
    options = [
        f"--log-bin={folder}/log",
        "--binlog-format=ROW",
        "--server-id=7",
        "--automatic-sp-privileges=0",
        *options,
    ]
    with standalone_server(*options) as source:
        for charset, script in scripts.items():
            client = ["mariadb", "--no-defaults", f"--socket={source.socket}", "-uroot", "--comments"]
            subprocess.run([*client, f"--default-character-set={charset}"], input=script, check=True)
        gtid = source.client("SELECT @@gtid_binlog_pos; FLUSH BINARY LOGS")
        definitions = source.client(DEFINITIONS).split()
    return (folder / "log.000001").read_bytes().removeprefix(MAGIC), gtid, definitions


@pytest.mark.parametrize("option", ["--binlog-checksum=NONE", "--log-bin-compress"])
def test_the_definitions_are_those_of_the_source(tmp_path_factory, option):
    scripts = {
        charset: SCRIPT.format(db=f"in_{charset}").replace("é", letter).encode(codec)
        for charset, (codec, letter) in CHARSETS.items()
    }
    events, gtid, definitions = logged(
        tmp_path_factory.mktemp("logs"), scripts, option, "--log-bin-compress-min-len=10"
    )
    assert replayed(tmp_path_factory.mktemp("plain"), events, gtid, DEFINITIONS)[1] != definitions
    changed = b"".join(adapt_for_replay([events]))
    report, actual = replayed(tmp_path_factory.mktemp("changed"), changed, gtid, DEFINITIONS)
    assert f"Reached: {gtid}\n" in report, re.findall("Last_SQL_Error.*", report)
    assert actual == definitions


def test_a_character_that_cannot_be_converted_stops_the_replay(tmp_path_factory):
    script = b"CREATE DATABASE app; CREATE PROCEDURE app.p() COMMENT '\xe9' DO 1"
    events, gtid, _ = logged(tmp_path_factory.mktemp("logs"), {"latin1": script}, "--binlog-checksum=NONE")
    events = events.replace("COMMENT 'é'".encode(), "COMMENT 'ж'".encode())
    report, _ = replayed(tmp_path_factory.mktemp("changed"), b"".join(adapt_for_replay([events])), gtid, "DO 1")
    assert "Reached: 0-7-1\n" in report and "Last_SQL_Errno: 1064" in report
