"""The operator's server settings, from ``mariadb_settings`` and the option files that it names."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.translate import border
from swarmbook.params import Params
from swarmbook.params.server_settings import normal, refusals
from swarmbook.ssh.commands import Script, sh

__all__ = ["own_settings", "server"]

_FILE = "file:"
#: Groups of an option file that a MariaDB server reads.
_GROUPS = re.compile(r"mariadbd|mysqld|server|mariadb|galera|(mariadbd|mysqld|mariadb)-\d+\.\d+")
_MOST = 64 << 10


def own_settings(params: Params) -> dict[str, str]:
    """Return one line of an option file for each setting, by the name that the server uses.

    Args:
        params: The parameters.

    Raises:
        UsageError: A file cannot be read, or a setting is refused.
    """
    # A later one wins, however its name is written.
    given: dict[str, tuple[str, str]] = {}
    for entry in params.mariadb_settings:
        if entry.startswith(_FILE):
            found = _read(Path(entry[len(_FILE) :]).expanduser())
        else:
            name, _, value = entry.partition("=")
            found = {name.strip(): value.strip()}
            if refused := refusals([entry]):
                raise _refused("mariadb_settings", refused)
        given |= {normal(name): (name, value) for name, value in found.items()}
    return {key: f"{name}={value}" if value else name for key, (name, value) in given.items()}


def server(params: Params, options: Sequence[str], include: str = "") -> Script:
    """Build the script that runs a temporary server with the operator's settings, in a container of the members' image.

    Args:
        params: The parameters.
        options: Command-line options, which override all settings.
        include: An option file that overrides the operator's settings.
    """
    lines = ["[mariadbd]", *own_settings(params).values(), *([f"!include {include}"] if include else [])]
    return sh(
        "printf '%s\\n' @{lines} > /tmp/own.cnf; exec mariadbd --defaults-file=/tmp/own.cnf @{options}",
        lines=lines,
        options=["--plugin-load-add=auth_ed25519;prefer_innodb", *options],
    )


def _read(file: Path) -> dict[str, str]:
    with border("the file of server settings cannot be read", next="correct mariadb_settings in the parameters"):
        text = file.read_bytes()[:_MOST].decode("utf-8")
    found = {}
    for number, name, value in _options(text):
        if refused := refusals([f"{name}={value}"]):
            raise _refused(f"{file}, line {number}", refused)
        found[name] = value
    return found


def _options(text: str) -> Iterator[tuple[int, str, str]]:
    """Give the options of the server's groups: line, name and value."""
    server = False
    for number, line in enumerate(text.splitlines(), 1):
        line = line.strip()
        if not line or line[0] in "#;":
            continue
        if line.startswith("["):
            server = bool(_GROUPS.fullmatch(line.strip("[] \t").lower()))
        elif line.startswith("!"):
            yield number, line[1:].partition(" ")[0], ""
        elif server:
            name, _, value = re.sub(r"\s+#.*$", "", line).partition("=")
            yield number, name.strip(), value.strip()


def _refused(where: str, refused: list[str]) -> UsageError:
    return UsageError(
        "these server settings are not allowed",
        where=where,
        wanted="settings that are safe in this cluster",
        seen="\n".join(refused),
        next="remove them; nothing was changed",
        code=Code.SETTINGS_REFUSED,
    )
