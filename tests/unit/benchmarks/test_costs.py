"""Where a run's time goes: what `make bench` reads of the kernel, and puts beside the record."""

from __future__ import annotations

from pathlib import Path

import pytest

from benchmarks.costs import Counted, Work, critical_path, profile, svg, text
from benchmarks.sampler import Sample, cpu_file, read_cpu, read_sent, read_usage
from swarmbook.base.calls import Call, Kind
from swarmbook.model.record import Record
from swarmbook.model.results import ChapterRecord, StepRecord

STAT = "cpu  100 10 50 900 30 5 5 0 0 0\ncpu0 50 5 25 450 15 2 3 0 0 0\n"
DEV = """Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo:     900       9    0    0    0     0          0         0      900       9    0    0    0     0       0          0
br-1f4c:     70       7    0    0    0     0          0         0      500       5    0    2    0     0       0          0
docker0:      1       1    0    0    0     0          0         0       20       1    0    0    0     0       0          0
"""


def test_the_kernel_s_counts_are_read() -> None:
    assert read_cpu(STAT, 100) == 1.6, "neither idle, nor waiting for a disk, nor what gives way"
    assert read_sent(DEV) == 520, "what went out to machines, by whatever bridge"


def a_run() -> Record:
    """Ten seconds: a step of four, and one of two."""
    send = StepRecord("03", "build_swarm", "Send", "completed", seconds=4.0, began=101.0)
    look = StepRecord("05", "verify_swarm", "Look from outside", "completed", seconds=2.0, began=106.0)
    chapters = tuple(
        ChapterRecord(step.number, step.chapter, "completed", seconds=step.seconds, steps=(step,))
        for step in (send, look)
    )
    return Record(Path("run"), began=100.0, seconds=10.0, chapters=chapters)


#: Both cores busy for the first five seconds, one of them later; 8 MB at 104.
SAMPLES = [
    Sample(100.0, 0.0, 0),
    Sample(104.0, 8.0, 8e6),
    Sample(105.0, 10.0, 8e6),
    Sample(110.0, 15.0, 8e6),
]
CALLS = [
    Call(Kind.LOGIN, "sw1", 101.0, 0.5),
    Call(Kind.SSH, "sw1", 101.0, 1.0),
    Call(Kind.SSH, "sw2", 101.0, 3.0),
    Call(Kind.LAST_PAUSE, "", 104.0, 0.2),
    Call(Kind.DOCKER, "sw1", 106.5, 0.5),
]
COUNTED = Counted(SAMPLES, {"sw1": [Sample(100.0, 50.0, 0), Sample(110.0, 55.0, 1000)]}, CALLS)


def test_each_step_and_each_host_gets_what_was_counted_meanwhile() -> None:
    found = profile(a_run(), COUNTED, 2)
    send, look = found.steps
    assert send.work == Work(4.0, 8.0, 6_000_000, logins=1, ssh=2)
    assert send.hosts == {"sw1": Work(1.0, 2.0, 400, logins=1, ssh=1), "sw2": Work(3.0, ssh=1)}
    assert look.work == Work(2.0, 2.0, docker=1)
    assert found.around.work == Work(4.0, 5.0, 2_000_000)
    assert (found.bound_s, found.late_s) == (7.5, (0.2,))
    assert "all 10.0 15.0 s 8.0 1 2 1 25% sw2 3.0 s" in " ".join(text(found).split())


def test_the_critical_path_names_whom_each_step_waited_for() -> None:
    assert critical_path(profile(a_run(), COUNTED, 2)) == [
        "03 Send: 4.0 s, including 0.0 s idle; slowest host: sw2 3.0 s",
        "notebook overhead: 4.0 s, including 1.5 s idle",
        "05 Check the firewall: 2.0 s, including 1.0 s idle; slowest host: sw1 0.5 s",
    ]


def test_the_picture_says_it_in_words() -> None:
    drawn = svg(a_run(), COUNTED, profile(a_run(), COUNTED, 2), "Where the time went")
    assert "per core: 7.5 s busy, 2.5 s idle" in drawn and "slowest host: sw2" in drawn
    assert "Look from outside" not in drawn, "steps are shown by title, not by ID"


@pytest.mark.parametrize(
    ("cgroups", "file", "content"),
    [
        ("2:cpu,cpuacct:/docker/abc/init.scope\n0::/docker/abc\n", "cpuacct/docker/abc/cpuacct.usage", "1500000000\n"),
        ("0::/a.slice/docker-abc.scope/init.scope\n", "a.slice/docker-abc.scope/cpu.stat", "usage_usec 1500000\n"),
    ],
)
def test_a_machine_s_cpu_is_found_with_both_versions_of_cgroups(cgroups: str, file: str, content: str) -> None:
    assert (cpu_file(cgroups, "abc"), read_usage(content)) == (Path("/sys/fs/cgroup", file), 1.5)
