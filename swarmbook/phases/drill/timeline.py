"""Derive detection and recovery times from the members' reports. This module does no I/O."""

import itertools
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.workload.tally import Commit

#: A gap of more than this many seconds between a member's commits is taken as a loss of the writer role.
_WRITER_TERM_GAP_S = 1.0


@dataclass(frozen=True)
class Sample:
    """One sample of a member's state.

    Args:
        at: The time of the sample, in seconds.
        state: Its Galera state, such as ``Synced`` or ``Donor/Desynced``; empty if it did not respond.
        size: The size of its component; 0 if the component is not primary, or the member did not respond.
    """

    at: float
    state: str = ""
    size: int = 0

    def is_fully_synced(self, members: int) -> bool:
        """Tell whether the member is Synced in a component of all members."""
        return self.state == "Synced" and self.size == members


def detection_time(samples: Mapping[str, Sequence[Sample]], hit: Iterable[str], at: float) -> float | None:
    """Return the seconds from a fault until an unaffected member reported a membership change, or None.

    If the fault hit all members, any member counts.

    Args:
        samples: Each member's samples, in order.
        hit: The members that the fault affected.
        at: The time at which the fault started.

    Example:
        >>> detection_time({"sw1": [Sample(1.0, "Synced", 3), Sample(4.5, "Synced", 2)]}, ["sw2"], 2.0)
        2.5
    """
    others = set(samples) - set(hit) or set(samples)
    found = []
    for name in others:
        noticed_at = (
            sample.at for sample in samples[name] if sample.at >= at and sample.state and sample.size != len(samples)
        )
        found.append(next(noticed_at, None))
    return min((when - at for when in found if when is not None), default=None)


def unaffected_members(samples: Mapping[str, Sequence[Sample]], hit: Iterable[str], at: float) -> list[str]:
    """Return the targeted members (``hit``) that show no effect of the fault injected at time ``at``.

    The result is empty if any member reported a membership change, because a frozen member gives no samples itself.

    Example:
        >>> unaffected_members({"sw1": [Sample(1.0), Sample(3.0, "Synced", 1)]}, ["sw1"], 2.0)
        ['sw1']
    """
    evicted = detection_time(samples, (), at) is not None
    if evicted:
        return []
    unaffected = []
    for name in hit:
        if all(sample.is_fully_synced(len(samples)) for sample in samples[name] if sample.at >= at):
            unaffected.append(name)
    return unaffected


def recovery_time(samples: Mapping[str, Sequence[Sample]], at: float) -> float | None:
    """Return the seconds from the fault at time ``at`` until all members were permanently back in one component.

    The result is 0 if service was never interrupted, and None if the cluster had not recovered by the last sample.

    Example:
        >>> recovery_time({"sw1": [Sample(1.0, "Synced", 1), Sample(2.0), Sample(3.0, "Synced", 1)]}, 1.5)
        1.5
    """
    latest = 0.0
    for node_samples in samples.values():
        after = [sample for sample in node_samples if sample.at >= at]
        if not after or not after[-1].is_fully_synced(len(samples)):
            return None
        unhealthy = [number for number, sample in enumerate(after) if not sample.is_fully_synced(len(samples))]
        if unhealthy:
            latest = max(latest, after[unhealthy[-1] + 1].at - at)
    return latest


def longest_writer_overlap(commits: Iterable[Commit]) -> float:
    """Return the number of seconds during which two members certainly both accepted commits.

    An overlap requires that the old writer accepted another commit after the new writer had acknowledged a commit.

    An acknowledgement that was still in transit when the next writer started does not count.

    Example:
        >>> longest_writer_overlap([Commit(1.0, 0.1, member="sw1"), Commit(1.4, 0.1, member="sw2"), Commit(1.45, 0.1, member="sw1")])
        0.0
    """
    by_member: dict[str, list[Commit]] = {}
    for commit in sorted(commits, key=lambda commit: commit.elapsed_s):
        by_member.setdefault(commit.member, []).append(commit)
    spans = [_commit_spans(each) for each in by_member.values()]
    together = []
    for one, other in itertools.combinations(spans, 2):
        for (begin, end), (other_begin, other_end) in itertools.product(one, other):
            together.append(min(end, other_end) - max(begin, other_begin))
    return max(0.0, max(together, default=0.0))


def _commit_spans(commits: Sequence[Commit]) -> list[tuple[float, float]]:
    """Merge one member's ordered commits into time spans.

    A span runs from the first acknowledgement to the start of the last commit. A gap longer than :data:`_WRITER_TERM_GAP_S`
    starts a new span.
    """
    spans: list[tuple[float, float]] = []
    last = 0.0
    for commit in commits:
        begun = commit.elapsed_s - commit.latency_s
        if spans and commit.elapsed_s - last <= _WRITER_TERM_GAP_S:
            spans[-1] = (spans[-1][0], max(begun, spans[-1][1]))
        else:
            spans.append((commit.elapsed_s, begun))
        last = commit.elapsed_s
    return spans
