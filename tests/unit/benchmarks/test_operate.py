"""Parsing and reporting in `make bench WHAT=operate`. The measurements themselves need a lab."""

import pytest

from benchmarks.operate import ChangeResult, parse_transaction_rate, summary
from tools.lab import Failed

SYSBENCH_OUTPUT = """SQL statistics:
    queries performed:
        total:                           24680
    transactions:                        1234   (61.66 per sec.)
    queries:                             24680  (1233.20 per sec.)
"""


def test_the_sysbench_transaction_rate_is_parsed() -> None:
    assert parse_transaction_rate(SYSBENCH_OUTPUT) == 61.66
    with pytest.raises(ValueError, match="rate"):
        parse_transaction_rate("FATAL: unable to connect")


def test_the_summary_shows_the_median_the_worst_case_and_the_endpoint_overhead() -> None:
    tries = [ChangeResult("each of 3 restarted", seconds, 0.4, 9.0, 100, 2, 0, ()) for seconds in (30.0, 50.0, 31.0)]
    report = summary(tries, {"member": [100.0, 90.0, 110.0], "endpoint": [95.0, 97.0, 60.0]})
    assert "31.0" in report and "50.0" in report and " 300 " in report
    assert "100.0 direct, 95.0 through the endpoint (5.0% overhead)" in report


def test_a_failure_shows_its_error_and_the_last_lines() -> None:
    """With 15 nodes, so many diagnostics follow the error that the last lines of output no longer include it."""
    output = ["07 begins", "WaitTimeout: every member is Synced: not within 300 s", "  where:  sw9", "  seen:   sw9: starting", "  next:   swarmbook ssh sw9"]  # fmt: skip
    lines = str(Failed("swarmbook run", 3, "\n".join([*output, *(f"sw1  line {number}" for number in range(60))])))
    assert "every member is Synced" in lines and "sw9: starting" in lines and "line 59" in lines
    assert "line 20" not in lines and "07 begins" not in lines
    assert str(Failed("swarmbook run", 3, "\n".join(output))).count("where:") == 1
