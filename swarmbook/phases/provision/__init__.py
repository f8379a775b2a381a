"""Phases 01 and 91: create and remove the machines."""

from swarmbook.phases.provision.preflight_checks import preflight
from swarmbook.phases.provision.step import cancel, doomed, key, machines, price, reach

__all__ = ["cancel", "doomed", "key", "machines", "preflight", "price", "reach"]
