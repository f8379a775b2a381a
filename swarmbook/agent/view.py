"""The file in which Galera keeps a member's last view: brought to the disk, and read for the other members.

After a power cut of all machines the members find out from it that they are complete again. Galera writes the file at each change of
the view and leaves it to the system when that reaches the disk, which can be seconds later (``ViewState::write_file`` in galera's
gcomm/src/view.cpp). One member whose disk has an earlier view than the others' is enough, and they do not come together.
"""

from __future__ import annotations

import contextlib
import os
import re
import threading
import time
from pathlib import Path

__all__ = ["KEPT", "Keeper", "last_view", "view_version"]

KEPT = Path("/var/lib/galera/data/gvwstate.dat")
#: Seconds from one look at the file to the next.
_EVERY_S = 0.2
#: How far the data goes, -1 for none. The entrypoint keeps it there until the server is in a primary component.
_SEQNO = Path("/run/galera/seqno")


def last_view(file: Path = KEPT, seqno: Path = _SEQNO) -> dict[str, object] | None:
    """Read the last view, by which ``galera-peers`` tells which members go on together.

    Args:
        file: Galera's ``gvwstate.dat``.
        seqno: The entrypoint's note of how far the data goes.

    Returns:
        This member's id as ``own``, the view's ``number`` and the ids of its ``members``, and ``seqno``, which is None where the
        server may have gone on since. None where no view is kept.
    """
    text, noted = _read(file), _read(seqno).strip()
    own = re.search(r"^my_uuid: (\S+)", text, re.MULTILINE)
    number = re.search(r"^view_id: \d \S+ (\d+)\n", text, re.MULTILINE)
    if not own or not number:
        return None
    return {
        "own": _lasting(own[1]),
        "number": int(number[1]),
        "members": [_lasting(each) for each in re.findall(r"^member: (\S+)", text, re.MULTILINE)],
        "seqno": int(noted) if re.fullmatch(r"-?\d+", noted) else None,
    }


def view_version(file: Path = KEPT) -> tuple[int, int] | None:
    """Return a value that changes whenever Galera writes a new view; None if there is no file."""
    try:
        there = file.stat()
    except OSError:
        return None
    return there.st_ino, there.st_mtime_ns


def _read(file: Path) -> str:
    try:
        return file.read_text(encoding="ascii", errors="replace")
    except OSError:
        return ""


def _lasting(uuid: str) -> str:
    """Return a member's id without its fourth group, in which Galera counts the member's starts."""
    groups = uuid.split("-")
    return "-".join(groups[:3] + groups[4:])


class Keeper:
    """Syncs the file whenever it is another one.

    It asks no server: one that takes its data does not answer, and is in the view all the same. It does not wait for the agent either,
    nor the agent for it: a busy disk takes longer than a look at the server may.
    """

    def __init__(self, file: Path = KEPT) -> None:
        self._file = file
        self._synced: tuple[int, int] | None = None

    def start(self) -> None:
        """Look at the file for as long as this process lives."""
        threading.Thread(target=self._run, name="view", daemon=True).start()

    def _run(self) -> None:
        while True:
            self.look()
            time.sleep(_EVERY_S)

    def look(self) -> None:
        """Sync the file, and its name in its folder, where that has not been done; one that is not there needs nothing."""
        with contextlib.suppress(OSError):
            version = view_version(self._file)
            if version in (None, self._synced):
                return
            for path in (self._file, self._file.parent):
                opened = os.open(path, os.O_RDONLY)
                try:
                    os.fsync(opened)
                finally:
                    os.close(opened)
            self._synced = version
