"""Test helpers for swarmbook and for custom providers."""
