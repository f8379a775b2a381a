"""Share one poll of the nodes among all status boards of a cluster.

Each notebook that is open has a board, in a process of its own, for as long as its kernel lives; a reader who has gone
through the book has a dozen of them. If each asked all nodes by itself, they would ask all the time.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import json
import os
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from swarmbook.base.files import is_private, runtime_folder, write_atomic

#: Seconds for which the one that looks is waited for: its process may stand still, and would keep all others from
#: looking.
_STUCK_S = 60.0


@dataclass(frozen=True)
class Page:
    """What a look has shown.

    Args:
        html: As HTML.
        text: As text.
        words: What of it counts as a change; without the time, say.
        was: Node and part that were well once.
        at: When that was, in seconds since the epoch.
        rest_s: For how many seconds it is good.
    """

    html: str
    text: str
    words: str
    was: Sequence[Sequence[str]]
    at: float
    rest_s: float

    def due_s(self) -> float:
        """Return in how many seconds the next look is due; 0 where it is."""
        gone = time.time() - self.at
        # A clock that was set back must not keep a page for ever.
        return max(0.0, self.rest_s - gone) if gone >= 0 else 0.0


class SharedPoll:
    """What the boards of one cluster have seen last.

    Args:
        key: Of the cluster, and of what is asked: boards of another key see nothing of it.
        folder: Where it is kept; by default a folder of this user's that goes with the session, or with a reboot.
    """

    def __init__(self, key: str, folder: Path | None = None) -> None:
        digest = hashlib.sha256(key.encode()).hexdigest()[:16]
        self._file = (folder or runtime_folder()) / f"swarmbook-board-{digest}.json"
        self._waits_since: float | None = None

    def take(self, look: Callable[[Page | None], Page]) -> Page | None:
        """Return the page that is good now, made by the board whose turn it is.

        Args:
            look: Looks, knowing what the look before has shown.

        Returns:
            None where another board is looking just now, and there is no page yet.
        """
        page = self._read()
        if page is not None and page.due_s():
            return page
        with self._turn() as ours:
            if not ours:
                if self._waits_since is None:
                    self._waits_since = time.monotonic()
                if time.monotonic() - self._waits_since < _STUCK_S:
                    return page
            self._waits_since = None
            page = self._read()
            if page is not None and page.due_s():  # made while we waited for our turn
                return page
            made = look(page)
            with contextlib.suppress(OSError):
                write_atomic(self._file, json.dumps(asdict(made)), 0o600)
            return made

    def _read(self) -> Page | None:
        try:
            if not is_private(self._file.parent):  # what lies there may be another user's, and is shown as HTML
                return None
            return Page(**json.loads(self._file.read_text(encoding="utf-8")))
        except (OSError, ValueError, TypeError):
            return None

    @contextlib.contextmanager
    def _turn(self) -> Iterator[bool]:
        """Take the turn, if it is no one else's; where no file can be made, each board looks by itself."""
        try:
            self._file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            if not is_private(self._file.parent):
                raise PermissionError
            lock = os.open(self._file.with_suffix(".lock"), os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        except OSError:
            yield True
            return
        try:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except OSError:
                yield False
            else:
                yield True
        finally:
            os.close(lock)
