"""Inject each fault into a lab cluster under load, and verify every acknowledged commit.

Usage: python -m tools.drills [--seeds 3] [--first 1] [--only FAULT...] [--params FILE] [--docs]

Without --params, it builds a temporary lab. Writes drills.json, and with --docs also docs/drills.json and
docs/failure-behaviour.md. Slow recovery is reported but is not a failure. A missing commit, two simultaneous writers,
a write pause above the fault's limit, a fault without effect, or a cluster that does not recover is a failure.
"""

import argparse
import contextlib
import json
import os
import signal
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.files import write_atomic
from swarmbook.book.book import Book
from swarmbook.params import load_params
from swarmbook.phases.drill.faults import FAULTS
from swarmbook.phases.drill.run import Result, run_drill
from swarmbook.phases.drill.step import result_checks
from tools.drills.page import render_page, result_rows
from tools.lab import ROOT, Failed, columns, describe_machine, interrupt, new_lab


@contextlib.contextmanager
def temporary_lab() -> Iterator[Path]:
    """Build the default lab, yield its parameter file, and verify the lab afterwards."""
    with new_lab(3) as lab:
        lab.command("run")
        os.environ["SWARMBOOK_HOME"] = str(lab.home)
        yield lab.params
        lab.command("verify")


def _saved_results(first: int) -> tuple[list[Result], dict[str, Any]]:
    """Return the saved results for the seeds below ``first``, and the notes on the machine that produced them."""
    if first == 1:
        return [], {}
    saved = json.loads((ROOT / "docs" / "drills.json").read_text("utf-8"))
    about = {key: saved["machine"][key] for key in ("beside",) if key in saved["machine"]}
    return [Result(**each) for each in saved["drills"] if each["seed"] < first], about


def _write(out: Path, results: Sequence[Result], notes: Mapping[str, Any], docs: bool) -> None:
    date = datetime.now(UTC).strftime("%Y-%m-%d")
    about = {**describe_machine(), **notes}
    text = (
        json.dumps({"date": date, "machine": about, "drills": [asdict(result) for result in results]}, indent=1) + "\n"
    )
    write_atomic(out / "drills.json", text)
    if docs:
        write_atomic(ROOT / "docs" / "drills.json", text)
        write_atomic(ROOT / "docs" / "failure-behaviour.md", render_page(results, about, date))


def _problems(result: Result) -> list[str]:
    return [*result.wrong, *(f"{check.name}: {check.seen}" for check in result_checks(result) if not check.ok)]


def main(arguments: Sequence[str]) -> int:
    """Run the drills.

    Returns:
        0 if every drill passed, 1 otherwise, and 2 for a usage error.
    """
    parser = argparse.ArgumentParser(prog="python -m tools.drills", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--seeds", type=int, default=3, metavar="N", help="runs per fault (default: 3)")
    parser.add_argument(
        "--first",
        type=int,
        default=1,
        metavar="N",
        help="first seed (default: 1); results for lower seeds are kept from docs/drills.json",
    )
    parser.add_argument(
        "--only", nargs="+", choices=list(FAULTS), default=list(FAULTS), metavar="FAULT", help=", ".join(FAULTS)
    )
    parser.add_argument(
        "--params",
        type=Path,
        metavar="FILE",
        help="parameter file of a running lab with the endpoint (default: build a temporary lab)",
    )
    parser.add_argument(
        "--out", type=Path, default=Path("bench-results"), metavar="FOLDER", help="output folder for drills.json"
    )
    parser.add_argument(
        "--docs", action="store_true", help="also update docs/drills.json and docs/failure-behaviour.md"
    )
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    results, notes = _saved_results(options.first)
    try:
        with contextlib.nullcontext(options.params) if options.params else temporary_lab() as params:
            for seed in range(options.first, options.first + options.seeds):
                for name in options.only:
                    with contextlib.closing(Book("", load_params(params))) as book:
                        results.append(run_drill(book, name, seed, lambda counters: None).result)
                    print(f"{name}, seed {seed}: {json.dumps(asdict(results[-1]))}", flush=True)
                    _write(options.out, results, notes, options.docs)
    except (SwarmbookError, Failed) as error:
        print(error, file=sys.stderr)
        return getattr(error, "exit_code", 1)
    except KeyboardInterrupt:
        return 130
    print(columns(result_rows(results)))
    problems = [f"{result.fault}, seed {result.seed}: {each}\n" for result in results for each in _problems(result)]
    sys.stderr.writelines(problems)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
