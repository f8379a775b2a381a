"""An executable runbook: from nothing to a MariaDB Galera cluster on a Docker Swarm with Consul."""

import sys

from swarmbook._released import MovedModules

__version__ = "0.2.0"

sys.meta_path.insert(0, MovedModules())
