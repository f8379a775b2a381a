"""Where the time of a run goes, by step and by host: busy cores, bytes, calls, and whom the run waited for; pure.

A lab's machines are on this computer, so its cores do all of the work: their busy seconds, divided by their number, are the least that
the run can take while the work stays the same. What the kernel counted (:mod:`benchmarks.sampler`) and the run's calls
(:mod:`swarmbook.base.calls`) are put beside the times in the run's own record.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, astuple, dataclass, field
from itertools import pairwise
from typing import Any

from benchmarks.sampler import Sample
from swarmbook.base.calls import Call, Kind
from swarmbook.base.markup import Markup, tag
from swarmbook.base.text import by_number, cut
from swarmbook.base.titles import title_of
from swarmbook.model.record import Record
from swarmbook.render.drawing import busy, picture, stretches, words_at
from tools.lab import columns

#: What is not a step's: kernels that start, imports, notebooks that are saved.
AROUND = "notebook overhead"
#: A step below this many seconds is shown with the others of its kind.
_SHORT_S = 0.3
#: How many steps of the critical path are named.
_NAMED = 5


@dataclass(frozen=True)
class Counted:
    """All that was counted during a run.

    Args:
        samples: Of this computer, from before the run's begin until after its end, in order; at least one.
        machines: Of each lab machine, by node.
        calls: The run's.
    """

    samples: Sequence[Sample]
    machines: Mapping[str, Sequence[Sample]]
    calls: Sequence[Call]


def _at(samples: Sequence[Sample], moment: float) -> Sample:
    """Return what had been counted at a moment, between the two samples around it."""
    after = bisect_left(samples, moment, key=lambda each: each.at)
    if after in (0, len(samples)):
        return samples[min(after, len(samples) - 1)]
    one, two = samples[after - 1], samples[after]
    part = (moment - one.at) / (two.at - one.at)
    return Sample(moment, one.cpu_s + part * (two.cpu_s - one.cpu_s), one.sent + part * (two.sent - one.sent))


@dataclass(frozen=True)
class Work:
    """What was done in a stretch of time, by all or by one host.

    Args:
        seconds: The stretch; of a host, for how long a call to it was under way.
        cpu_s: Busy seconds of all cores.
        sent: Bytes, as in :class:`benchmarks.sampler.Sample`.
        logins: Over SSH.
        ssh: Round trips over SSH: commands and polls.
        docker: Calls to an engine's API.
    """

    seconds: float = 0.0
    cpu_s: float = 0.0
    sent: float = 0
    logins: int = 0
    ssh: int = 0
    docker: int = 0

    def __add__(self, other: Work) -> Work:
        return Work(*(one + two for one, two in zip(astuple(self), astuple(other))))

    def __sub__(self, other: Work) -> Work:
        return Work(*(max(one - two, 0) for one, two in zip(astuple(self), astuple(other))))


@dataclass(frozen=True)
class Cost:
    """What one step took.

    Args:
        what: Its notebook's number and its title.
        work: Of all together.
        hosts: Of each host.
    """

    what: str
    work: Work
    hosts: Mapping[str, Work] = field(default_factory=dict)

    @property
    def slowest(self) -> str:
        """The host whose calls took longest, with their seconds; empty where none was called."""
        seconds, host = max(((work.seconds, host) for host, work in self.hosts.items()), default=(0.0, ""))
        return f"{host} {seconds:.1f} s" if seconds else ""


@dataclass(frozen=True)
class Profile:
    """A whole run.

    Args:
        cores: How many this computer has.
        whole: All of it.
        steps: Each step, in order.
        late_s: For each wait, the seconds by which it may have ended after what it waited for had come.
    """

    cores: int
    whole: Cost
    steps: tuple[Cost, ...]
    late_s: tuple[float, ...]

    @property
    def around(self) -> Cost:
        """What was no step's."""
        return Cost(AROUND, self.whole.work - sum((step.work for step in self.steps), Work()))

    @property
    def bound_s(self) -> float:
        """Seconds that the same work takes at least: all cores busy all the time."""
        return self.whole.work.cpu_s / self.cores

    def to_json(self) -> Mapping[str, Any]:
        """Return plain data."""
        return {**asdict(self), "bound_s": round(self.bound_s, 2), "critical_path": critical_path(self)}


