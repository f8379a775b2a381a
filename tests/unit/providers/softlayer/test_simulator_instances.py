"""Lab machines as simulated instances, on a fake engine. Background errors are reported, and retried if possible."""

import time
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import pytest

from swarmbook.model.health import MachineState
from swarmbook.providers.lab.machines import Machine
from swarmbook.providers.softlayer.simulator import MachineStatus, instances
from swarmbook.providers.softlayer.simulator.instances import LabInstances


class Engine:
    """Fake :class:`swarmbook.providers.lab.machines.Machines` that raises ``errors`` one by one."""

    def __init__(self) -> None:
        self.machines: dict[str, Machine] = {}
        self.errors: list[Exception] = []
        self.engine = object()

    def __call__(self, client: Any, name: str, folder: Path) -> Engine:
        return self

    def all(self, name=""):
        return [machine for machine in self.machines.values() if name in ("", machine.name)]

    def ensure_network(self) -> None:
        pass

    def ensure_second_network(self, subnet):
        return IPv4Network("10.64.0.0/24")

    def subnet(self):
        return IPv4Network("10.0.0.0/24")

    def addresses(self, names: list[str]) -> dict[str, str]:
        return {name: f"10.0.0.{at}" for at, name in enumerate(names, 10)}

    def create(self, name: str, address: str, *_: Any, second_address: str, **__: Any) -> None:
        if self.errors:
            raise self.errors.pop(0)
        self.machines[name] = Machine(name, "abc", MachineState.RUNNING, address, {}, second_address)

    def remove(self, name: str, image: str | None) -> None:
        if self.errors:
            raise self.errors.pop(0)
        del self.machines[name]

    def destroy(self, image: str | None) -> list[str]:
        return []


@pytest.fixture
def engine(monkeypatch: pytest.MonkeyPatch) -> Engine:
    engine = Engine()
    monkeypatch.setattr(instances, "Machines", engine)
    monkeypatch.setattr(instances, "local_engine", lambda: engine.engine)
    monkeypatch.setattr(instances, "ensure_engine", lambda: engine.engine)
    monkeypatch.setattr(instances, "guest_image", lambda *_: "node")
    monkeypatch.setattr(instances, "require_lab_host", lambda: None)
    monkeypatch.setattr(instances, "node_image", lambda _: None)
    monkeypatch.setattr(instances, "_CACHE_TTL_S", 0.0)
    return engine


def poll_until(lab: LabInstances, id: int, flag: str) -> list[MachineStatus]:
    """Poll the instance until its condition's ``flag`` is true, and return all observed conditions."""
    conditions = []
    deadline = time.monotonic() + 120
    while not conditions or not getattr(conditions[-1], flag):
        assert time.monotonic() < deadline, conditions
        conditions.append(lab.condition(id))
        time.sleep(0.002)
    return conditions


def test_a_failed_removal_is_reported_and_retried(engine: Engine, tmp_path: Path) -> None:
    lab = LabInstances("rehearsal", tmp_path, "debian")
    lab.start_creating(1, "sw1", ("ssh-ed25519 A",), 10, "")
    assert poll_until(lab, 1, "running")[-1].private_address == "10.64.0.10"
    engine.errors = [RuntimeError("the engine is busy")]
    lab.start_removing(1)
    conditions = poll_until(lab, 1, "gone")
    assert any("the engine is busy" in condition.transaction for condition in conditions) and not engine.machines


def test_a_failed_creation_is_reported(engine: Engine, tmp_path: Path) -> None:
    engine.errors = [RuntimeError("no room")]
    lab = LabInstances("rehearsal", tmp_path, "debian")
    lab.start_creating(1, "sw1", (), 10, "")
    with pytest.raises(RuntimeError, match="no room"):
        poll_until(lab, 1, "running")
    lab.start_removing(1)
    assert poll_until(lab, 1, "gone")


def test_machines_created_concurrently_get_distinct_addresses(engine: Engine, tmp_path: Path) -> None:
    lab = LabInstances("rehearsal", tmp_path, "debian")
    for id in (1, 2, 3):
        lab.start_creating(id, f"sw{id}", (), 10, "")
    addresses = {poll_until(lab, id, "running")[-1].private_address for id in (1, 2, 3)}
    assert len(addresses) == 3


def test_a_machine_created_by_another_process_is_found(engine: Engine, tmp_path: Path) -> None:
    LabInstances("rehearsal", tmp_path, "debian").start_creating(1, "sw1", (), 10, "")
    other = LabInstances("rehearsal", tmp_path, "debian")
    poll_until(other, 1, "running")
    other.start_creating(1, "sw1", (), 10, "")
    assert poll_until(other, 1, "running") and len(engine.machines) == 1
