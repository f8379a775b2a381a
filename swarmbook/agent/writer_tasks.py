"""The writer's tasks that can block, and therefore run outside the control loop."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable

from swarmbook.agent.client import ServerError
from swarmbook.agent.events import Events
from swarmbook.agent.log import log
from swarmbook.agent.peers import is_synced

#: Seconds between two rounds of the tasks.
_INTERVAL_S = 0.5


class WriterTasks:
    """Checks for other readers and manages scheduled events, in a thread with its own connection.

    ``current_term`` returns the term of the published status.
    """

    def __init__(self, current_term: Callable[[], int]) -> None:
        self._current_term = current_term
        # Written by the control loop, and read by this thread:
        self.elected = threading.Event()  # set while this member is the writer and writable
        self.peers: list[str] = []
        self.scheduler_on = False
        # Written by this thread, and read by the control loop:
        self.other_readers_exist = False

    def run(self) -> None:
        """Run the tasks whenever this member is the writer, for as long as the process lives."""
        events = Events(log)
        term = 0
        logged = ""
        while self.elected.wait():
            self.other_readers_exist = any(map(is_synced, self.peers))
            if term != self._current_term():
                term = self._current_term()
                events.resign()
            try:
                events.sync_statuses()
                if not self.scheduler_on and os.environ.get("GALERA_EVENTS") != "OFF":
                    events.start_scheduler()
            except ServerError as error:
                if logged != str(error):
                    logged = str(error)
                    log(f"scheduled events: {error}")
            time.sleep(_INTERVAL_S)
            if not self.elected.is_set():
                events.resign()
