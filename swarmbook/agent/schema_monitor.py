"""Report this member's definitions that differ from the other members', and its tables whose rows may differ.

Nothing is repaired. While no definition changes, a round sends no query and no request.
"""

from __future__ import annotations

import contextlib
import math
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from swarmbook.agent import datadir, peers
from swarmbook.agent.catalog import BUCKETS, Catalog, Snapshot
from swarmbook.agent.client import Client, ServerError
from swarmbook.agent.drift import HISTORY_PREFIX, INDEX_BUILD_LOCK, Bucket, Digest, Verdict, is_outvoted, next_verdict
from swarmbook.agent.log import log
from swarmbook.agent.paths import DATA, UNCOMPARED
from swarmbook.agent.stalls import Progress

#: Seconds after a build in which the last member may not have read its new index yet.
_INDEX_BUILD_MARGIN_S = 10.0
#: A difference is reported only after it has lasted this many seconds. By then, every member has read the object again,
#: so a schema change that was still being applied causes no false report.
_CONFIRMATION_S = 8.0
_IDLE_INTERVAL_S = 2.0
_BUSY_INTERVAL_S = 1.0
#: Seconds without a change after which the monitor closes its connection.
_DISCONNECT_AFTER_S = 30.0
_BUCKETS_PER_ROUND = 32
#: Increase this whenever a digest is computed differently, because agents of two releases meet during an upgrade.
_DIGEST_METHOD = 2
#: The number of names that the status and the metrics list.
_MAX_LISTED = 10
#: The number of marker files that a member offers to the others.
_MAX_SHARED_MARKERS = 10
_MAX_MARKER_LENGTH = 400