def profile(record: Record, counted: Counted, cores: int) -> Profile:
    """Put what was counted beside a run's steps.

    Args:
        record: The run's.
        counted: While it ran.
        cores: How many this computer has.
    """
    steps = (
        _cost(f"{step.number} {title_of('step', step.title)}", step.began, step.began + step.seconds, counted)
        for step in record.steps
        if step.began
    )
    whole = _cost("all", counted.samples[0].at, counted.samples[-1].at, counted)
    late_s = (call.seconds for call in counted.calls if call.kind is Kind.LAST_PAUSE)
    return Profile(cores, whole, tuple(steps), tuple(late_s))


def _by_host(calls: Iterable[Call]) -> defaultdict[str, list[Call]]:
    found = defaultdict(list)
    for call in calls:
        if call.host:
            found[call.host].append(call)
    return found


def _cost(what: str, begin: float, end: float, counted: Counted) -> Cost:
    def work(seconds: float, samples: Sequence[Sample], calls: Iterable[Call]) -> Work:
        before, after = (_at(samples or [Sample(0, 0, 0)], moment) for moment in (begin, end))
        kinds = Counter(call.kind for call in calls)
        used = round(seconds, 3), round(after.cpu_s - before.cpu_s, 3), round(after.sent - before.sent)
        return Work(*used, kinds[Kind.LOGIN], kinds[Kind.SSH], kinds[Kind.DOCKER])

    calls = [call for call in counted.calls if begin <= call.began < end]
    of = _by_host(calls)
    hosts = {
        host: work(busy((c.began, c.began + c.seconds) for c in of[host]), counted.machines.get(host, ()), of[host])
        for host in sorted({*of, *counted.machines}, key=by_number)
    }
    return Cost(what, work(end - begin, counted.samples, calls), hosts)


def critical_path(found: Profile) -> list[str]:
    """Name the longest parts of the critical path, the longest first. Steps follow one another, so each is on it, by its slowest host."""
    lines = []
    for cost in sorted((*found.steps, found.around), key=lambda cost: -cost.work.seconds)[:_NAMED]:
        waiting = max(cost.work.seconds - cost.work.cpu_s / found.cores, 0.0)
        host = f"; slowest host: {cost.slowest}" if cost.slowest else ""
        lines.append(f"{cost.what}: {cost.work.seconds:.1f} s, including {waiting:.1f} s idle{host}")
    return lines


# -- in words ----------------------------------------------------------------------------------------------------------


def text(found: Profile) -> str:
    """Render for a terminal: a table by step, one by host, and the critical path."""
    long = [step for step in found.steps if step.work.seconds >= _SHORT_S]
    short = [step.work for step in found.steps if step.work.seconds < _SHORT_S]
    together = [Cost(f"{len(short)} steps under {_SHORT_S:g} s", sum(short, Work()))] if short else []
    steps = [["step", "seconds", "CPU time", "MB sent", "logins", "SSH", "docker", "idle", "slowest host"]]
    for cost in (*long, *together, found.around, found.whole):
        could = cost.work.seconds * found.cores
        idle = max(1 - cost.work.cpu_s / could, 0.0) if could else 0.0
        steps.append([cut(cost.what, 52), *_cells(cost.work), f"{idle:.0%}", cost.slowest])
    hosts = [["host", "seconds in calls", "CPU time", "MB received", "logins", "SSH", "docker"]]
    hosts += [[host, *_cells(work)] for host, work in found.whole.hosts.items()]
    path = "\n  ".join(["Critical path, longest steps first:", *critical_path(found)])
    return "\n\n".join([columns(steps, left=(0, 8)), columns(hosts), path])


def _cells(work: Work) -> list[str]:
    used = [f"{work.cpu_s:.1f} s", f"{work.sent / 1e6:.1f}"] if work.cpu_s else ["", ""]  # no lab machine: not counted
    return [f"{work.seconds:.1f}", *used, str(work.logins), str(work.ssh), str(work.docker)]


# -- the picture -------------------------------------------------------------------------------------------------------

