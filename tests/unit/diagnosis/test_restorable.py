"""The latest restorable point that `status` shows."""

import re

import pytest

from swarmbook.components.backup.metrics import BackupMetric
from swarmbook.diagnosis.restorable import _metrics_probe, describe_restorable
from swarmbook.params import Params


def describe(**days):
    """Describe metrics whose values are days of January 1970."""
    return describe_restorable({BackupMetric[name].value: (day - 1) * 86400 for name, day in days.items()})


def days_in(text):
    return [int(day) for day in re.findall(r"1970-01-(\d\d)", text)]


def test_nothing_is_shown_without_a_backup():
    assert describe() == ""
    assert describe(VERIFIED=2, ARCHIVED=3) == ""


@pytest.mark.parametrize(
    "days",
    [{"TAKEN": 5}, {"SCHEDULED": 5, "RESTORABLE": 4}, {"TAKEN": 2, "RESTORABLE": 5, "ARCHIVED": 9}],
    ids=["no archive", "backup after the archive", "gap"],
)
def test_the_restorable_point_is_the_latest_backup_or_the_end_of_the_unbroken_archive(days):
    assert days_in(describe(**days)) == [5]


@pytest.mark.parametrize(
    ("tests", "day", "has_failed"),
    [
        ({"PROVEN": 3, "NEW_HISTORY": 2}, 3, False),
        ({"FAILED_TEST": 4}, 4, True),
        ({"PROVEN": 3, "FAILED_TEST": 4}, 4, True),
        ({"PROVEN": 5, "FAILED_TEST": 4}, 5, False),
    ],
)
def test_the_latest_test_restore_is_shown_with_its_result(tests, day, has_failed):
    text = describe(RESTORABLE=9, **tests)
    assert days_in(text) == [9, day]
    assert ("FAILED" in text) == has_failed


@pytest.mark.parametrize(
    "tests", [{"VERIFIED": 3}, {"PROVEN": 3, "NEW_HISTORY": 4}], ids=["no rows compared", "discarded history"]
)
def test_a_passed_test_is_not_always_a_proof(tests):
    assert days_in(describe(RESTORABLE=9, **tests)) == [9]


def test_only_the_metrics_of_this_database_are_read():
    samples = [
        BackupMetric.TAKEN.sample(5, database="galera"),
        BackupMetric.RESTORABLE.sample(7, database="galera", source="schedule"),
        BackupMetric.RESTORABLE.sample(9, database="shop"),
    ]
    answer = "metrics\n" + "".join(f" {sample}" for sample in samples)
    read = _metrics_probe(Params()).answer(answer, "sw1")
    assert read == [(BackupMetric.TAKEN.value, 5), (BackupMetric.RESTORABLE.value, 7)]
