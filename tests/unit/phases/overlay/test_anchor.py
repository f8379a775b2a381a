"""The container that keeps a node in the overlay: where it is missing, and how it ends."""

from __future__ import annotations

import signal
import subprocess
from dataclasses import replace

import pytest

from swarmbook.model.change import Action
from swarmbook.params import Params
from swarmbook.phases.overlay.anchor import AnchorState, anchor, desired_anchor

NODES = ["sw1", "sw2"]
WANTED = desired_anchor(Params(nodes=NODES, swarm_managers=1), "lab", "swarmbook/consul:1")
THERE = AnchorState(WANTED.spec, frozenset(NODES))


@pytest.mark.parametrize(
    ("seen", "labelled", "deployed"),
    [
        (THERE, [], False),
        (AnchorState(), NODES, True),
        (replace(THERE, prepared=frozenset(["sw1"])), ["sw2"], False),  # a node that came later
        (replace(THERE, spec="of another image"), [], True),
    ],
)
def test_what_is_missing(seen: AnchorState, labelled: list[str], deployed: bool) -> None:
    changes = anchor.plan(WANTED, seen)
    assert [change.host for change in changes if change.action is Action.LABEL] == labelled
    assert any(change.action is Action.DEPLOY for change in changes) is deployed
    assert all(check.ok for check in anchor.verify(WANTED, seen)) is not bool(changes)


def test_it_ends_when_it_is_asked_to() -> None:
    """Else the engine waits ten seconds for it, wherever it is taken away."""
    command = WANTED.document["services"]["anchor"]["entrypoint"]
    with subprocess.Popen(
        [*command[:2], command[2].replace("sleep", "echo up; sleep")], stdout=subprocess.PIPE, start_new_session=True
    ) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"up\n"
        process.send_signal(signal.SIGTERM)
        assert process.wait(5) == 0
        subprocess.run(["pkill", "-s", str(process.pid)], check=False)  # its sleep, which a container's end takes along
