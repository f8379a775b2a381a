"""Compare the journals with the database. Pure.

The database must satisfy these rules:

- Every acknowledged transfer is present exactly once, with the values that were sent.
- No transfer is present that was never sent, or that is known to have failed.
- Each balance matches the transfers, and the total is unchanged.

A transfer with an unknown outcome may be present or absent.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from swarmbook.workload.accounts import ACCOUNT_COUNT, INITIAL_BALANCE, TOTAL_BALANCE, Bank
from swarmbook.workload.journal import Journal

#: Identifies a transfer by its writer number and transfer number.
TransferKey = tuple[int, int]


@dataclass(frozen=True)
class Verdict:
    """The result of comparing the journals with one member's data.

    Args:
        acknowledged: The number of acknowledged transfers.
        lost: Acknowledged transfers that are missing.
        unexpected: Transfers that are present but were never sent, were sent with other values, or failed.
        wrong_balances: Accounts whose balance does not match the transfers.
        unknown_present: The number of transfers with an unknown outcome that are present.
        unknown_absent: The number of those that are absent.
    """

    acknowledged: int
    lost: tuple[TransferKey, ...]
    duplicated: tuple[TransferKey, ...]
    unexpected: tuple[TransferKey, ...]
    wrong_balances: tuple[int, ...]
    total: int
    unknown_present: int
    unknown_absent: int

    @property
    def passed(self) -> bool:
        """Whether all rules are satisfied."""
        return (
            not (self.lost or self.duplicated or self.unexpected or self.wrong_balances) and self.total == TOTAL_BALANCE
        )


def compare_with_journals(journals: Sequence[Journal], bank: Bank) -> Verdict:
    """Compare all writers' journals with one member's data, which must be read after the last writer has ended."""
    sent = {(j.writer, number): attempts for j in journals for number, attempts in j.begun.items()}
    acknowledged = {(journal.writer, number) for journal in journals for number in journal.acknowledged}
    undone = {(journal.writer, number) for journal in journals for number in journal.undone}
    unknown = {(journal.writer, number) for journal in journals for number in journal.unknown}
    count = Counter((writer, number) for writer, number, _ in bank.transfers)
    unexpected = {
        (writer, number)
        for writer, number, transfer in bank.transfers
        if transfer not in sent.get((writer, number), ()) or (writer, number) in undone
    }
    expected = dict.fromkeys(range(ACCOUNT_COUNT), INITIAL_BALANCE)
    for _, _, transfer in bank.transfers:
        expected[transfer.source] = expected.get(transfer.source, 0) - transfer.amount
        expected[transfer.target] = expected.get(transfer.target, 0) + transfer.amount
    accounts = sorted({*expected, *bank.balances})
    return Verdict(
        acknowledged=len(acknowledged),
        lost=_sorted_keys(acknowledged - count.keys()),
        duplicated=_sorted_keys(key for key, times in count.items() if times > 1),
        unexpected=_sorted_keys(unexpected),
        wrong_balances=tuple(number for number in accounts if bank.balances.get(number) != expected.get(number)),
        total=sum(bank.balances.values()),
        unknown_present=len(unknown & count.keys()),
        unknown_absent=len(unknown - count.keys()),
    )


def _sorted_keys(keys: Iterable[TransferKey]) -> tuple[TransferKey, ...]:
    return tuple(sorted(keys))
