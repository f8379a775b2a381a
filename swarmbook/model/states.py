"""The states of a cell, a notebook or a run."""

from __future__ import annotations

PENDING, RUNNING, COMPLETED, FAILED = "pending", "running", "completed", "failed"
TIMEOUT, INTERRUPTED, KERNEL_DIED, NOT_RUN = "timeout", "interrupted", "kernel-died", "not-run"
#: The state of an interactive notebook in which the user ran some steps and skipped the others.
PARTIAL = "partial"
#: The states of notebooks and cells that were never started.
NOT_STARTED_STATES = (NOT_RUN, PENDING)
