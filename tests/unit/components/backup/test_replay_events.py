"""A real replication thread applies the adapted events of a real binary log."""

import subprocess

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.components.backup.applier import RELAY_INDEX, RELAY_LOG, applier_options, apply_command
from swarmbook.components.backup.binlog import MAGIC
from swarmbook.components.backup.replay_events import adapt_for_replay
from tests.unit.mariadb import standalone_server

pytestmark = pytest.mark.slow
#: The log lacks the parent 1, so the replica rejects its children unless the checks are off.
SCRIPT = """CREATE DATABASE app; USE app;
CREATE TABLE parent (id INT PRIMARY KEY);
CREATE TABLE child (id INT PRIMARY KEY, parent INT REFERENCES parent (id) ON DELETE CASCADE);
CREATE TABLE cleanup (id INT PRIMARY KEY);
CREATE TRIGGER cleaned AFTER INSERT ON cleanup FOR EACH ROW DELETE FROM parent WHERE id = NEW.id;
CREATE USER owner@localhost; GRANT ALL ON *.* TO owner@localhost;
SET sql_log_bin = 0; INSERT INTO parent VALUES (1); SET sql_log_bin = 1;
INSERT INTO parent VALUES (2), (3);
BEGIN;
INSERT INTO child SELECT seq, 1 + seq % 3 FROM seq_1_to_3000;
DELETE FROM parent WHERE id = 2;
INSERT INTO cleanup VALUES (3);
COMMIT"""
ROLES = "SELECT Role, User FROM mysql.roles_mapping ORDER BY 1"


@pytest.fixture(scope="module", params=["--binlog-checksum=NONE", "--log-bin-compress", "--binlog-checksum=CRC32"])
def log(request, tmp_path_factory):
    """Return the events of a log, and its last GTID."""
    folder = tmp_path_factory.mktemp("logs")
    with standalone_server(f"--log-bin={folder}/log", "--binlog-format=ROW", "--server-id=7", request.param) as source:
        source.client(SCRIPT)
        with source.session("owner") as owner:
            owner.rows("CREATE ROLE named")
        # Like an applier of release 0.4.0, a session without an account logs no invoker.
        source.client("CREATE USER ''@localhost; GRANT ALL ON *.* TO ''@localhost")
        with source.session("anyone") as anonymous:
            anonymous.rows("CREATE ROLE unnamed")
        gtid = source.client("SELECT @@gtid_binlog_pos; FLUSH BINARY LOGS")
    return (folder / "log.000001").read_bytes().removeprefix(MAGIC), gtid


def replayed(folder, events, gtid, query="SELECT parent, COUNT(*) FROM app.child GROUP BY parent"):
    """Return the applier's report, and the result of a query."""
    (folder / RELAY_LOG).write_bytes(MAGIC + events)
    (folder / RELAY_INDEX).write_text(f"{folder / RELAY_LOG}\n")
    with standalone_server(*applier_options(str(folder))) as replica:
        client = ["mariadb", "--no-defaults", f"--socket={replica.socket}", "-uroot"]
        report = subprocess.check_output(["sh", "-c", str(apply_command(client, gtid))], text=True)
        return report, replica.client(query).split()


def test_inserts_are_not_checked_and_deletes_still_cascade(log, tmp_path_factory):
    events, gtid = log
    report, children = replayed(tmp_path_factory.mktemp("plain"), events, gtid)
    assert "Last_SQL_Errno: 1452" in report and children == []
    report, children = replayed(tmp_path_factory.mktemp("changed"), b"".join(adapt_for_replay([events])), gtid)
    assert f"Reached: {gtid}\n" in report and children == ["1", "1000"]


@given(size=st.integers(1, 20_000))
def test_the_result_does_not_depend_on_the_chunks(log, size):
    events, _ = log
    chunks = (events[start : start + size] for start in range(0, len(events), size))
    assert b"".join(adapt_for_replay(chunks)) == b"".join(adapt_for_replay([events])) != events


def test_a_statement_runs_as_its_invoker_or_else_as_root(log, tmp_path):
    events, gtid = log
    _, admins = replayed(tmp_path, b"".join(adapt_for_replay([events])), gtid, ROLES)
    assert admins == ["named", "owner", "unnamed", "root"]


def test_a_statement_without_checks_can_update_its_own_rows_in_an_empty_table(tmp_path_factory):
    folder = tmp_path_factory.mktemp("logs")
    with standalone_server(f"--log-bin={folder}/log", "--binlog-format=ROW", "--server-id=7") as source:
        gtid = source.client(
            "CREATE DATABASE app; CREATE TABLE app.t (id INT PRIMARY KEY, n INT);"
            "SET unique_checks = 0, foreign_key_checks = 0;"
            "INSERT INTO app.t VALUES (1, 1), (1, 1) ON DUPLICATE KEY UPDATE n = 7;"
            "SELECT @@gtid_binlog_pos; FLUSH BINARY LOGS"
        )
    events = (folder / "log.000001").read_bytes().removeprefix(MAGIC)
    query = "SELECT n FROM app.t"
    report, _ = replayed(tmp_path_factory.mktemp("plain"), events, gtid, query)
    assert "Last_SQL_Errno: 1032" in report
    _, values = replayed(tmp_path_factory.mktemp("changed"), b"".join(adapt_for_replay([events])), gtid, query)
    assert values == ["7"]


def test_a_long_insert_with_updates_and_a_cascade_is_replayed_without_a_parent_index(tmp_path_factory):
    """The source no longer enforces the key of the copied table. After its restart, the replica does."""
    schema = """CREATE DATABASE app; USE app;
        CREATE TABLE parent (id INT PRIMARY KEY, code INT, KEY (code));
        CREATE TABLE child (id INT PRIMARY KEY, code INT REFERENCES parent (code), n INT, pad TEXT);
        CREATE TABLE owner (id INT PRIMARY KEY);
        CREATE TABLE owned (id INT PRIMARY KEY REFERENCES owner (id) ON DELETE CASCADE);
        INSERT INTO owner VALUES (1), (2); INSERT INTO owned VALUES (1), (2);
        CREATE TRIGGER cleans AFTER UPDATE ON child FOR EACH ROW DELETE FROM owner WHERE id = NEW.id;
        SET foreign_key_checks = 0; ALTER TABLE parent DROP KEY code;"""
    query = "SELECT COUNT(*), SUM(n) FROM app.child; SELECT id FROM app.owned"
    folder = tmp_path_factory.mktemp("logs")
    with standalone_server(f"--log-bin={folder}/log", "--binlog-format=ROW", "--server-id=7") as source:
        gtid = source.client(
            f"{schema} SET STATEMENT sql_log_bin = 0 FOR ALTER TABLE child FORCE, ALGORITHM=COPY; SET foreign_key_checks = 1;"
            "INSERT INTO child SELECT 1 + seq % 2000, 1, 0, REPEAT('x', 9000) FROM seq_0_to_2000 ON DUPLICATE KEY UPDATE n = 7;"
            "SELECT @@gtid_binlog_pos; FLUSH BINARY LOGS"
        )
    events = (folder / "log.000001").read_bytes().removeprefix(MAGIC)
    assert len(events) > 1 << 24
    assert "Last_SQL_Errno: 1452" in replayed(tmp_path_factory.mktemp("plain"), events, gtid, query)[0]
    report, values = replayed(tmp_path_factory.mktemp("changed"), b"".join(adapt_for_replay([events])), gtid, query)
    assert f"Reached: {gtid}\n" in report and values == ["2000", "7", "2"]
