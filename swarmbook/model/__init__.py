"""Immutable data types: checks, changes, plans, events and results."""
