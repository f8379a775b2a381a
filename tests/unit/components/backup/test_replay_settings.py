"""A real replication thread uses the settings in a member's SET STATEMENT clause."""

import re
from importlib.resources import files

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.components.backup.binlog import MAGIC
from swarmbook.components.backup.replay_events import adapt_for_replay
from swarmbook.components.backup.replay_settings import SETTINGS
from tests.unit.mariadb import standalone_server

from .test_replay_events import replayed

ADD = "ALTER TABLE t ADD {} VARCHAR(99) DEFAULT (CONCAT(ROUND(id / 7, 12), '/', WEEK(day)))"
SCRIPT = f"""CREATE DATABASE app; USE app;
CREATE TABLE t (id INT PRIMARY KEY, day DATE); INSERT INTO t VALUES (1, '2021-01-01');
SET STATEMENT default_regex_flags='DOTALL,UNGREEDY', default_week_format=3, div_precision_increment=20, old_mode=0 FOR {ADD.format("a")};
{ADD.format("b")} COMMENT 'SET STATEMENT default_week_format=3 FOR ';
set statement lock_wait_timeout = 9, default_week_format = 2 , default_week_format=2 FOR {ADD.format("c")};
SET STATEMENT innodb_ft_user_stopword_table=NULL, default_week_format=3 FOR {ADD.format("d")};
CREATE USER owner, caller;
CREATE DEFINER=owner PROCEDURE kept() DO 1;
CREATE DEFINER=owner FUNCTION dropped() RETURNS INT NO SQL RETURN 1;
GRANT EXECUTE ON PROCEDURE kept TO caller; GRANT EXECUTE ON FUNCTION dropped TO caller;
DROP FUNCTION dropped"""
QUERY = "SELECT a, b, c, d FROM app.t"


@pytest.fixture(scope="module", params=["--binlog-checksum=NONE", "--log-bin-compress", "--binlog-checksum=CRC32"])
def log(request, tmp_path_factory):
    """Return the events of a log, its last GTID and the values that its statements have computed."""
    folder = tmp_path_factory.mktemp("logs")
    options = [f"--log-bin={folder}/log", "--binlog-format=ROW", "--server-id=7", "--log-bin-compress-min-len=10"]
    with standalone_server(*options, request.param) as source:
        source.client(SCRIPT)
        gtid = source.client("SELECT @@gtid_binlog_pos; FLUSH BINARY LOGS")
        values = source.client(QUERY).split()
    return (folder / "log.000001").read_bytes().removeprefix(MAGIC), gtid, values


@pytest.mark.slow
def test_each_statement_computes_the_values_that_it_computed_on_the_source(log, tmp_path_factory):
    events, gtid, values = log
    assert len(set(values)) == 4
    assert replayed(tmp_path_factory.mktemp("plain"), events, gtid, QUERY)[1] == [values[1]] * 4
    changed = b"".join(adapt_for_replay([events]))
    report, actual = replayed(tmp_path_factory.mktemp("changed"), changed, gtid, QUERY)
    assert f"Reached: {gtid}\n" in report and actual == values


@pytest.mark.slow
def test_a_routines_definer_gets_no_privileges_and_a_drop_still_revokes_them(log, tmp_path_factory):
    events, gtid, _ = log
    query = "SELECT CONCAT(User, '/', Routine_name) FROM mysql.procs_priv ORDER BY 1"
    assert replayed(tmp_path_factory.mktemp("plain"), events, gtid, query)[1] == ["caller/kept", "owner/kept"]
    changed = b"".join(adapt_for_replay([events]))
    assert replayed(tmp_path_factory.mktemp("changed"), changed, gtid, query)[1] == ["caller/kept"]


@pytest.mark.slow
@given(size=st.integers(1, 3000))
def test_the_result_does_not_depend_on_the_chunks(log, size):
    events = log[0]
    chunks = (events[start : start + size] for start in range(0, len(events), size))
    assert b"".join(adapt_for_replay(chunks)) == b"".join(adapt_for_replay([events])) != events


def test_the_settings_are_those_that_a_member_logs():
    source = (files("swarmbook.images") / "galera" / "corrections" / "ddl_settings.h").read_text()
    logged = re.findall(r'^  \{"(\w+)", [A-Z]+[,}]', source, re.MULTILINE)
    # Only earlier releases logged the stopword table.
    assert {*logged, "innodb_ft_user_stopword_table"} == set(SETTINGS)
