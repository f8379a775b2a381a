"""Choose the agent's polling interval. Pure.

A look costs a query, and where the server does not answer, a whole process of the client's. On a busy computer looks
take longer; an agent that looked again at once would make it busier still.
"""

from __future__ import annotations

#: Seconds from one look to the next.
EVERY_S = 0.1
#: ... for a member that is at ease: there is no election, or it is Synced and nothing has changed for CALM_S.
EASY_S = 0.4
#: Seconds without any change after which a member counts as calm.
CALM_S = 3.0
#: Age, in seconds, from which a look says nothing any more.
FRESH_S = 1.0
#: Longest pause, in seconds, while the server does not answer.
SILENT_S = 1.0
#: ... while none listens: it starts, or waits for its data. To see that takes no client, and others wait for the
#: member.
SOON_S = 0.2
#: Longest pause, in seconds, after a look that took long.
BUSY_S = 0.3


class PollInterval:
    """Remembers for how long the server has been silent."""

    def __init__(self) -> None:
        self._every = EVERY_S

    def pause(self, took_s: float, *, answered: bool, easy: bool = False, listens: bool = True) -> float:
        """Return the seconds to rest after a look.

        Args:
            took_s: Seconds that the look took.
            answered: Whether the server answered.
            easy: Whether the member is at ease.
            listens: Whether a server listens at all.
        """
        if not listens:
            self._every = SOON_S
        elif answered:
            self._every = EASY_S if easy else EVERY_S
        else:
            self._every = min(self._every * 2, SILENT_S)
        # An agent that has not looked for FRESH_S takes itself for one that was frozen, and a writer steps back: the
        # next look ends before.
        left_s = 0.95 * FRESH_S - 2 * took_s
        return max(self._every - took_s, min(took_s, BUSY_S, left_s), 0.0)
