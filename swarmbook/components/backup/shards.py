"""Spread the archive over small restic repositories inside the main one.

restic opens every snapshot to list them, and every index file to store one, and an append-only client can remove
neither. So after :data:`SHARD_SEGMENTS` segments, a scheduler creates a *shard*, and names it in a *pointer* snapshot in
the main repository. New segments go to the latest shard. Backups always stay in the main repository.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from itertools import pairwise, zip_longest
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import Secret
from swarmbook.base.text import shell_quoted
from swarmbook.components.backup.restic import CHECKED_MB, SNAPSHOT_TAGS, Contents, Restic, read_contents
from swarmbook.model.snapshots import in_commit_order, snapshots_with_tag

SHARD_SEGMENTS = 1000
POINTER_TAG = "swarmbook-shard"
_SHARD_NAME_PATTERN = re.compile(r"archive-[0-9]{8}-[0-9a-f]{8}")
#: After a new shard is created, schedulers may still write to the previous shard for this long.
_SHARD_OVERLAP = timedelta(minutes=10)


@dataclass(frozen=True, order=True)
class _Pointer:
    time: datetime
    id: str
    name: str


def _read_pointers(rows: Any) -> list[_Pointer]:
    found = (_Pointer(time, id, tags.get("name", "")) for id, time, tags in snapshots_with_tag(rows, POINTER_TAG))
    return sorted(each for each in found if _SHARD_NAME_PATTERN.fullmatch(each.name))


class ShardedRepository(Restic):
    """A repository together with its shards. The ID of a segment in a shard is ``ID@SHARD``."""

    def __init__(
        self, repository: str, password: Secret, timeout_s: float, lock_s: float = 0, ca: str = "", retry_s: float = 0
    ) -> None:
        super().__init__(repository, password, timeout_s, lock_s=lock_s, ca=ca, retry_s=retry_s)
        #: The shard for new segments (empty for the main repository) and whether it is full, as of the last listing.
        self.open_shard = ""
        self.is_full = False
        self._closed: dict[_Pointer, Contents] = {}
        self._unannounced = ""

    def shard(self, name: str) -> Restic:
        """Return one shard, or only the main repository if the name is empty."""
        address = f"{self.repository.rstrip('/')}/{name}" if name else self.repository
        shard = Restic(
            repository=address,
            password=self._password,
            timeout_s=self._timeout_s,
            lock_s=self._lock_s,
            ca=self._ca,
            retry_s=self._retry_s,
        )
        shard.on_change = self.on_change
        return shard

    def contents(self, since: datetime | None = None) -> Contents | None:
        """List all backups, and at least the segments that are needed to restore any time from ``since`` on.

        Raises:
            WorldError: The repository or one of the needed shards cannot be read.
        """
        listing = self.snapshots(
            [*SNAPSHOT_TAGS, POINTER_TAG], lambda rows: (read_contents(rows), _read_pointers(rows))
        )
        if listing is None:
            return None
        main, pointers = listing
        damage = self._damage
        now = datetime.now(UTC)
        earlier = [each for each in main.snapshots if since and each.complete and each.completed_at <= since]
        bases = {each.owner: each.time for each in in_commit_order(earlier)}
        start = min(bases.values(), default=None)
        segments = list(main.segments)
        open_shard = ""
        size = len(main.segments)
        self._closed = {each: self._closed[each] for each in pointers if each in self._closed}
        for pointer, successor in zip_longest(pointers, pointers[1:]):
            closed = successor is not None and successor.time < now - _SHARD_OVERLAP
            if closed and start and successor.time + _SHARD_OVERLAP < start:
                self._closed.pop(pointer, None)
                continue
            own = self._closed.get(pointer) or self._shard_contents(pointer)
            segments += own.segments
            damage = damage or own.damage
            if closed and not own.damage:
                self._closed[pointer] = own
            elif not closed and pointer.time <= now:
                open_shard = pointer.name
                size = len(own.segments)
        self.open_shard = open_shard
        self.is_full = size >= SHARD_SEGMENTS
        return replace(main, segments=sorted(segments, key=lambda each: (each.time, each.id)), damage=damage)

    def add_shard(self, cluster: str) -> None:
        """Create the next shard. Its name is random, because two clients must never initialize the same repository."""
        if not self._unannounced:
            name = f"archive-{datetime.now(UTC):%Y%m%d}-{secrets.token_hex(4)}"
            self.shard(name).initialize()
            self._unannounced = name
        name = self._unannounced
        self.save(cluster, [POINTER_TAG, f"name={name}"], "shard.txt", lambda write: write(name.encode()))
        self._unannounced = ""

    def stream(self, name: str, file: str, stall_s: float | None = None) -> Iterator[bytes]:
        id, _, shard = name.partition("@")
        return self.shard(shard).stream(id, file, stall_s)

    def forget(self, ids: Sequence[str]) -> None:
        """Remove snapshots. If the oldest shards become empty, also remove the snapshots that point to them."""
        by_shard: dict[str, list[str]] = {}
        for id, _, shard in (each.partition("@") for each in ids):
            by_shard.setdefault(shard, []).append(id)
        main = by_shard.pop("", [])
        self._closed.clear()
        for shard, own in by_shard.items():
            self.shard(shard).forget(own)
        pointers = self._pointers() if by_shard else []
        for pointer, successor in pairwise(pointers):
            if successor.time >= datetime.now(UTC) - _SHARD_OVERLAP or not self._is_empty(pointer):
                break
            if pointer.name not in by_shard:  # An interrupted run may have left unused data in this shard.
                self.shard(pointer.name).prune()
            main.append(pointer.id)
        super().forget(main)

    def check(self, *, lock: bool = True, read_mb: int = CHECKED_MB) -> str:
        """Check the main repository and every shard. Shards are not locked, so that archiving continues."""
        errors = [super().check(lock=lock, read_mb=read_mb)]
        pointers = self._pointers()
        for pointer in pointers:
            found = self.shard(pointer.name).check(lock=False, read_mb=max(read_mb // len(pointers), 1))
            errors.append(found and f"{pointer.name}: {found}")
        return "\n".join(filter(None, errors))

    def _pointers(self) -> list[_Pointer]:
        return self.snapshots([POINTER_TAG], _read_pointers) or []

    def _is_empty(self, pointer: _Pointer) -> bool:
        contents = self._shard_contents(pointer)
        return not contents.segments and not contents.damage

    def _shard_contents(self, pointer: _Pointer) -> Contents:
        shard = self.shard(pointer.name)
        give_up = (
            f"to continue without its binary logs: restic -r {shell_quoted(self.repository)} forget {pointer.id[:8]}"
        )
        try:
            contents = shard.contents()
            problem = "not found"
        except WorldError as error:
            contents = None
            problem = f"{error.what}: {error.seen}"
        if contents is None:
            raise WorldError(
                "a part of the binary log archive cannot be read",
                where=shard.repository,
                seen=problem,
                next=f"make that directory available, and repeat the command; if it is lost, {give_up}",
                code=Code.REPOSITORY_FAILED,
            )
        segments = [replace(each, id=f"{each.id}@{pointer.name}") for each in contents.segments]
        return Contents(segments=segments, damage=contents.damage and f"{pointer.name}: {contents.damage}")
