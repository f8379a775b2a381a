"""Rollouts are judged by tasks. The JSON shapes follow moby's daemon/cluster/convert."""

from itertools import count
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from swarmbook.base.errors import CommandFailed, WaitTimeout, WorldError
from swarmbook.components.swarm import conflicts, rollout, stack
from swarmbook.docker.types import Service, SwarmNode, Task
from swarmbook.model.change import Action, Change
from swarmbook.ssh.commands import sh

SERVICE_ID = "s" * 25
NAMES = ["a", "b"]
NUMBERS = count()


def template(image, **more):
    return {"ContainerSpec": {"Image": image}, "Placement": {"Constraints": ["x == 1"]}, "ForceUpdate": 0, **more}


def service(update=None, **more):
    spec = {"Name": "app_web", "TaskTemplate": template("new", Runtime="container", **more)}
    return Service.from_json({"ID": SERVICE_ID, "Spec": spec, "UpdateStatus": update and {"State": update}})


def task(node, image="new", state="running", desired="running", error=""):
    return Task.from_json(
        {
            "ID": f"{next(NUMBERS):025}",
            "ServiceID": SERVICE_ID,
            "NodeID": node * 25,
            "Spec": template(image),
            "Status": {"State": state, "Err": error},
            "DesiredState": desired,
        }
    )


def node(name, state="ready", availability="active"):
    spec = {"Role": "manager", "Availability": availability, "Labels": {"name": name}}
    return SwarmNode.from_json({"ID": name * 25, "Spec": spec, "Status": {"State": state}})


@pytest.fixture
def wait(monkeypatch):
    """Return a function that waits while each poll sees the next list of tasks, and returns the number of polls."""
    monkeypatch.setattr(rollout, "require_swarm", lambda book: "a")
    monkeypatch.setattr(rollout, "_SETTLE_S", 0)

    def run(update, *polls, timeout_s=60, **options):
        engine = MagicMock()
        engine.stack_services.return_value = {"web": service(update)}
        engine.swarm_nodes.return_value = [node(name) for name in NAMES]
        engine.tasks.side_effect = lambda name: polls[min(engine.tasks.call_count, len(polls)) - 1]
        book = SimpleNamespace(engine=lambda name: engine, params=SimpleNamespace(nodes=NAMES, wait_timeout=timeout_s))
        rollout.wait_for_rollout(book, "app", "ready", next="docker service ps app_web", **options)
        return engine.tasks.call_count

    return run


@pytest.mark.parametrize("update", [None, "updating", "completed"])
def test_the_wait_lasts_until_the_last_old_container_is_replaced_whatever_the_status(wait, update):
    problems = MagicMock(return_value=[])
    not_begun = [task("a", "old"), task("b", "old")]
    stopping = [task("a"), task("b"), task("b", "old", desired="shutdown")]
    starting = [task("a"), task("b", state="starting")]
    done = [task("a"), task("b"), task("b", "old", "shutdown", "shutdown")]
    assert wait(update, not_begun, stopping, starting, done, problems=problems) == 4
    assert problems.call_count == 2, "an old container's report must not be read"


@pytest.mark.parametrize("update", ["paused", "rollback_completed", "updating"])
def test_a_leftover_status_does_not_delay_current_tasks(wait, update):
    assert wait(update, [task("a"), task("b")]) == 1


def test_a_paused_update_with_old_containers_fails_at_once(wait):
    failed = task("a", state="failed", desired="shutdown", error="task: non-zero exit (1)")
    with pytest.raises(WorldError, match="paused the update of app_web") as caught:
        wait("paused", [failed, task("a", state="ready", desired="ready"), task("b", "old")])
    assert caught.value.seen == "tasks of app_web: 1 outdated, 1 not running (task: non-zero exit (1))"


def test_a_container_that_has_only_just_started_does_not_end_an_update(wait, monkeypatch):
    monkeypatch.setattr(rollout, "_SETTLE_S", 60)
    with pytest.raises(WaitTimeout, match="just started"):
        wait("updating", [task("a"), task("b")], timeout_s=0)
    assert wait(None, [task("a"), task("b")]) == 1


@pytest.mark.parametrize(
    ("second", "names", "problem"),
    [
        (node("b", "down"), NAMES, ""),
        (node("b", availability="drain"), NAMES, ""),
        (node("b", availability="pause"), NAMES, ""),
        (node("b"), ["a"], ""),
        (node("b", "unknown"), NAMES, "tasks of app_web: 1 outdated"),
    ],
)
def test_old_tasks_on_missing_nodes_do_not_count(second, names, problem):
    tasks = [task("a"), task("b", "old")]
    assert rollout.judge_rollout(service(), tasks, [node("a"), second], names).problem == problem


@pytest.mark.parametrize(("error", "starting"), [("", 1), ("no suitable node (1 node not available for new tasks)", 0)])
def test_an_unscheduled_task_counts_unless_no_node_can_take_it(error, starting):
    tasks = [task("", state="pending", error=error)]
    assert len(rollout.judge_rollout(service(), tasks, [node("a")], NAMES).starting) == starting


@pytest.mark.parametrize(("change", "outdated"), [({"Placement": {}}, 0), ({"ForceUpdate": 1}, 1)])
def test_a_task_is_outdated_only_if_the_swarm_would_replace_it(change, outdated):
    assert len(rollout.judge_rollout(service(**change), [task("a")], [node("a")], NAMES).outdated) == outdated


def test_published_ports_are_part_of_a_tasks_settings():
    ports = [{"target": 3306, "published": 3307}]
    assert stack.with_spec_labels("lab", {"ports": ports})["labels"] == {"swarmbook.ports": "3307:3306"}
    assert "labels" not in stack.with_spec_labels("lab", {"image": "x"})


def test_only_changed_and_resumed_services_are_deployed():
    services = {name: stack.with_spec_labels("lab", {"image": name}) for name in ("same", "changed", "resumed")}
    specs = {name: spec["deploy"]["labels"][stack.SPEC_LABEL] for name, spec in services.items()} | {"changed": "old"}
    changes = [Change("cluster", Action.DEPLOY, service="app_resumed")]
    assert list(stack.changed_part("app", {"services": services}, specs, changes)["services"]) == ["changed", "resumed"]


def test_only_a_version_conflict_is_retried_and_only_a_few_times(monkeypatch):
    monkeypatch.setattr(conflicts, "_RETRY_PAUSES_S", (0, 0))
    conflict = CommandFailed("failed", seen="exit 1\nrpc error: code = Unknown desc = update out of sequence")
    manager = MagicMock()
    manager.run.side_effect = [conflict, None]
    conflicts.run_update(manager, sh("true"))
    assert manager.run.call_count == 2
    for error, calls in ((conflict, 3), (CommandFailed("failed", seen="no such node"), 1)):
        manager.run = MagicMock(side_effect=error)
        with pytest.raises(CommandFailed):
            conflicts.run_update(manager, sh("true"))
        assert manager.run.call_count == calls
