"""Derive detection and recovery times from the members' reports. Pure."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.workload.tally import Commit

#: Commits of one member that are farther apart belong to two times in which it was the writer, seconds.
_APART_S = 1.0


@dataclass(frozen=True)
class Sample:
    """What one member said of itself.

    Args:
        at: When it was asked, seconds.
        state: Its state in Galera's words: ``Synced``, ``Donor/Desynced``; empty where it did not answer.
        size: How many members its component has; 0 where it is not the primary one, or did not answer.
    """

    at: float
    state: str = ""
    size: int = 0

    def is_whole(self, members: int) -> bool:
        """Whether it serves in a component of all."""
        return self.state == "Synced" and self.size == members


def detected(looks: Mapping[str, Sequence[Sample]], hit: Iterable[str], at: float) -> float | None:
    """Say after how many seconds a member that was not hit, or any where all were, was in another component.

    Args:
        looks: What each member said, in order.
        hit: Those that the fault hit.
        at: When it began.

    Returns:
        Seconds; nothing where no one noticed.

    Example:
        >>> detected({"sw1": [Sample(1.0, "Synced", 3), Sample(4.5, "Synced", 2)]}, ["sw2"], 2.0)
        2.5
    """
    others = set(looks) - set(hit) or set(looks)
    found = [
        next((look.at for look in looks[name] if look.at >= at and look.state and look.size != len(looks)), None)
        for name in others
    ]
    return min((when - at for when in found if when is not None), default=None)


def whole(looks: Mapping[str, Sequence[Sample]], at: float) -> float | None:
    """Say after how many seconds all members served in one component, and went on so to the end.

    Args:
        looks: What each member said, in order.
        at: When the fault began.

    Returns:
        Seconds, 0 where that was never otherwise; nothing where it is not so in the end.

    Example:
        >>> whole({"sw1": [Sample(1.0, "Synced", 1), Sample(2.0), Sample(3.0, "Synced", 1)]}, 1.5)
        1.5
    """
    latest = 0.0
    for seen in looks.values():
        after = [look for look in seen if look.at >= at]
        if not after or not after[-1].is_whole(len(looks)):
            return None
        ill = [number for number, look in enumerate(after) if not look.is_whole(len(looks))]
        if ill:
            latest = max(latest, after[ill[-1] + 1].at - at)
    return latest


def overlap(commits: Iterable[Commit]) -> float:
    """Return the number of seconds during which two members certainly both accepted commits.

    An overlap means that one member accepted a further commit after the other member had acknowledged a commit.

    An acknowledgement that was on its way while the next writer began is no second writer.

    Args:
        commits: In any order.

    Example:
        >>> overlap([Commit(1.0, 0.1, member="sw1"), Commit(1.4, 0.1, member="sw2"), Commit(1.45, 0.1, member="sw1")])
        0.0
    """
    own: dict[str, list[Commit]] = {}
    for commit in sorted(commits, key=lambda commit: commit.at):
        own.setdefault(commit.member, []).append(commit)
    spans = [_spans(each) for each in own.values()]
    together = (
        min(end, other_end) - max(begin, other_begin)
        for one, other in itertools.combinations(spans, 2)
        for begin, end in one
        for other_begin, other_end in other
    )
    return max(0.0, max(together, default=0.0))


def _spans(commits: Sequence[Commit]) -> list[tuple[float, float]]:
    """Merge one member's ordered commits into time spans.

    A span runs from the first acknowledgement to the start of the last commit. A gap longer than :data:`_APART_S`
    starts a new span.
    """
    spans: list[tuple[float, float]] = []
    last = 0.0
    for commit in commits:
        begun = commit.at - commit.seconds
        if spans and commit.at - last <= _APART_S:
            spans[-1] = (spans[-1][0], max(begun, spans[-1][1]))
        else:
            spans.append((commit.at, begun))
        last = commit.at
    return spans
