"""A deterministic simulator of a cluster under faults. It runs the real startup, recovery and election rules."""
