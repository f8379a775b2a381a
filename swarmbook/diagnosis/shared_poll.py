"""Share one poll of the nodes among all status boards of a cluster.

Every open notebook runs a board in its own kernel, and a reader who has worked through the book has a dozen open. If
each board polled separately, the nodes would be queried constantly.
"""

import contextlib
import hashlib
import json
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from swarmbook.base.errors import LockHeld, WorldError
from swarmbook.base.files import is_private, runtime_folder, write_atomic
from swarmbook.base.locks import locked_file

#: Seconds to wait for another board that is polling. Without a limit, a suspended process would block all boards.
_LOCK_TIMEOUT_S = 60.0


@dataclass(frozen=True)
class RenderedPage:
    """The rendered result of one poll.

    Args:
        words: The text without its timestamp, which is compared to detect changes.
        was: The (node, part) pairs that have been healthy.
        at: The time of the poll, in seconds since the epoch.
        rest_s: For how many seconds the result stays valid.
    """

    html: str
    text: str
    words: str
    was: Sequence[Sequence[str]]
    at: float
    rest_s: float

    def due_s(self) -> float:
        """Return the seconds until the next poll is due; 0 if it is due now."""
        age = time.time() - self.at
        # If the clock was set back, treat the page as expired.
        return max(0.0, self.rest_s - age) if age >= 0 else 0.0


class SharedPoll:
    """The latest poll result that a cluster's boards share.

    Args:
        key: Identifies the cluster and the query. Only boards with the same key share results.
        folder: Where the result is stored; by default the user's runtime directory.
    """

    def __init__(self, key: str, folder: Path | None = None) -> None:
        digest = hashlib.sha256(key.encode()).hexdigest()[:16]
        self._file = (folder or runtime_folder()) / f"swarmbook-board-{digest}.json"
        self._waits_since: float | None = None

    def take(self, poll: Callable[[RenderedPage | None], RenderedPage]) -> RenderedPage | None:
        """Return the current page, and call ``poll`` with the previous page if a new one is due.

        Returns:
            None if there is no page yet and another board is polling.
        """
        page = self._read()
        if page is not None and page.due_s():
            return page
        with self._try_lock() as acquired:
            if not acquired:
                if self._waits_since is None:
                    self._waits_since = time.monotonic()
                if time.monotonic() - self._waits_since < _LOCK_TIMEOUT_S:
                    return page
            self._waits_since = None
            page = self._read()
            if page is not None and page.due_s():  # another board polled just before this one got the lock
                return page
            new_page = poll(page)
            with contextlib.suppress(OSError):
                write_atomic(self._file, json.dumps(asdict(new_page)), 0o600)
            return new_page

    def _read(self) -> RenderedPage | None:
        try:
            # Use the file only in a private folder. Its content is displayed as HTML, so no other user may write it.
            if not is_private(self._file.parent):
                return None
            return RenderedPage(**json.loads(self._file.read_text(encoding="utf-8")))
        except OSError, ValueError, TypeError:
            return None

    @contextlib.contextmanager
    def _try_lock(self) -> Iterator[bool]:
        """Try to take the polling lock. If the lock file cannot be created, each board polls independently."""
        with contextlib.ExitStack() as stack:
            may_poll = True
            try:
                self._file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                if is_private(self._file.parent):
                    stack.enter_context(locked_file(self._file.with_suffix(".lock")))
            except LockHeld:
                may_poll = False
            except OSError, WorldError:
                pass
            yield may_poll
