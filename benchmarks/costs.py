"""Break down a run's time by step and by host: CPU time, bytes, calls and the critical path (pure).

A lab's machines run on this computer, so its total CPU time divided by its cores is a lower bound for the run's
duration. This module aligns the kernel's counters (:mod:`benchmarks.sampler`) and the run's calls
(:mod:`swarmbook.base.calls`) with the step times in the run's record.
"""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, astuple, dataclass, field
from itertools import pairwise
from typing import Any

from benchmarks.sampler import Sample
from swarmbook.base.calls import Call, CallKind
from swarmbook.base.markup import Markup, tag
from swarmbook.base.text import natural_sort_key, truncate
from swarmbook.model.record import Record
from swarmbook.render.drawing import merge_spans, picture, text_at, total_duration
from tools.lab import columns

#: The label for the time outside steps: kernel startup, imports and saving notebooks.
OVERHEAD_LABEL = "notebook overhead"
#: Steps shorter than this many seconds are combined into one row.
_MIN_LISTED_STEP_S = 0.3
#: The number of steps to show from the critical path.
_CRITICAL_PATH_STEPS = 5


@dataclass(frozen=True)
class Measurements:
    """The measurements taken during a run.

    Args:
        samples: This computer's samples, in order, covering the whole run; at least one.
        machines: Each lab machine's samples, by node.
        calls: The run's calls.
    """

    samples: Sequence[Sample]
    machines: Mapping[str, Sequence[Sample]]
    calls: Sequence[Call]


def _interpolate(samples: Sequence[Sample], timestamp: float) -> Sample:
    after = bisect_left(samples, timestamp, key=lambda each: each.at)
    if after in (0, len(samples)):
        return samples[min(after, len(samples) - 1)]
    one, two = samples[after - 1], samples[after]
    part = (timestamp - one.at) / (two.at - one.at)
    return Sample(timestamp, one.cpu_s + part * (two.cpu_s - one.cpu_s), one.sent + part * (two.sent - one.sent))


@dataclass(frozen=True)
class ResourceUsage:
    """The work in one interval, overall or for one host.

    Args:
        seconds: The interval's length; for a host, the time during which a call to it was in progress.
        cpu_s: The CPU time of all cores.
        sent: The bytes sent to the lab's machines; see :class:`benchmarks.sampler.Sample`.
        logins: The number of SSH logins.
        ssh: The number of SSH round trips: commands and polls.
        docker: The number of calls to an engine's API.
    """

    seconds: float = 0.0
    cpu_s: float = 0.0
    sent: float = 0
    logins: int = 0
    ssh: int = 0
    docker: int = 0

    def __add__(self, other: ResourceUsage) -> ResourceUsage:
        return ResourceUsage(*(one + two for one, two in zip(astuple(self), astuple(other))))

    def __sub__(self, other: ResourceUsage) -> ResourceUsage:
        return ResourceUsage(*(max(one - two, 0) for one, two in zip(astuple(self), astuple(other))))


@dataclass(frozen=True)
class Cost:
    """The cost of one step.

    Args:
        what: The notebook's number and the step's title.
        work: The total work.
        hosts: The work by host.
    """

    what: str
    work: ResourceUsage
    hosts: Mapping[str, ResourceUsage] = field(default_factory=dict)

    @property
    def slowest(self) -> str:
        """The host whose calls took longest, with their duration; empty if no host was called."""
        seconds, host = max(((work.seconds, host) for host, work in self.hosts.items()), default=(0.0, ""))
        return f"{host} {seconds:.1f} s" if seconds else ""


@dataclass(frozen=True)
class Profile:
    """The costs of a whole run.

    Args:
        cores: The number of this computer's cores.
        whole: The total.
        steps: Each step's cost, in order.
        late_s: For each wait, the longest time by which polling may have delayed its end.
    """

    cores: int
    whole: Cost
    steps: tuple[Cost, ...]
    late_s: tuple[float, ...]

    @property
    def overhead(self) -> Cost:
        """The cost of everything outside the steps, which is the notebook overhead."""
        return Cost(OVERHEAD_LABEL, self.whole.work - sum((step.work for step in self.steps), ResourceUsage()))

    @property
    def bound_s(self) -> float:
        """The shortest possible duration of the run in seconds: its CPU time, spread over all cores."""
        return self.whole.work.cpu_s / self.cores

    def to_json(self) -> Mapping[str, Any]:
        """Return the profile as JSON data."""
        return {**asdict(self), "bound_s": round(self.bound_s, 2), "critical_path": critical_path(self)}


