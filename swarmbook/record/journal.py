"""A local journal of recorded runs and signing keys, stored outside the run folders.

The journal is stored in ``clusters/`` and is as private as the nodes' keys. It outlives the cluster. An audit uses the
journal to tell a run that was killed on this computer from a forged run folder, and to detect that the latest run was
deleted.
"""

import contextlib
import hashlib
import json
import os
import re
import socket
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path

from swarmbook.base.files import sync_data
from swarmbook.base.gitignore import add_to_gitignore

_SAFE_CLUSTER_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]*")


class Journal:
    """The local log of a cluster's runs. For each run, it stores the successive hashes of the ledger's last line.

    Raises:
        ValueError: The cluster's name is not a safe directory name.
    """

    def __init__(self, root: Path, cluster: str) -> None:
        if not _SAFE_CLUSTER_NAME.fullmatch(cluster):
            raise ValueError(f"invalid cluster name: {cluster!r}")
        self.folder = root / "clusters" / ".records" / cluster
        self._file = self.folder / "runs.jsonl"

    @property
    def signers(self) -> Path:
        """The file of trusted keys: those that signed runs on this computer, and those from ``audit --remember``."""
        return self.folder / "allowed_signers"

    @property
    def access_log(self) -> Path:
        """The log of commands that run no notebook."""
        return self.folder / "access.jsonl"

    def _create_folder(self) -> None:
        self.folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        self.folder.parent.chmod(0o700)
        add_to_gitignore(self.folder.parents[1])

    def draft_folder(self, run: str) -> Path:
        """Return the folder in which an interactive run writes its record before signing it."""
        return self.folder / "drafts" / run

    def create_draft_folder(self, run: str) -> Path:
        """Create and return :meth:`draft_folder`."""
        self._create_folder()
        self.draft_folder(run).mkdir(parents=True)
        return self.draft_folder(run)

    def claim_approval(self, approval_id: str) -> bool:
        """Atomically mark an approval for one run as used. Return False if it was used before."""
        self._create_folder()
        try:
            (self.folder / f"{approval_id}.used").touch(exist_ok=False)
        except FileExistsError:
            return False
        return True

    def claimed_approvals(self) -> list[str]:
        """List the IDs that :meth:`claim_approval` has marked."""
        return [file.stem for file in self.folder.glob("*.used")]

    def append_head(self, run: str, head: str) -> None:
        """Append the current hash of a run's last ledger line. Write errors are ignored, so that the run continues."""
        with contextlib.suppress(OSError):
            self._append(self._file, {"run": run, "head": head})

    def append_access(self, entry: Mapping[str, str]) -> None:
        """Append an entry to :attr:`access_log`."""
        self._append(self.access_log, entry)

    def _append(self, path: Path, entry: Mapping[str, str]) -> None:
        self._create_folder()
        file = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
        try:
            # Start with a newline, in case a full disk has truncated the previous entry.
            os.write(file, b"\n" + json.dumps(entry).encode() + b"\n")
            sync_data(file)
        finally:
            os.close(file)

    def heads(self) -> Mapping[str, str]:
        """Return the last recorded ledger hash of each run, in the order in which the runs began."""
        try:
            state = self._file.stat()
            return _read_heads(self._file, (state.st_ino, state.st_size, state.st_ctime_ns))
        except OSError:
            return {}

    def origin(self) -> str:
        """Return an ID of this journal that no copy or later replacement shares; empty before the first run."""
        first_run = next(iter(self.heads()), None)
        if first_run is None:
            return ""
        identity = [socket.gethostname(), str(self.folder.resolve()), first_run]
        return hashlib.sha256(json.dumps(identity).encode()).hexdigest()[:16]


@lru_cache(maxsize=16)
def _read_heads(file: Path, version: object) -> Mapping[str, str]:
    """Parse a journal once for each ``version`` of its file, because the audit of every run consults it."""
    heads = {}
    for line in filter(None, file.read_bytes().splitlines()):
        with contextlib.suppress(ValueError, KeyError, TypeError):  # skip a truncated line
            entry = json.loads(line)
            heads[str(entry["run"])] = str(entry["head"])
    return heads
