"""Decide whether this member's definitions differ from those of the other members. Pure.

Members apply a schema change at different times. Two definitions therefore count as different only if both are known
for the same position in the cluster's history. The objects are divided into buckets, so that the members exchange only
the buckets whose digests differ.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

#: Precedes a table in the status if only its history may differ.
HISTORY_PREFIX = "the history of "
#: A GET_LOCK() lock that ``swarmbook alter`` holds on the members while it builds an index. A server may continue the
#: build, and keep the lock, after the run was killed.
INDEX_BUILD_LOCK = "swarmbook.index"


class Digest(NamedTuple):
    """The digest of an object's definition, and the digest without a table's non-unique indexes."""

    whole: str
    without_indexes: str


@dataclass(frozen=True)
class Bucket:
    """Some of a member's objects, by name.

    Args:
        since: The objects had these definitions at this position. None until that is known.
        until: They also had them at every later position up to this one.
        builds_index: ``swarmbook alter`` is building an index, one member at a time.
    """

    objects: Mapping[str, Digest] = field(default_factory=dict)
    since: int | None = None
    until: int = -1
    builds_index: bool = False


@dataclass(frozen=True)
class Verdict:
    """The objects of a bucket that differ, and those that seemed to when the members had reached ``position``."""

    differing: frozenset[str] = frozenset()
    suspected: frozenset[str] = frozenset()
    position: int = -1


def is_comparable(first: Bucket, second: Bucket) -> bool:
    """Tell whether there is a position at which the contents of both buckets are known."""
    if first.since is None or second.since is None:
        return False
    return max(first.since, second.since) <= min(first.until, second.until)


def differing_objects(own: Bucket, others: Sequence[Bucket], *, equal: int, before: frozenset[str]) -> frozenset[str]:
    """Return the objects in which this member is not with the majority. Without a majority, every member differs.

    Args:
        others: The buckets of the members whose digest differs.
        equal: The number of other members whose digest is the same.
        before: The last result. It stands for as long as a member that cannot be compared still differs.
    """
    ignore_indexes = any(bucket.builds_index for bucket in (own, *others))

    def digest(bucket: Bucket, name: str) -> str:
        found = bucket.objects.get(name, Digest("", ""))
        return found.without_indexes if ignore_indexes else found.whole

    differing = set()
    for name in {name for bucket in (own, *others) for name in bucket.objects}:
        different = [other for other in others if digest(other, name) != digest(own, name)]
        agreeing = 1 + equal + len(others) - len(different)
        confirmed = different if name in before else [other for other in different if is_comparable(own, other)]
        if len(confirmed) >= agreeing:
            differing.add(name)
    return frozenset(differing)


def next_verdict(last: Verdict, own: Bucket, others: Sequence[Bucket], *, equal: int) -> Verdict:
    """Report an object only if it still differs once all members have passed the position at which it first did.

    A member misses an object that is created and dropped between two of its looks, while another member may see it.
    """
    found = differing_objects(own, others, equal=equal, before=last.differing)
    positions = [bucket.until for bucket in (own, *others)]
    if min(positions) < last.position:
        return Verdict(found & last.differing, found & last.suspected, last.position)
    return Verdict(found & (last.differing | last.suspected), found, max(positions))


def is_outvoted(own_digest: str, peer_digests: Iterable[str], *, members: int) -> bool:
    """Tell whether more than half of the members have the same definitions, and this member has others."""
    return any(2 * count > members for digest, count in Counter(peer_digests).items() if digest != own_digest)
