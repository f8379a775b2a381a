"""The progress of state transfers and upgrades."""

from types import SimpleNamespace

from swarmbook.components.galera import transfers
from swarmbook.components.galera.transfers import MemberTasks, Task, TransferProgress
from swarmbook.params import Params


def test_a_restarted_transfer_shows_progress_only_after_it_exceeds_its_earlier_size(monkeypatch):
    received, clock = iter([0, 100, 200, 200, 50, 150, 400]), iter(range(0, 100, 10))

    def each(measure, nodes):
        return {"sw1": MemberTasks(10**9), "sw2": MemberTasks(0, (Task("SST", next(received) * 10**6),))}

    monkeypatch.setattr(transfers, "time", SimpleNamespace(monotonic=lambda: next(clock)))
    progress = TransferProgress(SimpleNamespace(params=Params(), fleet=SimpleNamespace(each=each)))
    reports = [progress() for _ in range(7)]
    assert [bool(report) for report in reports] == [False, True, True, False, False, False, True]
    assert all(value in reports[2] for value in ("sw2", "200", "1,000 MB", "80 s"))
