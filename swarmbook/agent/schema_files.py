"""Find the definitions that may have changed, from the files in the datadir. This needs no query."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from swarmbook.agent.system_databases import SERVER_DATABASES

#: The server keeps all routines in one table, and flushes it after each change.
ROUTINES_FILE = "mysql/proc.MAD"
#: It does not flush the table of events, so only Aria's log shows that an event may have changed.
EVENTS_FILE = "mysql/event.MAD"
_ARIA_LOGS = "aria_log.*"
DATABASE_FILE = "db.opt"
_SYSTEM_FOLDERS = (*SERVER_DATABASES, "lost+found")
#: A file that changed this recently could change again without getting a new timestamp.
_TIMESTAMP_RESOLUTION_NS = 50_000_000


@dataclass(frozen=True)
class Stamp:
    """The version of a file. ``has_tablespace`` tells whether a table's definition has a data file beside it."""

    inode: int = 0
    changed_ns: int = 0
    has_tablespace: bool = False


def _stamp(path: str, *, has_tablespace: bool = False) -> Stamp:
    try:
        status = os.stat(path)
    except FileNotFoundError:
        return Stamp()
    now_ns = time.time_ns()
    is_recent = abs(now_ns - status.st_ctime_ns) < _TIMESTAMP_RESOLUTION_NS
    return Stamp(status.st_ino, -now_ns if is_recent else status.st_ctime_ns, has_tablespace)


class SchemaFiles:
    """Tracks the files that hold definitions, by their path in the datadir. It lists only folders that have changed."""

    def __init__(self, datadir: Path) -> None:
        self._datadir = datadir
        self._folder_stamps: dict[str, tuple[Stamp, Stamp]] = {}
        self._files: dict[str, dict[str, Stamp]] = {}

    def stamp_of(self, path: str) -> Stamp | None:
        """Return a file's stamp at the last call of :meth:`changes`, or None if the file did not exist."""
        return self._files.get(path.partition("/")[0], {}).get(path)

    def changes(self) -> set[str]:
        """Return the files that were created, changed or removed since the last call."""
        folder_stamps = {folder: self._stamp_folder(folder) for folder in self._database_folders()}
        listings: dict[str, dict[str, Stamp]] = {folder: {} for folder in self._folder_stamps.keys() - folder_stamps}
        for folder, stamp in folder_stamps.items():
            if stamp != self._folder_stamps.get(folder):
                listings[folder] = dict(self._list(folder))
        newest_log = max(self._datadir.glob(_ARIA_LOGS), default=self._datadir / EVENTS_FILE)
        listings["mysql"] = {
            ROUTINES_FILE: _stamp(f"{self._datadir}/{ROUTINES_FILE}"),
            EVENTS_FILE: _stamp(str(newest_log)),
        }
        self._folder_stamps = folder_stamps
        changed = set()
        for folder, files in listings.items():
            changed |= {path for path, _ in files.items() ^ self._files.pop(folder, {}).items()}
            if files:
                self._files[folder] = files
        return changed

    def _database_folders(self) -> list[str]:
        with os.scandir(self._datadir) as entries:
            names = [entry.name for entry in entries if entry.is_dir()]
        return [name for name in names if name not in _SYSTEM_FOLDERS and not name.startswith((".", "#"))]

    def _stamp_folder(self, folder: str) -> tuple[Stamp, Stamp]:
        # The server replaces the other files, but overwrites a database's options in place.
        return _stamp(f"{self._datadir}/{folder}"), _stamp(f"{self._datadir}/{folder}/{DATABASE_FILE}")

    def _list(self, folder: str) -> Iterator[tuple[str, Stamp]]:
        with contextlib.suppress(FileNotFoundError):
            names = set(os.listdir(self._datadir / folder))
            for name in names:
                if name == DATABASE_FILE or (name.endswith((".frm", ".TRN")) and not name.startswith("#")):
                    has_tablespace = f"{name.removesuffix('.frm')}.ibd" in names
                    yield f"{folder}/{name}", _stamp(f"{self._datadir}/{folder}/{name}", has_tablespace=has_tablespace)
