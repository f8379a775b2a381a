"""A writer that makes transfers, and retries a failed one once on a new connection."""

from __future__ import annotations

import random

from swarmbook.base.errors import SwarmbookError
from swarmbook.workload.accounts import ACCOUNT_COUNT, begin_transfer, transfer_exists
from swarmbook.workload.journal import JournalWriter
from swarmbook.workload.session import Client, DatabaseError
from swarmbook.workload.tally import Commit, Tally

#: COMMIT errors that guarantee a rollback: a conflict with another transaction, or a read-only member.
_ROLLED_BACK_ERRORS = frozenset((1213, 1290))
_DUPLICATE_KEY = 1062
_MAX_AMOUNT = 10


class Writer:
    """Makes a transfer at most once every ``every_s`` seconds until the workload stops. Writers are numbered from 1."""

    def __init__(self, number: int, client: Client, journal: JournalWriter, tally: Tally, every_s: float) -> None:
        self._writer = number
        self._client = client
        self._journal = journal
        self._tally = tally
        self._every_s = every_s
        self._random = random.Random(number)

    def connect(self) -> None:
        """Open a session."""
        self._client.session()

    def close(self) -> None:
        """Close the session and the journal."""
        self._client.close()
        self._journal.close()

    def run(self) -> None:
        """Make transfers until the workload stops."""
        number = 0
        while not self._client.stopping:
            number += 1
            started = self._tally.now()
            self.transfer(number)
            self._client.sleep(started + self._every_s - self._tally.now())

    def transfer(self, number: int) -> None:
        """Make one transfer and record its outcome. The transfer's primary key is (this writer's ID, ``number``)."""
        one, other = self._random.sample(range(ACCOUNT_COUNT), 2)
        amount = self._random.randint(1, _MAX_AMOUNT)
        started = self._tally.now()
        unknown = False
        why = ""
        for is_retry in (False, True):
            sent = False
            try:
                session = self._client.session()
                # The first attempt may have committed although its response was lost.
                if not (unknown and transfer_exists(session, self._writer, number)):
                    transfer = begin_transfer(session, self._writer, number, one=one, other=other, amount=amount)
                    self._journal.record_begin(number, transfer)
                    sent = True
                session.commit()
            except SwarmbookError as error:
                self._client.fail_over()
                error_number = error.number if isinstance(error, DatabaseError) else 0
                if unknown and error_number == _DUPLICATE_KEY:
                    self._record_acknowledged(number, started, is_retry)
                    return
                unknown = unknown or (sent and error_number not in _ROLLED_BACK_ERRORS)
                why = error.seen or error.what
                self._tally.record_failure()
                if self._client.stopping:
                    break
            else:
                self._record_acknowledged(number, started, is_retry)
                return
        if unknown:
            self._journal.record_unknown(number, why)
            self._tally.record_unknown()
        else:
            self._journal.record_rollback(number, why)
            self._tally.record_rollback()

    def _record_acknowledged(self, number: int, started: float, is_retry: bool) -> None:
        at = self._tally.now()
        self._journal.record_acknowledged(number, at, at - started)
        self._tally.record_commit(self._writer, number, Commit(at, at - started, is_retry, self._client.member))
