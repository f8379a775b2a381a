"""Parse the durations that options accept."""

import re
from datetime import timedelta

_UNITS = {"s": "seconds", "m": "minutes", "h": "hours", "d": "days"}


# pandas.Timedelta is not used: importing pandas takes over a second of CPU time, and it has deprecated the unit "d".
def parse_duration(text: str) -> timedelta | None:
    """Parse a number with the unit s, m, h or d. Return None for any other text.

    Example:
        >>> parse_duration("90m").total_seconds(), parse_duration("90")
        (5400.0, None)
    """
    match = re.fullmatch(r"(\d{1,8})\s*([smhd])", text.strip())
    return timedelta(**{_UNITS[match[2]]: int(match[1])}) if match else None
