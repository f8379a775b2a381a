"""Measure a round of the backup scheduler in a new repository and in an old, never pruned one. Needs no lab.

Usage: python -m benchmarks.rounds [--rounds 1000 20000] [--repeat 5]

The scheduler, restic and the append-only server are real; the member is idle and simulated. Earlier rounds are written
directly in restic's file format, because restic would take a second for each. The repository shard that receives
new snapshots is nearly full.
"""

import argparse
import base64
import hashlib
import json
import multiprocessing
import os
import resource
import socket
import statistics
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305

from swarmbook.base.secrets import Secret
from swarmbook.components.backup import scheduler, shards
from swarmbook.components.backup.logs import BinlogPosition
from swarmbook.model import archive, snapshots

PASSWORD = "Vo4ieghu8eeNgei"  # noqa: S105
_CLUSTER_UUID = "5e1d9c0a-0000-4000-8000-000000000001"
BACKUP = snapshots.Snapshot("", datetime.min, "lab", "galera", "galera-a", f"{_CLUSTER_UUID}:1", "7-7-1", complete=True)


class IdleScheduler(scheduler.Scheduler):
    """A backup scheduler whose database member is simulated and commits nothing."""

    def __init__(self, address: str, **changes: Any) -> None:
        schedule = scheduler.Schedule(
            "lab", "galera", "a", address, "localhost", ["localhost"], 86400, 60, 7, 3600, 3600
        )
        super().__init__(replace(schedule, **changes), Secret("login", "nodes:unused"), Secret("password", PASSWORD))

    def ask(self, node: str, probe: Any) -> Any:
        return [["0", _CLUSTER_UUID], ["0", "Synced"]]

    def stream_output(self, node: str, script: Any, sink: Callable[[bytes], None]) -> None:
        sink(f"0 {time.time():.0f} 1\n".encode())

    def _position(self) -> BinlogPosition:
        return BinlogPosition(True, _CLUSTER_UUID, "7-7", 1, now=int(time.time()))

    def _purge_archived_logs(self, *_: object) -> None:
        pass

    def _any_scheduler_busy(self) -> bool:
        return False


class _RepositoryWriter:
    """Creates a repository, and adds the files that ``restic backup --stdin`` would: packs, an index and a snapshot."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.restic("init")
        key = json.loads(self.restic("cat", "masterkey", "--no-lock"))
        self._key, self._k, self._r = map(base64.b64decode, (key["encrypt"], key["mac"]["k"], key["mac"]["r"]))

    def restic(self, *arguments: str) -> bytes:
        command = ["restic", "--quiet", "--no-cache", "-r", str(self.folder), *arguments]
        return subprocess.check_output(command, env={**os.environ, "RESTIC_PASSWORD": PASSWORD})

    def add(self, when: datetime, tags: Sequence[str]) -> None:
        data = self._pack("data", os.urandom(100))
        node = {"name": "binlogs.tar", "type": "file", "size": 100, "content": [data["blobs"][0]["id"]]}
        tree = self._pack("tree", json.dumps({"nodes": [node]}).encode())
        snapshot = {"time": when.isoformat(), "tree": tree["blobs"][0]["id"], "paths": ["/binlogs.tar"], "tags": tags}
        for kind, document in (("index", {"packs": [data, tree]}), ("snapshots", snapshot)):
            self._store(kind, self._encrypt(json.dumps(document).encode()))

    def _pack(self, kind: str, content: bytes) -> dict[str, Any]:
        blob, digest = self._encrypt(content), hashlib.sha256(content).digest()
        header = self._encrypt(struct.pack("<BI", kind == "tree", len(blob)) + digest)
        name = self._store("data", blob + header + struct.pack("<I", len(header)))
        return {"id": name, "blobs": [{"id": digest.hex(), "type": kind, "offset": 0, "length": len(blob)}]}

    def _encrypt(self, data: bytes) -> bytes:
        nonce = os.urandom(16)
        text, mask = (
            Cipher(algorithms.AES(key), modes.CTR(nonce)).encryptor().update(each)
            for key, each in ((self._key, data), (self._k, bytes(16)))
        )
        return nonce + text + Poly1305.generate_tag(self._r + mask, text)

    def _store(self, kind: str, content: bytes) -> str:
        name = hashlib.sha256(content).hexdigest()
        (self.folder / kind / (name[:2] if kind == "data" else "") / name).write_bytes(content)
        return name


def fill_repository(folder: Path, rounds: int, shard_size: int, step: timedelta = timedelta(minutes=1)) -> None:
    """Fill a repository with the snapshots of ``rounds`` past scheduler rounds, including a daily backup."""
    main = shard = _RepositoryWriter(folder)
    now, per_day = datetime.now(UTC), timedelta(days=1) // step
    for number in range(rounds):
        when = now - (rounds - number) * step
        if number and number % shard_size == 0:
            shard = _RepositoryWriter(folder / f"archive-{when:%Y%m%d}-{number:08x}")
            main.add(when, [shards.POINTER_TAG, f"name={shard.folder.name}"])
        if number == 0 or (rounds - number) % per_day == 1:
            for complete in (False, True):
                main.add(when, snapshots.tags_of(replace(BACKUP, token=str(number), complete=complete)))
        segment = archive.Segment(
            "", when, "lab", "galera", "galera-a", _CLUSTER_UUID, "7-7", None, when, 0, 1, when - step
        )
        shard.add(when, archive.tags_of(replace(segment, scheduled=True, merged=(rounds - number) % 60 == 1)))
    shard.restic("check")


def _measure(address: str, folder: str, repeat: int) -> str:
    scheduler.STATUS, scheduler.METRICS = f"{folder}/status.json", folder
    subject, seconds = IdleScheduler(address), []
    for _ in range(repeat + 1):
        before = sum(os.times()[:4])
        subject.run_round()
        seconds.append(sum(os.times()[:4]) - before)
    own, restic = (resource.getrusage(who).ru_maxrss >> 10 for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return (
        f"{statistics.median(seconds[1:]):.1f} s of CPU ({seconds[0]:.1f} s with an empty cache), "
        f"{own + restic} MiB ({own} scheduler, {restic} restic)"
    )


def main() -> None:
    """Print the median CPU time and the peak memory of a round for each repository size."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, nargs="+", default=[1000, 20000])
    parser.add_argument("--repeat", type=int, default=5)
    parser.add_argument("--unsharded", action="store_true", help="put all earlier rounds into the main repository")
    options = parser.parse_args()
    if options.unsharded:
        shards.SHARD_SEGMENTS = 1 << 30
    for rounds in options.rounds:
        with socket.create_server(("127.0.0.1", 0)) as probe:
            at = f"127.0.0.1:{probe.getsockname()[1]}"
        with (
            tempfile.TemporaryDirectory() as folder,
            subprocess.Popen(["rclone", "-q", "serve", "restic", "--append-only", "--addr", at, folder]) as server,
        ):
            try:
                os.environ["RESTIC_CACHE_DIR"] = f"{folder}/cache"
                fill_repository(Path(folder, "db"), rounds - options.repeat - 1, shards.SHARD_SEGMENTS)
                with multiprocessing.get_context("fork").Pool(1) as pool:
                    result = pool.apply(_measure, (f"rest:http://{at}/db/", folder, options.repeat))
                print(f"after {rounds:,} rounds: {result}", flush=True)
            finally:
                server.terminate()


if __name__ == "__main__":
    main()