_LEFT, _WIDE, _HIGH = 160, 1100, 90
_LANE = _WIDE - _LEFT - 340


def _bars(spans: Iterable[tuple[float, float]], y: float, high: int, scale: float, title: str = "") -> Iterable[Markup]:
    words = [tag("title", title)] if title else []
    for begin, end in spans:
        wide = max((end - begin) * scale, 1)
        yield tag(
            "rect", *words, class_="work", x=f"{_LEFT + begin * scale:.1f}", y=y, width=f"{wide:.1f}", height=high
        )


def _figures(work: Work, y: float) -> Iterable[Markup]:
    for column, cell in enumerate(_cells(work), 1):
        yield words_at("faint", _LEFT + _LANE + 54 * column, y, cell, "end")


def svg(record: Record, counted: Counted, found: Profile, title: str) -> str:
    """Draw when the cores were busy, above the notebooks' steps and the calls to each host.

    Args:
        record: The run's.
        counted: As for :func:`profile`.
        found: Its result.
        title: What it is of.
    """
    began, seconds = counted.samples[0].at, max(found.whole.work.seconds, 0.001)
    scale, pieces = _LANE / seconds, 240
    top = 62
    drawn = [words_at("ink name", 16, 26, title)]
    gap = seconds - found.bound_s
    words = f"{seconds:.1f} s elapsed, {found.whole.work.cpu_s:.1f} s of CPU time on {found.cores} cores; per core: {found.bound_s:.1f} s busy, {gap:.1f} s idle"
    drawn += [words_at("faint", 16, 46, words), words_at("ink", 16, top + _HIGH / 2, f"CPU use ({found.cores} cores)")]
    points = [f"M{_LEFT} {top + _HIGH}"]
    cpu_s = [_at(counted.samples, began + seconds * piece / pieces).cpu_s for piece in range(pieces + 1)]
    for piece, (one, two) in enumerate(pairwise(cpu_s)):
        share = min((two - one) / (seconds / pieces) / found.cores, 1.0)
        x = _LEFT + _LANE * piece / pieces
        points.append(f"L{x:.1f} {top + _HIGH * (1 - share):.1f} H{x + _LANE / pieces:.1f}")
    drawn.append(tag("path", class_="work", d=" ".join([*points, f"V{top + _HIGH} Z"])))
    for column, head in enumerate(("seconds", "CPU", "MB", "logins", "SSH", "docker"), 1):
        drawn.append(words_at("ink", _LEFT + _LANE + 54 * column, top + _HIGH, head, "end"))
    y = top + _HIGH + 14
    for chapter in record.chapters:
        own = [step for step in chapter.steps if step.began]
        if own:
            drawn.append(words_at("ink", 16, y + 13, cut(f"{chapter.number} {chapter.name}", 20)))
            for step in own:
                begin = step.began - began
                drawn += _bars(
                    [(begin, begin + step.seconds)],
                    y,
                    16,
                    scale,
                    f"{title_of('step', step.title)}: {step.seconds:.1f} s",
                )
            drawn += _figures(sum((s.work for s in found.steps if s.what.startswith(chapter.number)), Work()), y + 13)
            y += 22
    y += 10
    calls = _by_host(counted.calls)
    for host, work in found.whole.hosts.items():
        spans = [(call.began - began, call.began + call.seconds - began) for call in calls[host]]
        drawn.append(words_at("ink", 16, y + 11, cut(host, 18)))
        drawn += _bars(stretches(spans, seconds / _LANE), y, 12, scale)
        drawn += _figures(work, y + 11)
        y += 17
    for tick in range(5):
        x = _LEFT + _LANE * tick / 4
        drawn.append(tag("path", class_="grid", d=f"M{x:.0f} {top} V{y + 4}", fill="none"))
        drawn.append(words_at("faint", f"{x:.0f}", y + 20, f"{seconds * tick / 4:.0f} s", "middle"))
    y += 50
    drawn.append(words_at("ink name", 16, y, "Critical path, longest steps first"))
    for line in critical_path(found):
        y += 18
        drawn.append(words_at("ink", 16, y, line))
    return str(picture(_WIDE, y + 16, title, words, drawn)) + "\n"
