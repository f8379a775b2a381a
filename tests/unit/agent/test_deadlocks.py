"""A deadlock between replicated changes is told from a wait that will end. The states and locks are a real server's."""

from dataclasses import replace

import pytest

from swarmbook.agent.sessions import Session, is_deadlocked, schema_change_blockers
from swarmbook.agent.stalls import DEADLOCK, Progress, must_stop_deadlocked_server


def session(user, state, locks, statement="SQL", **fields):
    return Session(len(locks), user, 9, state, statement, frozenset(f"MDL_{lock}" for lock in locks.split()), **fields)


APPLIER = "system user"
ISOLATION = "Waiting to execute in isolation"
TRIGGER = session(
    APPLIER, "Waiting for table metadata lock", "BACKUP_DDL EXCLUSIVE INTENTION_EXCLUSIVE SHARED_NO_WRITE"
)
INSERT = session(APPLIER, "Waiting for certification", "SHARED_WRITE SHARED_READ", statement="")
SLOW_DELETE = session(APPLIER, "Deleting rows", "SHARED_WRITE")
SLOW_ALTER = session(APPLIER, "copy to tmp table", "BACKUP_ALTER_COPY SHARED_NO_WRITE")
DUMP = session("app", "", "SHARED_READ_ONLY", statement="")
REPORT = session("app", "Sending data", "SHARED_READ")
COMMIT = session("app", "Waiting for certification", "BACKUP_TRANS_DML SHARED_WRITE")
CLIENTS_ALTER = session("app", ISOLATION, "BACKUP_DDL INTENTION_EXCLUSIVE SHARED_UPGRADABLE")
VIEW = session("app", ISOLATION, "BACKUP_DDL EXCLUSIVE INTENTION_EXCLUSIVE SHARED_READ", is_killed=True)


@pytest.mark.parametrize(
    ("sessions", "deadlocked"),
    [
        ([TRIGGER, INSERT], True),
        ([TRIGGER, INSERT, REPORT], True),
        ([TRIGGER, VIEW], True),
        ([SLOW_DELETE, INSERT], False),
        ([SLOW_DELETE, INSERT, session("app", "Waiting for table metadata lock", "")], False),
        ([SLOW_DELETE, INSERT, CLIENTS_ALTER], False),
        ([SLOW_ALTER, INSERT, replace(TRIGGER, locks=frozenset())], False),
        ([TRIGGER, INSERT, DUMP], False),
        ([TRIGGER, INSERT, replace(REPORT, state="Rollback", is_killed=True)], False),
        ([TRIGGER, INSERT, session("root", "User lock", "SHARED_HIGH_PRIO")], False),
        ([TRIGGER], False),
    ],
)
def test_only_a_lock_that_a_later_change_holds_is_a_deadlock(sessions, deadlocked):
    assert is_deadlocked(sessions) is deadlocked


@pytest.mark.parametrize(
    ("sessions", "blockers"),
    [
        ([CLIENTS_ALTER, DUMP, REPORT], [DUMP]),
        ([replace(CLIENTS_ALTER, state="copy to tmp table"), CLIENTS_ALTER, DUMP], []),
        ([session("app", "Waiting for table metadata lock", ""), DUMP], []),
        ([replace(CLIENTS_ALTER, statement="LOCK TABLES t WRITE"), DUMP], []),
        ([replace(CLIENTS_ALTER, state="Waiting for table flush"), COMMIT, REPORT], [COMMIT]),
        ([CLIENTS_ALTER, DUMP, replace(COMMIT, locks=frozenset({"MDL_BACKUP_DDL", "MDL_EXCLUSIVE"}))], [DUMP]),
    ],
    ids=["waiting change", "slow change", "waiting write", "waiting lock", "flush", "queued CREATE ... SELECT"],
)
def test_sessions_are_ended_only_for_a_waiting_schema_change(sessions, blockers):
    assert schema_change_blockers(sessions) == blockers


STUCK = Progress("a", history="h", size=3, synced=True, position=5, fault=DEADLOCK)
WRITER = replace(STUCK, name="c", position=9, fault="")


@pytest.mark.parametrize(
    ("peers", "stops"),
    [
        ([replace(STUCK, name="b"), WRITER], True),
        ([replace(STUCK, name="b", position=6)], False),
        ([replace(WRITER, position=5)], False),
        ([replace(WRITER, history="other")], False),
        ([replace(WRITER, size=0)], False),
    ],
)
def test_a_deadlocked_member_stops_only_if_a_current_member_is_ahead(peers, stops):
    assert must_stop_deadlocked_server(STUCK, peers) is stops
