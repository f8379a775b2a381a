"""The states of a cell, a notebook or a run."""

PENDING = "pending"
RUNNING = "running"
COMPLETED = "completed"
FAILED = "failed"
TIMEOUT = "timeout"
INTERRUPTED = "interrupted"
KERNEL_DIED = "kernel-died"
NOT_RUN = "not-run"
#: The state of an interactive notebook in which the user ran some steps and skipped the others.
PARTIAL = "partial"
#: The states of notebooks and cells that were never started.
NOT_STARTED_STATES = (NOT_RUN, PENDING)
