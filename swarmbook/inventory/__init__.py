"""Import hosts from an Ansible inventory, OpenTofu outputs, a table or an SSH configuration."""

from swarmbook.inventory.host import InventoryHost, Problem
from swarmbook.inventory.reader import FORMATS, read_hosts

__all__ = ["FORMATS", "InventoryHost", "Problem", "read_hosts"]
