"""The profile of `make bench`: kernel counters are matched to the steps of a run."""

from pathlib import Path

import pytest

from benchmarks.costs import Measurements, ResourceUsage, critical_path, profile, render_text, svg
from benchmarks.sampler import Sample, cpu_file, read_bytes_sent, read_cpu, read_cpu_usage
from swarmbook.base.calls import Call, CallKind
from swarmbook.model.record import Record
from swarmbook.model.results import NotebookRecord, StepRecord

STAT = "cpu  100 10 50 900 30 5 5 0 0 0\ncpu0 50 5 25 450 15 2 3 0 0 0\n"
DEV = """Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo:     900       9    0    0    0     0          0         0      900       9    0    0    0     0       0          0
br-1f4c:     70       7    0    0    0     0          0         0      500       5    0    2    0     0       0          0
docker0:      1       1    0    0    0     0          0         0       20       1    0    0    0     0       0          0
"""


def test_kernel_counters_are_parsed() -> None:
    assert read_cpu(STAT, 100) == 1.6, "idle, iowait and nice time are excluded"
    assert read_bytes_sent(DEV) == 520, "the bytes sent to machines are summed over all bridges"


def sample_run() -> Record:
    """Return a run of 10 s with one step of 4 s and one of 2 s."""
    send = StepRecord("03", "build_swarm", "Send", "completed", seconds=4.0, began=101.0)
    check = StepRecord("05", "verify_swarm", "Check the firewall", "completed", seconds=2.0, began=106.0)
    chapters = tuple(
        NotebookRecord(step.number, step.chapter, "completed", seconds=step.seconds, steps=(step,))
        for step in (send, check)
    )
    return Record(Path("run"), began=100.0, seconds=10.0, chapters=chapters)


#: Two cores are busy for the first 5 s, and one core afterwards. 8 MB are sent in the first 4 s.
SAMPLES = [
    Sample(100.0, 0.0, 0),
    Sample(104.0, 8.0, 8e6),
    Sample(105.0, 10.0, 8e6),
    Sample(110.0, 15.0, 8e6),
]
CALLS = [
    Call(CallKind.LOGIN, "sw1", 101.0, 0.5),
    Call(CallKind.SSH, "sw1", 101.0, 1.0),
    Call(CallKind.SSH, "sw2", 101.0, 3.0),
    Call(CallKind.LAST_PAUSE, "", 104.0, 0.2),
    Call(CallKind.DOCKER, "sw1", 106.5, 0.5),
]
COUNTED = Measurements(SAMPLES, {"sw1": [Sample(100.0, 50.0, 0), Sample(110.0, 55.0, 1000)]}, CALLS)


def test_counters_are_attributed_to_each_step_and_host() -> None:
    found = profile(sample_run(), COUNTED, 2)
    send, check = found.steps
    assert send.work == ResourceUsage(4.0, 8.0, 6_000_000, logins=1, ssh=2)
    assert send.hosts == {"sw1": ResourceUsage(1.0, 2.0, 400, logins=1, ssh=1), "sw2": ResourceUsage(3.0, ssh=1)}
    assert check.work == ResourceUsage(2.0, 2.0, docker=1)
    assert found.overhead.work == ResourceUsage(4.0, 5.0, 2_000_000)
    assert (found.bound_s, found.late_s) == (7.5, (0.2,))
    assert "all 10.0 15.0 s 8.0 1 2 1 25% sw2 3.0 s" in " ".join(render_text(found).split())


def test_the_critical_path_names_the_slowest_host_of_each_step() -> None:
    assert critical_path(profile(sample_run(), COUNTED, 2)) == [
        "03 Send: 4.0 s, including 0.0 s idle; slowest host: sw2 3.0 s",
        "notebook overhead: 4.0 s, including 1.5 s idle",
        "05 Check the firewall: 2.0 s, including 1.0 s idle; slowest host: sw1 0.5 s",
    ]


def test_the_chart_has_text_labels() -> None:
    drawn = svg(sample_run(), COUNTED, profile(sample_run(), COUNTED, 2), "Where the time went")
    assert "per core: 7.5 s busy, 2.5 s idle" in drawn and "slowest host: sw2" in drawn


@pytest.mark.parametrize(
    ("cgroups", "file", "content"),
    [
        ("2:cpu,cpuacct:/docker/abc/init.scope\n0::/docker/abc\n", "cpuacct/docker/abc/cpuacct.usage", "1500000000\n"),
        ("0::/a.slice/docker-abc.scope/init.scope\n", "a.slice/docker-abc.scope/cpu.stat", "usage_usec 1500000\n"),
    ],
)
def test_the_cpu_usage_of_a_machine_is_found_with_cgroups_v1_and_v2(cgroups: str, file: str, content: str) -> None:
    assert (cpu_file(cgroups, "abc"), read_cpu_usage(content)) == (Path("/sys/fs/cgroup", file), 1.5)
