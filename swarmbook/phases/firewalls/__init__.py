"""Phases 03 and 05: install and verify each node's firewall."""

from swarmbook.phases.firewalls.step import build, from_outside

__all__ = ["build", "from_outside"]
