"""Run MariaDB's Galera tests on a member's image, and fail if an unlisted test differs from the stock server.

Usage: python -m tools.upstream [--series 10.11] [--binlog] [--fresh] [--workers N] [--subset | TEST...]

tools/upstream/allowed.yaml lists the tests that may differ. MTR's output is kept in test-results/upstream/.
"""

import argparse
import os
import re
import shutil
import signal
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path, PurePosixPath
from typing import get_args

from swarmbook.base.errors import WorldError
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import ensure_image, rebuild_images
from swarmbook.images.pins import recipe_of
from swarmbook.params import Params
from swarmbook.params.kinds import MariadbSeries
from tools.upstream.allowed import ALLOWED_FILE, Reason, parse_allowed, reason_for
from tools.upstream.compare import PROOF, ComparisonError, Verdict, compare
from tools.upstream.mtr import SUITES, Mtr, image_with_mtr

_RESULTS = Path(__file__).resolve().parents[2] / "test-results" / "upstream"
_SUBSET_FILE = Path(__file__).with_name("subset.txt")
#: Tests of state transfers, TLS, the arbitrator and group communication, which are slow and send little SQL.
#: MTR itself skips the tests that need a debug build.
_EXCLUDED = re.compile("sst|_ist|ist_|mariabackup|rsync|garbd|ssl|encrypt|ipv6|gcache|_dump|pc_|evs_|notify", re.I)
#: With binary logs, the stock server's applier loops in this test and logs gigabytes. A member never ignores apply errors.
_ENDLESS_WITH_BINLOG = "galera.galera_var_ignore_apply_errors"
_TEST_NAME = re.compile(rf"({'|'.join(SUITES)})\.[\w#-]+")
_MAX_DEFAULT_WORKERS = 8
_SERIES = get_args(get_args(MariadbSeries)[0])


def main(arguments: Sequence[str] | None = None) -> int:
    """Return 1 if an unlisted test differs, and 2 if the comparison could not be made."""
    options = parse_options(arguments)
    logs = _RESULTS / (f"{options.series}-binlog" if options.binlog else options.series)
    began = time.monotonic()
    try:
        allowed = parse_allowed(ALLOWED_FILE.read_text())
        verdicts = _run(options, allowed, logs)
    except (ValueError, WorldError) as error:
        print(error, file=sys.stderr)
        return 2
    except ComparisonError as error:
        print(f"{error}\nMTR's output is in {logs}", file=sys.stderr)
        return 2
    print(format_report(verdicts, allowed))
    print(f"{len(verdicts)} cases in {time.monotonic() - began:.0f} s; MTR's output is in {logs}")
    return 1 if Verdict.DIFFERS in verdicts.values() else 0


def parse_options(arguments: Sequence[str] | None) -> argparse.Namespace:
    """Parse the command line. With ``--subset``, ``tests`` holds the subset."""
    # The tests mostly wait for servers to start and stop, so there are more workers than cores.
    workers = min(3 * (os.cpu_count() or 1), _MAX_DEFAULT_WORKERS)
    parser = argparse.ArgumentParser(prog="python -m tools.upstream", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--series", choices=_SERIES, default=Params().mariadb_version)
    parser.add_argument("--binlog", action="store_true", help="turn on binary logs in every test")
    parser.add_argument("--fresh", action="store_true", help="first rebuild the image with Debian's newest packages")
    parser.add_argument("--workers", type=int, default=workers, help=f"tests that run at once (default: {workers})")
    parser.add_argument("--subset", action="store_true", help=f"run only the tests in {_SUBSET_FILE.name}")
    parser.add_argument("tests", nargs="*", metavar="TEST", help="such as galera.MW-402 (default: all)")
    options = parser.parse_args(arguments)
    if options.workers < 1:
        parser.error("--workers must be at least 1")
    if options.subset and options.tests:
        parser.error("give either --subset or the names of tests")
    if options.subset:
        options.tests = [line for line in _SUBSET_FILE.read_text().splitlines() if line and not line.startswith("#")]
    for test in options.tests:
        if not _TEST_NAME.fullmatch(test):
            parser.error(f"{test!r} is not of the form SUITE.TEST, with one of the suites {', '.join(SUITES)}")
        if test == PROOF:
            parser.error(f"{PROOF} is part of every run; name one of MariaDB's tests")
    return options


def select_tests(files: Sequence[str]) -> list[str]:
    """Return the tests of a full run, given paths such as ``suite/galera/t/MW-402.test``."""
    tests = [f"{path.parts[1]}.{path.stem}" for path in map(PurePosixPath, files)]
    if empty := set(SUITES) - {test.partition(".")[0] for test in tests}:
        raise ComparisonError(f"there are no tests in the suites {', '.join(sorted(empty))}")
    return [test for test in tests if test != PROOF and not _EXCLUDED.search(test)]


def format_report(verdicts: Mapping[str, Verdict], allowed: Mapping[str, Reason]) -> str:
    """Return the number of cases with each verdict, and the names of those that need attention."""
    lines = []
    for verdict in Verdict:
        cases = sorted(case for case in verdicts if verdicts[case] is verdict)
        if cases:
            lines.append(f"{len(cases):4} {verdict.value}")
        if verdict is Verdict.PASSED:
            lines += [f"       {case} is listed, but passed" for case in cases if reason_for(case, allowed)]
        if verdict in (Verdict.FLAKY, Verdict.FAILS_ON_STOCK, Verdict.DIFFERS):
            lines += [f"       {case}" for case in cases]
    if Verdict.DIFFERS in verdicts.values():
        lines.append(f"Fix each difference, or describe it in the manual and add it to {ALLOWED_FILE.name}.")
    return "\n".join(lines)


def _run(options: argparse.Namespace, allowed: Mapping[str, Reason], logs: Path) -> dict[str, Verdict]:
    engine = ensure_engine()
    recipe = recipe_of(Params(mariadb_version=options.series), "galera")
    if options.fresh:
        base = rebuild_images(engine, {"galera": recipe})["galera"]
    else:
        base, _ = ensure_image(engine, recipe)
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(parents=True)
    print(f"installing MariaDB's tests beside {base}", flush=True)
    with image_with_mtr(engine, base) as image:
        mtr = Mtr(image, logs, binlog=options.binlog, workers=options.workers)
        tests = options.tests or select_tests(mtr.list_test_files())
        if options.binlog and not options.tests:
            tests = [test for test in tests if test != _ENDLESS_WITH_BINLOG]
        return compare(mtr.run, mtr.list_cases(tests), allowed)


if __name__ == "__main__":
    # A cancelled CI job then removes its container and image, as Ctrl-C does.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
