"""The rules for when a stalled member leaves the cluster, suspends its flow control or reports a blocking session."""

import json
from dataclasses import replace

import pytest

from swarmbook.agent import stalls
from swarmbook.agent.stalls import FULL_DISK, Progress, Session
from swarmbook.agent.watchdog import parse_progress

A, B, C = (Progress(name, "uuid", 3, True, 10) for name in "abc")
FULL = replace(A, fault=FULL_DISK)
LOCKED = Session(2, "system user", 9, "Waiting for table metadata lock")
APPLYING = Session(2, "system user", 9, "Delete_rows_log_event::find_row(11)")
ALTERING = Session(2, "system user", 9, "copy to tmp table", "/* migration */ ALTER TABLE t ADD secret INT")


@pytest.mark.parametrize(
    ("me", "peers", "leaves"),
    [
        pytest.param(FULL, [B, C], True, id="a healthy majority"),
        pytest.param(FULL, [replace(B, size=2), replace(C, size=2)], True, id="already evicted"),
        pytest.param(replace(A, backlog_s=60), [B, C], False, id="only slow"),
        pytest.param(FULL, [B], False, id="a peer does not answer"),
        pytest.param(replace(FULL, size=2), [replace(B, size=2)], False, id="two members"),
        pytest.param(replace(FULL, size=1), [], False, id="one member"),
        pytest.param(FULL, [B, replace(C, fault=FULL_DISK)], False, id="two full disks"),
        pytest.param(FULL, [B, replace(C, backlog_s=5)], False, id="a peer makes no progress"),
        pytest.param(FULL, [B, replace(C, synced=False)], False, id="a peer is joining"),
        pytest.param(FULL, [B, replace(C, history="other")], False, id="a peer of another cluster"),
        pytest.param(replace(FULL, size=0), [B, C], False, id="the membership is changing"),
    ],
)
def test_a_stalled_member_leaves_only_if_a_healthy_majority_remains(me, peers, leaves):
    assert stalls.must_leave(me, peers) is leaves


def test_stalled_members_leave_the_cluster_one_at_a_time():
    members = [replace(A, name=name, size=5, fault=FULL_DISK * (name in "bd")) for name in "abcde"]
    leaving = [me.name for me in members if stalls.must_leave(me, [each for each in members if each != me])]
    assert leaving == ["b"]


def test_a_fault_counts_only_after_its_grace_period():
    for fault, limit_s in stalls.LEAVE_AFTER_S.items():
        assert [stalls.first_overdue_fault({fault: each}) for each in (limit_s - 1, limit_s)] == ["", fault]


@pytest.mark.parametrize(
    ("applier", "seconds", "suspends"),
    [(LOCKED, 3, False), (LOCKED, 4, True), (APPLYING, 9, False), (APPLYING, 10, True), (ALTERING, 600, False)],
)
def test_a_stalled_applier_suspends_flow_control_unless_it_runs_a_schema_change(applier, seconds, suspends):
    assert stalls.must_suspend_flow_control([applier], seconds) is suspends


def test_the_blocking_session_is_named_without_its_statement():
    dump = Session(7, "report", 20, "Sending data", "SELECT secret")
    assert stalls.blocking_session([LOCKED, dump], [7]).startswith(str(dump))
    assert stalls.blocking_session([APPLYING, dump], [7]) == ""
    named = stalls.blocking_session([ALTERING, dump], [])
    assert named.startswith(str(ALTERING)) and "secret" not in named


def test_a_peer_without_valid_progress_is_ignored():
    def parse(body):
        return parse_progress(b"HTTP/1.0 200 -\r\n\r\n" + json.dumps(body).encode())

    assert parse({"progress": {**vars(FULL), "later": 1}}) == FULL
    assert [parse(each) for each in ({}, [], {"progress": {**vars(A), "size": "x"}})] == [None] * 3
