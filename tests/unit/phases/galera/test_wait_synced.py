"""Waiting for members to become Synced without slowing their startup."""

from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.galera.probe import Member, Wsrep
from swarmbook.docker.api import Task
from swarmbook.docker.types import Service
from swarmbook.phases.galera import wait_synced
from swarmbook.phases.galera.wait_synced import SyncWait
from swarmbook.testing.errors import raises

SYNCED = Member(running=True, healthy=True, wsrep=Wsrep("Synced", "Primary", ready=True))


class FakeCluster:
    """Fakes the swarm manager, Consul and the members, and records which members were probed."""

    def __init__(self) -> None:
        self.passing: list[str] | None = []
        self.failed: frozenset[str] = frozenset()
        self.members: Mapping[str, Member] = {"sw1": SYNCED, "sw2": SYNCED}
        self.update, self.stopping = "", False
        self.probed: list[str] = []
        self.samples: list[tuple[float, str, str]] = []
        self.name, self.phase = "sw1", "07"

    def engine(self, name: str) -> FakeCluster:
        return self

    def tasks(self, stack: str) -> list[Task]:
        running = Task("running", "n1", "running", service="s1", stopping=self.stopping)
        return [running, *(Task(id, "n1", "failed") for id in self.failed)]

    def stack_services(self, stack: str) -> dict[str, Service]:
        if self.update is None:
            raise WorldError("the swarm does not have a leader")
        return {"sw1": Service("s1", "galera_sw1", {}, self.update)}

    def get(self, path: str) -> Any:
        assert path == "health/service/galera"
        if self.passing is None:
            raise WorldError("Consul on sw1 does not answer")
        return [
            {"Node": {"Node": name}, "Checks": [{"Status": "passing"}, {"Status": status}]}
            for name, status in [*((name, "passing") for name in self.passing), ("sw9", "critical")]
        ]

    def ask_members(self, book: Any, params: Any, names: list[str]) -> Mapping[str, Member]:
        self.probed += names
        return self.members


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> FakeCluster:
    fake = FakeCluster()
    monkeypatch.setattr(wait_synced, "api", lambda book, name: fake)
    monkeypatch.setattr(wait_synced, "ask_members", fake.ask_members)
    monkeypatch.setattr(wait_synced, "exit_reason", lambda book, name: "no space left on device")
    return fake


def sync_wait(cluster: FakeCluster, founder: str = "", updating: bool = False) -> SyncWait:
    params = SimpleNamespace(mariadb_cluster_name="galera", wait_timeout=1)
    before = {"sw1": Member(), "sw2": Member()}
    return SyncWait(cluster, params, "sw1", before, ["sw1", "sw2"], founder=founder, updating=updating)  # type: ignore[arg-type]


def test_members_are_probed_once_consul_reports_all_as_passing(cluster: FakeCluster) -> None:
    wait = sync_wait(cluster)
    for passing in ([], ["sw1"], ["sw1", "sw9"]):
        cluster.passing = passing
        assert not wait._poll()[0]
    assert cluster.probed == []
    cluster.passing = ["sw2", "sw1"]
    assert wait._poll()[0]
    assert cluster.probed == ["sw1", "sw2"]


def test_members_are_probed_if_consul_does_not_respond(cluster: FakeCluster) -> None:
    cluster.passing = None
    assert sync_wait(cluster)._poll()[0]


@pytest.mark.parametrize(
    ("update", "stopping", "done"),
    [
        ("updating", True, False),
        (None, False, False),
        ("completed", False, True),
        ("paused", True, False),
        ("paused", False, True),
        ("rollback_paused", False, True),
    ],
)
def test_an_update_is_over_only_once_the_old_container_has_stopped(cluster, update, stopping, done):
    cluster.passing, cluster.update, cluster.stopping = ["sw1", "sw2"], update, stopping
    assert sync_wait(cluster, updating=True)._poll()[0] is done


def test_a_failed_bootstrap_is_detected_once_swarm_reports_a_failed_task(cluster: FakeCluster) -> None:
    wait = sync_wait(cluster, founder="sw1")
    cluster.members = {"sw1": Member(exited_containers=frozenset({"c1"})), "sw2": Member(running=True)}
    assert not wait._poll()[0]
    cluster.failed = frozenset({"task"})
    with raises(Code.FOUNDING_FAILED, "galera_sw1") as failure:
        wait._poll()
    assert failure.value.seen == "no space left on device"


def test_a_join_fails_only_after_the_members_container_has_exited_four_times(cluster: FakeCluster) -> None:
    wait = sync_wait(cluster)
    cluster.failed = frozenset({"task"})
    cluster.members = {"sw1": Member(exited_containers=frozenset({"c1"})), "sw2": Member(running=True)}
    assert not wait._poll()[0]
    cluster.failed = frozenset({"task", "another"})
    cluster.members = {"sw1": Member(exited_containers=frozenset(f"c{number}" for number in range(4)))}
    with raises(Code.UNEXPECTED, "galera_sw1", "no space left on device"):
        wait._poll()


def test_probing_backs_off_only_if_consul_keeps_reporting_unready_members_as_healthy(
    cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    waited: list[float] = []  # probing a member also advances the clock by a second
    clock = SimpleNamespace(monotonic=lambda: len(cluster.probed) + sum(waited), time=float)
    monkeypatch.setattr(wait_synced, "time", clock)
    cluster.passing, cluster.members = None, {"sw1": SYNCED, "sw2": Member(running=True)}
    wait, probed = sync_wait(cluster), []
    for seconds in (0, 0.1, 1.0, 1.9, 0.2):
        waited.append(seconds)
        wait._poll()
        probed.append(len(cluster.probed))
    assert probed == [2, 4, 6, 6, 8]
