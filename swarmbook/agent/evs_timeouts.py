"""Choose Galera's EVS timeouts: long while the membership changes, short once it is stable.

No member can commit until an unresponsive member is evicted, which calls for short timeouts. But under load, a member
can stall for seconds during an SST or while several members start. Short timeouts would evict it and abort its
transfer, and the retry could get the next member evicted.

Large groups always use long timeouts, because every member acknowledges each message to all the others. Measured with
fifteen members: with a keepalive every 0.3 s and little CPU, the group delivered no message for two minutes. With one
every second, the idle members used a whole core, and with one every 3 s, half a core.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Timeouts:
    """A set of EVS timeouts, in seconds.

    Args:
        suspect_s: Silence after which a member is suspected.
        inactive_s: Silence after which a member is dropped from a membership change that it has taken part in.
        keepalive_s: Interval between the keepalives of an idle member.
        join_retrans_s: Interval between join messages during a membership change.
        install_s: The time that the members get to agree on a view.

    When ``install_s`` expires, the members retry without the slow ones, and after four attempts each member continues
    alone. Galera's default is half as long, so one slow joiner could break up the group. The short and the long set have
    the same ``install_s``, so that members with different sets wait for each other. Otherwise they would split, and
    neither side would have a majority.

    If a joiner loses its connection during a membership change, all commits wait for ``inactive_s``: the suspect timeout
    applies only to members of the current view. Galera refuses to start with an inactive timeout below the install
    timeout, so ``inactive_s`` takes effect when the agent first sets the timeouts.
    """

    suspect_s: float
    inactive_s: float
    keepalive_s: float
    join_retrans_s: float = 0.3
    install_s: float = 15.0


#: The long timeouts, which are used while the membership changes. With Galera's default join_retrans_s of 1 s, a
#: join took two seconds longer.
LONG_TIMEOUTS = Timeouts(5.0, 6.0, 1.0)
#: The short timeouts for a stable group, keyed by the parameter ``galera_network``. If its value is not listed here,
#: the timeouts are never changed.
SHORT_TIMEOUTS = {"lan": Timeouts(2.0, 6.0, 0.3), "fast": Timeouts(1.0, 6.0, 0.3)}
#: Replaces the short timeouts when a connection to a member closes, because its server has probably exited.
TIMEOUTS_AFTER_DISCONNECT = SHORT_TIMEOUTS["fast"]
#: The largest group that uses short timeouts.
MAX_SMALL_GROUP_SIZE = 7
#: The timeouts that are always used for a group with more than MAX_SMALL_GROUP_SIZE members.
LARGE_GROUP_TIMEOUTS = Timeouts(suspect_s=10.0, inactive_s=30.0, keepalive_s=3.0, join_retrans_s=1.0, install_s=30.0)
#: Seconds without a change after which the group counts as stable.
GROUP_STABLE_AFTER_S = 10.0


class TimeoutPolicy:
    """Chooses one member's timeouts on each poll. ``network`` is the parameter ``galera_network``."""

    def __init__(self, network: str) -> None:
        self._short = SHORT_TIMEOUTS.get(network)
        # Start with the timeouts that the server was started with.
        self._applied: Timeouts | None = LONG_TIMEOUTS if self._short else None
        self._view = ""
        self._stable_since = float("-inf")

    @property
    def is_short(self) -> bool:
        """Whether the short timeouts are in effect."""
        return self._applied not in (None, LONG_TIMEOUTS, LARGE_GROUP_TIMEOUTS)

    def next_timeouts(self, view: str, synced: bool, now: float, members: int, broken: bool = False) -> Timeouts | None:
        """Return the timeouts to apply now, or None if they need no change.

        Args:
            view: Identifies the current view.
            synced: Whether this member is Synced.
            now: Monotonic time, in seconds.
            members: The size of the view.
            broken: Whether the connection to another member has closed.
        """
        if self._short is None:
            return None
        # On a failing link, only some members would shorten their timeouts. They would then disagree on whether to evict
        # its member, and Galera would split the whole group.
        if view != self._view or not synced or (broken and not self.is_short):
            self._view = view
            self._stable_since = now
        settled = now - self._stable_since >= GROUP_STABLE_AFTER_S
        # A partitioned large group keeps its timeouts, so that the partitions can merge again.
        large = members > MAX_SMALL_GROUP_SIZE or (self._applied == LARGE_GROUP_TIMEOUTS and not synced)
        short = TIMEOUTS_AFTER_DISCONNECT if broken else self._short
        if large:
            desired = LARGE_GROUP_TIMEOUTS
        elif settled:
            desired = short
        else:
            desired = LONG_TIMEOUTS
        return desired if desired != self._applied else None

    def record_applied(self, timeouts: Timeouts) -> None:
        """Record that these timeouts were applied."""
        self._applied = timeouts

    def postpone(self, now: float) -> None:
        """Restart the wait for stability, because the membership is changing or a member is not Synced yet."""
        self._stable_since = now


def statements(timeouts: Timeouts) -> list[str]:
    """Return the SQL statements that apply the timeouts."""
    return [f"SET GLOBAL wsrep_provider_evs_{name} = {seconds:g};" for name, seconds in _ordered_options(timeouts)]


def provider_option_statements(timeouts: Timeouts) -> list[str]:
    """Return the equivalent statements for MariaDB 10.11, which only has ``wsrep_provider_options``."""
    return [
        f"SET GLOBAL wsrep_provider_options = 'evs.{name}=PT{seconds:g}S';"
        for name, seconds in _ordered_options(timeouts)
    ]


def _ordered_options(timeouts: Timeouts) -> list[tuple[str, float]]:
    # Galera rejects a suspect or install timeout above the inactive timeout, so raise the inactive timeout first.
    return [
        ("inactive_timeout", LARGE_GROUP_TIMEOUTS.inactive_s),
        ("suspect_timeout", timeouts.suspect_s),
        ("install_timeout", timeouts.install_s),
        ("inactive_timeout", timeouts.inactive_s),
        ("keepalive_period", timeouts.keepalive_s),
        ("join_retrans_period", timeouts.join_retrans_s),
    ]
