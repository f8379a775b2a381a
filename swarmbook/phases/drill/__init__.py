"""Phase 30: inject a fault under load, and account for every acknowledged commit."""

from swarmbook.phases.drill.step import drill, parts

__all__ = ["drill", "parts"]
