"""Decide which cases to run again, and which of them differ from the stock server."""

from collections.abc import Mapping
from enum import Enum
from typing import Protocol

from tools.upstream.allowed import Reason, reason_for
from tools.upstream.output import Result

#: Our own test, which passes only if the servers run the code that the mode requires.
PROOF = "galera.swarmbook_loaded"


class Mode(Enum):
    OURS = "ours"
    NO_PREFER_INNODB = "no-prefer-innodb"
    STOCK = "stock"


class Verdict(Enum):
    PASSED = "passed"
    SKIPPED = "skipped by MTR"
    LISTED = "differ as listed"
    NEEDS_MYISAM = "differ as listed, and pass with prefer_innodb OFF"
    FLAKY = "passed only when run again"
    FAILS_ON_STOCK = "fail on the stock server too"
    DIFFERS = "DIFFER FROM THE STOCK SERVER"


class ComparisonError(Exception):
    """The run cannot tell whether the servers differ."""


class Runner(Protocol):
    def __call__(self, mode: Mode, cases: list[str], *, isolated: bool) -> dict[str, Result]:
        """Run cases. With ``isolated``, each case gets new servers."""


def compare(run: Runner, cases: list[str], allowed: Mapping[str, Reason]) -> dict[str, Verdict]:
    """Run the cases with our code, and return a verdict for each.

    Raises:
        ComparisonError: A mode's proof failed, MTR gave no result for a case, or no case passed.
    """
    verdicts = {}
    suspects = {}
    myisam_cases = []
    listed = [case for case in cases if reason_for(case, allowed)]
    first, last = _run_twice(run, Mode.OURS, cases, may_fail=listed)
    for case in cases:
        reason = reason_for(case, allowed)
        if last[case] is Result.PASSED:
            verdicts[case] = Verdict.PASSED if first[case] is Result.PASSED else Verdict.FLAKY
        elif last[case] is Result.SKIPPED:
            verdicts[case] = Verdict.SKIPPED
        # The manual explains another result, but never a crash or a hang.
        elif reason is None or last[case] is Result.CRASHED_OR_HUNG:
            suspects[case] = last[case]
        elif reason.only_prefer_innodb:
            myisam_cases.append(case)
        else:
            verdicts[case] = Verdict.LISTED

    _, without_plugin = _run_twice(run, Mode.NO_PREFER_INNODB, myisam_cases, may_fail=[])
    for case, result in without_plugin.items():
        if result is Result.PASSED:
            verdicts[case] = Verdict.NEEDS_MYISAM
        else:
            suspects[case] = result

    _, stock = _run_twice(run, Mode.STOCK, list(suspects), may_fail=[])
    for case, result in stock.items():
        fails_alike = result is Result.CRASHED_OR_HUNG or result is suspects[case]
        verdicts[case] = Verdict.FAILS_ON_STOCK if fails_alike else Verdict.DIFFERS

    if set(verdicts.values()) <= {Verdict.SKIPPED, Verdict.FAILS_ON_STOCK}:
        raise ComparisonError("nothing was compared: every test was skipped, or fails on the stock server too")
    return verdicts


def _run_twice(
    run: Runner, mode: Mode, cases: list[str], may_fail: list[str]
) -> tuple[dict[str, Result], dict[str, Result]]:
    """Run the cases and the proof, and run those that failed unexpectedly again on new servers.

    Returns:
        The first and the last result of each case.
    """
    if not cases:
        return {}, {}
    first = run(mode, [PROOF, *cases], isolated=False)
    failures = [case for case, result in first.items() if not _is_final(result, may_fail=case in may_fail)]
    second = run(mode, failures, isolated=True) if failures else {}
    last = first | second
    if last.pop(PROOF) is not Result.PASSED:
        raise ComparisonError(
            f"{PROOF} did not pass in the mode {mode.value}: "
            "the servers did not start, did not run the expected code, or logged a warning"
        )
    if missing := [case for case, result in last.items() if result is Result.MISSING]:
        raise ComparisonError(f"MTR ended without a result for {' '.join(missing)}")
    return first, last


def _is_final(result: Result, *, may_fail: bool) -> bool:
    if result is Result.FAILED:
        return may_fail
    return result in (Result.PASSED, Result.SKIPPED)
