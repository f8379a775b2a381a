"""An executable runbook: from nothing to a MariaDB Galera cluster on a Docker Swarm with Consul.

``run(PARAMS)`` builds a cluster, and ``open_book(PARAMS)`` connects to it. The modules ``provision``, ``swarm``,
``consul`` and ``galera`` have its steps and queries. ``ensure`` and ``ensure_file`` are steps for your own runbooks.

This module is the public API; see docs/api.md. Each name is imported on first use, so that commands start quickly.
"""

import importlib
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from swarmbook import consul, galera, provision, swarm
    from swarmbook.api.functions import history, plan, run, status, verify
    from swarmbook.base.errors import SwarmbookError
    from swarmbook.base.secrets import Secret
    from swarmbook.base.wait import wait_for
    from swarmbook.book.book import Book
    from swarmbook.book.command_step import ensure
    from swarmbook.book.file_step import ensure_file
    from swarmbook.book.step import Step, look
    from swarmbook.model.change import Change
    from swarmbook.model.checks import Check
    from swarmbook.notebook import open_book
    from swarmbook.params import load_params
    from swarmbook.ssh.commands import sh

__version__ = "0.6.0"

__all__ = [
    "Book", "Change", "Check", "Secret", "Step", "SwarmbookError", "consul", "ensure", "ensure_file", "galera",
    "history", "load_params", "look", "open_book", "plan", "provision", "run", "sh", "status", "swarm", "verify",
    "wait_for",
]  # fmt: skip

_MODULES = {
    "api.functions": ("history", "plan", "run", "status", "verify"),
    "base.errors": ("SwarmbookError",),
    "base.secrets": ("Secret",),
    "base.wait": ("wait_for",),
    "book.book": ("Book",),
    "book.command_step": ("ensure",),
    "book.file_step": ("ensure_file",),
    "book.step": ("Step", "look"),
    "model.change": ("Change",),
    "model.checks": ("Check",),
    "notebook": ("open_book",),
    "params": ("load_params",),
    "ssh.commands": ("sh",),
}


def __getattr__(name: str) -> Any:
    for module, names in _MODULES.items():
        if name in names:
            return getattr(importlib.import_module(f"swarmbook.{module}"), name)
    if name in ("consul", "galera", "provision", "swarm"):
        return importlib.import_module(f"swarmbook.{name}")
    raise AttributeError(f"module 'swarmbook' has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
