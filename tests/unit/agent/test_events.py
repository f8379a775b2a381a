"""Restoring, recording and verifying the statuses of scheduled events."""

import pytest

from swarmbook.agent.client import Client, ServerError
from swarmbook.agent.events import Event, Events, record_statements, statuses_to_restore
from swarmbook.phases.galera.events import check_events

EVENT, ALTERED = Event("61", "65", 100), Event("61", "65", 101)
UNKNOWN = "SLAVESIDE_DISABLED"


@pytest.mark.parametrize(
    ("local", "recorded", "restored"),
    [
        ({EVENT: UNKNOWN}, {EVENT: "ENABLED"}, {EVENT: "ENABLED"}),
        ({EVENT: UNKNOWN}, {EVENT: "DISABLED"}, {EVENT: "DISABLED"}),
        ({EVENT: "ENABLED"}, {EVENT: "DISABLED"}, {EVENT: "DISABLED"}),  # a one-time event that ran on another member
        ({EVENT: "ENABLED"}, {EVENT: "ENABLED"}, {}),
        ({ALTERED: UNKNOWN}, {EVENT: "ENABLED"}, {}),  # the event was altered, and the change may have disabled it
        ({EVENT: UNKNOWN}, {}, {}),
        ({}, {EVENT: "ENABLED"}, {}),
    ],
)
def test_an_event_status_is_restored_only_if_the_event_is_unchanged_since_it_was_recorded(local, recorded, restored):
    assert statuses_to_restore(local, recorded) == restored


def test_only_changed_event_statuses_are_recorded():
    assert record_statements({EVENT: "ENABLED"}, {EVENT: "ENABLED"}) == record_statements({EVENT: UNKNOWN}, {}) == []
    delete, replace = record_statements({ALTERED: "DISABLED"}, {EVENT: "ENABLED"})
    assert delete.startswith("DELETE") and replace.endswith("(x'61', x'65', 101, 'DISABLED');")


@pytest.mark.parametrize(
    ("statuses", "on", "ok", "seen"),
    [
        (["ENABLED"], True, True, "one member"),
        (["DISABLED"], True, True, "one member"),
        (["ENABLED", UNKNOWN], True, True, "one member"),
        ([UNKNOWN], True, False, "app.e runs on no member"),
        (["ENABLED", "ENABLED"], True, False, "app.e runs on sw0 and sw1"),
        (["ENABLED"], False, True, "event_scheduler is OFF"),
    ],
)
def test_verify_requires_each_enabled_event_to_run_on_exactly_one_member(statuses, on, ok, seen):
    (check,) = check_events({f"sw{n}": (("app.e", status, on),) for n, status in enumerate(statuses)})
    assert check.ok is ok and seen in check.seen


def test_a_missing_response_is_not_treated_as_no_events():
    assert check_events({"sw1": ()}) == []
    assert [check.ok for check in check_events({"sw1": None})] == [False]


def test_restoring_an_event_status_is_retried_after_a_timeout(monkeypatch):
    attempts = []

    def ask(_, *statements):
        if "ALTER DEFINER" in statements[-1]:
            attempts.append(statements)
            raise ServerError("no answer in time")
        return [["61", "65", "100", "ENABLED" if "swarmbook_events" in statements[0] else UNKNOWN]]

    monkeypatch.setattr(Client, "query", ask)
    events = Events(print)
    for _ in range(2):
        with pytest.raises(ServerError):
            events.sync_statuses()
    assert len(attempts) == 2
