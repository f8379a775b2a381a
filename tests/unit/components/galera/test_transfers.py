"""The progress of state transfers and upgrades."""

from types import SimpleNamespace

import pytest

from swarmbook.components.galera import transfers
from swarmbook.components.galera.transfers import MemberTasks, Task, TransferProgress
from swarmbook.params import Params


def test_a_restarted_transfer_shows_progress_only_after_it_exceeds_its_earlier_size(monkeypatch):
    received, clock = iter([0, 100, 200, 200, 50, 150, 400]), iter(range(0, 100, 10))

    def each(measure, nodes):
        return {"sw1": MemberTasks(10**9), "sw2": MemberTasks(0, (Task("SST", next(received) * 10**6),))}

    monkeypatch.setattr(transfers, "time", SimpleNamespace(monotonic=lambda: next(clock)))
    progress = TransferProgress(SimpleNamespace(params=Params(), fleet=SimpleNamespace(each=each), ready=list))
    reports = [progress() for _ in range(7)]
    assert [bool(report) for report in reports] == [False, True, True, False, False, False, True]
    assert all(value in reports[2] for value in ("sw2", "200", "1,000 MB", "80 s"))


def test_a_member_that_was_removed_from_the_fleet_is_not_measured(open_book):
    book = open_book("25", ["sw1", "sw2"])
    book.fleet.remove_hosts(["sw1"])
    book.fleet["sw2"].ask = lambda *_, **__: MemberTasks(0, (Task("SST", 5),))
    assert "sw2" in TransferProgress(book)()


@pytest.mark.parametrize(
    ("upgraded", "galera", "tasks"),
    [
        (130, (-1, -1, -1, -1), [(130, 733, "tables")]),
        ("", (0, 0, 134217752, 71306216), [(71306216, 134217752, "MB")]),
        ("", (1, 3, 1869, 1504), [(1504, 1869, "events")]),
        ("", (3, 4, 84, 32), [(32, 84, "events")]),
        ("", (-1, -1, 0, 0), []),
    ],
    ids=["upgrade", "cache scan", "IST", "catch-up", "idle"],
)
def test_each_task_has_its_total_and_unit(upgraded, galera, tasks):
    progress = '"progress": {{ "from": {}, "to": {}, "total": {}, "done": {}, "undefined": -1 }}'.format(*galera)
    found = transfers._parse_tasks(
        {"tasks": ["size 99 /data", "received", f"upgraded {upgraded}", progress, "tables 733"]}
    )
    assert [(task.done, task.total, task.unit) for task in found.tasks] == tasks
