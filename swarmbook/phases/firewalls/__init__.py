"""Phases 03 and 05: install and verify each node's firewall."""

from swarmbook.phases.firewalls.step import build, check_firewall, configure_firewall, from_outside

__all__ = ["build", "check_firewall", "configure_firewall", "from_outside"]
