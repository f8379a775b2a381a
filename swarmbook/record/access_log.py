"""A local log of the commands that give direct access to a cluster, and run no notebook.

The log is not signed, because signing would delay each command, and may need a passphrase.
"""

import contextlib
import json
import os
import re
import socket
from dataclasses import dataclass
from datetime import UTC, datetime

from swarmbook.base.redaction import MASK
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.terminal import say
from swarmbook.model.source_passwords import mask_source, suggests_secret
from swarmbook.record.environment import user
from swarmbook.record.journal import Journal
from swarmbook.state.cluster import Cluster

_VALUE = r"""(?:'[^']*'|"[^"]*"|[^\s'";|&])+"""
_NAMED_VALUE = re.compile(rf"(?P<name>(?<![\w-])(?:[\w-]+=|--[\w-]+ +))(?!-)(?={_VALUE})")
_VALUE_AT = re.compile(_VALUE)
_CLIENT_PASSWORD = re.compile(rf"(\b(?:mariadb|mysql)[^;|&\n]*? -p){_VALUE}")


@dataclass(frozen=True)
class Access:
    """One use of a command. ``operator`` is USER@HOST, and ``detail`` has the masked arguments."""

    started: datetime
    operator: str
    command: str
    detail: str


def record_access(cluster: Cluster, command: str, detail: str) -> None:
    """Log a command. A failure only causes a warning, because access matters most in an emergency."""
    cluster.register_secrets()
    entry = {
        "started": datetime.now(UTC).isoformat(),
        "operator": f"{os.environ.get('SUDO_USER') or user()}@{socket.gethostname()}",
        "command": command,
        "detail": _mask_arguments(detail),
    }
    try:
        Journal(cluster.root, cluster.name).append_access(entry)
    except OSError as error:
        say(f"warning: this command is not recorded in the history: {error.strerror}", err=True)


def _mask_arguments(text: str) -> str:
    """Mask known secrets, and the values that a command line presents as secret.

    Example:
        >>> _mask_arguments("MYSQL_PWD=tulip mariadb -uann -ptulip --password='a b' --port=3306")
        'MYSQL_PWD=******** mariadb -uann -p******** --password=******** --port=3306'
    """
    text = _CLIENT_PASSWORD.sub(rf"\1{MASK}", mask_source(text))
    for option in reversed(list(_NAMED_VALUE.finditer(text))):
        value = _VALUE_AT.match(text, option.end())
        if value and suggests_secret(option["name"].strip("-= ").replace("-", "_")):
            text = text[: value.start()] + MASK + text[value.end() :]
    return text


def read_accesses(journal: Journal) -> list[Access]:
    """Read a cluster's log, oldest first."""
    accesses = []
    with contextlib.suppress(FileNotFoundError, NotADirectoryError):
        for line in journal.access_log.read_bytes().splitlines():
            with contextlib.suppress(ValueError, KeyError, TypeError):  # skip an empty or truncated line
                entry = json.loads(line)
                texts = (" ".join(sanitize_text(entry[key]).split()) for key in ("operator", "command", "detail"))
                accesses.append(Access(datetime.fromisoformat(entry["started"]).astimezone(UTC), *texts))
    return accesses
