"""The exception that carries an audit's first mismatch."""

from swarmbook.base.codes import Code

#: An audit's exit codes for a mismatch, an unreadable run, and an intact but untrusted run.
EXIT_MISMATCH = 1
EXIT_UNREADABLE = 2
EXIT_UNTRUSTED = 4


class AuditMismatch(Exception):
    """A mismatch that an audit found. Holds a one-sentence description, the exit code and the suggested action.

    ``code`` defaults to ``record-changed`` or ``record-not-read``, depending on the exit code.
    """

    def __init__(self, finding: str, exit_code: int = EXIT_MISMATCH, code: Code | None = None, next: str = "") -> None:
        super().__init__(finding)
        self.exit_code = exit_code
        self.next = next
        self.code = code or (Code.RECORD_NOT_READ if exit_code == EXIT_UNREADABLE else Code.RECORD_CHANGED)
