"""Phases 03 and 05: install and verify each node's firewall."""

from swarmbook.phases.firewalls.step import check_firewall, configure_firewall

__all__ = ["check_firewall", "configure_firewall"]