class Markers:
    """One member's files that name the tables whose rows may differ. ``swarmbook verify --deep`` removes them.

    ``safe_ddl.so`` writes such a file on the member that received the statement, and names it after the statement's
    position. The other members copy it, so that the finding outlives that member's node.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._seen: set[str] = set()

    def read(self) -> dict[str, str]:
        """Return the contents of each file, by position."""
        return {file.name: datadir.read(file) for file in self._folder.glob("*") if file.name.isdecimal()}

    def to_share(self, position: int) -> dict[str, str]:
        """Return the files of the statements that have ended. A statement that fails removes its file."""
        ended = [(name, text) for name, text in sorted(self.read().items()) if int(name) <= position]
        return dict(ended[:_MAX_SHARED_MARKERS])

    def copy(self, offers: Iterable[Any]) -> None:
        """Copy the files that other members offer.

        Each file is copied only once. Otherwise, an outdated offer would bring back a file that `verify` has removed.
        """
        self._seen.update(self.read())
        for offer in offers:
            for name, text in offer.items() if isinstance(offer, Mapping) else ():
                if name not in self._seen and name.isascii() and name.isdecimal():
                    datadir.write(self._folder / name, str(text)[:_MAX_MARKER_LENGTH])
                    self._seen.add(name)


@dataclass(frozen=True)
class Findings:
    """The objects whose definitions differ, and the tables whose rows must be compared.

    A member is ``outvoted`` from the time at which a majority has other definitions, until its own no longer differ.
    """

    differing: tuple[str, ...] = ()
    uncompared: tuple[str, ...] = ()
    outvoted: bool = False


def _read_bucket(body: Mapping[str, Any]) -> Bucket | None:
    with contextlib.suppress(ValueError, KeyError, TypeError, AttributeError, OverflowError):
        return Bucket(
            objects={name: Digest(*map(str, digest)) for name, digest in body["objects"].items()},
            since=None if body["since"] is None else int(body["since"]),
            until=int(body["until"]),
            builds_index=body["builds_index"] is True,
        )
    return None


class SchemaMonitor:
    """Compares the members' definitions. Any thread may use ``findings``, ``summary`` and ``answer``.

    Args:
        progress: Returns this member's progress.
        peer_summaries: Returns the :meth:`summary` of each member, by address. They may be a few seconds old.
    """

    def __init__(
        self, progress: Callable[[], Progress], peer_summaries: Callable[[], Mapping[str, Mapping[str, Any]]]
    ) -> None:
        self._progress = progress
        self._peer_summaries = peer_summaries
        self._server = Client()
        self._catalog = Catalog(self._server, DATA)
        self._markers = Markers(UNCOMPARED)
        self._shared_markers: dict[str, str] = {}
        self._history = ""
        self._version = ""
        self._last_change = -math.inf
        self._last_index_build = -math.inf
        self._verdicts: dict[str, Verdict] = {}
        self._read_again: dict[str, set[tuple[str, Digest, Digest | None]]] = {}  # the known differences, by bucket
        self._differing_since: dict[str, float] = {}
        self._bucket_order = deque(BUCKETS)
        self.findings = Findings()

    def run(self) -> None:
        """Compare the members for as long as the process lives."""
        while True:
            started = time.monotonic()
            # The server may stop, and a state transfer may replace the datadir, at any time.
            with contextlib.suppress(ServerError, OSError):
                self._check()
            if started - self._last_change > _DISCONNECT_AFTER_S:
                self._server.disconnect()
            time.sleep(_BUSY_INTERVAL_S if self._last_change >= started else _IDLE_INTERVAL_S)

    def summary(self) -> dict[str, Any]:
        """Return a digest of all definitions, and the markers. Only members with the same ``scope`` can be compared."""
        # Another version of the server may print the same definition differently.
        scope = f"{self._history} {self._version} {_DIGEST_METHOD}"
        return {"scope": scope, "digest": self._catalog.snapshot.digest, "markers": self._shared_markers}

    def answer(self, number: str) -> dict[str, Any]:
        """Return one bucket for another member, or the digests of all buckets if ``number`` is empty."""
        snapshot = self._catalog.snapshot
        if not number:
            return self.summary() | {"digests": snapshot.digests}
        return vars(snapshot.bucket(number, builds_index=self._builds_index))

    @property
    def _builds_index(self) -> bool:
        return time.monotonic() - self._last_index_build < _INDEX_BUILD_MARGIN_S

    def _check(self) -> None:
        me = self._progress()
        if not me.size:
            return
        # A member that is alone has nothing to be compared with.
        if me.size == 1:
            self.findings = Findings()
            return
        self._find_uncompared(me.position)
        if me.history != self._history:
            self._version = "".join(row[0] for row in self._server.query("SELECT VERSION();")).partition("-")[0]
            self._catalog = Catalog(self._server, DATA)
            self._verdicts.clear()
            self._history = me.history
        if self._catalog.update(me.position) or self._builds_index:
            self._last_change = time.monotonic()
            if ["0"] in self._server.query(f"SELECT IS_FREE_LOCK('{INDEX_BUILD_LOCK}');"):
                self._last_index_build = time.monotonic()
        snapshot = self._catalog.snapshot
        digests = self._comparable_digests()
        self._compare(snapshot, digests)
        differing = tuple(self._confirmed_names()[:_MAX_LISTED])
        if differing != self.findings.differing:
            log(f"definitions that differ from the other members': {', '.join(differing) or 'none'}")
        outvoted = self.findings.outvoted or is_outvoted(snapshot.digest, digests.values(), members=me.size)
        self.findings = replace(self.findings, differing=differing, outvoted=bool(differing) and outvoted)

    def _confirmed_names(self) -> list[str]:
        now = time.monotonic()
        names = (name for verdict in self._verdicts.values() for name in verdict.differing)
        self._differing_since = {name: self._differing_since.get(name, now) for name in names}
        return sorted(name for name, since in self._differing_since.items() if now - since >= _CONFIRMATION_S)

    def _find_uncompared(self, position: int) -> None:
        self._markers.copy(peer.get("markers") for peer in self._peer_summaries().values())
        self._shared_markers = self._markers.to_share(position)
        tables = sorted({table for text in self._markers.read().values() for table in text.splitlines()})
        old_versions = [HISTORY_PREFIX + table for table in sorted(self._catalog.unsafe_versioned_tables)]
        self.findings = replace(self.findings, uncompared=(*tables, *old_versions)[:_MAX_LISTED])

    def _comparable_digests(self) -> dict[str, str]:
        scope = self.summary()["scope"]
        comparable = {address: peer for address, peer in self._peer_summaries().items() if peer.get("scope") == scope}
        return {address: str(peer["digest"]) for address, peer in comparable.items() if peer.get("digest")}

    def _compare(self, snapshot: Snapshot, digests: Mapping[str, str]) -> None:
        if not digests:
            return
        if set(digests.values()) == {snapshot.digest}:
            self._verdicts.clear()
            self._read_again.clear()
            return
        scope = self.summary()["scope"]
        bodies = {address: peers.read_body(answer) for address, answer in peers.fetch(digests, path="/schema").items()}
        peer_digests = {
            address: body["digests"]
            for address, body in bodies.items()
            if body.get("scope") == scope and isinstance(body.get("digests"), dict)
        }
        if peer_digests:
            self._compare_buckets(snapshot, peer_digests)

    def _compare_buckets(self, snapshot: Snapshot, peer_digests: Mapping[str, Mapping[str, str]]) -> None:
        """Compare the buckets in turn, so that each gets its turn if many differ."""
        fetched = 0
        for _ in BUCKETS:
            number = self._bucket_order[0]
            self._bucket_order.rotate(-1)
            own_digest = snapshot.digests.get(number)
            different = [address for address, digests in peer_digests.items() if digests.get(number) != own_digest]
            if not different:
                self._verdicts.pop(number, None)
                self._read_again.pop(number, None)
                continue
            own = snapshot.bucket(number, builds_index=self._builds_index)
            others = self._fetch_buckets(different, number)
            self._confirm(number, own, others)
            last = self._verdicts.get(number, Verdict())
            self._verdicts[number] = next_verdict(last, own, others, equal=len(peer_digests) - len(different))
            fetched += 1
            if fetched == _BUCKETS_PER_ROUND:
                return

    def _confirm(self, number: str, own: Bucket, others: Sequence[Bucket]) -> None:
        """Read an object once more for each new difference, also on the members in the majority.

        A definition can change while its file does not, as after an ALTER TABLE that fails because of a foreign key.
        """
        differences = {
            (name, digest, other.objects.get(name))
            for other in others
            for name, digest in own.objects.items()
            if other.objects.get(name) != digest
        }
        if new := differences - self._read_again.get(number, set()):
            self._catalog.read_again({name for name, _, _ in new})
        self._read_again[number] = differences

    def _fetch_buckets(self, addresses: Sequence[str], number: str) -> list[Bucket]:
        answers = peers.fetch(addresses, path=f"/schema/{number}").values()
        buckets = [bucket for answer in answers if (bucket := _read_bucket(peers.read_body(answer)))]
        if len(buckets) < len(addresses):
            raise ServerError("a member did not send its definitions")
        return buckets
