"""Find the transactions in a directory's binary logs that a member's logs do not have."""

from collections import Counter
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path

from swarmbook.phases.set_aside.files import findings_file
from swarmbook.phases.set_aside.logs import Logs, Transaction

LACKING_FILE = "transactions.txt"
UNCONFIRMED_FILE = "transactions-unconfirmed.txt"


class Verdict(Enum):
    """Whether the cluster has a transaction."""

    PRESENT = "present"
    LACKING = "lacking"
    #: The member's logs do not reach back to the transaction.
    UNCONFIRMED = "unconfirmed"


class History:
    """The transactions in a member's logs.

    A GTID proves nothing: after an eviction, a forced recovery or a restore, the cluster uses the same numbers again.
    The commits that follow a rejected commit can also reach the cluster, under lower numbers.
    """

    def __init__(self) -> None:
        self._digests: Counter[bytes] = Counter()
        self._first_numbers: dict[int, int] = {}

    def add(self, transaction: Transaction) -> None:
        """Add the member's next transaction."""
        self._digests[transaction.digest()] += 1
        self._first_numbers.setdefault(transaction.domain, transaction.number)

    def match(self, transaction: Transaction) -> Verdict:
        """Look up a transaction of the directory. Each of the member's transactions matches only once."""
        digest = transaction.digest()
        if self._digests[digest]:
            self._digests[digest] -= 1
            return Verdict.PRESENT
        first = self._first_numbers.get(transaction.domain)
        return Verdict.LACKING if first is not None and transaction.number >= first else Verdict.UNCONFIRMED


@dataclass(frozen=True)
class TransactionFindings:
    """The number of the directory's transactions with each verdict, and the logs that could not be read to their end."""

    counts: Counter[Verdict] = field(default_factory=Counter)
    incomplete_logs: list[str] = field(default_factory=list)


def compare_transactions(directory: Logs, member: Logs | None, folder: Path) -> TransactionFindings:
    """Write the transactions that the member's logs do not have to files in ``folder``."""
    findings = TransactionFindings()
    history = History()
    if member is not None:
        findings.incomplete_logs.extend(
            f"{name} of the member on {member.host.name}" for name in member.read(history.add)
        )
    with findings_file(folder / LACKING_FILE) as lacking, findings_file(folder / UNCONFIRMED_FILE) as unconfirmed:

        def classify(transaction: Transaction) -> None:
            verdict = history.match(transaction)
            findings.counts[verdict] += 1
            if verdict is not Verdict.PRESENT:
                write = lacking if verdict is Verdict.LACKING else unconfirmed
                write(b"\n".join([*transaction.text, b"", b""]))

        findings.incomplete_logs.extend(f"{name} of the directory" for name in directory.read(classify))
    return findings
