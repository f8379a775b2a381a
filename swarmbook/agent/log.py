"""The agent's log."""

from __future__ import annotations

import os
from datetime import UTC, datetime


def log(text: str) -> None:
    """Write a line to the container's log."""
    os.write(2, (f"{datetime.now(UTC):%FT%T.%f}"[:-3] + f"Z agent: {text}\n").encode())
