"""A member's logs keep no password."""

import os
import subprocess
import sys

import pytest

from swarmbook.agent.log_masking import copy_masked, delete_dumps_with_passwords
from swarmbook.agent.replica import parse_replica_status
from tests.skips import require_linux

FAILED = (
    "2027-01-04 10:00:00 2 [ERROR] Slave SQL: Error 'Operation CREATE USER failed for 'ann'@'%'' on query. "
    "Default database: ''. Query: 'CREATE USER ann\n  IDENTIFIED BY 'zebra'', Internal MariaDB error code: 1396\n"
)
SUPERVISOR = """
import os
from swarmbook.agent import processes

processes.AS_MYSQL = ("sh", "-c", 'printf "%s" "$LOG" >&2; exit 7')
running = processes.Processes()
running.start_server(environment={})
running.server.wait()
processes.log(f"exit code {running.stop_server()}")
"""


def test_the_supervisor_copies_the_whole_log_without_passwords():
    require_linux()
    other = "2027-01-04 10:00:01 0 [Note] WSREP: \xe9\xff 'sw2'\n".encode("latin-1") * 2000 + b"last words"
    environment = {**os.environ, "LOG": os.fsdecode(FAILED.encode() + other)}
    log = subprocess.run([sys.executable, "-c", SUPERVISOR], env=environment, capture_output=True, check=True).stderr
    assert b"zebra" not in log
    assert b"Query: 'CREATE USER ann\n********', Internal MariaDB error code: 1396\n" + other + b"\n" in log
    assert log.endswith(b"exit code 7\n")


def test_the_log_is_consumed_even_if_it_cannot_be_written():
    read, write = os.pipe()
    os.write(write, FAILED.encode())
    os.close(write)
    copy_masked(read, -1)


@pytest.mark.parametrize(
    ("statement", "is_kept"),
    [
        (b"CREATE USER ann IDENTIFIED BY 'zebra'", False),
        (b"set password for ann = password('zebra')", False),
        (b"CREATE SERVER s FOREIGN DATA WRAPPER mysql OPTIONS (PASSWORD 'zebra')", False),
        (b"ALTER TABLE users ADD password TEXT", True),
    ],
)
def test_only_saved_write_sets_with_passwords_are_deleted(tmp_path, statement, is_kept):
    for name in ("GRA_2_17_v2.log", "binlog.000001"):
        (tmp_path / name).write_bytes(b"\xfebin\0shop\0" + statement)
    delete_dumps_with_passwords(tmp_path)
    assert (tmp_path / "GRA_2_17_v2.log").exists() == is_kept
    assert (tmp_path / "binlog.000001").exists()


def test_a_replicas_error_is_masked():
    error = "Error 'failed' on query. Query: 'CREATE USER ann IDENTIFIED BY 'zebra''"
    replica = parse_replica_status(f"Slave_IO_Running: Yes\nLast_SQL_Error: {error}")
    assert replica.error == "Error 'failed' on query. Query: 'CREATE USER ann IDENTIFIED ********"
