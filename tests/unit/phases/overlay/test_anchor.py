"""The anchor container, which keeps a node attached to the overlay network."""

import signal
import subprocess
from dataclasses import replace

import pytest

from swarmbook.model.change import Action
from swarmbook.params import Params
from swarmbook.phases.overlay.anchor import AnchorState, anchor_overlay, desired_anchor

NODES = ["sw1", "sw2"]
DESIRED = desired_anchor(Params(nodes=NODES, swarm_managers=1), "lab", "swarmbook/consul:1")
DEPLOYED = AnchorState(DESIRED.spec, frozenset(NODES))


@pytest.mark.parametrize(
    ("observed", "labelled", "deployed"),
    [
        (DEPLOYED, [], False),
        (AnchorState(), NODES, True),
        (replace(DEPLOYED, labelled_nodes=frozenset(["sw1"])), ["sw2"], False),  # a node that was added later
        (replace(DEPLOYED, spec="of another image"), [], True),
    ],
)
def test_the_plan_labels_unlabelled_nodes_and_deploys_the_anchor_if_needed(
    observed: AnchorState, labelled: list[str], deployed: bool
) -> None:
    changes = anchor_overlay.plan(DESIRED, observed)
    assert [change.host for change in changes if change.action is Action.LABEL] == labelled
    assert any(change.action is Action.DEPLOY for change in changes) is deployed
    assert all(check.ok for check in anchor_overlay.verify(DESIRED, observed)) is not bool(changes)


@pytest.mark.needs("pkill")
def test_the_anchor_exits_on_sigterm() -> None:
    """If it ignored SIGTERM, the engine would wait ten seconds whenever the anchor is removed."""
    command = DESIRED.document["services"]["anchor"]["entrypoint"]
    with subprocess.Popen(
        [*command[:2], command[2].replace("sleep", "echo up; sleep")], stdout=subprocess.PIPE, start_new_session=True
    ) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"up\n"
        process.send_signal(signal.SIGTERM)
        assert process.wait(5) == 0
        # Kill the shell's `sleep` child. In a container, it would end together with the shell.
        subprocess.run(["pkill", "-s", str(process.pid)], check=False)
