"""Reporting the remaining validity of certificates."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta

from swarmbook.book.book import Book
from swarmbook.phases.certificates import checks, summary
from swarmbook.state.pki import KeyUsage, Purpose


def test_the_summary_reports_expired_certificates(open_book: Callable[..., Book]) -> None:
    book = open_book("05")
    authority = book.authority(Purpose.CONSUL)
    assert summary(book.cluster) == "consul its CA 1,824 days"
    authority.leaf("sw1", ["sw1"], KeyUsage.PEER, life=timedelta(days=10, hours=1), renew=timedelta(0))
    assert summary(book.cluster) == "consul 10 days, its CA 1,824 days"
    authority.leaf("sw2", ["sw2"], KeyUsage.PEER, life=timedelta(minutes=-1), renew=timedelta(days=-9))
    assert summary(book.cluster) == (
        "consul expired within the last day, its CA 1,824 days. To renew the expired certificates: swarmbook run PARAMS"
    )


def test_a_certificate_that_is_overdue_for_renewal_fails_its_check(open_book: Callable[..., Book]) -> None:
    book = open_book("05", nodes=["sw1", "sw2", "sw3"])
    authority = book.authority(Purpose.CONSUL)
    for name, days in {"sw1": 20, "sw2": 10, "sw3": 0, "gone": 0}.items():
        authority.leaf(
            name,
            [name],
            KeyUsage.PEER,
            life=timedelta(days=days, minutes=-1 if days == 0 else 1),
            renew=timedelta(days=-99),
        )
    found = {check.host: check for check in checks(book, [Purpose.CONSUL], book.params.nodes)}
    assert list(found) == ["cluster", "sw1", "sw2", "sw3"], "a removed node's certificate is ignored"
    assert [check.ok for check in found.values()] == [True, True, False, False]
    assert found["sw2"].wanted == "at least 14 days"
    assert found["sw2"].seen.startswith("10 days, until ")
    assert found["sw3"].seen == "expired within the last day"
