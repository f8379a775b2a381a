"""Parse the SSH logins in the parameters."""

import re
from collections.abc import Iterable
from dataclasses import dataclass

from swarmbook.model.node import Endpoint


@dataclass(frozen=True)
class Login:
    """A user and an SSH endpoint."""

    user: str
    endpoint: Endpoint

    def __str__(self) -> str:
        return f"{self.user}@{self.endpoint}"


def parse_login(text: str) -> Login:
    """Parse ``[USER@]ADDRESS[:PORT]``, with an IPv6 address in brackets. The defaults are root and port 22."""
    user, _, rest = text.rpartition("@")
    match = re.fullmatch(r"\[(?P<six>[^]]+)\](:(?P<port6>\d+))?|(?P<host>[^:]+)(:(?P<port>\d+))?", rest)
    assert match is not None, text  # the parameter schema has validated the text
    return Login(user or "root", Endpoint(match["six"] or match["host"], int(match["port6"] or match["port"] or 22)))


def parse_logins(entries: Iterable[str]) -> dict[str, Login]:
    """Parse entries of the form ``NAME=[USER@]ADDRESS[:PORT]`` into logins by name."""
    logins = {}
    for entry in entries:
        name, _, login = entry.partition("=")
        logins[name] = parse_login(login)
    return logins
