"""The watchdog tells a hung disk from a slow one, and a waiting write from a read."""

from types import SimpleNamespace

import pytest

from swarmbook.agent import watchdog
from swarmbook.agent.stalls import HUNG_DISK, MAX_LOCK_REQUEST_S, Progress
from swarmbook.agent.status import Status

IDLE = {
    "cluster_status": "Primary", "ready": "ON", "read_only": "1", "last_committed": "0", "flow_control_active": "false",
    "flow_control_requested": "false", "local_recv_queue": "0", "cluster_state_uuid": "u", "cluster_size": "3",
    "evs_state": "OPERATIONAL", "local_state_comment": "Synced",
}  # fmt: skip


@pytest.mark.parametrize(("seconds_per_write", "faults"), [(3, {""}), (100, {"", HUNG_DISK})])
def test_a_disk_is_hung_only_if_one_write_does_not_finish(monkeypatch, seconds_per_write, faults):
    second = 0
    monkeypatch.setattr(watchdog, "time", SimpleNamespace(monotonic=lambda: second))
    monkeypatch.setattr(watchdog, "Client", lambda: SimpleNamespace(query=lambda *_, **__: list(IDLE.items())))
    member, observed = watchdog.Watchdog("galera-sw1", Status, list), set()
    member.disk.writing = True
    for second in range(20):
        member.disk.finished_writes = second // seconds_per_write
        member._observe()
        observed.add(member.progress.fault)
    assert observed == faults


def progress_after_20_s(monkeypatch, *, status, statement, lock, writer, peers=()):
    """Observe galera-sw1 with a hung disk and one client, and return its progress."""
    sessions = [["7", "app", "10.0.0.1:1", "app", "Query", "5", "User sleep", statement], ["lock", "7", lock]]

    def query(first, *_, **__):
        return sessions if "PROCESSLIST" in first else list((IDLE | status).items())

    second = 0
    monkeypatch.setattr(watchdog, "time", SimpleNamespace(monotonic=lambda: second))
    monkeypatch.setattr(watchdog, "Client", lambda: SimpleNamespace(query=query))
    member = watchdog.Watchdog("galera-sw1", lambda: Status(writer_name=writer), lambda: peers)
    member.disk.writing = True
    while second < 20:
        second += 1
        member._observe()
    return member.progress


@pytest.mark.parametrize(
    ("statement", "lock", "holds_up_commits"),
    [
        ("/* report */ SELECT SLEEP(60)", "MDL_SHARED_READ", False),
        ("CALL report()", "MDL_SHARED_READ", False),
        ("CHECKSUM TABLE t", "MDL_SHARED_READ", False),
        ("CALL bill()", "MDL_SHARED_WRITE", True),
        ("/* order */ INSERT INTO t VALUES ()", "MDL_SHARED_WRITE", True),
    ],
)
def test_a_hung_disk_holds_up_commits_only_if_a_client_writes(monkeypatch, statement, lock, holds_up_commits):
    progress = progress_after_20_s(
        monkeypatch, status={"read_only": "0"}, statement=statement, lock=lock, writer="galera-sw1"
    )
    assert progress.fault == HUNG_DISK
    assert bool(progress.stalled_s) is holds_up_commits


@pytest.mark.parametrize(("peers", "blocked"), [([Progress("galera-sw2", size=3)], False), ([], True)])
def test_a_global_read_lock_blocks_an_idle_reader_only_if_the_writer_is_missing(monkeypatch, peers, blocked):
    progress = progress_after_20_s(
        monkeypatch, status={}, statement="NULL", lock="MDL_BACKUP_FTWRL2", writer="galera-sw2", peers=peers
    )
    assert progress.blocked is blocked


def test_the_request_for_a_global_read_lock_is_cancelled_and_not_an_older_write(monkeypatch):
    def waiting(id, user, statement):
        return [id, user, "10.0.0.1:1", "app", "Query", "5", "Waiting for backup lock", statement]

    sessions = [waiting("7", "app", "UPDATE t SET v = 1"), waiting("8", "root", "FLUSH TABLES WITH READ LOCK")]
    kills = []

    def query(first, *_, **__):
        if first.startswith("KILL"):
            kills.append(first)
        return sessions if "PROCESSLIST" in first else list((IDLE | {"read_only": "0"}).items())

    second = 0
    monkeypatch.setattr(watchdog, "time", SimpleNamespace(monotonic=lambda: second))
    monkeypatch.setattr(watchdog, "Client", lambda: SimpleNamespace(query=query))
    member = watchdog.Watchdog("galera-sw1", lambda: Status(writer_name="galera-sw1"), list)
    while second < MAX_LOCK_REQUEST_S:
        second += 1
        member._check()
    assert kills == ["KILL QUERY 8;"]
    assert member.lock_wait_s == second
