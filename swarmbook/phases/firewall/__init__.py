"""The wall around each node: put up at the beginning of 03, looked at from outside in 05."""

from swarmbook.phases.firewall.step import build, from_outside

__all__ = ["build", "from_outside"]
