"""Compare the build times of swarmbook and raw docker commands, run back to back on this computer.

Usage: python -m benchmarks.ratio [--repeat 1] [--keep]

Builds three machines with swarmbook and with the fewest raw commands (``benchmarks/raw_docker.py``), and compares the
ratio of the times with those saved in ``docs/speed.json``. A slowdown is reported, but the exit code is still 0. --keep
adds the new ratio to that file, and plots all of them in ``bench-results/speed.svg``.
"""

import argparse
import json
import signal
import statistics
import sys
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from datetime import UTC, datetime

from benchmarks.raw_docker import measure as raw_commands
from swarmbook.base.files import write_atomic
from swarmbook.render.curves import Curve, draw_curves
from tools.lab import ROOT, Failed, describe_machine, interrupt, new_lab, warm_images

NODES = 3
MIN_REPORTED_CHANGE = 0.15
#: The number of recent results that a new one is compared with.
COMPARED_RESULTS = 5
_SAVED_RESULTS_FILE = ROOT / "docs" / "speed.json"
_CHART_FILE = ROOT / "bench-results" / "speed.svg"


@dataclass(frozen=True)
class Comparison:
    """One comparison.

    Args:
        date: The UTC time, in ISO 8601.
        cores: The number of the computer's cores.
        book_s: The median time that swarmbook took to build and verify a cluster.
        raw_s: The median time that the raw commands took.
    """

    date: str
    cores: int
    book_s: float
    raw_s: float

    @property
    def ratio(self) -> float:
        """swarmbook's time relative to that of the raw commands."""
        return self.book_s / self.raw_s


def verdict(now: Comparison, saved: Sequence[Comparison]) -> str:
    """Compare a new result with the latest saved results for the same number of cores. ``saved`` is oldest first."""
    summary = f"{NODES} nodes take {now.ratio:.2f} times as long as with raw docker commands ({now.book_s:.1f} s and {now.raw_s:.1f} s)"
    comparable = [each.ratio for each in saved if each.cores == now.cores][-COMPARED_RESULTS:]
    if not comparable:
        return f"{summary}; no saved result for {now.cores} cores to compare with"
    before = statistics.median(comparable)
    change = now.ratio / before - 1
    word = "SLOWER" if change > MIN_REPORTED_CHANGE else "faster" if change < -MIN_REPORTED_CHANGE else "unchanged"
    return f"{summary}; {word}: {before:.2f} is the median of the last {len(comparable)} saved results, {change:+.0%}"


def plot(saved: Sequence[Comparison]) -> str:
    """Plot the ratios over time."""
    last = datetime.fromisoformat(saved[-1].date)
    points = [((datetime.fromisoformat(each.date) - last).total_seconds(), each.ratio) for each in saved]
    title = f"Time to build and verify {NODES} nodes, relative to raw docker commands"
    return draw_curves([Curve("swarmbook", points), Curve("raw", [(at, 1.0) for at, _ in points])], title, now=last)


def measure(repeat: int) -> Comparison:
    """Time both builds, alternating between them."""
    book, raw = [], []
    warm_images()
    for _ in range(repeat):
        with new_lab(NODES) as lab:
            book.append(lab.run())
        raw.append(sum(raw_commands(NODES).values()))
    date = datetime.now(UTC).isoformat(timespec="minutes")
    return Comparison(
        date, describe_machine()["cores"], round(statistics.median(book), 1), round(statistics.median(raw), 1)
    )


def main(arguments: Sequence[str]) -> int:
    """Run the comparison, print the verdict, and save the result if requested."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--repeat", type=int, default=1, metavar="N", help="builds per method (default: 1)")
    parser.add_argument(
        "--keep",
        action="store_true",
        help="add the result to docs/speed.json, and chart all results in bench-results/speed.svg",
    )
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    saved = (
        [Comparison(**each) for each in json.loads(_SAVED_RESULTS_FILE.read_text("utf-8"))]
        if _SAVED_RESULTS_FILE.exists()
        else []
    )
    try:
        now = measure(options.repeat)
    except Failed as error:
        print(error, file=sys.stderr)
        return error.code
    except KeyboardInterrupt:
        return 130
    print(verdict(now, saved))
    if options.keep:
        saved.append(now)
        write_atomic(_SAVED_RESULTS_FILE, json.dumps([asdict(each) for each in saved], indent=1) + "\n")
        if len(saved) > 1:
            _CHART_FILE.parent.mkdir(exist_ok=True)
            write_atomic(_CHART_FILE, plot(saved))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
