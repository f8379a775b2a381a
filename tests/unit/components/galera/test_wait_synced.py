"""How the runner learns that members have come, without keeping them from it."""

from __future__ import annotations

from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.errors import WorldError
from swarmbook.components.galera import wait_synced
from swarmbook.components.galera.probe import Member, Wsrep
from swarmbook.components.galera.wait_synced import SyncWait
from swarmbook.docker.api import Task

SYNCED = Member(running=True, healthy=True, wsrep=Wsrep("Synced", "Primary", ready=True))


class Around:
    """What an arrival asks: the swarm's manager, Consul and the members; and what it was that it asked."""

    def __init__(self) -> None:
        self.passing: list[str] | None = []
        self.failed: frozenset[str] = frozenset()
        self.members: Mapping[str, Member] = {"sw1": SYNCED, "sw2": SYNCED}
        self.asked: list[str] = []
        self.samples: list[tuple[float, str, str]] = []
        self.name, self.phase = "sw1", "07"

    def engine(self, name: str) -> Around:
        return self

    def tasks(self, stack: str) -> list[Task]:
        return [Task("running", "n1", "running"), *(Task(id, "n1", "failed") for id in self.failed)]

    def get(self, path: str) -> Any:
        assert path == "health/service/galera"
        if self.passing is None:
            raise WorldError("Consul on sw1 does not answer")
        return [
            {"Node": {"Node": name}, "Checks": [{"Status": "passing"}, {"Status": status}]}
            for name, status in [*((name, "passing") for name in self.passing), ("sw9", "critical")]
        ]

    def ask_members(self, book: Any, params: Any, names: list[str]) -> Mapping[str, Member]:
        self.asked += names
        return self.members


@pytest.fixture
def around(monkeypatch: pytest.MonkeyPatch) -> Around:
    found = Around()
    monkeypatch.setattr(wait_synced, "api", lambda book, name: found)
    monkeypatch.setattr(wait_synced, "ask_members", found.ask_members)
    monkeypatch.setattr(wait_synced, "exit_reason", lambda book, name: "no space left on device")
    return found


def awaited(around: Around, founder: str = "") -> SyncWait:
    params = SimpleNamespace(mariadb_cluster_name="galera", wait_timeout=1)
    seen = {"sw1": Member(), "sw2": Member()}
    return SyncWait(around, params, "sw1", seen, ["sw1", "sw2"], founder=founder)  # type: ignore[arg-type]


def test_members_are_asked_once_consul_calls_all_of_them_well(around: Around) -> None:
    waits = awaited(around)
    for passing in ([], ["sw1"], ["sw1", "sw9"]):
        around.passing = passing
        assert not waits._poll()[0]
    assert around.asked == []
    around.passing = ["sw2", "sw1"]
    assert waits._poll()[0]
    assert around.asked == ["sw1", "sw2"]


def test_members_are_asked_where_consul_does_not_answer(around: Around) -> None:
    around.passing = None
    assert awaited(around)._poll()[0]


def test_a_task_that_fails_calls_for_a_close_look(around: Around) -> None:
    waits = awaited(around, founder="sw1")
    around.members = {"sw1": Member(ended=frozenset({"c1"})), "sw2": Member(running=True)}
    assert not waits._poll()[0]
    around.failed = frozenset({"task"})
    with pytest.raises(WorldError, match="failed to bootstrap") as failure:
        waits._poll()
    assert failure.value.seen == "no space left on device"


def test_a_joiner_may_fail_now_and_then(around: Around) -> None:
    waits = awaited(around)
    around.failed = frozenset({"task"})
    around.members = {"sw1": Member(ended=frozenset({"c1"})), "sw2": Member(running=True)}
    assert not waits._poll()[0]
    around.failed = frozenset({"task", "another"})
    around.members = {"sw1": Member(ended=frozenset(f"c{number}" for number in range(4)))}
    with pytest.raises(WorldError, match="failed to join"):
        waits._poll()


def test_members_rest_only_if_consul_stays_wrong(around: Around, monkeypatch: pytest.MonkeyPatch) -> None:
    waited: list[float] = []  # beside that, a second passes for each member that is asked
    clock = SimpleNamespace(monotonic=lambda: len(around.asked) + sum(waited), time=float)
    monkeypatch.setattr(wait_synced, "time", clock)
    around.passing, around.members = None, {"sw1": SYNCED, "sw2": Member(running=True)}
    waits, asked = awaited(around), []
    for seconds in (0, 0.1, 1.0, 1.9, 0.2):
        waited.append(seconds)
        waits._poll()
        asked.append(len(around.asked))
    assert asked == [2, 4, 6, 6, 8]
