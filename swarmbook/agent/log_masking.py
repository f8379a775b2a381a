"""Keep passwords out of a member's logs. The server logs a failed statement with its full text."""

from __future__ import annotations

import contextlib
import os
import re
import time
from pathlib import Path

from swarmbook.agent.paths import DATA

_MASK = "********"
#: The text before a password or a hash in an account statement.
_PASSWORD_KEYWORDS = (
    r"(?:\bIDENTIFIED\s+BY(?:\s+PASSWORD)?\s*|\b(?:VIA|WITH|OR)\s+\w+\s+(?:USING|AS|BY)\s*"  # noqa: S105 - a pattern
    r"|PASSWORD\s*\(\s*|\bMASTER_PASSWORD\s*=\s*|\bSET\s+PASSWORD\b[^=\n]{0,200}=\s*)"
)
#: The start of a statement in a log of MariaDB or Galera, or of a part of a statement in other output.
_LOGGED_STATEMENT = re.compile(
    r"""(?P<label>(?<!Slave )\b(?:Query(?: \(0x\w+\))?|SQL): ?['"]?)"""
    rf"""|\bsyntax to use near |(?=\bIDENTIFIED\s+(?:BY|VIA|WITH)\b|{_PASSWORD_KEYWORDS}['"])""",
    re.I,
)
_LOGGED_VALUE = re.compile(r"""['"]|/\*|--|\#|\b0x|(?:(?<=IDENTIFIED)|(?<=PASSWORD))\b""", re.I)
_LOGGED_ERROR_CODE = re.compile(r"', (?:Gtid [\d-]+, )?(?:Error_code|Internal MariaDB error code): \d+$")
_DOCKER_TIME = re.compile(r"(?:\d{4}-\d\d-\d\dT[\d:]{8}\.\d{9}Z ?)?")
_LOG_ENTRY = re.compile(r"\d{4}-\d\d-\d\d[T ]+\d?\d:\d\d:\d\d|WSREP_SST: ")
_ACCOUNT_STATEMENT = re.compile(rb"\bIDENTIFIED\b|\bPASSWORD\s*[('\"]|\bSET\s+PASSWORD\b", re.I)
_DUMP_HEAD_BYTES = 1 << 16
_DUMP_INTERVAL_S = 2.0


class LogMask:
    """Masks each statement in a server's log, from its first string or password to its end.

    The server does not escape a logged statement, so the statement is assumed to last until the next log entry.
    """

    def __init__(self) -> None:
        self._in_statement = False

    def mask(self, line: str) -> str:
        """Mask the log's next line."""
        docker_time = _DOCKER_TIME.match(line)
        start = docker_time.end() if docker_time else 0
        code = _LOGGED_ERROR_CODE.search(line)
        end = code.start() if code else len(line)
        is_entry = bool(_LOG_ENTRY.match(line, start))
        statement = _LOGGED_STATEMENT.search(line, start, end)
        # The beginning of a statement is missing if only the log's last lines were read.
        if not is_entry and (self._in_statement or (code and not statement)):
            line = line[:start] + _MASK + line[end:]
        elif statement and (value := _LOGGED_VALUE.search(line, statement.end(), end)):
            line = f"{line[: value.start()].rstrip()} {_MASK}{line[end:]}"
        continues = self._in_statement and not is_entry
        self._in_statement = not code and (bool(statement and statement["label"]) or continues)
        return line


def mask_logged_statements(log: str) -> str:
    """Mask the statements in a part of a server's log.

    Example:
        >>> mask_logged_statements("Query: 'CREATE USER ann IDENTIFIED BY 'tulip'', Error_code: 1396")
        "Query: 'CREATE USER ann IDENTIFIED ********', Error_code: 1396"
    """
    return "\n".join(map(LogMask().mask, log.split("\n")))


def copy_masked(source: int, destination: int) -> None:
    """Copy a log between two file descriptors until it ends, and then close ``source``."""
    log_mask = LogMask()
    pending = b""
    while True:
        chunk = os.read(source, 1 << 16)
        *lines, pending = (pending + chunk).split(b"\n")
        if pending and not chunk:
            lines.append(pending)
        for line in lines:
            # Latin-1 keeps every byte. A failed write must not end the copy, or the server would block on its log.
            with contextlib.suppress(OSError):
                os.write(destination, log_mask.mask(line.decode("latin-1")).encode("latin-1") + b"\n")
        if not chunk:
            os.close(source)
            return


def delete_dumps_with_passwords(datadir: Path, since: float = 0) -> None:
    """Delete the failed account statements among the write sets that the server has saved as ``GRA_*.log``."""
    for file in datadir.glob("GRA_*.log"):
        with contextlib.suppress(OSError):
            if file.stat().st_ctime < since:
                continue
            with file.open("rb") as dump:
                if _ACCOUNT_STATEMENT.search(dump.read(_DUMP_HEAD_BYTES)):
                    file.unlink()


def watch_dumps() -> None:
    """Delete such write sets for as long as the agent runs."""
    since = 0.0
    while True:
        began = time.time()
        with contextlib.suppress(OSError):  # a state transfer may be replacing the directory
            delete_dumps_with_passwords(DATA, since)
        since = began - _DUMP_INTERVAL_S
        time.sleep(_DUMP_INTERVAL_S)
