"""Parse MTR's output.

A case is a test with one of its combinations of server options, such as ``galera.MW-402,binlogon``.
"""

import re
from enum import Enum

_TEST = r"(?:galera|galera_sr|wsrep)\.[\w#-]+"
_LISTED_CASE = re.compile(rf"^({_TEST})(?: '(\S+)')?$", re.MULTILINE)
_RESULT = re.compile(rf"^({_TEST})(?: '(\S+)')? +(?:w\d+ +)?\[ (pass|fail|skipped|disabled) \]", re.MULTILINE)
#: A worker can print its message in the middle of a result line.
_WORKER_MESSAGE = re.compile(r"worker\[\d+\] .*\n")
_SHUTDOWN_WARNING = re.compile(r"^\*\*\*Warnings generated in error logs during shutdown .*tests: (.*)$", re.MULTILINE)
_CRASH_OR_TIMEOUT = re.compile(r"\[ERROR\] \S+ got signal \d+|\[ fail \] +timeout after")


class Result(Enum):
    PASSED = "passed"
    SKIPPED = "skipped"
    FAILED = "failed"
    CRASHED_OR_HUNG = "crashed or hung"
    #: MTR ended before it reported the case.
    MISSING = "missing"


_RESULT_BY_WORD = {"pass": Result.PASSED, "fail": Result.FAILED, "skipped": Result.SKIPPED, "disabled": Result.SKIPPED}


def name_of(case: str) -> str:
    """Return the test's name without the combination."""
    return case.partition(",")[0]


def parse_cases(output: str) -> list[str]:
    """Return the cases that ``--dry-run`` printed."""
    return sorted({_case(match) for match in _LISTED_CASE.finditer(output)})


def parse_results(output: str, cases: list[str]) -> dict[str, Result]:
    """Return the result of each of the cases that MTR was asked to run."""
    output = _WORKER_MESSAGE.sub("", output)
    matches = list(_RESULT.finditer(output))
    ends = [match.start() for match in matches[1:]] + [len(output)]
    reported = {}
    for match, end in zip(matches, ends):
        result = _RESULT_BY_WORD[match[3]]
        if result is Result.FAILED and _CRASH_OR_TIMEOUT.search(output, match.start(), end):
            result = Result.CRASHED_OR_HUNG
        reported[_case(match)] = result
    results = {case: reported.get(case, Result.MISSING) for case in cases}

    # A server runs several tests, and MTR cannot tell which of them caused a warning at its shutdown. A test that
    # failed explains the warning, because it did not reach the end, where tests suppress the warnings they expect.
    failed = {name_of(case) for case, result in reported.items() if result not in (Result.PASSED, Result.SKIPPED)}
    for warning in _SHUTDOWN_WARNING.finditer(output):
        names = warning[1].split()
        if failed.isdisjoint(names):
            results |= {case: Result.FAILED for case in cases if case in reported and name_of(case) in names}
    return results


def _case(match: re.Match[str]) -> str:
    name, combination = match.group(1, 2)
    return f"{name},{combination}" if combination else name
