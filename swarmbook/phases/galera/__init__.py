"""Phases 07 and 08: bootstrap and verify the Galera cluster."""

from swarmbook.phases.galera.accounts import accounts
from swarmbook.phases.galera.conversion import convert
from swarmbook.phases.galera.step import bootstrap
from swarmbook.phases.galera.verify import check_members, check_replication

__all__ = ["accounts", "bootstrap", "check_members", "check_replication", "convert"]
