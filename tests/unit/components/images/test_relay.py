"""Images from node to node: who gives to whom, and who is left to be sent them from here."""

from __future__ import annotations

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
    """Makes a key, serves at a port, and takes what it is given unless a firewall keeps it."""

    def __init__(self, name: str, *, key: str = KEY, shut: bool = False) -> None:
        super().__init__(name, None)
        self.key, self.shut, self.took = key, shut, 0

    def run(self, command: str, **more: Any) -> Any:
        super().run(command, **more)
        if "ssh-keygen" in command:
            return SimpleNamespace(ok=True, stdout=f"{self.key}\n")
        if "systemd-run" in command:
            return SimpleNamespace(ok=True, stdout="21234\n")
        if "docker load" in command:
            self.took += not self.shut
            return SimpleNamespace(ok=not self.shut, stdout="")
        return SimpleNamespace(ok=True, stdout="")


def passed(nodes: list[Node]) -> list[str]:
    fleet = Fleet({node.name: node for node in nodes})
    book: Any = SimpleNamespace(fleet=fleet, node=lambda name: SimpleNamespace(private_address=f"10.0.0.{name[1:]}"))
    return relay(book, IMAGES, nodes[0].name, [node.name for node in nodes[1:]])


@given(st.lists(st.booleans(), max_size=40))
def test_all_that_can_be_reached_have_them_once_and_the_others_are_named(shut: list[bool]) -> None:
    nodes = [Node("n0"), *(Node(f"n{at}", shut=is_shut) for at, is_shut in enumerate(shut, 1))]
    left = passed(nodes)
    assert len(left) == len(set(left))
    for node in nodes[1:]:
        assert (node.took, node.name in left) in ((1, False), (0, True))
    for node in nodes:
        assert "rm -rf /run/swarmbook-images" in node.ran[-1], "nothing is left on a node"


def test_no_node_takes_from_one_that_has_only_taken() -> None:
    """An archive may hold more than was asked for: what gives can put images onto the others."""
    nodes = [Node(f"n{at}") for at in range(20)]
    assert not passed(nodes)
    assert [node.name for node in nodes if any("systemd-run" in each for each in node.ran)] == ["n0"]


def test_a_node_whose_key_is_none_puts_nothing_into_the_others_files() -> None:
    nodes = [Node("n0"), Node("n1", key='x" command="reboot'), Node("n2")]
    assert passed(nodes) == ["n1", "n2"]
    assert not [command for node in nodes for command in node.ran if "reboot" in command]


def test_the_scripts_are_shell() -> None:
    nodes = [Node("n0"), Node("n1")]
    passed(nodes)
    for node in nodes:
        for command in node.ran:
            subprocess.run(["sh", "-n"], input=command, text=True, check=True)
    (serve,) = [command for command in nodes[0].ran if "systemd-run" in command]
    taker = serve.partition("printf ")[2].partition(" > takers")[0]
    said = subprocess.run(["sh", "-c", f"printf {taker}"], capture_output=True, text=True, check=True).stdout
    assert said == f'restrict,command="docker save {" ".join(IMAGES)}" {KEY}\n'
