"""An executable runbook: from nothing to a MariaDB Galera cluster on a Docker Swarm with Consul.

``run(PARAMS)`` builds a cluster, and ``open_book(PARAMS)`` connects to it. The modules ``provision``, ``swarm``,
``consul`` and ``galera`` have its steps and queries. ``ensure`` and ``ensure_file`` are steps for your own runbooks.

This module is the public API; see docs/api.md. Each name is imported on first use, so that commands start quickly.
"""

lazy from swarmbook import consul, galera, provision, swarm
lazy from swarmbook.api.functions import history, plan, run, status, verify
lazy from swarmbook.base.errors import SwarmbookError
lazy from swarmbook.base.secrets import Secret
lazy from swarmbook.base.wait import wait_for
lazy from swarmbook.book.book import Book
lazy from swarmbook.book.command_step import ensure
lazy from swarmbook.book.file_step import ensure_file
lazy from swarmbook.book.step import Step, look
lazy from swarmbook.model.change import Change
lazy from swarmbook.model.checks import Check
lazy from swarmbook.notebook import open_book
lazy from swarmbook.params import load_params
lazy from swarmbook.ssh.commands import sh

__version__ = "0.6.0"

__all__ = [
    "Book", "Change", "Check", "Secret", "Step", "SwarmbookError", "consul", "ensure", "ensure_file", "galera",
    "history", "load_params", "look", "open_book", "plan", "provision", "run", "sh", "status", "swarm", "verify",
    "wait_for",
]  # fmt: skip
