"""Authenticate the simulator's callers with a random key.

An instance is a privileged container, so other users of this computer must not be able to order one. The key stays in
memory unless another process, such as ``slcli``, needs it. It is then written to a file with mode 0600.
"""

import contextlib
import secrets
from collections.abc import Iterator
from configparser import ConfigParser
from configparser import Error as ConfigError
from pathlib import Path
from urllib.parse import urlsplit

from swarmbook.base.files import write_private

USERNAME = "rehearsal"


def new_key() -> str:
    """Generate a random key that has the length of a real key but is clearly marked as simulated."""
    return "REHEARSAL" + secrets.token_hex(28)[:55]


def slcli_config(url: str, key: str) -> str:
    """Return the contents of a configuration file for ``slcli -C``."""
    return f"# REHEARSAL: for slcli -C FILE\n[softlayer]\nusername = {USERNAME}\napi_key = {key}\nendpoint_url = {url}\ntimeout = 60\n"


def _config_path(home: Path, url: str) -> Path:
    return home / "rehearsal" / f"slcli-{urlsplit(url).port}.conf"


@contextlib.contextmanager
def slcli_config_file(home: Path, url: str, key: str) -> Iterator[Path]:
    """Write an owner-only ``slcli`` configuration file below the project directory, yield it, then delete it."""
    file = _config_path(home, url)
    write_private(file, slcli_config(url, key))
    try:
        yield file
    finally:
        file.unlink(missing_ok=True)


def read_key(home: Path, url: str) -> str:
    """Return the key of the simulator that another process serves at a URL, or an empty string if there is none."""
    with contextlib.suppress(OSError, ValueError, KeyError, ConfigError):
        parser = ConfigParser(interpolation=None)
        parser.read_string(_config_path(home, url).read_text(encoding="utf-8"))
        return parser["softlayer"]["api_key"]
    return ""
