"""Test doubles must have the same signatures as the real classes, because the tests are not type-checked."""

import inspect

import pytest

from swarmbook.ssh.hosts import Host

from ..live import uml


@pytest.mark.parametrize("name", [name for name in vars(uml.Machine) if name in vars(Host) and name != "__init__"])
def test_the_uml_machine_has_the_same_signatures_as_host(name: str) -> None:
    real, double = getattr(Host, name), getattr(uml.Machine, name)
    if callable(real):
        assert list(inspect.signature(double).parameters) == list(inspect.signature(real).parameters)
