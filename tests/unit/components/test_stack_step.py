"""The steps that share StackStep: plans for nodes that do not exist yet, and the order of the commands."""

from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock

import pytest

from swarmbook.book.planning import PlannedBook
from swarmbook.components import stack_step
from swarmbook.model.change import Action, Change
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params
from swarmbook.phases import endpoint, monitoring, scheduled_backups
from swarmbook.state.cluster import Cluster

STEPS = {
    PhaseId.ENDPOINT: endpoint.deploy,
    PhaseId.MONITORING: monitoring.deploy,
    PhaseId.SCHEDULED_BACKUPS: scheduled_backups.deploy,
}
PARAMS = Params(
    nodes=["sw1", "sw2"],
    swarm_managers=1,
    backup_repository="rest:https://backup.test/a",
    with_backups=True,
    backup_node_login="env:LOGIN",
)


@pytest.mark.parametrize("phase", STEPS)
def test_a_stack_is_deployed_after_its_dependencies_and_before_its_nodes_are_labelled(
    phase: str, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LOGIN", "node:Vo4ieghu8eeNgei")
    step: Any = STEPS[phase]
    book, remote = PlannedBook(phase, PARAMS, cluster), MagicMock()
    remote.engine.secrets.return_value = frozenset()
    remote.engine.swarm_nodes.return_value = [SimpleNamespace(name=name, id=name) for name in PARAMS.nodes]
    remote.fleet.__getitem__.return_value = remote.host
    monkeypatch.setattr(PlannedBook, "fleet", remote.fleet)
    monkeypatch.setattr(book, "engine", lambda name: remote.engine)
    monkeypatch.setattr(stack_step, "require_swarm", lambda book: "sw1")
    monkeypatch.setattr(stack_step, "ensure_images", remote.ensure_images)
    monkeypatch.setattr(type(step), "wait", remote.wait)

    state = step.assume(book.ahead, book.params, None)
    desired = step.want(book, state)
    changes = [each for each in step.plan(desired, state) if each.action not in (Action.MAKE_REPOSITORY, Action.LOGIN)]
    step.apply(book, desired, state, [*changes, Change("cluster", Action.REMOVE_SECRETS, ("old",))])

    assert list(remote.ensure_images.call_args.args[1]) == PARAMS.nodes
    for create, section in ((remote.engine.create_secret, "secrets"), (remote.engine.create_config, "configs")):
        assert {call.args[0] for call in create.call_args_list} == set(desired.document.get(section, ()))
    order = ["ensure_images", "engine.create_", "docker stack deploy", "--label-add", "call.wait(", "docker secret rm"]
    positions = [str(remote.mock_calls).rindex(part) for part in order]
    assert positions == sorted(positions)