def profile(record: Record, counted: Measurements, cores: int) -> Profile:
    """Attribute the measurements to a run's steps."""
    steps = (
        _cost(f"{step.number} {step.title}", step.began, step.began + step.seconds, counted)
        for step in record.steps
        if step.began
    )
    whole = _cost("all", counted.samples[0].at, counted.samples[-1].at, counted)
    late_s = (call.seconds for call in counted.calls if call.kind is CallKind.LAST_PAUSE)
    return Profile(cores, whole, tuple(steps), tuple(late_s))


def _by_host(calls: Iterable[Call]) -> defaultdict[str, list[Call]]:
    by_host = defaultdict(list)
    for call in calls:
        if call.host:
            by_host[call.host].append(call)
    return by_host


def _cost(what: str, begin: float, end: float, counted: Measurements) -> Cost:
    def work(seconds: float, samples: Sequence[Sample], calls: Iterable[Call]) -> ResourceUsage:
        before, after = (_interpolate(samples or [Sample(0, 0, 0)], timestamp) for timestamp in (begin, end))
        kinds = Counter(call.kind for call in calls)
        used = round(seconds, 3), round(after.cpu_s - before.cpu_s, 3), round(after.sent - before.sent)
        return ResourceUsage(*used, kinds[CallKind.LOGIN], kinds[CallKind.SSH], kinds[CallKind.DOCKER])

    calls = [call for call in counted.calls if begin <= call.began < end]
    host_calls = _by_host(calls)
    hosts = {
        host: work(
            total_duration((c.began, c.began + c.seconds) for c in host_calls[host]),
            counted.machines.get(host, ()),
            host_calls[host],
        )
        for host in sorted({*host_calls, *counted.machines}, key=natural_sort_key)
    }
    return Cost(what, work(end - begin, counted.samples, calls), hosts)


def critical_path(run_profile: Profile) -> list[str]:
    """Describe the longest steps, longest first. Steps are sequential, so all of them are on the critical path."""
    lines = []
    for cost in sorted((*run_profile.steps, run_profile.overhead), key=lambda cost: -cost.work.seconds)[
        :_CRITICAL_PATH_STEPS
    ]:
        waiting = max(cost.work.seconds - cost.work.cpu_s / run_profile.cores, 0.0)
        host = f"; slowest host: {cost.slowest}" if cost.slowest else ""
        lines.append(f"{cost.what}: {cost.work.seconds:.1f} s, including {waiting:.1f} s idle{host}")
    return lines


# -- text output -------------------------------------------------------------------------------------------------------


def render_text(run_profile: Profile) -> str:
    """Render for a terminal: a table by step, one by host, and the critical path."""
    long = [step for step in run_profile.steps if step.work.seconds >= _MIN_LISTED_STEP_S]
    short = [step.work for step in run_profile.steps if step.work.seconds < _MIN_LISTED_STEP_S]
    together = (
        [Cost(f"{len(short)} steps under {_MIN_LISTED_STEP_S:g} s", sum(short, ResourceUsage()))] if short else []
    )
    steps = [["step", "seconds", "CPU time", "MB sent", "logins", "SSH", "docker", "idle", "slowest host"]]
    for cost in (*long, *together, run_profile.overhead, run_profile.whole):
        capacity = cost.work.seconds * run_profile.cores
        idle = max(1 - cost.work.cpu_s / capacity, 0.0) if capacity else 0.0
        steps.append([truncate(cost.what, 52), *_cells(cost.work), f"{idle:.0%}", cost.slowest])
    hosts = [["host", "seconds in calls", "CPU time", "MB received", "logins", "SSH", "docker"]]
    hosts += [[host, *_cells(work)] for host, work in run_profile.whole.hosts.items()]
    path = "\n  ".join(["Critical path, longest steps first:", *critical_path(run_profile)])
    return "\n\n".join([columns(steps, left=(0, 8)), columns(hosts), path])


def _cells(work: ResourceUsage) -> list[str]:
    # CPU is measured only for lab machines.
    used = [f"{work.cpu_s:.1f} s", f"{work.sent / 1e6:.1f}"] if work.cpu_s else ["", ""]
    return [f"{work.seconds:.1f}", *used, str(work.logins), str(work.ssh), str(work.docker)]


# -- the picture -------------------------------------------------------------------------------------------------------

