"""Phases 07 and 08: bootstrap and verify the Galera cluster."""

from swarmbook.phases.galera.accounts import accounts
from swarmbook.phases.galera.conversion import convert
from swarmbook.phases.galera.step import bootstrap
from swarmbook.phases.galera.verify import replication, state

__all__ = ["accounts", "bootstrap", "convert", "replication", "state"]
