"""Tracking service updates. An update that has not started yet does not count as complete."""

from collections.abc import Mapping
from typing import Any

import pytest

from swarmbook.components.swarm import updates
from swarmbook.components.swarm.updates import Updates, resumable_services, stopping_services
from swarmbook.docker.types import Service, Task
from swarmbook.params import Params

ID = "a" * 25
OLD, NEW = {"ContainerSpec": {"Image": "old"}}, {"ContainerSpec": {"Image": "new"}}


def service(state: str | None, before: Mapping[str, Any] | None) -> Service:
    entry = {"ID": ID, "Spec": {"Name": "galera_sw1", "TaskTemplate": NEW}, "PreviousSpec": before}
    return Service.from_json({**entry, "UpdateStatus": {"State": state} if state else None})


@pytest.mark.parametrize(
    ("state", "before", "late"),
    [
        (None, None, None),  # A new service.
        (None, {"TaskTemplate": NEW}, None),  # Only the labels changed, so the containers stay.
        (None, {"TaskTemplate": OLD}, "not started"),  # just deployed: the old container still runs
        ("updating", {"TaskTemplate": OLD}, "updating"),
        ("paused", {"TaskTemplate": OLD}, "paused"),
        ("completed", {"TaskTemplate": OLD}, None),
    ],
)
def test_unfinished_updates_are_reported(state: str | None, before: Mapping[str, Any] | None, late: str | None) -> None:
    found = Updates().unfinished({"sw1": service(state, before), "sw2": service("updating", None)}, ["sw1", "gone"])
    assert found == ({"sw1": late} if late else {})


def test_an_update_that_never_starts_is_ignored_after_a_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    tracker = Updates()
    monkeypatch.setattr(updates, "_START_TIMEOUT_S", -1)
    assert tracker.unfinished({"sw1": service(None, {"TaskTemplate": OLD})}, ["sw1"]) == {}


@pytest.mark.parametrize(
    ("owner", "state", "desired", "stopping"),
    [
        (ID, "running", "shutdown", {"sw1"}),
        (ID, "running", "running", set()),
        (ID, "shutdown", "shutdown", set()),
        ("b" * 25, "running", "shutdown", set()),
    ],
)
def test_a_service_is_stopping_while_its_old_container_runs(owner, state, desired, stopping):
    task = Task.from_json({"ID": "t" * 25, "ServiceID": owner, "Status": {"State": state}, "DesiredState": desired})
    assert stopping_services({"sw1": service("updating", None)}, [task]) == stopping


def test_a_paused_update_is_resumed_only_if_no_node_is_left_out():
    services = {"server": service("paused", None), "client": service("completed", None)}
    assert resumable_services(Params(), services) == {"server"}
    assert not resumable_services(Params(without=["sw9"]), services)
