"""Keep digests of this member's definitions, with the positions at which they are valid."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from swarmbook.agent.client import Client
from swarmbook.agent.definitions import DefinitionReader, FileContents, digest_of
from swarmbook.agent.drift import Bucket, Digest
from swarmbook.agent.schema_files import SchemaFiles

BUCKETS = tuple(f"{number:02x}" for number in range(256))
#: The read waits until this member has applied every change that it has begun, which includes those that it has just seen.
#: With the client's wsrep_dirty_reads setting, the server would not wait.
_POSITION_QUERY = (
    "SET SESSION wsrep_dirty_reads = OFF, wsrep_sync_wait = 1;",
    "SELECT 'at', VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'WSREP_LAST_COMMITTED';",
    "SET SESSION wsrep_dirty_reads = ON, wsrep_sync_wait = 0;",
)
#: Longer than Galera's limit for that wait, so that no session is left behind.
_POSITION_TIMEOUT_S = 35.0


def bucket_of(name: str) -> str:
    """Return the bucket of an object. A view shares its name with the tables, so the kind of object does not count."""
    return digest_of(name.partition(" ")[2])[:2]


@dataclass(frozen=True)
class Snapshot:
    """The buckets and their digests, by number. ``until`` applies to all buckets."""

    buckets: Mapping[str, Bucket] = field(default_factory=dict)
    digests: Mapping[str, str] = field(default_factory=dict)
    digest: str = ""
    until: int = -1

    def bucket(self, number: str, *, builds_index: bool) -> Bucket:
        """Return one bucket, with the position up to which it is valid."""
        return replace(self.buckets.get(number, Bucket()), until=self.until, builds_index=builds_index)


class Catalog:
    """Reads every definition once, and afterwards only those whose files change. Any thread may read ``snapshot``."""

    def __init__(self, server: Client, datadir: Path) -> None:
        self._server = server
        self._files = SchemaFiles(datadir)
        self._reader = DefinitionReader(server, datadir, self._files)
        self._contents: dict[str, FileContents] = {}
        self._objects: dict[str, dict[str, Digest]] = {number: {} for number in BUCKETS}
        self._unread: set[str] = set()
        self._undated = set(BUCKETS)  # the buckets whose ``since`` is not known
        self.snapshot = Snapshot()
        self.unsafe_versioned_tables: set[str] = set()  # see FileContents

    def update(self, position: int) -> bool:
        """Read the changed definitions, and tell whether there were any. ``position`` must have been read before."""
        changed = self._files.changes()
        self._unread |= changed | self._children_of(changed)
        has_work = bool(self._unread or self._undated)
        for path, contents in self._reader.read(self._unread):
            self._store(path, contents)
        unread_names = [self._reader.object_name(path) for path in self._unread]
        # An unread routine or event could be in any bucket.
        incomplete = set(map(bucket_of, unread_names)) if all(unread_names) else set(BUCKETS)
        self._undated |= incomplete
        if self._undated:
            self._publish(incomplete, until=position)
        else:
            self.snapshot = replace(self.snapshot, until=position)
        return has_work

    def read_again(self, names: set[str]) -> None:
        """Read these objects in the next update, although their files have not changed."""
        self._unread |= {path for path, contents in self._contents.items() if not names.isdisjoint(contents.digests)}

    def _children_of(self, paths: set[str]) -> set[str]:
        """Return the tables whose foreign keys may have changed with these files."""
        if not paths:
            return set()
        unchanged = {contents.table for path, contents in self._contents.items() if path not in paths}
        changed = {self._contents[path].table for path in paths if path in self._contents}
        # A table that was read during a RENAME can name a parent that has existed only for a moment.
        stable = unchanged - changed
        return {path for path, contents in self._contents.items() if not contents.parents <= stable}

    def _store(self, path: str, contents: FileContents) -> None:
        before = self._contents.pop(path, FileContents()).digests
        if contents.digests:
            self._contents[path] = contents
        self.unsafe_versioned_tables.difference_update(before)
        if contents.history_can_differ:
            self.unsafe_versioned_tables.update(contents.digests)
        for name in before.keys() | contents.digests:
            # An object with a file of its own may have had another definition since the last look.
            if before.get(name) == contents.digests.get(name) and not self._reader.object_name(path):
                continue
            objects = self._objects[bucket_of(name)]
            objects.pop(name, None)
            if name in contents.digests:
                objects[name] = contents.digests[name]
            self._undated.add(bucket_of(name))
        self._unread.discard(path)

    def _publish(self, incomplete: set[str], *, until: int) -> None:
        rows = self._server.query(*_POSITION_QUERY, timeout_s=_POSITION_TIMEOUT_S)
        since = next((int(row[1]) for row in rows if row[0] == "at"), None)
        buckets = dict(self.snapshot.buckets)
        digests = dict(self.snapshot.digests)
        for number in self._undated:
            buckets[number] = Bucket(dict(self._objects[number]), since=None if number in incomplete else since)
            digests[number] = digest_of(sorted(self._objects[number].items()))
        self.snapshot = Snapshot(buckets, digests, digest=digest_of(sorted(digests.items())), until=until)
        if since is not None:
            self._undated = incomplete
