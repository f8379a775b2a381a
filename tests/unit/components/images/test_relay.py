"""Relaying images between nodes, and reporting the nodes that the relay did not reach."""

import subprocess
from types import SimpleNamespace
from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from swarmbook.components.images.relay import relay
from tests.unit.doubles import Fleet, Host

KEY = "ecdsa-sha2-nistp256 " + "A" * 140
IMAGES = ["swarmbook/consul:1", "swarmbook/galera:2"]


class Node(Host):
    """Fake node that creates a key, serves images, and loads them unless a firewall blocks it."""

    def __init__(self, name: str, *, key: str = KEY, blocked: bool = False) -> None:
        super().__init__(name, None)
        self.key, self.blocked, self.loads = key, blocked, 0

    def run(self, command: str, **kwargs: Any) -> Any:
        super().run(command, **kwargs)
        if "ssh-keygen" in command:
            return SimpleNamespace(ok=True, stdout=f"{self.key}\n")
        if "systemd-run" in command:
            return SimpleNamespace(ok=True, stdout="21234\n")
        if "docker load" in command:
            self.loads += not self.blocked
            return SimpleNamespace(ok=not self.blocked, stdout="")
        return SimpleNamespace(ok=True, stdout="")


def run_relay(nodes: list[Node]) -> list[str]:
    fleet = Fleet({node.name: node for node in nodes})
    book: Any = SimpleNamespace(fleet=fleet, node=lambda name: SimpleNamespace(private_address=f"10.0.0.{name[1:]}"))
    return relay(book, IMAGES, nodes[0].name, [node.name for node in nodes[1:]])


@given(st.lists(st.booleans(), max_size=40))
def test_each_node_receives_the_images_once_or_is_reported_as_unreached(blocked: list[bool]) -> None:
    nodes = [Node("n0"), *(Node(f"n{at}", blocked=is_blocked) for at, is_blocked in enumerate(blocked, 1))]
    unreached = run_relay(nodes)
    assert len(unreached) == len(set(unreached))
    for node in nodes[1:]:
        assert (node.loads, node.name in unreached) in ((1, False), (0, True))
    for node in nodes:
        assert "rm -rf /run/swarmbook-images" in node.ran[-1], "nothing is left on a node"


def test_only_the_source_node_serves_images() -> None:
    """An archive may contain extra images, so a node that serves images can plant them on the others."""
    nodes = [Node(f"n{at}") for at in range(20)]
    assert not run_relay(nodes)
    assert [node.name for node in nodes if any("systemd-run" in each for each in node.ran)] == ["n0"]


def test_a_malformed_key_is_never_written_to_another_node() -> None:
    nodes = [Node("n0"), Node("n1", key='x" command="reboot'), Node("n2")]
    assert run_relay(nodes) == ["n1", "n2"]
    assert not [command for node in nodes for command in node.ran if "reboot" in command]


def test_the_scripts_are_valid_shell() -> None:
    nodes = [Node("n0"), Node("n1")]
    run_relay(nodes)
    for node in nodes:
        for command in node.ran:
            subprocess.run(["sh", "-n"], input=command, text=True, check=True)
    (serve,) = [command for command in nodes[0].ran if "systemd-run" in command]
    key_arguments = serve.partition("printf ")[2].partition(" > takers")[0]
    output = subprocess.run(["sh", "-c", f"printf {key_arguments}"], capture_output=True, text=True, check=True).stdout
    assert output == f'restrict,command="docker save {" ".join(IMAGES)}" {KEY}\n'
