"""The agent's log."""

from __future__ import annotations

import os
from datetime import datetime, timezone


def log(text: str) -> None:
    """Write a line to the container's log."""
    os.write(2, (f"{datetime.now(timezone.utc):%FT%T.%f}"[:-3] + f"Z agent: {text}\n").encode())