_LEFT, _WIDTH, _HEIGHT = 160, 1100, 90
_LANE_WIDTH = _WIDTH - _LEFT - 340


def _bars(spans: Iterable[tuple[float, float]], y: float, high: int, scale: float, title: str = "") -> Iterable[Markup]:
    words = [tag("title", title)] if title else []
    for begin, end in spans:
        wide = max((end - begin) * scale, 1)
        yield tag(
            "rect", *words, class_="work", x=f"{_LEFT + begin * scale:.1f}", y=y, width=f"{wide:.1f}", height=high
        )


def _work_labels(work: ResourceUsage, y: float) -> Iterable[Markup]:
    for column, cell in enumerate(_cells(work), 1):
        yield text_at("faint", _LEFT + _LANE_WIDTH + 54 * column, y, cell, "end")


def svg(record: Record, counted: Measurements, run_profile: Profile, title: str) -> str:
    """Plot the CPU use above the notebooks' steps and the calls to each host."""
    began, seconds = counted.samples[0].at, max(run_profile.whole.work.seconds, 0.001)
    scale, intervals = _LANE_WIDTH / seconds, 240
    top = 62
    drawn = [text_at("ink name", 16, 26, title)]
    gap = seconds - run_profile.bound_s
    words = f"{seconds:.1f} s elapsed, {run_profile.whole.work.cpu_s:.1f} s of CPU time on {run_profile.cores} cores; per core: {run_profile.bound_s:.1f} s busy, {gap:.1f} s idle"
    drawn += [
        text_at("faint", 16, 46, words),
        text_at("ink", 16, top + _HEIGHT / 2, f"CPU use ({run_profile.cores} cores)"),
    ]
    points = [f"M{_LEFT} {top + _HEIGHT}"]
    cpu_s = [
        _interpolate(counted.samples, began + seconds * interval / intervals).cpu_s for interval in range(intervals + 1)
    ]
    for interval, (one, two) in enumerate(pairwise(cpu_s)):
        share = min((two - one) / (seconds / intervals) / run_profile.cores, 1.0)
        x = _LEFT + _LANE_WIDTH * interval / intervals
        points.append(f"L{x:.1f} {top + _HEIGHT * (1 - share):.1f} H{x + _LANE_WIDTH / intervals:.1f}")
    drawn.append(tag("path", class_="work", d=" ".join([*points, f"V{top + _HEIGHT} Z"])))
    for column, head in enumerate(("seconds", "CPU", "MB", "logins", "SSH", "docker"), 1):
        drawn.append(text_at("ink", _LEFT + _LANE_WIDTH + 54 * column, top + _HEIGHT, head, "end"))
    y = top + _HEIGHT + 14
    for chapter in record.chapters:
        timed_steps = [step for step in chapter.steps if step.began]
        if timed_steps:
            drawn.append(text_at("ink", 16, y + 13, truncate(f"{chapter.number} {chapter.name}", 20)))
            for step in timed_steps:
                begin = step.began - began
                drawn += _bars(
                    [(begin, begin + step.seconds)],
                    y,
                    16,
                    scale,
                    f"{step.title}: {step.seconds:.1f} s",
                )
            drawn += _work_labels(
                sum((s.work for s in run_profile.steps if s.what.startswith(chapter.number)), ResourceUsage()), y + 13
            )
            y += 22
    y += 10
    calls = _by_host(counted.calls)
    for host, work in run_profile.whole.hosts.items():
        spans = [(call.began - began, call.began + call.seconds - began) for call in calls[host]]
        drawn.append(text_at("ink", 16, y + 11, truncate(host, 18)))
        drawn += _bars(merge_spans(spans, seconds / _LANE_WIDTH), y, 12, scale)
        drawn += _work_labels(work, y + 11)
        y += 17
    for tick in range(5):
        x = _LEFT + _LANE_WIDTH * tick / 4
        drawn.append(tag("path", class_="grid", d=f"M{x:.0f} {top} V{y + 4}", fill="none"))
        drawn.append(text_at("faint", f"{x:.0f}", y + 20, f"{seconds * tick / 4:.0f} s", "middle"))
    y += 50
    drawn.append(text_at("ink name", 16, y, "Critical path, longest steps first"))
    for line in critical_path(run_profile):
        y += 18
        drawn.append(text_at("ink", 16, y, line))
    return str(picture(_WIDTH, y + 16, title, words, drawn)) + "\n"
