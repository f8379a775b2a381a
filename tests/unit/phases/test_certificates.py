"""Reporting the remaining validity of certificates."""

import re
from collections.abc import Callable
from datetime import timedelta

from swarmbook.book.book import Book
from swarmbook.phases.certificates import checks, summary
from swarmbook.state.pki import KeyUsage, Purpose


def test_the_summary_reports_expired_certificates(open_book: Callable[..., Book]) -> None:
    book = open_book("05")
    authority = book.authority(Purpose.CONSUL)
    assert re.findall(r"[0-9,]+ days", summary(book.cluster)) == ["1,824 days"]
    authority.leaf("sw1", ["sw1"], KeyUsage.PEER, life=timedelta(days=10, hours=1), renew=timedelta(0))
    assert re.findall(r"[0-9,]+ days", summary(book.cluster)) == ["10 days", "1,824 days"]
    assert "swarmbook run" not in summary(book.cluster)
    authority.leaf("sw2", ["sw2"], KeyUsage.PEER, life=timedelta(minutes=-1), renew=timedelta(days=-9))
    assert all(detail in summary(book.cluster) for detail in ("consul", "expired", "swarmbook run PARAMS"))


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
    assert "14 days" in found["sw2"].wanted
    assert found["sw2"].seen.startswith("10 days")
    assert "expired" in found["sw3"].seen
