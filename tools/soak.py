"""Soak-test a production lab under load and random faults, and check its commits, pager alerts and resource use.

Usage: python -m tools.soak [--minutes 120] [--seed 1]

The repository, the mail server and the webhook receiver run on this computer. Exits with 1 if an acknowledged commit is
lost, an outage does not page, a page has no outage, or swarmbook's processes grow by 10% in the second half.
The lab's nodes also monitor this computer's disk, so do not fill it meanwhile.
"""

import argparse
import contextlib
import itertools
import os
import random
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from importlib import import_module
from pathlib import Path
from typing import Any

import docker
import yaml

from swarmbook.book.book import Book
from swarmbook.components.health_gate import wait_until_healthy
from swarmbook.components.monitoring.api import prometheus
from swarmbook.components.swarm.probe import LOCAL_SWARM_STATE
from swarmbook.components.workload.run import drop_tables, run_workload, verify_journals
from swarmbook.model.health import SwarmState
from swarmbook.params import load_params
from swarmbook.phases.drill.faults import FAULTS
from swarmbook.phases.drill.lab import DrillLab
from swarmbook.phases.drill.run import run_drill
from swarmbook.phases.drill.step import result_checks
from swarmbook.phases.drill.timeline import Sample
from swarmbook.ssh.commands import sh
from tools.lab import interrupt, new_lab

_ALERT_DELAY_S = 30
#: Seconds that monitoring may need to report a change: two scrapes, two evaluations and Alertmanager's grouping.
_DETECTION_S = 25
#: Seconds of load between two faults.
_FAULT_INTERVAL_S = 90
_MAX_GROWTH = 0.1
_FULL_DISK_FAULTS = ("disk", "disk-reader")
_WAIT_FOR_SWARM_SCRIPT = sh("until docker node ls >/dev/null 2>&1; do sleep 1; done")
#: Prints the resident memory in KiB and the open files of each of swarmbook's own long-running processes.
_RESOURCE_USAGE_SCRIPT = sh(
    "for pid in $(pgrep -f '[g]alera-(entrypoint|agent|announcer)|[b]ackup[.]scheduler'); do "
    "echo $(ps -o rss= $pid) $(ls /proc/$pid/fd | wc -l); done"
)


@dataclass(frozen=True)
class Outage:
    """One drill: its start, the time of the cluster's recovery, and the longest outage of a member in seconds."""

    fault: str
    start: float
    end: float
    member_down_s: float


def _clock(at: float) -> str:
    return time.strftime("%T", time.gmtime(at))


def longest_outage(samples: Mapping[str, Sequence[Sample]]) -> float:
    """Return the longest time for which one member did not serve without interruption. A donor serves."""
    serving = (
        [sample.at for sample in node_samples if sample.size and sample.state in ("Synced", "Donor/Desynced")]
        for node_samples in samples.values()
    )
    return max((end - start for times in serving for start, end in itertools.pairwise(times)), default=0.0)


def paging_problems(outages: Sequence[Outage], pages: Iterable[tuple[str, float]]) -> Iterator[str]:
    """Report outages without a pager alert, and alerts without an outage. ``pages`` are (name, start time) pairs."""
    paged = set()
    for name, started in sorted(set(pages)):
        causes = [each for each in outages if each.start <= started <= each.end + _DETECTION_S]
        paged.update(causes)
        if not causes:
            yield f"{name} paged without a fault at {_clock(started)}"
    for outage in outages:
        if outage.member_down_s > _ALERT_DELAY_S + _DETECTION_S and outage not in paged:
            yield f"{outage.fault}: a member was down for {outage.member_down_s:.0f} s without a page"


