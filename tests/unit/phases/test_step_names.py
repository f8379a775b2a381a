"""A step is defined under the name that notebooks call, and its released name still works."""

import ast
import pkgutil
from pathlib import Path

import pytest

from swarmbook.book.step import Look
from swarmbook.model.phases import PHASES
from swarmbook.model.released_steps import FUNCTION_ALIASES
from swarmbook.phases.planner import steps_of
from tests.unit.source import nodes_of

CURRENT_BY_RELEASED = {
    "certificates:left": "swarm:check_certificates",
    "certificates:of_members": "galera:check_certificates",
    "consul:prove": "consul:check_agents",
    "dns:from_containers": "swarm:check_dns",
    "engine:configure": "swarm:configure_engines",
    "firewalls:build": "swarm:configure_firewall",
    "firewalls:from_outside": "swarm:check_firewall",
    "galera:replication": "galera:check_replication",
    "galera:state": "galera:check_members",
    "overlay:anchor": "swarm:anchor_overlay",
    "overlay:create": "swarm:create_overlay",
    "overlay:reach": "swarm:check_overlay",
    "post_provision:lay_out": "provision:prepare_disks",
    "post_provision:system": "provision:install_packages",
    "renewal:renew": "swarm:renew_certificates",
    "swarm:nodes_table": "swarm:check_nodes",
}


@pytest.mark.parametrize(("released", "current"), CURRENT_BY_RELEASED.items())
def test_a_released_name_is_an_alias_of_the_step(released: str, current: str) -> None:
    assert pkgutil.resolve_name(f"swarmbook.phases.{released}") is pkgutil.resolve_name(f"swarmbook.{current}")
    assert released.partition(":")[2] in FUNCTION_ALIASES


@pytest.mark.parametrize("module", ["provision", "swarm", "consul", "galera"])
def test_a_public_module_renames_nothing_on_import(root: Path, module: str) -> None:
    nodes = nodes_of(root / "swarmbook" / f"{module}.py")
    assert [node.name for node in nodes if isinstance(node, ast.alias) and node.asname] == []


@pytest.mark.parametrize("number", PHASES)
def test_an_inspection_is_defined_under_its_registered_name(number: str) -> None:
    for entry, step in zip(PHASES[number].steps, steps_of(number)):
        if isinstance(step, Look):
            assert step.work.__name__ == entry.function.rpartition(".")[2]
