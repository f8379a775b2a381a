"""Compare the build times of swarmbook and raw docker commands, run back to back on this computer.

Usage: python -m benchmarks.ratio [--repeat 1] [--keep]

Builds three machines by the book and by the fewest raw commands (``benchmarks/raw_docker.py``), divides the two times, and compares the quotient
with those kept in ``docs/speed.json``. If the book has become slower, this says so and still exits with 0. --keep adds the new
quotient to that file and draws all of them in ``bench-results/speed.svg``.
"""

from __future__ import annotations

import argparse
import json
import signal
import statistics
import sys
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from datetime import datetime, timezone

from benchmarks.raw_docker import measure as raw_commands
from swarmbook.base.files import write_atomic
from swarmbook.render.curves import Curve, curves
from tools.lab import ROOT, Failed, a_lab, interrupt, machine, warm_images

NODES = 3
#: The smallest change that is reported.
NOTABLE = 0.15
#: With how many of the last ones a new one is compared.
LAST = 5
_KEPT = ROOT / "docs" / "speed.json"
_PICTURE = ROOT / "bench-results" / "speed.svg"


@dataclass(frozen=True)
class Measured:
    """One comparison.

    Args:
        date: When, UTC, in ISO 8601.
        cores: Of the computer.
        book_s: Seconds from nothing to a verified cluster; the median, where it was built more than once.
        raw_s: Seconds that the raw commands took.
    """

    date: str
    cores: int
    book_s: float
    raw_s: float

    @property
    def ratio(self) -> float:
        """What the book takes of the raw commands' time."""
        return self.book_s / self.raw_s


def verdict(now: Measured, kept: Sequence[Measured]) -> str:
    """Say how a comparison stands beside the last ones on as many cores.

    Args:
        now: The new one.
        kept: The earlier ones, oldest first.
    """
    said = f"{NODES} nodes take {now.ratio:.2f} times as long as with raw docker commands ({now.book_s:.1f} s and {now.raw_s:.1f} s)"
    alike = [each.ratio for each in kept if each.cores == now.cores][-LAST:]
    if not alike:
        return f"{said}; no saved result for {now.cores} cores to compare with"
    before = statistics.median(alike)
    change = now.ratio / before - 1
    word = "SLOWER" if change > NOTABLE else "faster" if change < -NOTABLE else "unchanged"
    return f"{said}; {word}: {before:.2f} is the median of the last {len(alike)} saved results, {change:+.0%}"


def drawn(kept: Sequence[Measured]) -> str:
    """Draw the quotients over time."""
    last = datetime.fromisoformat(kept[-1].date)
    points = [((datetime.fromisoformat(each.date) - last).total_seconds(), each.ratio) for each in kept]
    title = f"Time to build and verify {NODES} nodes, relative to raw docker commands"
    return curves([Curve("swarmbook", points), Curve("raw", [(at, 1.0) for at, _ in points])], title, now=last)


def measure(repeat: int) -> Measured:
    """Build both, turn by turn.

    Raises:
        Failed: One was not built.
    """
    book, raw = [], []
    warm_images()
    for _ in range(repeat):
        with a_lab(NODES) as lab:
            book.append(lab.run())
        raw.append(sum(raw_commands(NODES).values()))
    date = datetime.now(timezone.utc).isoformat(timespec="minutes")
    return Measured(date, machine()["cores"], round(statistics.median(book), 1), round(statistics.median(raw), 1))


def main(arguments: Sequence[str]) -> int:
    """Measure, compare, tell; keep it, if asked."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--repeat", type=int, default=1, metavar="N", help="builds per method (default: 1)")
    parser.add_argument(
        "--keep",
        action="store_true",
        help="add the result to docs/speed.json, and chart all results in bench-results/speed.svg",
    )
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    kept = [Measured(**each) for each in json.loads(_KEPT.read_text("utf-8"))] if _KEPT.exists() else []
    try:
        now = measure(options.repeat)
    except Failed as error:
        print(error, file=sys.stderr)
        return error.code
    except KeyboardInterrupt:
        return 130
    print(verdict(now, kept))
    if options.keep:
        kept.append(now)
        write_atomic(_KEPT, json.dumps([asdict(each) for each in kept], indent=1) + "\n")
        if len(kept) > 1:
            _PICTURE.parent.mkdir(exist_ok=True)
            write_atomic(_PICTURE, drawn(kept))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