def second_half_growth(samples: Sequence[int]) -> float:
    """Return the relative growth during the second half of the samples.

    It compares the median of the last three samples of each half.
    """
    return statistics.median(samples[-3:]) / statistics.median(samples[: (len(samples) + 1) // 2][-3:]) - 1


def _resource_usage(book: Book) -> tuple[int, int]:
    lab = DrillLab(book, random.Random())
    rows = [line.split() for node in lab.nodes for line in lab.run(node, _RESOURCE_USAGE_SCRIPT).splitlines()]
    return sum(int(row[0]) for row in rows), sum(int(row[1]) for row in rows)


def _restart_stopped_managers(book: Book) -> None:
    """Restart Docker where a full disk has stopped the swarm manager, as the manual tells an operator to do."""
    for node in book.params.nodes:
        if book.fleet[node].ask(LOCAL_SWARM_STATE).state is SwarmState.ERROR:
            print(f"restarting Docker on {node}", flush=True)
            book.fleet[node].run(sh("systemctl restart docker && @!{wait}", wait=_WAIT_FOR_SWARM_SCRIPT))
    wait_until_healthy(book, "the lab")


def _describe(labels: Mapping[str, str]) -> str:
    return " ".join(labels[key] for key in ("alertname", "node", "peer", "mountpoint") if key in labels)


def _pages(requests: Iterable[tuple[str, Mapping[str, Any]]], since: float) -> list[tuple[str, float]]:
    alerts = (alert for _, body in requests for alert in body["alerts"] if alert["labels"]["severity"] == "page")
    starts = ((alert, datetime.fromisoformat(f"{alert['startsAt'][:19]}+00:00").timestamp()) for alert in alerts)
    return [(_describe(alert["labels"]), started) for alert, started in starts if started >= since]


def _print_alert_history(book: Book, since: float) -> None:
    """Print what Prometheus has recorded about an outage, because its data is removed with the lab."""
    with prometheus(book) as client:
        for query in ('ALERTS{severity=~"page|silence"}', "swarmbook_member_peer_down_seconds"):
            for series in client.query_range(query, time.time() - since, 5):
                print(series.labels, *(f"{_clock(at)}={value:g}" for at, value in series.points), flush=True)


def _soak(params: Path, requests: list[Any], minutes: float, seed: int) -> Iterator[str]:
    """Alternate between plain load and drills, and yield each problem."""
    rng, started = random.Random(seed), time.time()
    single_faults = [name for name, fault in FAULTS.items() if fault.limit_s]
    outages: list[Outage] = []
    usage: list[tuple[int, int]] = []
    while True:
        with Book("", load_params(params)) as book:
            workload = run_workload(book, _FAULT_INTERVAL_S, lambda _: None, stoppable=False)
            yield from (
                f"{each.host}, {each.name}: {each.seen}" for each in verify_journals(book, workload.folder).failed
            )
            drop_tables(book)
            usage.append(_resource_usage(book))
            if (start := time.time()) > started + 60 * minutes:
                break
            drill = run_drill(book, rng.choice(single_faults), rng.getrandbits(16), lambda _: None)
            result = drill.result
            if result.unhealed and result.fault in _FULL_DISK_FAULTS:
                _restart_stopped_managers(book)
                result = replace(result, unhealed="")
            outages.append(outage := Outage(result.fault, start, time.time(), longest_outage(drill.samples)))
            print(f"{_clock(start)} to {_clock(outage.end)}: down {outage.member_down_s:.0f} s; {result}", flush=True)
            if any(paging_problems([outage], _pages(requests, start))):
                _print_alert_history(book, start)
        failed = (f"{check.name}: {check.seen}" for check in result_checks(result) if not check.ok)
        yield from (f"{result.fault}, seed {result.seed}: {each}" for each in (*result.wrong, *failed))
    pages = _pages(requests, started)
    listed = sorted({f"{_clock(at)} {name}" for name, at in pages})
    print(f"{len(outages)} faults; pages: {', '.join(listed) or 'none'}")
    yield from paging_problems(outages, pages)
    for name, samples in zip(("memory in KiB", "open files"), zip(*usage)):
        print(f"{name}: {second_half_growth(samples):+.1%} in the second half; {samples}")
        if second_half_growth(samples) >= _MAX_GROWTH:
            yield f"{name} grew by {second_half_growth(samples):.0%}"


def main(arguments: Sequence[str]) -> int:
    """Run the soak test, and return 1 if it found a problem."""
    parser = argparse.ArgumentParser(prog="python -m tools.soak", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--minutes", type=float, default=120)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    production, problems = import_module("tests.live.production"), 0
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        lab = stack.enter_context(new_lab(3))
        lab.command("run", "--to", "01")  # starts Docker if necessary
        outside = stack.enter_context(production.outside_servers(docker.from_env(), folder))
        # The file's values win, because the machines already have its disk size.
        values = production.parameters(outside) | yaml.safe_load(lab.params.read_text("utf-8"))
        values |= {"watch_alert_for": _ALERT_DELAY_S, "backup_hours": 1, "endpoint_reader_port": 3308}
        values |= {"archive_seconds": 60, "use_connections": 2}  # leave CPU time for the recoveries on two cores
        lab.params.write_text(yaml.safe_dump(values), "utf-8")
        lab.run()
        os.environ["SWARMBOOK_HOME"] = str(lab.home)
        for problem in _soak(lab.params, outside.hooks.received, options.minutes, options.seed):
            print(f"PROBLEM: {problem}", flush=True)
            problems += 1
    return int(problems > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
