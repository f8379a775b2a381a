"""Hosts from where people keep them: an Ansible inventory, OpenTofu's outputs, a table, an SSH configuration."""

from swarmbook.inventory.host import InventoryHost, Problem
from swarmbook.inventory.reader import FORMATS, read_hosts

__all__ = ["FORMATS", "InventoryHost", "Problem", "read_hosts"]
